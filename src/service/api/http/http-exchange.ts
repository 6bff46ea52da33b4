/**
 * Admits a request that is not gRPC, over both versions of HTTP: JSON, metrics and the console.
 * Source: docs/adr/0030.
 *
 * Invariant: whichever handler answers a request, its body and its response are counted in the
 * account of its connection.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import { type Account, Reservation, smallMessageBytes } from '../admission/client-memory.ts';
import { type ClientPath, noMemory } from '../grpc/methods.ts';

/** Estimated memory of a request and its response, without their bodies, bytes. */
const requestCost = 8192;

/** A request, its response and its client. For HTTP/2, `request` and `response` are the objects of
 * Node's compatibility API. */
export interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly client: ClientPath;
  readonly account: Account;
}

/** Whether a request is for the web console. */
export function isForConsole({ url = '' }: IncomingMessage): boolean {
  return /^\/(?:$|\?|console\/)/.test(url);
}

interface Admission {
  /** How much of the body Node may read before we ask for it, bytes. */
  readonly readAheadBytes: number;
  /** Whether the request is for a method that skips the queue of an overloaded server. As in gRPC,
   * only a small request of a client with a login does. @default false */
  readonly hasPriority?: boolean;
}

/** Calls `serve` when there is memory for the client's request. Rejects the request if the client
 * is not allowed in, or has too many open requests. */
export function admit(
  exchange: Exchange,
  { readAheadBytes, hasPriority = false }: Admission,
  serve: () => void,
): void {
  const { request, response, client, account } = exchange;
  const announced = Number(request.headers['content-length'] ?? readAheadBytes);
  const cost = requestCost + Math.min(announced, readAheadBytes);
  const kept = new Reservation(account, 'kept');
  if (client.rejection !== undefined) return reject(exchange, 403, client.rejection);
  if (!kept.resize(cost)) return reject(exchange, 429, noMemory.message);
  request.once('end', () => kept.resize(Math.min(kept.bytes, requestCost)));
  const releaseWrites = countWrites(response, account);
  let stopWaiting: (() => void) | undefined;
  const begin = (): void => {
    if (account.hasRoom(0)) serve();
    else stopWaiting = account.wait(0, serve);
  };
  // One read from a socket may bring thousands of requests. Without the queue, serving them would
  // block the event loop.
  const overtakes = hasPriority && announced <= smallMessageBytes && account.isAuthenticated;
  const cancel = overtakes ? void begin() : account.pace(begin);
  whenOver(exchange, () => {
    cancel?.();
    stopWaiting?.();
    releaseWrites();
    kept.resize(0);
  });
}

/** Calls `then` once, when a response was sent or its client has left. */
export function whenOver({ request: { socket }, response }: Exchange, then: () => void): void {
  let isClosed = false;
  const over = (): void => {
    socket.off('close', over);
    if (!isClosed) then();
    isClosed = true;
  };
  if (socket.destroyed) return then();
  // A pipelined response that waits behind another response gets no event when the connection
  // closes, so the socket is watched too.
  socket.once('close', over);
  response.once('finish', over);
}

function reject({ request, response }: Exchange, status: number, message: string): void {
  if (request.httpVersionMajor === 1) response.setHeader('connection', 'close');
  response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(`${message}\n`);
}

/** Counts the bytes that are written to a response in the account, until they are sent.
 * @returns a function that releases the bytes and stops counting */
function countWrites(response: ServerResponse, account: Account): () => void {
  const unsent = new Reservation(account, 'transit');
  let isClosed = false;
  const hold = (bytes: number): void => {
    if (!isClosed) unsent.resize(unsent.bytes + bytes);
  };
  const lengthOf = (chunk: unknown): number => (chunk as { length?: number } | null)?.length ?? 0;
  const write = response.write.bind(response) as (chunk: unknown, sent: () => void) => boolean;
  const end = response.end.bind(response) as (chunk: unknown) => ServerResponse;
  let isEnding = false;
  response.write = (chunk: unknown) => {
    const bytes = lengthOf(chunk);
    // In HTTP/2, Node's `end` calls `write`, so the last chunk would be counted twice.
    if (isEnding) return write(chunk, () => undefined);
    hold(bytes);
    return write(chunk, () => hold(-bytes));
  };
  response.end = (chunk?: unknown) => {
    isEnding = true;
    hold(lengthOf(chunk));
    return end(chunk);
  };
  return () => {
    unsent.resize(0);
    isClosed = true;
  };
}

/**
 * Writes the console's HTTP responses, and reads the bodies of its requests.
 *
 * Invariant: every response tells the browser to run only the console's own script, to send nothing
 * to other hosts, and to show it in no frame.
 */

import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { gunzipSync } from 'node:zlib';
import { QuorateError } from '../../base/errors.js';
import type { Failure } from './messages.js';

/** A file of the page. */
export interface PageFile {
  readonly type: string;
  readonly gzip: Uint8Array;
  /** Changes with its content. */
  readonly hash: string;
}

/** The console lets no text become markup or code, and browsers enforce that (Trusted Types). */
const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join('; ');

const statuses: Readonly<Record<string, number>> = {
  BAD_REQUEST: 400,
  UNAUTHENTICATED: 401,
  LOGIN_EXPIRED: 401,
  PERMISSION_DENIED: 403,
  NOT_FOUND: 404,
  TOO_LARGE: 413,
  OVERLOADED: 429,
  INTERNAL: 500,
};

/** Begins a response. */
export function respond(response: ServerResponse, status: number, more: OutgoingHttpHeaders): void {
  response.writeHead(status, {
    'content-security-policy': policy,
    'cross-origin-opener-policy': 'same-origin',
    'cross-origin-resource-policy': 'same-origin',
    'referrer-policy': 'same-origin',
    'x-content-type-options': 'nosniff',
    'cache-control': 'no-store',
    ...more,
  });
}

/** Most characters in the texts of one answer. The largest value fits, together with its key. */
const answerCharsMax = 8 * 1024 * 1024;

/** An answer as JSON. A list of long keys could exceed the longest string that V8 can make.
 * @throws QuorateError TOO_LARGE */
export function jsonText(answer: unknown): string {
  let chars = 0;
  return JSON.stringify(answer, (_, value: unknown) => {
    if (typeof value === 'string') chars += value.length;
    if (chars <= answerCharsMax) return value;
    throw new QuorateError('TOO_LARGE', 'these keys are too long to show: use the command line');
  });
}

/** Sends a whole response. */
export function sendJson(response: ServerResponse, value: unknown, status = 200): void {
  const body = jsonText(value);
  const length = Buffer.byteLength(body);
  respond(response, status, { 'content-type': 'application/json', 'content-length': length });
  response.end(body);
}

/** Resolves when a response that has ended needs no memory any more. */
export function untilSent(response: ServerResponse): Promise<void> {
  // A response that waits behind another one on its connection gets no event when that closes.
  const { socket } = response.req;
  return new Promise((resolve) => {
    if (socket.destroyed) return resolve();
    socket.once('close', resolve);
    response.once('finish', () => {
      socket.off('close', resolve);
      resolve();
    });
  });
}

/** Sends an error, or cuts off a response that has begun. */
export function sendFailure(response: ServerResponse, failure: Failure): void {
  if (response.headersSent) response.destroy();
  else sendJson(response, failure, statuses[failure.code] ?? 409);
}

/** Sends a file of the page, unless the browser has it. */
export function sendFile(response: ServerResponse, { type, gzip, hash }: PageFile): void {
  const { headers } = response.req;
  const known = { etag: `W/"${hash}"`, 'cache-control': 'no-cache', vary: 'accept-encoding' };
  const isKnown = headers['if-none-match'] === known.etag;
  const isPacked = /\bgzip\b/.test(String(headers['accept-encoding']));
  const encoding = isPacked ? { 'content-encoding': 'gzip' } : {};
  respond(response, isKnown ? 304 : 200, { ...known, ...encoding, 'content-type': type });
  if (isKnown) response.end();
  else response.end(isPacked ? gzip : gunzipSync(gzip));
}

/** Reads a body. A form of another page cannot send its content type.
 * @throws QuorateError BAD_REQUEST or TOO_LARGE */
export async function jsonOf(request: IncomingMessage, bytesMax: number): Promise<unknown> {
  if (request.method !== 'POST' || request.headers['content-type'] !== 'application/json') {
    throw new QuorateError('BAD_REQUEST', 'send JSON by POST');
  }
  // Without a length it could be too large, too.
  if (!(Number(request.headers['content-length']) <= bytesMax)) {
    throw new QuorateError('TOO_LARGE', `this request needs a length of at most ${bytesMax} bytes`);
  }
  try {
    return JSON.parse(Buffer.concat(await request.toArray()).toString());
  } catch {
    throw new QuorateError('BAD_REQUEST', 'the request is not complete JSON');
  }
}

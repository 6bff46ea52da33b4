/**
 * Sends and reads greetings (messages/greeting.ts). A server that asks for one may send its own
 * with the request, which is a knock.
 */

import { createConnection } from 'node:net';
import * as v from 'valibot';
import type { Clock } from '../../base/clock.ts';
import { type Address, formatAddress, parseAddress } from '../../base/encoding/addresses.ts';
import { unlessThrown } from '../../base/errors.ts';
import { type Greeting, greetingSchema, type Neighbour } from '../messages/greeting.ts';
import { socketLookup } from './names.ts';
import { isOnThisHost, plainHost } from './socket-path.ts';

/** The first bytes of a connection that asks for the greeting. */
export const greetingRequest = 'quorate?\n';

/** The longest greeting, bytes. A string of a TXT record has at most 255 (RFC 6763, 6.1). */
const greetingBytesMax = 240;

/** How long a server may take to send its greeting, milliseconds. */
const greetMillisMax = 2000;

const knockSchema = v.object({
  ...greetingSchema.entries,
  /** The port at which the server that knocks listens. */
  port: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535)),
});

/** What a server sends after its request for a greeting. It proves as little as a greeting. */
export type Knock = v.InferOutput<typeof knockSchema>;

/** The answer to a request for a greeting. Another program, or a server that is closing its port,
 * sends none. */
export type GreetingAnswer =
  Neighbour | (Omit<Neighbour, 'greeting'> & { readonly greeting: null });

/** What the transport of a server needs to greet, and to pass on what mDNS hears. */
export interface Greetings {
  /** The server's present greeting. */
  readonly own: () => Greeting;
  /** Resolves once a server that needs a secret has one. */
  readonly hasSecret: Promise<void>;
  /** Called for each announcement of another server, and for each knock. */
  heard(neighbour: Neighbour): void;
}

/** A greeting or a knock as JSON, within the limit of its length. */
export function greetingText(greeting: Greeting): string {
  const text = JSON.stringify(greeting);
  return text.length > greetingBytesMax
    ? JSON.stringify({ ...greeting, cluster: undefined })
    : text;
}

/** Reads a greeting from its JSON; null: it is none. */
export function parseGreeting(text: string): Greeting | null {
  return parseBy(greetingSchema, text);
}

/** Reads the knock in a request for a greeting; null: it has none. */
export function parseKnock(request: string): Knock | null {
  return parseBy(knockSchema, request.slice(greetingRequest.length));
}

function parseBy<Schema extends v.GenericSchema>(schema: Schema, text: string) {
  if (text.length > greetingBytesMax) return null;
  return unlessThrown(() => v.parse(schema, JSON.parse(text)));
}

/**
 * Asks the server at an address for its greeting.
 * @param accepted called when the server has accepted the connection
 * @throws the error of the socket if there is no connection, or the reason of `signal`
 */
export function greet(address: Address, signal: AbortSignal, accepted = () => {}, knock?: Knock) {
  return new Promise<GreetingAnswer>((resolve, reject) => {
    const options = { ...address, lookup: socketLookup(signal), autoSelectFamily: true };
    const socket = createConnection(options);
    // As in client-dialer.ts, only a caller that waits keeps the process alive.
    socket.unref();
    let text = '';
    let isHere: boolean | null = null;
    const abort = (): void => {
      reject(signal.reason);
      socket.destroy();
    };
    socket.once('connect', () => {
      isHere = isOnThisHost(socket, plainHost(socket.remoteAddress ?? ''));
      accepted();
      socket.end(greetingRequest + (knock ? greetingText(knock) : ''));
    });
    socket.setEncoding('latin1').on('data', (part: string) => {
      text += part;
      // A greeting is JSON. Another program may never close the connection.
      if (text.length > greetingBytesMax || !text.startsWith('{')) socket.destroy();
    });
    socket.on('error', (error) => isHere === null && reject(error));
    socket.once('close', () => {
      signal.removeEventListener('abort', abort);
      const greeting = parseGreeting(text);
      resolve({ address: formatAddress(address), greeting, isOnThisHost: isHere === true });
    });
    signal.addEventListener('abort', abort);
    if (signal.aborted) abort();
  });
}

/** The servers that greet at these addresses. */
export async function greetAll(addresses: readonly string[], clock: Clock, knock?: Knock) {
  const answers = addresses.map(async (address): Promise<Neighbour[]> => {
    const parsed = parseAddress(address);
    if (!parsed.ok) return [];
    const giveUp = new AbortController();
    const late = clock.after(greetMillisMax, () => giveUp.abort());
    // Whoever dials it afterwards reports why an address does not answer.
    const neighbour = await greet(parsed.address, giveUp.signal, undefined, knock).catch(
      () => null,
    );
    late.cancel();
    return neighbour?.greeting ? [{ ...neighbour, address }] : [];
  });
  return (await Promise.all(answers)).flat();
}

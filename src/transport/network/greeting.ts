/**
 * The greeting of a server: what it tells anybody who asks, at its port and by mDNS. From it, a
 * client or a new server learns which of its account's secrets to use, or that it lacks one.
 *
 * Invariant: a greeting proves nothing. It can make its reader wait, or try a secret, and the
 * handshake with that secret decides. It has no key, and nothing of the cluster's data.
 */

import { createConnection } from 'node:net';
import * as v from 'valibot';
import type { Clock } from '../../base/clock.ts';
import { type Address, formatAddress, parseAddress } from '../../base/encoding/addresses.ts';
import { socketLookup } from './names.ts';
import { isOnThisHost, plainHost } from './socket-path.ts';

/** The first bytes of a connection that asks for the greeting. */
export const greetingRequest = 'quorate?\n';

/** The longest greeting, bytes. A string of a TXT record has at most 255 (RFC 6763, 6.1). */
const greetingBytesMax = 240;

/** How long a server may take to send its greeting, milliseconds. */
const greetMillisMax = 2000;

const nameSchema = v.pipe(v.string(), v.regex(/^[\w.-]{1,64}$/));

const greetingSchema = v.object({
  /** The server's name, the setting `id`. */
  name: nameSchema,
  /** `searching`: the server may create a cluster alone. `restored`: it may start one from a
   * backup. `gathering`: it may create one with others. `waiting`: it needs that of others. */
  state: v.picklist(['searching', 'restored', 'gathering', 'waiting', 'member']),
  /** The public ids of the keys of the server's secret; empty: it has no secret yet, or is open. */
  keys: v.array(v.pipe(v.string(), v.regex(/^[0-9a-f]{16}$/))),
  /** Whether the server runs without a secret. */
  isOpen: v.boolean(),
});

/** What a server says about itself to anybody. */
export type Greeting = v.InferOutput<typeof greetingSchema>;

const knockSchema = v.object({
  name: nameSchema,
  port: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535)),
});

/** What a server that waits for a secret sends after its request for a greeting, so that the
 * members can show it. It proves as little as a greeting. */
export type Knock = v.InferOutput<typeof knockSchema>;

/** A server whose greeting has arrived. */
export interface Neighbour {
  /** `host:port` */
  readonly address: string;
  readonly greeting: Greeting;
  readonly isOnThisHost: boolean;
}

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
  /** Called for each announcement of another server. */
  heard(neighbour: Neighbour): void;
  /** Called for each knock. @param address the host that it came from, with the port that it names */
  knocked?(name: string, address: string): void;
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
  try {
    return v.parse(schema, JSON.parse(text));
  } catch {
    return null;
  }
}

/**
 * Asks the server at an address for its greeting.
 * @param accepted called when the server has accepted the connection
 * @throws the error of the socket if there is no connection, or the reason of `signal`
 */
export function greet(address: Address, signal: AbortSignal, accepted = () => {}, knock?: Knock) {
  return new Promise<GreetingAnswer>((resolve, reject) => {
    const options = { ...address, lookup: socketLookup, autoSelectFamily: true };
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
      socket.end(greetingRequest + (JSON.stringify(knock) ?? ''));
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

/** Whether two servers can connect, if their greetings are true. */
export function canConnect(one: Greeting, other: Greeting): boolean {
  return one.isOpen ? other.isOpen : one.keys.some((id) => other.keys.includes(id));
}

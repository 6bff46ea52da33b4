/**
 * The minimal client of NATS: it publishes, and waits for JetStream's acknowledgement. A put is a
 * message to the subject of its key, as in NATS's own clients.
 */

import { randomBytes } from 'node:crypto';
import { type ClientOptions, cannotRead, type LoadClient } from '../load-client.ts';
import { dial, TurnSocket } from './turn-socket.ts';

/** The names of the key-value store and of the stream. The latter is also its subject. */
export const bucket = 'keys';
export const stream = 'records';

const lineEnd = Buffer.from('\r\n');

/** With these options, a server answers at once if no stream takes a message. */
const greeting = JSON.stringify({
  verbose: false,
  protocol: 1,
  headers: true,
  no_responders: true,
});

/** Requests on one connection. Each has a subject of its own for the reply. */
class Requests {
  readonly #socket: TurnSocket;
  readonly #inbox = `_INBOX.${randomBytes(8).toString('hex')}.`;
  readonly #open = new Map<string, PromiseWithResolvers<void>>();
  #count = 0;
  readonly #connected = Promise.withResolvers<void>();

  private constructor({ targets, ca, closed }: ClientOptions) {
    this.#socket = new TurnSocket(dial(targets[0] as string, ca), {
      take: (bytes) => this.#take(bytes),
      closed: (reason) => {
        for (const { reject } of [this.#connected, ...this.#open.values()]) reject(reason);
        closed();
      },
    });
    this.#send(`CONNECT ${greeting}\r\nSUB ${this.#inbox}* 1\r\nPING\r\n`);
  }

  static async connect(options: ClientOptions): Promise<Requests> {
    const requests = new Requests(options);
    await requests.#connected.promise;
    return requests;
  }

  /** Resolves when a stream has stored the message. */
  publish(subject: string, value: Uint8Array): Promise<void> {
    const replyTo = `${this.#inbox}${this.#count++}`;
    const request = Promise.withResolvers<void>();
    this.#open.set(replyTo, request);
    this.#send(`PUB ${subject} ${replyTo} ${value.length}\r\n`);
    this.#socket.write(value);
    this.#socket.write(lineEnd);
    return request.promise;
  }

  close(): void {
    this.#socket.close();
  }

  #send(text: string): void {
    const at = this.#socket.space(text.length);
    this.#socket.bytes.write(text, at, 'latin1');
  }

  #take(bytes: Buffer): number {
    let at = 0;
    for (let end = bytes.indexOf(lineEnd); end >= 0; end = bytes.indexOf(lineEnd, at)) {
      const words = bytes.toString('latin1', at, end).split(' ');
      let next = end + lineEnd.length;
      if (words[0] === 'MSG' || words[0] === 'HMSG') {
        const bodyEnd = next + Number(words.at(-1));
        if (bodyEnd + lineEnd.length > bytes.length) break;
        this.#replied(words[1] as string, bytes.toString('latin1', next, bodyEnd));
        next = bodyEnd + lineEnd.length;
      } else if (words[0] === 'PING') {
        this.#send('PONG\r\n');
      } else if (words[0] === 'PONG') {
        this.#connected.resolve();
      }
      at = next;
    }
    return at;
  }

  #replied(subject: string, reply: string): void {
    const request = this.#open.get(subject);
    this.#open.delete(subject);
    if (reply.includes('"seq"') && !reply.includes('"error"')) request?.resolve();
    else request?.reject(new Error(`NATS rejected: ${reply}`));
  }
}

/** Connects to the first target. */
export async function connectNats(options: ClientOptions): Promise<LoadClient> {
  const requests = await Requests.connect(options);
  return {
    append: (value) => requests.publish(stream, value),
    put: (key, value) => requests.publish(`$KV.${bucket}.key${key}`, value),
    get: cannotRead,
    close: async () => requests.close(),
  };
}

/**
 * How the child processes of a server reach it: over their IPC channel, as clients in the server's
 * own process do. A child passes the streams of its own children on.
 *
 * Invariant: the channel is the child's only credential. Nothing in its arguments, its environment
 * or a file gives access, no setting and no user can lock it out, and the access ends with the
 * server.
 */

import type { ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import { QuorateError } from '../../../core/base/errors.ts';
import { LocalStream } from '../../../core/transport/network/local-stream.ts';
import type { LocalServer } from '../../client/options.ts';
import type { LocalAccess } from '../local-dialer.ts';

/** Serves a client's stream on a port. */
export type Accept = LocalAccess['accept'];

/** A message on the channel, about the stream with the number `stream`. */
type Relayed = { readonly stream: number } & (
  | { readonly kind: 'open'; readonly clientId: string }
  | { readonly kind: 'data'; readonly data: unknown }
  | { readonly kind: 'close' }
);

/** Stands for the server's address in the child's client. */
const ownAddress = 'own-server:1';

/** Carries what passes through message ports over one IPC channel, which must use the advanced
 * serialization. `LocalStream` limits how much waits in the channel. */
class Relay {
  readonly #channel: ChildProcess | NodeJS.Process;
  readonly #ports = new Map<number, MessagePort>();

  constructor(channel: ChildProcess | NodeJS.Process, accept: Accept) {
    this.#channel = channel;
    channel.on('message', (message: Relayed | null) => {
      // Preloads in NODE_OPTIONS may send anything.
      if (typeof message?.stream === 'number') this.#received(message, accept);
    });
    channel.once('disconnect', () => {
      for (const port of this.#ports.values()) port.close();
    });
  }

  /** Connects a port to a new stream at the other end of the channel. */
  open(stream: number, port: MessagePort, clientId: string): void {
    this.#send({ stream, kind: 'open', clientId });
    this.#attach(stream, port);
  }

  #received(message: Relayed, accept: Accept): void {
    const port = this.#ports.get(message.stream);
    if (message.kind === 'data') port?.postMessage(message.data);
    else if (message.kind === 'close') port?.close();
    else if (message.kind === 'open') {
      const { port1: near, port2: far } = new MessageChannel();
      this.#attach(message.stream, near);
      if (!accept(far, message.clientId)) near.close();
    }
  }

  #attach(stream: number, port: MessagePort): void {
    this.#ports.set(stream, port);
    port.on('message', (data) => this.#send({ stream, kind: 'data', data }));
    port.once('close', () => {
      this.#ports.delete(stream);
      this.#send({ stream, kind: 'close' });
    });
  }

  #send(message: Relayed): void {
    // A send fails only if the other process has gone, and `disconnect` then closes all streams.
    this.#channel.send?.(message, undefined, {}, () => {});
  }
}

/** In a parent: passes each stream that a child process opens to `accept`. */
export function serveChild(child: ChildProcess, accept: Accept): void {
  new Relay(child, accept);
}

let toParent: Relay | undefined;
let streams = 0;

/** In a child process: has a stream served by the parent. */
export const acceptAtParent: Accept = (port, clientId) => {
  if (!process.connected) return false;
  toParent ??= new Relay(process, () => false);
  toParent.open(++streams, port, clientId);
  return true;
};

/** In a child process: its server, for `connect`. The client reaches no other server. */
export function parentServer(): LocalServer {
  const clientId = randomUUID();
  const dial = async (address: string): Promise<LocalStream> => {
    const { port1: near, port2: far } = new MessageChannel();
    if (address === ownAddress && acceptAtParent(far, clientId)) {
      return new LocalStream(near, clientId);
    }
    near.close();
    throw new QuorateError('UNREACHABLE', `${address}: it is not the parent of this process`);
  };
  return { addresses: [ownAddress], dialer: () => ({ dial, stop: async () => {} }) };
}

/**
 * What every test of a transport needs: the clock of this process, a log that is collected, an
 * owner that writes down what it is told, and promises with a bound.
 */

import type { Socket } from 'node:net';
import type { Clock } from '../../../src/core/base/clock.ts';
import type { Log, LogFields } from '../../../src/core/base/log.ts';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import type {
  Channel,
  ClientStream,
  CopyNotice,
  Handshake,
  PeerId,
  TransportHandlers,
} from '../../../src/core/transport/transport.ts';
import { serveBatch } from './batch-server.ts';

/** The clock of this process. */
export const realClock: Clock = { ...nodeClock };

/** A log that keeps its lines. */
export class CollectedLog implements Log {
  readonly lines: { level: string; fields: LogFields; event: string }[] = [];

  error(fields: LogFields, event: string): void {
    this.lines.push({ level: 'error', fields, event });
  }
  warn(fields: LogFields, event: string): void {
    this.lines.push({ level: 'warn', fields, event });
  }
  info(fields: LogFields, event: string): void {
    this.lines.push({ level: 'info', fields, event });
  }
  debug(fields: LogFields, event: string): void {
    this.lines.push({ level: 'debug', fields, event });
  }

  has(event: string): boolean {
    return this.lines.some((line) => line.event.includes(event));
  }
}

/** Bytes of a text. */
export function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

/** Text of bytes. */
export function text(frame: Uint8Array): string {
  return new TextDecoder().decode(frame);
}

/** Waits for a promise, but not for ever. */
export function within<T>(promise: Promise<T>, what: string, millis = 5000): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`not within ${millis} ms: ${what}`)), millis);
    // A plain error: uvu trips over errors that have `details` of their own, and loses the file.
    const fail = (error: unknown): void =>
      reject(new Error(error instanceof Error ? error.message : String(error)));
    promise.then(resolve, fail).finally(() => clearTimeout(timer));
  });
}

/** An owner of a transport that writes down what it is told, and can be asked to wait for more. */
export class Owner implements TransportHandlers {
  readonly name: string;
  /** One line for each thing told, frames apart. */
  readonly reported: string[] = [];
  readonly received: { peer: PeerId; channel: Channel; text: string }[] = [];
  /** Texts that were published. */
  readonly updates: string[] = [];
  readonly clients: ClientStream[] = [];
  /** Connections of clients that the transport has let in. */
  connections = 0;
  /** Bytes received in all, and calls of `frames`. */
  receivedBytes = 0;
  frameCalls = 0;
  /** Keeps no text of frames: for large ones. */
  countsOnly = false;
  clusterName = 'test';
  addresses: readonly string[] = [];
  /** What `handshakeDone` answers. */
  verdict: (handshake: Handshake) => string | null = () => null;
  onFrames: ((peer: PeerId, channel: Channel, frames: readonly Uint8Array[]) => void) | null = null;
  onClient: ((stream: ClientStream) => void) | null = null;
  #waiting: { test: () => boolean; done: () => void }[] = [];

  constructor(name: string) {
    this.name = name;
  }

  handshake(): Handshake {
    return {
      clusterName: this.clusterName,
      clusterId: null,
      memberId: null,
      incarnation: '0123456789abcdef',
      name: this.name,
      version: '0.1.0',
      protocol: 1,
      addresses: this.addresses,
    };
  }

  handshakeDone(_peer: PeerId, handshake: Handshake): string | null {
    this.#report(`greeted ${handshake.name} ${handshake.clusterName}`);
    return this.verdict(handshake);
  }

  linkUp(peer: PeerId): void {
    this.#report(`up ${peer}`);
  }

  linkDown(peer: PeerId): void {
    this.#report(`down ${peer}`);
  }

  rejected(_peer: PeerId, address: string | null, reason: string): void {
    this.#report(`rejected ${address === null ? 'inbound' : 'dialled'}: ${reason}`);
  }

  copyDetected(_peer: PeerId, { isRejected, reason }: CopyNotice): void {
    this.#report(`${isRejected ? 'rejected as a copy' : 'warned of a copy'}: ${reason}`);
  }

  frames(peer: PeerId, channel: Channel, frames: readonly Uint8Array[]): void {
    this.frameCalls += 1;
    for (const frame of frames) {
      this.receivedBytes += frame.length;
      if (!this.countsOnly) this.received.push({ peer, channel, text: text(frame) });
    }
    this.onFrames?.(peer, channel, frames);
    this.#wake();
  }

  published(update: Uint8Array): void {
    this.receivedBytes += update.length;
    if (!this.countsOnly) this.updates.push(text(update));
    this.#wake();
  }

  discovered(peer: PeerId, addresses: readonly string[]): void {
    this.#report(`discovered ${peer} ${addresses.join(' ')}`);
  }

  /** For the dependency `http` of a transport. */
  readonly http = (socket: Socket): void => {
    this.connections += 1;
    const stream = serveBatch(socket);
    this.clients.push(stream);
    this.onClient?.(stream);
    this.#wake();
  };

  /** Texts received on a channel. */
  texts(channel: Channel): readonly string[] {
    return this.received.filter((entry) => entry.channel === channel).map((entry) => entry.text);
  }

  /** How often a line was told. */
  count(line: string): number {
    return this.reported.filter((entry) => entry === line).length;
  }

  /** Resolves when `test` holds, looked at after each thing told. */
  until(test: () => boolean, what: string, millis = 5000): Promise<void> {
    if (test()) return Promise.resolve();
    const promise = new Promise<void>((resolve) => {
      this.#waiting.push({ test, done: resolve });
    });
    return within(promise, `${this.name}: ${what}; told: ${this.reported.join(', ')}`, millis);
  }

  #report(line: string): void {
    this.reported.push(line);
    this.#wake();
  }

  #wake(): void {
    const ready = this.#waiting.filter((entry) => entry.test());
    if (ready.length === 0) return;
    this.#waiting = this.#waiting.filter((entry) => !ready.includes(entry));
    for (const entry of ready) entry.done();
  }
}

/**
 * A client stream within one process: it connects a client to a server without a socket. Frames
 * arrive in the next turn of the event loop, in order, so the queue is never full.
 *
 * Invariant: an end gets no events after its close event.
 */

import type { Clock } from '../../base/clock.ts';
import type { ClientStream } from '../transport.ts';
import { asBuffer } from './as-buffer.ts';

/** Makes both ends of a stream, the client's first. */
export function localStreams(
  clock: Clock,
  clientId: string,
): readonly [ClientStream, ClientStream] {
  const client = new LocalStream(clock, clientId);
  const server = new LocalStream(clock, clientId);
  client.other = server;
  server.other = client;
  client.isClient = true;
  return [client, server];
}

class LocalStream implements ClientStream {
  readonly clientId: string;
  readonly isPrivate = true;
  readonly silentMillis = 0;
  /** Always 0. The count only shows that a slow frame is making progress, and frames on an
   * in-process stream arrive whole. */
  readonly receivedBytes = 0;
  other: LocalStream | null = null;
  isClient = false;
  readonly #clock: Clock;
  #onFrames: ((frames: readonly Uint8Array[]) => void) | null = null;
  #onClose: (reason: string) => void = () => {};
  /** Frames that arrived before `onFrames` set a handler. */
  #early: Uint8Array[] = [];
  #state: 'open' | 'closing' | 'closed' = 'open';

  constructor(clock: Clock, clientId: string) {
    this.#clock = clock;
    this.clientId = clientId;
  }

  send(frames: readonly Uint8Array[]): boolean {
    if (this.#state !== 'open') return false;
    this.#clock.afterTurn(() => this.other?.take(frames));
    return true;
  }

  onFrames(handler: (frames: readonly Uint8Array[]) => void): void {
    this.#onFrames = handler;
    this.#clock.afterTurn(() => {
      const early = this.#early;
      this.#early = [];
      if (early.length > 0 && this.#state !== 'closed') handler(early);
    });
  }

  onDrain(): void {}

  onClose(handler: (reason: string) => void): void {
    this.#onClose = handler;
  }

  close(): void {
    if (this.#state !== 'open') return;
    this.#state = 'closing';
    // The close is deferred like each `send`, so that it cannot overtake frames that were already
    // sent.
    this.#clock.afterTurn(() => {
      this.end('the stream was closed here');
      this.other?.end('the other side closed the stream');
    });
  }

  take(sent: readonly Uint8Array[]): void {
    if (this.#state === 'closed') return;
    const frames = this.isClient ? sent.map(asBuffer) : sent;
    // While earlier frames still wait for the handler, new frames queue behind them to keep the
    // order.
    if (this.#onFrames === null || this.#early.length > 0) this.#early.push(...frames);
    else this.#onFrames(frames);
  }

  end(reason: string): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#onClose(reason);
  }
}

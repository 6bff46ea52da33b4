/**
 * One end of a client's stream in the simulated network: frames in order, a bounded queue, an end.
 * It follows the port (src/core/transport/transport.ts). The network transports the frames, and
 * those in transit are lost when the connection breaks.
 */

import { Queue } from '../../../src/core/base/collections/queue.ts';
import { type Payload, wholeOf } from '../../../src/core/base/encoding/byte-parts.ts';
import type { ClientPath } from '../../../src/core/transport/port/client-path.ts';
import type { ClientStream } from '../../../src/core/transport/transport.ts';
import type { ConnectionEnd, EndEvents, Packet } from './connection.ts';
import type { Network } from './network.ts';

/** The name of the user whose access changes, and of its role. Its processes begin with it. */
export const guest = 'guest';

type FramesPacket = Extract<Packet, { kind: 'frames' }>;

/** A thin line carries a frame in parts of this size, bytes. */
const partBytes = 4096;

/** Options of a stream. */
export interface StreamOptions {
  /** Bytes in transit above which `send` rejects. */
  readonly bytesMax: number;
  readonly network: Network;
}

/** One end of a client's stream. */
export class SimClientStream implements ClientStream, EndEvents {
  readonly clientId: string;
  readonly remoteAddress: string;
  receivedBytes = 0;
  readonly #end: ConnectionEnd;
  readonly #options: StreamOptions;
  #heardMillis: number;
  #underWayBytes = 0;
  #out: Uint8Array[] = [];
  #outBytes = 0;
  #isFlushing = false;
  /** Over a thin line: the packets that wait for it. The first one is on it. */
  readonly #onLine = new Queue<FramesPacket>();
  #isRejecting = false;
  #isClosing = false;
  #over: string | null = null;
  #early: Uint8Array[] = [];
  #onFrames: ((frames: readonly Uint8Array[]) => void) | null = null;
  #onDrain: () => void = () => {};
  #onClose: ((reason: string) => void) | null = null;

  constructor(
    end: ConnectionEnd,
    names: { readonly clientId: string; readonly address: string },
    options: StreamOptions,
  ) {
    this.#end = end;
    this.clientId = names.clientId;
    this.remoteAddress = names.address;
    this.#heardMillis = end.process.monotonicMillis();
    this.#options = options;
    end.events = this;
  }

  /** A certificate names the guest. All other clients have the secret. */
  get client(): ClientPath {
    const isRoot = !this.#end.other.process.name.startsWith(guest);
    const who = { isRoot, certifiedName: isRoot ? undefined : guest, seesStatus: true };
    return { host: this.clientId, isOnThisHost: false, usesTls: true, ...who };
  }

  get silentMillis(): number {
    return this.#end.process.monotonicMillis() - this.#heardMillis;
  }

  send(payloads: readonly Payload[]): boolean {
    const frames = payloads.map(wholeOf);
    if (this.#isClosing || this.#over !== null) return false;
    let bytes = 0;
    for (const frame of frames) bytes += frame.length;
    const waiting = this.#underWayBytes + this.#outBytes;
    if (waiting > 0 && waiting + bytes > this.#options.bytesMax) {
      this.#isRejecting = true;
      return false;
    }
    for (const frame of frames) this.#out.push(frame);
    this.#outBytes += bytes;
    if (this.#isFlushing) return true;
    this.#isFlushing = true;
    this.#end.process.afterTurn(() => this.#flush());
    return true;
  }

  onFrames(handler: (frames: readonly Uint8Array[]) => void): void {
    this.#onFrames = handler;
    if (this.#early.length === 0) return;
    this.#end.process.afterTurn(() => {
      const early = this.#early;
      this.#early = [];
      if (early.length > 0) this.#onFrames?.(early);
    });
  }

  onDrain(handler: () => void): void {
    this.#onDrain = handler;
  }

  onClose(handler: (reason: string) => void): void {
    this.#onClose = handler;
    const reason = this.#over;
    if (reason !== null) this.#end.process.afterTurn(() => handler(reason));
  }

  close(): void {
    if (this.#isClosing || this.#over !== null) return;
    this.#isClosing = true;
    this.#flush();
    this.#options.network.close(this.#end, 'the other side closed the stream');
    this.#end.process.afterTurn(() => this.closed('the stream was closed here'));
  }

  packet(packet: Packet): void {
    if (packet.kind !== 'frames' || this.#over !== null) return;
    this.#heardMillis = this.#end.process.monotonicMillis();
    const sender = this.#end.other.events;
    if (sender instanceof SimClientStream) sender.#arrived(packet.bytes);
    this.receivedBytes += packet.bytes;
    if (packet.frames.length === 0) return;
    if (this.#onFrames === null || this.#early.length > 0) this.#early.push(...packet.frames);
    else this.#onFrames(packet.frames);
  }

  closed(reason: string): void {
    if (this.#over !== null) return;
    this.#over = reason;
    this.#onClose?.(reason);
  }

  #flush(): void {
    this.#isFlushing = false;
    if (this.#out.length === 0) return;
    const frames = this.#out;
    const bytes = this.#outBytes;
    this.#out = [];
    this.#outBytes = 0;
    this.#underWayBytes += bytes;
    const { network } = this.#options;
    const packet = { kind: 'frames', channel: 'client', frames, bytes } as const;
    const wasIdle = this.#onLine.length === 0;
    if (wasIdle && !network.lines.has(this.#end.connection.near.host)) {
      return network.transmit(this.#end, packet);
    }
    for (const frame of frames) {
      let left = frame.length;
      for (; left > partBytes; left -= partBytes) {
        this.#onLine.push({ ...packet, frames: [], bytes: partBytes });
      }
      this.#onLine.push({ ...packet, frames: [frame], bytes: left });
    }
    if (wasIdle) this.#sendPart();
  }

  #sendPart(): void {
    const [{ network }, packet] = [this.#options, this.#onLine.at(0)];
    if (packet === undefined || !this.#end.isOpen) return;
    this.#end.process.after(network.occupyLine(this.#end, packet.bytes), () => {
      network.transmit(this.#end, packet);
      this.#onLine.shift();
      this.#sendPart();
    });
  }

  /** Frees space when the other side has received `bytes`. */
  #arrived(bytes: number): void {
    this.#underWayBytes -= bytes;
    if (!this.#isRejecting || this.#underWayBytes * 2 > this.#options.bytesMax) return;
    this.#isRejecting = false;
    this.#end.process.after(this.#options.network.latency(), () => {
      if (this.#over === null) this.#onDrain();
    });
  }
}

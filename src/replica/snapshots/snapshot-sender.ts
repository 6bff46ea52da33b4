/**
 * Sends one snapshot from this server to one follower. It offers the snapshot, begins after what
 * the follower already has, and sends frame by frame within a window and a rate. It takes about
 * half of the event loop's time if there is other work, so that neither starves.
 *
 * Invariant: each frame contains its position, and each offer has a new number, so a follower never
 * accepts a frame after a gap. If the follower is silent, the snapshot is offered again, and
 * continues from what the follower has by then.
 */

import type { Clock } from '../../base/clock.js';
import { busyMillisMax } from '../../base/pacer.js';
import { ProgressLog } from '../../base/progress-log.js';
import type { TokenBucket } from '../../base/token-bucket.js';
import type { SnapshotOnItsWay } from '../../proto/client/client-messages.js';
import type { Index } from '../../raft/types.js';
import type { SnapshotOffer } from '../../storage/snapshots/snapshot-store.js';
import { encodeTransfer } from '../../transport/messages/transfer-codec.js';
import type { MessageOf } from '../../transport/messages/transfer-messages.js';
import { isLastPart, type TransferPosition } from '../../transport/messages/transfer-position.js';
import type { PartDeps } from '../part-deps.js';
import type { OutgoingSnapshot, TransferPart } from './outgoing-snapshot.js';

/** If a follower is silent for this long, the snapshot is offered again, milliseconds. */
const silenceMillisMax = 5000;

/** A transfer that makes no progress for this long fails, milliseconds: its snapshot makes the
 * store grow. That does not apply while the rate holds it back. */
const stalledMillisMax = 120_000;

/** A transfer is slow if it needs longer than this for so many bytes: under a hundredth of what a
 * local network carries. */
const pace = { millis: 10_000, bytes: 10_000_000 } as const;

export interface TransferDeps extends PartDeps<'clock' | 'log' | 'refs'> {
  /** The rate limit of all snapshot transfers of this server together. */
  readonly rate: TokenBucket;
}

/** How a transfer reaches its follower, and reports its end. */
export interface TransferEvents {
  /** Passes a frame to the network. Returns false if it cannot take the frame now. */
  send(frame: Uint8Array): boolean;
  /** The round-trip time of a small message to the follower, milliseconds. */
  roundTripMillis(): number;
  /** The transfer has ended. @param reason why it failed; null: the follower needs no more. */
  ended(reason: string | null): void;
}

/** The transfer since the last offer. */
interface Sending {
  readonly window: TransferWindow;
  /** Where the next part begins. */
  position: TransferPosition;
  isEnded: boolean;
}

export class SnapshotSender {
  readonly #to: string;
  readonly #snapshot: OutgoingSnapshot;
  readonly #deps: TransferDeps;
  readonly #events: TransferEvents;
  /** The number of the last offer. */
  #offer = 0;
  #receivedAt = 0;
  #movedAt = 0;
  /** When it last kept the pace or waited for the rate, and its bytes then. */
  #paced = { at: 0, bytes: 0 };
  /** Null until the follower has answered the last offer. */
  #sending: Sending | null = null;
  #progress: TransferProgress | null = null;
  /** A frame is being made. */
  #isBusy = false;
  /** Until then the next frame need not wait for another turn, monotonic milliseconds. */
  #sliceEndsAt = 0;
  #hasSentAll = false;
  #isClosed = false;

  /** @param to the follower's name, for messages. */
  constructor(to: string, snapshot: OutgoingSnapshot, deps: TransferDeps, events: TransferEvents) {
    this.#to = to;
    this.#snapshot = snapshot;
    this.#deps = deps;
    this.#events = events;
  }

  /** Offers the snapshot. */
  start(): void {
    this.#movedAt = this.#deps.clock.monotonicMillis();
    this.#paced.at = this.#movedAt;
    this.#sendOffer();
  }

  /** Whether it leaves the network and the disk of this server nearly unused. */
  get isSlow(): boolean {
    return this.#deps.clock.monotonicMillis() - this.#paced.at >= pace.millis;
  }

  /** Handles an answer of the follower. */
  answered(message: MessageOf<'taken' | 'declined'>): void {
    if (this.#isClosed || message.transfer !== this.#offer) return;
    this.#receivedAt = this.#deps.clock.monotonicMillis();
    if (message.type === 'taken') this.#taken(message);
    else if (message.isNeedless) this.#finish();
    else this.#fail(message.reason);
  }

  /** Call it every few milliseconds. */
  ticked(): void {
    if (this.#isClosed) return;
    const now = this.#deps.clock.monotonicMillis();
    const isHeldBack = !this.#deps.rate.has(1);
    if (isHeldBack) this.#movedAt = now;
    const bytes = this.#progress?.bytes ?? 0;
    if (isHeldBack || bytes - this.#paced.bytes >= pace.bytes) this.#paced = { at: now, bytes };
    const isStalled = now - this.#movedAt >= stalledMillisMax;
    if (isStalled) this.#fail('it has taken nothing for two minutes');
    else if (now - this.#receivedAt >= silenceMillisMax) this.#sendOffer();
    else this.#next();
  }

  /** Stops sending. */
  stop(): void {
    this.#isClosed = true;
  }

  #finish(): void {
    if (this.#hasSentAll && this.#progress !== null) {
      const { millis, bytes } = this.#progress;
      const { index } = this.#snapshot;
      this.#deps.log.info({ to: this.#to, index, bytes, millis }, 'snapshot sent');
    }
    this.#events.ended(null);
  }

  #fail(reason: string): void {
    if (!this.#isClosed) this.#events.ended(reason);
  }

  #sendOffer(): void {
    this.#receivedAt = this.#deps.clock.monotonicMillis();
    this.#offer = this.#deps.refs.next();
    this.#sending = null;
    const frame = encodeTransfer(this.#snapshot.offer(this.#offer));
    if (!this.#events.send(frame)) this.#fail('there is no link to it');
  }

  #taken({ entriesAfter, fileOffset }: TransferPosition): void {
    const { clock, log } = this.#deps;
    const position = { entriesAfter, fileOffset };
    if (!this.#snapshot.acknowledge(position)) {
      return this.#fail('it has lost a part of the snapshot');
    }
    if (this.#sending === null) {
      const window = new TransferWindow(() => this.#events.roundTripMillis());
      this.#sending = { window, position, isEnded: false };
    }
    if (this.#progress === null) {
      const offer = this.#snapshot.offer(this.#offer);
      const { estimatedBytes } = offer;
      log.info({ to: this.#to, index: this.#snapshot.index, estimatedBytes }, 'sending a snapshot');
      this.#progress = new TransferProgress(offer, position, 'sending a snapshot', this.#deps);
    }
    const now = clock.monotonicMillis();
    const bytes = this.#sending.window.taken(position, now);
    if (bytes > 0) this.#movedAt = now;
    this.#progress.moved(position, bytes, { to: this.#to });
    this.#next();
  }

  /** Makes the next frame, if there is one and it may be sent. A slice of frames begins in a turn
   * of its own, so all transfers that wait for the rate get a frame. It lasts as long as it has
   * waited for other work: a busy server has few turns, and one frame in each would take hours. */
  #next(): void {
    const sending = this.#sending;
    if (this.#isClosed || this.#isBusy || sending === null || sending.isEnded) return;
    if (!sending.window.isOpen || !this.#deps.rate.has(1)) return;
    this.#isBusy = true;
    const { clock } = this.#deps;
    const dueAt = clock.monotonicMillis();
    if (dueAt < this.#sliceEndsAt) return this.#read(sending);
    clock.afterTurn(() => {
      const now = clock.monotonicMillis();
      this.#sliceEndsAt = now + Math.min(now - dueAt, busyMillisMax);
      this.#read(sending);
    });
  }

  #read(sending: Sending): void {
    if (this.#isClosed || sending !== this.#sending || !this.#snapshot.isReadable) {
      this.#isBusy = false;
      return;
    }
    this.#snapshot.read(sending.position, sending.window.frameBytes, (error, part) => {
      this.#isBusy = false;
      if (error !== null) return this.#fail(error.message);
      // If the snapshot was offered again meanwhile, this part is out of date.
      const isTaken = part === null || sending !== this.#sending || this.#send(sending, part);
      // If the queue is full, the next tick tries again.
      if (isTaken) this.#next();
    });
  }

  /** Returns false if the network cannot take it now. */
  #send(sending: Sending, { body, end }: TransferPart): boolean {
    const { rate, clock } = this.#deps;
    if (this.#isClosed) return true;
    const part = { ...body, transfer: this.#offer };
    const frame = encodeTransfer(part);
    if (!this.#events.send(frame)) return false;
    rate.spend(frame.length);
    sending.window.sent(end, frame.length, clock.monotonicMillis());
    sending.position = end;
    sending.isEnded = isLastPart(part);
    this.#hasSentAll ||= sending.isEnded;
    return true;
  }
}

/** An answer should come within this and a round trip, milliseconds: a heartbeat interval, a sixth
 * of the shortest election time-out. */
const delayMillisMax = 50;

/** Limits of the window, bytes. With the lower one, a link of 1 Mbit/s still answers within an
 * election time-out. */
const windowBytesMin = 16 * 1024;
const windowBytesMax = 4 * 1024 * 1024;

/** The first window, bytes. */
const windowBytesFirst = 256 * 1024;

/** The largest frame, bytes. Making one takes a millisecond or two of the event loop. */
const frameBytesMax = 256 * 1024;

interface Frame extends TransferPosition {
  readonly bytes: number;
  readonly sentAtMillis: number;
}

/**
 * Limits how much of a snapshot may be on its way to one follower. This data delays other messages
 * in the queues of the network. So the window is what the follower writes to its disk in one
 * heartbeat interval: it grows while answers come sooner, and shrinks when they come later. The
 * round trip does not count, because it is no queue. So a slow link or disk does not delay others
 * for long, and a fast one is used over any distance. Source: LEDBAT (RFC 6817) also takes delay as
 * the sign of a queue.
 */
export class TransferWindow {
  readonly #roundTripMillis: () => number;
  readonly #frames: Frame[] = [];
  /** Bytes on their way. */
  #bytes = 0;
  #allowedBytes = windowBytesFirst;
  /** Answers to frames sent before this say nothing about the present window. */
  #changedAtMillis = Number.NEGATIVE_INFINITY;

  /** @param roundTripMillis of a small message to the follower. */
  constructor(roundTripMillis: () => number) {
    this.#roundTripMillis = roundTripMillis;
  }

  /** Whether another frame may be sent. */
  get isOpen(): boolean {
    return this.#bytes < this.#allowedBytes;
  }

  /** The maximum length of the next frame, bytes. Several fit the window, so it is never empty. */
  get frameBytes(): number {
    return Math.min(frameBytesMax, Math.max(windowBytesMin, Math.floor(this.#allowedBytes / 4)));
  }

  /** A frame that ends at `position` was sent. */
  sent(position: TransferPosition, bytes: number, nowMillis: number): void {
    this.#frames.push({ ...position, bytes, sentAtMillis: nowMillis });
    this.#bytes += bytes;
  }

  /** The follower has everything up to `position` on its disk. @returns how many bytes that
   * adds. */
  taken({ entriesAfter, fileOffset }: TransferPosition, nowMillis: number): number {
    const left = this.#frames.findIndex(
      (frame) => frame.entriesAfter > entriesAfter || frame.fileOffset > fileOffset,
    );
    const taken = this.#frames.splice(0, left < 0 ? this.#frames.length : left);
    const newest = taken.at(-1);
    if (newest === undefined) return 0;
    let bytes = 0;
    for (const frame of taken) bytes += frame.bytes;
    this.#bytes -= bytes;
    if (newest.sentAtMillis >= this.#changedAtMillis) this.#adapt(bytes, newest, nowMillis);
    return bytes;
  }

  #adapt(bytes: number, { sentAtMillis }: Frame, nowMillis: number): void {
    const delayMillis = Math.max(0, nowMillis - sentAtMillis - this.#roundTripMillis());
    if (delayMillis <= delayMillisMax) {
      // Doubles with each round trip, as TCP does at first, and grows more slowly as a queue builds
      // up: over a long distance, answers reveal the queue late.
      const grownBytes = bytes * (1 - delayMillis / delayMillisMax);
      this.#allowedBytes = Math.min(windowBytesMax, this.#allowedBytes + grownBytes);
    } else {
      const fitting = this.#allowedBytes * Math.max(0.5, delayMillisMax / delayMillis);
      this.#allowedBytes = Math.max(windowBytesMin, fitting);
      this.#changedAtMillis = nowMillis;
    }
  }
}

/**
 * The progress of a snapshot transfer, for operators, computed alike on both ends. The total length
 * of the entries is unknown until they are read. It is estimated from those that came and their
 * share of the log, because entries of one log have similar lengths throughout.
 */
export class TransferProgress {
  readonly #index: Index;
  readonly #fileBytes: number;
  readonly #begun: TransferPosition;
  readonly #clock: Clock;
  readonly #beganAt: number;
  readonly #lines: ProgressLog;
  #position: TransferPosition;
  #bytes = 0;

  /** @param begun what the follower had before. @param event the message in the log. */
  constructor(
    offer: Pick<SnapshotOffer, 'header' | 'estimatedBytes'>,
    begun: TransferPosition,
    event: string,
    deps: Pick<TransferDeps, 'clock' | 'log'>,
  ) {
    this.#index = offer.header.base.index;
    this.#fileBytes = offer.estimatedBytes;
    this.#begun = begun;
    this.#position = begun;
    this.#clock = deps.clock;
    this.#beganAt = deps.clock.monotonicMillis();
    this.#lines = new ProgressLog(event, deps);
  }

  /** Everything up to `position` is on the follower's disk, `bytes` more than before. */
  moved(position: TransferPosition, bytes: number, logged: { readonly to?: string } = {}): void {
    this.#position = position;
    this.#bytes += bytes;
    this.#lines.moved({ ...logged, ...this.status, bytes: this.#bytes });
  }

  /** How much was transferred since the beginning, entries and file. */
  get bytes(): number {
    return this.#bytes;
  }

  get millis(): number {
    return Math.round(this.#clock.monotonicMillis() - this.#beganAt);
  }

  get status(): SnapshotOnItsWay {
    // The length of the file is an estimate too.
    return { index: this.#index, percent: Math.min(99, Math.floor(this.#share() * 100)) };
  }

  /** From 0 to 1. */
  #share(): number {
    const entriesWanted = this.#index - this.#begun.entriesAfter;
    const entriesCame = this.#position.entriesAfter - this.#begun.entriesAfter;
    const fileWanted = this.#fileBytes - this.#begun.fileOffset;
    const fileCame = this.#position.fileOffset - this.#begun.fileOffset;
    const entriesShare = entriesWanted <= 0 ? 1 : entriesCame / entriesWanted;
    if (entriesShare === 0) return 0;
    const entriesBytes = Math.max(0, this.#bytes - fileCame);
    const all = entriesBytes / entriesShare + fileWanted;
    return all <= 0 ? 1 : Math.min(1, (entriesBytes + fileCame) / all);
  }
}

/**
 * Sends one snapshot from this server to one follower. It offers the snapshot, begins after what
 * the follower already has, and sends frame by frame within a window and a rate. Sending takes
 * about half of the event loop's time if there is other work, so that neither starves.
 *
 * Invariant: each frame contains its position, and each offer has a new number, so a follower never
 * accepts a frame after a gap. If the follower is silent, the snapshot is offered again, and
 * continues from what the follower has by then.
 */

import type { Clock } from '../../base/clock.ts';
import { ProgressLog } from '../../base/progress-log.ts';
import { Lane, turnMillis } from '../../base/scheduler.ts';
import type { TokenBucket } from '../../base/token-bucket.ts';
import type { Index } from '../../raft/types.ts';
import type { SnapshotOffer } from '../../storage/snapshots/snapshot-store.ts';
import { encodeTransfer, type MessageOf } from '../../transport/messages/transfer-codec.ts';
import { isLastPart, type TransferPosition } from '../../transport/messages/transfer-position.ts';
import type { SnapshotOnItsWay } from '../../wire/status/status.ts';
import type { PartDeps } from '../part-deps.ts';
import type { OutgoingSnapshot, TransferPart } from './outgoing-snapshot.ts';

/** If a follower is silent for this long, the snapshot is offered again, milliseconds. */
const silenceMillisMax = 5000;

/** A transfer that makes no progress for this long fails, milliseconds, because its open snapshot
 * makes the store grow. Time spent waiting for the rate limit does not count. */
const stalledMillisMax = 120_000;

/** A transfer counts as slow if it needs more than `millis` to send `bytes`: under a hundredth of
 * what a local network carries. */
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
  /** Called when the transfer has ended.
   * @param reason why the transfer failed; null if the follower needs nothing more */
  ended(reason: string | null): void;
}

/** The state of the transfer since the follower accepted the last offer. */
interface Sending {
  readonly window: TransferWindow;
  /** The position in the snapshot at which the next frame begins. */
  position: TransferPosition;
  isEnded: boolean;
}

export class SnapshotSender {
  readonly #to: string;
  readonly #snapshot: OutgoingSnapshot;
  readonly #deps: TransferDeps;
  readonly #events: TransferEvents;
  /** The number of the last offer of the snapshot. Answers with another number are stale. */
  #offer = 0;
  #receivedAt = 0;
  #movedAt = 0;
  /**
   * When the transfer was last fast enough or held back by the rate limit (monotonic milliseconds),
   * and the bytes transferred by then.
   */
  #paced = { at: 0, bytes: 0 };
  /**
   * The window and position of the transfer; null until the follower has answered the last offer.
   */
  #sending: Sending | null = null;
  #progress: TransferProgress | null = null;
  /** True while the next frame is scheduled or being read. */
  #isBusy = false;
  /**
   * Until this time, frames are made without yielding to the event loop; monotonic milliseconds.
   */
  #sliceEndsAt = 0;
  readonly #lane: Lane;
  #hasSentAll = false;
  #isClosed = false;

  /** @param to the follower's name, for messages. */
  constructor(to: string, snapshot: OutgoingSnapshot, deps: TransferDeps, events: TransferEvents) {
    this.#to = to;
    this.#snapshot = snapshot;
    this.#deps = deps;
    this.#events = events;
    this.#lane = new Lane(deps.clock, 'clients');
  }

  /** Offers the snapshot. */
  start(): void {
    this.#movedAt = this.#deps.clock.monotonicMillis();
    this.#paced.at = this.#movedAt;
    this.#sendOffer();
  }

  /**
   * Whether the transfer is so slow that it leaves this server's network and disk nearly unused.
   */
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

  /**
   * Fails a stalled transfer, repeats the offer to a silent follower, or sends the next frame. Call
   * it every few milliseconds.
   */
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

  /**
   * Makes the next frame, if the window and the rate limit allow it. Each time slice of frames
   * begins in a new turn of the event loop, so all transfers that wait for the rate limit get a
   * frame. Within its lane, a slice lasts as long as it had to wait for other work: a busy server
   * has few turns, and one frame per turn would take hours.
   */
  #next(): void {
    const sending = this.#sending;
    if (this.#isClosed || this.#isBusy || sending === null || sending.isEnded) return;
    if (!sending.window.isOpen || !this.#deps.rate.has(1)) return;
    this.#isBusy = true;
    const { clock } = this.#deps;
    const dueAt = clock.monotonicMillis();
    if (dueAt < this.#sliceEndsAt && !this.#lane.mustPause()) return this.#read(sending);
    clock.afterTurn(() => {
      const now = clock.monotonicMillis();
      this.#sliceEndsAt = now + Math.min(now - dueAt, turnMillis);
      this.#lane.begin();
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
      // If the snapshot was offered again during the read, this part is out of date and must not be
      // sent.
      const isTaken = part === null || sending !== this.#sending || this.#send(sending, part);
      // If the network's queue is full, an immediate retry would spin. The next call of `ticked`
      // tries again.
      if (isTaken) this.#next();
    });
  }

  /** Sends one frame of the snapshot. Returns false if the network cannot take the frame now. */
  #send(sending: Sending, { body, end }: TransferPart): boolean {
    const { rate, clock } = this.#deps;
    if (this.#isClosed) return true;
    const part = { ...body, transfer: this.#offer };
    const frame = encodeTransfer(part);
    if (!this.#events.send(frame)) return false;
    rate.spend(frame.length);
    // Packed pages count with their whole length, which the follower must hold and write.
    const bytes = Math.max(frame.length, end.fileOffset - sending.position.fileOffset);
    sending.window.sent(end, bytes, clock.monotonicMillis());
    sending.position = end;
    sending.isEnded = isLastPart(part);
    this.#hasSentAll ||= sending.isEnded;
    return true;
  }
}

/** The target queueing delay: a frame should be acknowledged within a round trip plus this time,
 * milliseconds. The value is a heartbeat interval, a sixth of the shortest election timeout. */
const delayMillisMax = 50;

/** Limits of the flow-control window, bytes. With the lower limit, a link of 1 Mbit/s still answers
 * within an election timeout. */
const windowBytesMin = 16 * 1024;
const windowBytesMax = 4 * 1024 * 1024;

/** The initial size of the flow-control window, bytes. */
const windowBytesFirst = 256 * 1024;

/** The largest frame, bytes. Making such a frame takes a millisecond or two of the event loop. */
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
  /** Bytes that were sent and are not acknowledged yet. */
  #bytes = 0;
  #allowedBytes = windowBytesFirst;
  /** When the window last shrank, monotonic milliseconds. Acknowledgements of frames sent before
   * that time say nothing about the present window. */
  #changedAtMillis = Number.NEGATIVE_INFINITY;

  /** @param roundTripMillis returns the round-trip time of a small message to the follower. */
  constructor(roundTripMillis: () => number) {
    this.#roundTripMillis = roundTripMillis;
  }

  /** Whether another frame may be sent. */
  get isOpen(): boolean {
    return this.#bytes < this.#allowedBytes;
  }

  /** The maximum length of the next frame, bytes. Several frames fit into the window, so that data
   * stays in flight while a frame is acknowledged. */
  get frameBytes(): number {
    return Math.min(frameBytesMax, Math.max(windowBytesMin, Math.floor(this.#allowedBytes / 4)));
  }

  /** A frame that ends at `position` was sent. */
  sent(position: TransferPosition, bytes: number, nowMillis: number): void {
    this.#frames.push({ ...position, bytes, sentAtMillis: nowMillis });
    this.#bytes += bytes;
  }

  /** Records that the follower has everything up to the given position on its disk, and adapts the
   * window.
   * @returns the number of newly acknowledged bytes */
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
      // The window doubles with each round trip, as in TCP's slow start, but grows more slowly as
      // the delay rises. Over a long distance, acknowledgements reveal a queue late.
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
 * of the entries is unknown until they are read. That length is estimated from the entries sent so
 * far and their share of the log, because entries of one log have similar lengths throughout.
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

  /** @param begun the position up to which the follower already had the snapshot
   * @param event the message under which the progress is logged */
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

  /** The bytes transferred so far, of log entries and of the snapshot file together. */
  get bytes(): number {
    return this.#bytes;
  }

  get millis(): number {
    return Math.round(this.#clock.monotonicMillis() - this.#beganAt);
  }

  get status(): SnapshotOnItsWay {
    // The percentage stops at 99, because the length of the snapshot file is only an estimate.
    return { index: this.#index, percent: Math.min(99, Math.floor(this.#share() * 100)) };
  }

  /** The estimated share of the transfer that is done, from 0 to 1. */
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

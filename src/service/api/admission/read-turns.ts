/**
 * Decides when clients' sockets are read. What is not read waits in TCP's buffers and in the
 * clients, and costs this server nothing. Source: docs/adr/0039.
 *
 * Node reads every socket that has bytes in one turn of the event loop, however long that takes. So
 * after a long turn all sockets are stopped, and only as many are started in each turn as fit into
 * the scheduler's budget.
 *
 * A socket that brings only short calls of HTTP/2 is *deferrable*: it also stays stopped while such
 * calls fill the server's queue. Reading and rejecting a call costs a third of serving it.
 *
 * Invariant: each stopped socket is started again, whatever the other sockets bring.
 */

import type { Clock } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import { Lane, turnMillis } from '../../../core/base/scheduler.ts';

/** The reading of one socket. `stop` and `start` may be called twice, and after its end. */
export interface Valve {
  stop(): void;
  start(): void;
  bytesRead(): number;
}

/** Sockets begin to take turns when reading has taken this long in one turn, milliseconds. It is
 * more than the lane's share, because taking turns costs system calls, and most bursts end soon. */
const burstMillisMax = turnMillis;

/** A deferrable socket that has waited this long is *stale*, milliseconds, and comes after all
 * others. If all waited equally, each call would be read only when its client has given up. */
const staleMillis = 1500;

/** A socket whose last read had at most this many calls never becomes stale. Its client waits for
 * answers, or asks little, and so is not the cause of the overload. */
const modestCallsMax = 2;

/** Stale sockets get this many calls read for each call of the other sockets. Rejecting them takes
 * about a tenth of the time. */
const staleShare = 1 / 4;

/** A read of this many bytes has probably left more in the socket: Node reads 64 KiB at once. */
const fullReadBytes = 48 * 1024;

/** The place of one socket among all that are read. */
export class Reader {
  /** Whether the socket may carry something that must not wait behind its calls: renewals of
   * leases, pings of a session, or the flow control of watches. */
  isUrgent: boolean;
  /** How long the bytes that are being read may have waited in the socket, milliseconds. */
  unreadMillis = 0;
  /** The other fields are only for `ReadTurns`. */
  readonly valve: Valve;
  /** Since when the socket has been unread, monotonic milliseconds. */
  sinceMillis = 0;
  /** The calls in the last read before a stop, and the socket's `bytesRead` before that read. */
  calls = 0;
  bytesBefore = 0;
  /** Whether that read has left bytes in the socket. */
  hasMore = false;
  isStale = false;
  /** True from a start until the socket is read, or has proved empty. */
  isUnread = false;
  hasLeft = false;

  constructor(valve: Valve, isUrgent: boolean) {
    this.valve = valve;
    this.isUrgent = isUrgent;
  }

  /** A socket that is never read to its end is not deferred. Nobody would know how old its calls
   * are, so they must wait in the server's queue, where they can be rejected in time. */
  get isDeferrable(): boolean {
    return !this.isUrgent && (this.isStale || !this.hasMore);
  }
}

/** A socket is expected to bring as much as at its last read. */
function expectedReads({ calls }: Reader): number {
  return Math.max(1, calls);
}

/** Whether a socket has brought a full read since its last start. */
function hasReadFully({ valve, bytesBefore }: Reader): boolean {
  return valve.bytesRead() - bytesBefore >= fullReadBytes;
}

/** The sockets of all clients of one server. */
export class ReadTurns {
  readonly #clock: Clock;
  readonly #lane: Lane;
  readonly #isQueueFull: () => boolean;
  readonly #open = new Set<Reader>();
  /** The sockets that were stopped in this turn, and those that were started for it. */
  readonly #stopped: Reader[] = [];
  readonly #started: Reader[] = [];
  /** The sockets that were read in this turn and count as stopped, with whether each was read to
   * its end. Their valves are closed after the turn. */
  readonly #unclosed = new Map<Reader, boolean>();
  /** The stopped sockets to which something was written in this turn. */
  readonly #written = new Set<Reader>();
  /** The sockets that were started, and stopped again before they were read. */
  readonly #interrupted = new Queue<Reader>();
  readonly #urgent = new Queue<Reader>();
  readonly #fresh = new Queue<Reader>();
  readonly #stale = new Queue<Reader>();
  /** How many more reads urgent sockets have had lately than deferrable ones. */
  #urgentLead = 0;
  /** How many calls stale sockets may bring before they wait for the others. */
  #staleCredit = 0;
  /** How many reads are planned for a turn; null: sockets take no turns now. */
  #perTurn: number | null = null;
  /** The expected reads of the sockets that were started for this turn. */
  #planned = 0;
  /** When the first read of this turn came, monotonic milliseconds; null: there was none. */
  #beganAt: number | null = null;
  /** The reads of this turn: all, and those within the lane's budget. */
  #reads = 0;
  #fitting = 0;
  #willEndTurn = false;

  /** @param isQueueFull whether calls of deferrable sockets fill the server's queue */
  constructor(clock: Clock, isQueueFull: () => boolean) {
    this.#clock = clock;
    this.#lane = new Lane(clock, 'reading');
    this.#isQueueFull = isQueueFull;
  }

  join(reader: Reader): void {
    this.#open.add(reader);
  }

  leave(reader: Reader): void {
    reader.hasLeft = true;
    this.#open.delete(reader);
  }

  /** Counts one read from a socket, or one call within a read. */
  read(reader: Reader): void {
    const nowMillis = this.#clock.monotonicMillis();
    if (this.#beganAt === null) {
      this.#beganAt = nowMillis;
      this.#lane.begin();
      this.#endTurnLater();
    }
    reader.isUnread = false;
    this.#reads += 1;
    if (!this.#lane.mustPause()) this.#fitting += 1;
    const isBurst = nowMillis - this.#beganAt > burstMillisMax;
    if (isBurst || (reader.isDeferrable && this.#isQueueFull())) this.#perTurn ??= this.#reads;
    if (this.#perTurn === null) return;
    this.#stop(reader, nowMillis);
    reader.calls += 1;
    // A socket is read to its end, or in a burst until it has brought a full read. With TLS, one
    // read brings only a few of the waiting calls, and after a short read the rest would seem new.
    if (isBurst && hasReadFully(reader)) reader.valve.stop();
    this.#unclosed.set(reader, !isBurst);
    // Node may have started a stopped socket by itself. Its calls are old all the same.
    reader.unreadMillis = Math.max(reader.unreadMillis, nowMillis - reader.sinceMillis);
    if (reader.isDeferrable) this.#staleCredit += reader.isStale ? -1 : staleShare;
    for (const other of isBurst ? this.#open : []) {
      this.#stop(other, nowMillis);
      other.valve.stop();
    }
  }

  /** Call this when writing to a socket may make Node start it. It is then stopped again. */
  wrote(reader: Reader): void {
    if (this.#perTurn === null || this.#open.has(reader)) return;
    this.#written.add(reader);
    this.#clock.afterTurn(() => {
      if (this.#written.delete(reader) && !this.#open.has(reader)) reader.valve.stop();
    });
  }

  #stop(reader: Reader, nowMillis: number): void {
    if (!this.#open.delete(reader)) return;
    this.#stopped.push(reader);
    if (reader.isUnread) return;
    if (!reader.isStale) reader.sinceMillis = nowMillis;
    reader.calls = 0;
  }

  #endTurnLater(): void {
    if (this.#willEndTurn) return;
    this.#willEndTurn = true;
    this.#clock.afterTurn(() => {
      const nowMillis = this.#clock.monotonicMillis();
      this.#willEndTurn = false;
      for (const [reader, isEmpty] of this.#unclosed) {
        reader.valve.stop();
        reader.unreadMillis = 0;
        if (isEmpty) reader.sinceMillis = nowMillis;
      }
      this.#unclosed.clear();
      for (const reader of this.#started.splice(0)) this.#measure(reader, nowMillis);
      for (const reader of this.#stopped.splice(0)) this.#enqueue(reader);
      if (this.#perTurn !== null) this.#startSome(this.#fitted(this.#perTurn), nowMillis);
      [this.#beganAt, this.#reads, this.#fitting] = [null, 0, 0];
    });
  }

  /** Notes what the read after a start has shown. An empty socket is no longer stale. */
  #measure(reader: Reader, nowMillis: number): void {
    const isStopped = !this.#open.has(reader);
    reader.unreadMillis = 0;
    if (isStopped && reader.isUnread) return;
    reader.isUnread = false;
    reader.hasMore = isStopped && hasReadFully(reader);
    if (!reader.isStale || reader.hasMore) return;
    reader.isStale = false;
    reader.sinceMillis = nowMillis;
  }

  #enqueue(reader: Reader): void {
    if (reader.isUnread) this.#interrupted.push(reader);
    else if (!reader.isDeferrable) this.#urgent.push(reader);
    else (reader.isStale ? this.#stale : this.#fresh).push(reader);
  }

  /** How many reads to plan next. Their cost is known only afterwards, so the number shrinks by
   * the part of this turn's reads that did not fit, and grows while all of them fit. */
  #fitted(perTurn: number): number {
    if (this.#fitting === this.#reads) return Math.max(perTurn, 1.5 * this.#planned + 1);
    return Math.max(1, ((this.#planned || perTurn) * this.#fitting) / this.#reads);
  }

  #startSome(perTurn: number, nowMillis: number): void {
    const mayDefer = this.#isQueueFull();
    this.#planned = 0;
    // Each turn adds to the credit, so that stale sockets move even if no other socket is read.
    this.#staleCredit = this.#stale.length === 0 ? 0 : Math.min(this.#staleCredit + staleShare, 1);
    // Interrupted sockets get their own turn, or one costly socket could always interrupt them.
    const only = this.#interrupted.length > 0 ? this.#interrupted : mayDefer ? this.#urgent : null;
    if (only !== this.#interrupted && this.#staleCredit > 0)
      this.#start(this.#stale.shift(), nowMillis);
    do {
      const reader = only === null ? this.#next(nowMillis) : only.shift();
      if (reader === undefined) break;
      this.#start(reader, nowMillis);
    } while (this.#planned < perTurn);
    const queues = [this.#interrupted, this.#urgent, this.#fresh, this.#stale];
    const isWaiting = queues.some(({ length }) => length > 0);
    this.#perTurn = isWaiting || this.#started.length > 0 ? perTurn : null;
    if (this.#perTurn !== null) this.#endTurnLater();
  }

  /** The next socket to start. While both kinds wait, urgent and deferrable sockets get equally
   * many reads. */
  #next(nowMillis: number): Reader | undefined {
    const urgent = this.#urgentLead <= 0 ? this.#urgent.shift() : undefined;
    const reader = urgent ?? this.#nextDeferrable(nowMillis);
    if (reader === undefined || (urgent === undefined && this.#urgentLead <= 0))
      this.#urgentLead = 0;
    else this.#urgentLead += (urgent === undefined ? -1 : 1) * expectedReads(reader);
    return reader ?? this.#urgent.shift();
  }

  #nextDeferrable(nowMillis: number): Reader | undefined {
    for (let reader = this.#fresh.shift(); reader !== undefined; reader = this.#fresh.shift()) {
      const isLate = nowMillis - reader.sinceMillis > staleMillis;
      if (!isLate || reader.calls <= modestCallsMax) return reader;
      reader.isStale = true;
      this.#stale.push(reader);
    }
    return this.#stale.shift();
  }

  #start(reader: Reader | undefined, nowMillis: number): void {
    if (reader === undefined || reader.hasLeft) return;
    reader.unreadMillis = nowMillis - reader.sinceMillis;
    reader.isUnread = true;
    reader.bytesBefore = reader.valve.bytesRead();
    this.#open.add(reader);
    this.#started.push(reader);
    this.#planned += expectedReads(reader);
    reader.valve.start();
  }
}

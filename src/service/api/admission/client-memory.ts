/**
 * The one memory budget for the clients of all protocols, and the one queue in which their calls
 * wait to begin. Each connection has an account in the budget. Source: docs/adr/0030 and 0039.
 *
 * One pool is for bytes *in transit*: requests that are being read, and replies that are being
 * sent. These bytes are soon freed, so a client without room waits. The other pool is for what is
 * *kept* until the client ends it: open calls and watches. Waiting would not help there, so calls
 * without room are rejected.
 *
 * Invariants: a client gets only as much of a pool as it leaves free for the other clients. Clients
 * without a login have two small pools of their own. A client is disconnected only if other clients
 * wait for its memory, and it makes no progress.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import { Queue } from '../../../core/base/collections/queue.ts';
import { readMillisMax } from '../../../core/base/limits.ts';
import { type Log, silentLog } from '../../../core/base/log.ts';
import type { Usage } from '../../../core/base/metrics/usage.ts';
import { Pacer } from '../../../core/base/pacer.ts';
import { mebibyte } from '../../../core/base/text/units.ts';
import { progressBytes } from '../../model/limits.ts';
import { type Reader, ReadTurns } from './read-turns.ts';

/** Largest message that is decoded before a login, bytes. A name and a password fit many times. */
export const smallMessageBytes = 4096;

/** Each client may always use this much of each memory pool, bytes, so that small requests are
 * served even when the pool is full. */
const guaranteedBytes = 16 * 1024;

/** The share of the memory budget for all clients without a login together. */
const unauthenticatedShare = 1 / 8;

/** The largest pool for requests and replies in transit. A larger pool makes no server faster. It
 * would only let a client that reads nothing hold more, and let more writes wait than the log takes
 * at once. */
const transitBytesMax = 128 * mebibyte;

/** A client is stalled after this time without progress, milliseconds: longer than a failover. */
const stalledMillis = 5000;

/** A server is overloaded while a call has waited this long to begin, milliseconds. */
const overloadMillisMin = 100;

/** A client with at most this many bytes in transit may hold only the start of a request that waits
 * for memory: about two reads from its socket. */
const littleBytes = 128 * 1024;

/** How often the budget looks for stalled clients while other clients wait for memory,
 * milliseconds. */
const checkMillis = 250;

/** A part of the memory budget for clients. `used` and `limit` are bytes. */
class Pool {
  used = 0;
  readonly limit: number;

  constructor(limit: number) {
    this.limit = limit;
  }

  /** Whether a client that uses `own` bytes may take `more`. Afterwards it must leave as much free
   * as it uses. */
  fits(own: number, more: number): boolean {
    return own + more <= this.limit - this.used - more;
  }

  /** Whether a client that moves to this pool at its login may bring `bytes` with it. */
  takes(bytes: number): boolean {
    return bytes <= guaranteedBytes || this.fits(0, bytes);
  }
}

interface Pools {
  readonly transit: Pool;
  readonly kept: Pool;
}

function poolsOf(limit: number, share: number): Pools {
  const transitBytes = Math.min(limit / 2, transitBytesMax);
  return {
    transit: new Pool(share * transitBytes),
    kept: new Pool(share * (limit - transitBytes)),
  };
}

/** A wait for `bytes` of memory in transit; undefined: an unknown number. See `Account.wait`. */
interface Waiter {
  readonly bytes: number | undefined;
  readonly resume: () => void;
}

/** A number of bytes for each of the two pools, `transit` and `kept`. */
type Amounts = Record<keyof Pools, number>;

/** A cancelled request whose memory is still counted. See `Account.reserveAbandoned`. */
interface Abandoned {
  readonly bytes: Readonly<Amounts>;
  readonly pools: Pools;
  /** The totals of all cancelled requests of the same connection. A reference to the account itself
   * would keep the closed connection in memory. */
  readonly sums: Amounts;
  /** When the request stops being counted, monotonic milliseconds. */
  readonly until: number;
}

function count({ bytes, pools, sums }: Abandoned, sign: 1 | -1): void {
  for (const half of ['transit', 'kept'] as const) {
    pools[half].used += sign * bytes[half];
    sums[half] += sign * bytes[half];
  }
}

/** The memory budget that all clients of one server share. */
export class ClientMemory {
  /** The clock, the log, the queues and the pools are public for `Account`. */
  readonly clock: Clock;
  readonly log: Log;
  readonly pacer: Pacer;
  readonly reads: ReadTurns;
  readonly authenticated: Pools;
  readonly unauthenticated: Pools;
  /** `holding` has the accounts with bytes in transit, and `waiting` the accounts that wait for
   * memory. */
  readonly holding = new Set<Account>();
  readonly waiting = new Set<Account>();
  /** How often a call was rejected or a client disconnected for lack of memory. */
  overflows = 0;
  /** How many calls in the queue are from sockets that `reads` may defer. */
  deferrableCalls = 0;
  /** The replica that the clients use; null: there is none. While it is busy applying committed
   * entries, few new calls begin. Their entries would only wait behind that backlog, and so would
   * the renewals of leases. */
  replica: { readonly isApplying: boolean } | null = null;
  readonly #limit: number;
  /** The cancelled requests that are still counted, the oldest first. They expire without a timer,
   * which would delay the end of the process. */
  readonly #abandoned = new Queue<Abandoned>();
  #writesBytes = 0;
  #timer: Timer | null = null;
  #willWake = false;

  constructor(clock: Clock, limit = 1024 * mebibyte, log: Log = silentLog) {
    this.log = log;
    this.clock = clock;
    this.pacer = new Pacer(clock, () => this.replica?.isApplying === true);
    this.reads = new ReadTurns(clock, () => {
      // If other clients fill the queue, deferred sockets would never get their part of it.
      const { length, waitMillis } = this.pacer;
      return 2 * this.deferrableCalls > length && waitMillis >= overloadMillisMin;
    });
    this.#limit = limit;
    this.authenticated = poolsOf(limit, 1 - unauthenticatedShare);
    this.unauthenticated = poolsOf(limit, unauthenticatedShare);
  }

  /** Opens the account that counts the memory of one connection.
   * @param disconnect closes the connection, and must lead to `Account.close` */
  open(disconnect: () => void): Account {
    return new Account(this, disconnect);
  }

  usage(): Usage {
    this.expire();
    const pools = [this.authenticated, this.unauthenticated];
    const used = pools.reduce((sum, { transit, kept }) => sum + transit.used + kept.used, 0);
    const { overflows } = this;
    return { name: 'client-memory', unit: 'bytes', used, limit: this.#limit, overflows };
  }

  /** The bytes in `usage` that may outlast their connections: cancelled requests, and the writes
   * that this server repeats for clients. */
  get abandonedBytes(): number {
    const sizes = [...this.#abandoned].map(({ bytes }) => bytes.transit + bytes.kept);
    return sizes.reduce((sum, size) => sum + size, this.#writesBytes);
  }

  /** Whether the writes that this server repeats for clients fill half of their room. Clients that
   * can be slowed down should then wait, before `tryReserveWrite` fails. */
  get hasManyWrites(): boolean {
    return this.#writesBytes > this.authenticated.transit.limit / 2;
  }

  /** Reserves the memory of a write that this server repeats for a client. Such writes take room
   * from all clients, whose next large requests then wait.
   * @returns false: these writes alone fill the room, and nothing was reserved */
  tryReserveWrite(bytes: number): boolean {
    if (this.#writesBytes > this.authenticated.transit.limit) return false;
    this.#writesBytes += bytes;
    this.authenticated.transit.used += bytes;
    return true;
  }

  releaseWrite(bytes: number): void {
    this.#writesBytes -= bytes;
    this.authenticated.transit.used -= bytes;
    this.freed();
  }

  /** Called when memory has become free. Resumes the waiting accounts after this turn of the event
   * loop. */
  freed(): void {
    if (this.#willWake || this.waiting.size === 0) return;
    this.#willWake = true;
    this.clock.afterTurn(() => {
      this.#willWake = false;
      for (const account of [...this.waiting]) account.guard(() => account.wake());
    });
  }

  /** Counts a cancelled request until its time is over. Only for `Account.reserveAbandoned`. */
  abandon(request: Abandoned): void {
    count(request, 1);
    this.#abandoned.push(request);
  }

  /** Frees the memory of the cancelled requests whose time is over. */
  expire(): void {
    for (let first = this.#abandoned.at(0); first !== undefined; first = this.#abandoned.at(0)) {
      if (first.until > this.clock.monotonicMillis()) return;
      this.#abandoned.shift();
      count(first, -1);
      this.freed();
    }
  }

  /** Called when an account begins to wait for memory. Looks for stalled clients periodically, as
   * long as any account waits. */
  checkLater(): void {
    this.#timer ??= this.clock.after(checkMillis, () => {
      this.#timer = null;
      this.expire();
      this.#disconnectStalled();
      if (this.waiting.size > 0) this.checkLater();
    });
  }

  /** Disconnects stalled clients, the largest first, until no waiting client needs their memory. */
  #disconnectStalled(): void {
    const since = this.clock.monotonicMillis() - stalledMillis;
    const waiting = [...this.waiting];
    const stalled = [...this.holding].filter(({ progressAt }) => progressAt <= since);
    for (const account of stalled.sort((a, b) => b.transitBytes - a.transitBytes)) {
      // Stalled clients must not evict each other. But a waiter that holds little memory may lack
      // progress only because it waits, so its need counts.
      const needsIt = (other: Account): boolean =>
        (other.progressAt > since || other.transitBytes <= littleBytes) &&
        other !== account &&
        other.isAuthenticated === account.isAuthenticated &&
        other.isBlocked;
      if (!waiting.some(needsIt)) continue;
      this.overflows += 1;
      account.disconnect();
      account.close();
    }
  }
}

/** Counts the memory that one connection uses of the budget for clients. An account begins in the
 * pools for clients without a login. */
export class Account {
  transitBytes = 0;
  keptBytes = 0;
  /** When the client last made progress, or began to hold memory in transit; monotonic
   * milliseconds. */
  progressAt = 0;
  /** The place of the connection's socket among all that are read; null: it has no socket. */
  reader: Reader | null = null;
  readonly disconnect: () => void;
  readonly #memory: ClientMemory;
  #pools: Pools;
  /** The connection's waits for memory, the oldest first. */
  readonly #waiters = new Set<Waiter>();
  /** The bytes that the client has sent and read since `progressAt`. */
  #movedBytes = 0;
  readonly #abandoned: Amounts = { transit: 0, kept: 0 };
  /** Whether the connection has ended. */
  isClosed = false;

  constructor(memory: ClientMemory, disconnect: () => void) {
    this.#memory = memory;
    this.#pools = memory.unauthenticated;
    this.disconnect = disconnect;
  }

  get isAuthenticated(): boolean {
    return this.#pools === this.#memory.authenticated;
  }

  /** How long calls wait to begin at this server, milliseconds; 0: it is not overloaded. */
  get overloadMillis(): number {
    const { waitMillis } = this.#memory.pacer;
    return waitMillis < overloadMillisMin ? 0 : waitMillis;
  }

  /** How long a call that arrives now has waited in its socket, and will wait to begin,
   * milliseconds; 0: the server is not overloaded. */
  get delayMillis(): number {
    const millis = (this.reader?.unreadMillis ?? 0) + this.#memory.pacer.expectedMillis;
    return millis < overloadMillisMin ? 0 : millis;
  }

  /** True while the client waits for memory that is not free yet. */
  get isBlocked(): boolean {
    const [first] = this.#waiters;
    return first !== undefined && !this.hasRoom(first.bytes);
  }

  /** Moves the account to the pools for clients that have logged in, or need no login. No effect
   * while the account's memory does not fit there, or new connections could carry any amount into a
   * full budget. So call this method again at later requests. */
  authenticate(): void {
    const [from, to] = [this.#pools, this.#memory.authenticated];
    if (from === to) return;
    if (!to.transit.takes(this.transitBytes) || !to.kept.takes(this.keptBytes)) return;
    from.transit.used -= this.transitBytes;
    to.transit.used += this.transitBytes;
    from.kept.used -= this.keptBytes;
    to.kept.used += this.keptBytes;
    this.#pools = to;
    this.#memory.freed();
  }

  /** Whether the client may have `bytes` more of requests or replies in transit now.
   * @param bytes @default an unknown number, for which the guaranteed minimum does not apply */
  hasRoom(bytes?: number): boolean {
    this.#memory.expire();
    const { transit } = this.#pools;
    if (bytes === undefined) return transit.fits(this.transitBytes, 0);
    if (this.transitBytes + bytes <= guaranteedBytes) return true;
    // A client that holds little may take any amount from a pool that is at most half full.
    // Otherwise a message that is large for the budget would wait for ever.
    const isOnlyOne = this.transitBytes <= guaranteedBytes && transit.used <= transit.limit / 2;
    return isOnlyOne || transit.fits(this.transitBytes + this.#abandoned.transit, bytes);
  }

  /** Calls `resume` in a later turn of the event loop, as soon as `hasRoom(bytes)` is true.
   * @returns a function that cancels the wait */
  wait(bytes: number | undefined, resume: () => void): () => void {
    const waiter = { bytes, resume };
    if (this.isClosed) return () => undefined;
    this.#waiters.add(waiter);
    this.#memory.waiting.add(this);
    this.#memory.checkLater();
    return () => void this.#waiters.delete(waiter);
  }

  /** Runs `work`, which begins calls of this client: usually now, and at an overloaded server after
   * the work of the clients that came first. So heartbeats and calls with priority never wait for
   * long.
   * @returns a function that cancels the work */
  pace(work: () => void): () => void {
    const memory = this.#memory;
    let counted = this.reader?.isDeferrable ? 1 : 0;
    const uncount = (): void => {
      memory.deferrableCalls -= counted;
      counted = 0;
    };
    memory.deferrableCalls += counted;
    const cancel = memory.pacer.run(() => {
      uncount();
      this.guard(work);
    });
    return () => {
      uncount();
      cancel();
    };
  }

  /** Whether work that `pace` runs has used up its time, and must queue again for the rest. */
  mustPause(): boolean {
    return this.#memory.pacer.mustPause();
  }

  /** Runs work for this client, and logs an exception. So a bug in our code ends only the
   * connection, not the server. */
  guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#memory.log.error({ error: (error as Error).stack }, 'a request could not be answered');
      this.disconnect();
    }
  }

  /** Reserves bytes for a request or reply in transit, even if the pool is full. Callers that can
   * wait ask `hasRoom` first. */
  reserve(bytes: number): void {
    if (this.isClosed || bytes === 0) return;
    if (this.transitBytes === 0) {
      this.#memory.holding.add(this);
      this.progress(progressBytes);
    }
    this.transitBytes += bytes;
    this.#pools.transit.used += bytes;
  }

  /** Releases bytes in transit. The release counts as progress, so the client is not taken for
   * stalled. */
  release(bytes: number): void {
    if (this.isClosed || bytes === 0) return;
    this.transitBytes -= bytes;
    this.#pools.transit.used -= bytes;
    this.#memory.freed();
    if (this.transitBytes === 0) this.#memory.holding.delete(this);
    else this.progress(bytes);
  }

  /** Records that the client has sent or read this many bytes, so that it is not taken for
   * stalled. */
  progress(bytes: number): void {
    this.#movedBytes += bytes;
    if (this.#movedBytes < progressBytes) return;
    this.#movedBytes = 0;
    this.progressAt = this.#memory.clock.monotonicMillis();
  }

  /** Whether there is room for a reply that cannot wait. Such a reply may exceed the client's fair
   * share while the pool has room. If there is no room, counts an overflow. */
  hasUrgentRoom(bytes: number): boolean {
    const { used, limit } = this.#pools.transit;
    if (this.hasRoom(bytes) || used + bytes <= limit) return true;
    this.#memory.overflows += 1;
    return false;
  }

  /** Whether the client may use this many more bytes for open calls and watches. If not, counts an
   * overflow. */
  hasKeptRoom(bytes: number): boolean {
    this.#memory.expire();
    const own = this.keptBytes + this.#abandoned.kept;
    if (own + bytes <= guaranteedBytes || this.#pools.kept.fits(own, bytes)) return true;
    this.#memory.overflows += 1;
    return false;
  }

  /** Reserves memory for an open call or watch.
   * @returns false: there is no room, and nothing was reserved */
  tryReserveKept(bytes: number): boolean {
    if (this.isClosed || !this.hasKeptRoom(bytes)) return false;
    this.keptBytes += bytes;
    this.#pools.kept.used += bytes;
    return true;
  }

  releaseKept(bytes: number): void {
    if (this.isClosed) return;
    this.keptBytes -= bytes;
    this.#pools.kept.used -= bytes;
  }

  /** Reserves the memory of a cancelled request for as long as the request may still wait for the
   * leader, also after `close`. Otherwise a client could fill the heap by cancelling its calls.
   * The memory is released by itself. Source: docs/adr/0030. */
  reserveAbandoned(bytes: Readonly<Amounts>): void {
    const until = this.#memory.clock.monotonicMillis() + readMillisMax;
    this.#memory.abandon({ bytes, pools: this.#pools, sums: this.#abandoned, until });
  }

  /** Resumes the connection's waiters for which there is memory now, the oldest first. Only for
   * `ClientMemory`. */
  wake(): void {
    // A resumed waiter may wait again. Without this count, the loop would then never end.
    let left = this.#waiters.size;
    for (const waiter of this.#waiters) {
      if (left-- === 0 || !this.hasRoom(waiter.bytes)) return;
      this.#waiters.delete(waiter);
      waiter.resume();
    }
    this.#memory.waiting.delete(this);
  }

  /** Frees all memory of the connection. Later reservations and releases have no effect. */
  close(): void {
    this.release(this.transitBytes);
    this.releaseKept(this.keptBytes);
    this.isClosed = true;
    this.#waiters.clear();
    this.#memory.waiting.delete(this);
  }
}

/** The bytes that one user of an account, such as a call, holds in one pool. The amount can grow
 * and shrink. */
export class Reservation {
  bytes = 0;
  readonly #account: Account;
  readonly #half: keyof Pools;

  constructor(account: Account, half: keyof Pools) {
    this.#account = account;
    this.#half = half;
  }

  /** Sets the reserved amount to `bytes`.
   * @returns false: the pool `kept` has no room for the growth, and nothing has changed */
  resize(bytes: number): boolean {
    const account = this.#account;
    const growth = bytes - this.bytes;
    if (this.#half === 'transit') {
      if (growth > 0) account.reserve(growth);
      else account.release(-growth);
    } else if (growth <= 0) account.releaseKept(-growth);
    else if (!account.tryReserveKept(growth)) return false;
    this.bytes = bytes;
    return true;
  }
}

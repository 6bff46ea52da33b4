/**
 * Limits the size of the state: all of it, which is on the disk, and its parts that every server
 * also holds in memory. At a limit, a leader rejects commands that add data but accepts those that
 * free some. Without limits all servers would run out of disk or memory together. The server warns
 * from 80 % on.
 *
 * Invariant: the limits apply to new commands only, never to entries in the log. So all servers
 * apply the same entries, even with different limits.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import type { Usage } from '../../../core/base/metrics/usage.ts';
import { mebibyte } from '../../../core/base/text/units.ts';
import { freeBytesOf } from '../../../core/replica/health/short-disk.ts';
import type { PartDeps } from '../../../core/replica/part-deps.ts';
import type { Admission } from '../../../core/replica/replica-service.ts';
import { type AuthChange, root } from '../../state/commands/auth-commands.ts';
import { encodeCommand } from '../../state/commands/command-codec.ts';
import type { Command } from '../../state/commands/commands.ts';
import { weightOf } from '../../state/formats.ts';
import { shortBoundBytesMax } from '../../state/keys/key-span.ts';
import type { Machine } from '../../state/machine.ts';
import type { Weight } from '../../state/state-part.ts';
import { heapGrowthOf, longBoundBytesOf } from '../../state/state-weight.ts';
import { FleetReserve } from './fleet-reserve.ts';
import { HistoryCompactor, type HistoryCompactorDeps } from './history-compactor.ts';

/** The warning about a nearly full state begins at `nearShare` of a limit, and ends below
 * `farShare`. */
const nearShare = 0.8;
const farShare = 0.75;

/** The default quota, as a share of the disk. The store may need twice as much: a value of 4 KiB
 * takes two pages. The rest is for a snapshot that arrives, and for the log. */
const diskShare = 1 / 4;

/** A quota is lowered to this share of the disk, or the store alone could fill the disk. */
const diskShareMax = 1 / 2;

/** Idempotency keys may take this share of the quota. Nobody can delete these keys before they
 * expire, so they alone must not fill the quota. */
const idempotencyShare = 0.5;

/** How large the state may become, bytes. */
export interface StateBounds {
  /** The limit for the whole state (`state-bytes-max`), bytes. 0: no limit; null: a share of the
   * disk. */
  readonly total: number | null;
  /** The limit for those parts of the state that are held in memory, bytes. */
  readonly heap: number;
  /** What the store can hold at most, whatever `total` says. @default no limit */
  readonly capacity?: number;
}

export interface StateQuotaDeps extends HistoryCompactorDeps, PartDeps<'diskSpace'> {
  readonly machine: HistoryCompactorDeps['machine'] &
    Pick<Machine, 'weight' | 'stream' | 'isRepeat' | 'idempotencyBytes'>;
  /** Whether a member with a full disk would get room if the history of keys were compacted.
   * @default never */
  readonly isHistoryInTheWay?: () => boolean;
}

const admitted: Admission = { ok: true, value: {} };

const overloaded: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'the writes in progress may fill the memory; try again shortly',
  retryAfterMillis: 50,
};

/** No client sees this error: its server sends the writes again, one by one (../combiner.ts). */
const notAllFit: ErrorInfo = { code: 'STATE_FULL', message: 'a write of the entry does not fit' };

const noBounds: ErrorInfo = {
  code: 'STATE_FULL',
  message:
    'the data in memory has reached its limit, and the bounds of a deletion take memory: delete ' +
    `single keys, or ranges with bounds of at most ${shortBoundBytesMax} bytes`,
};

const tooManyReplies: ErrorInfo = {
  code: 'STATE_FULL',
  message:
    'idempotency keys take half of the quota: let some expire, or restart all servers with a ' +
    'higher state-bytes-max',
};

/** Enforces the limits for the size of the state on one member. */
export class StateQuota {
  readonly #bounds: StateBounds | null;
  readonly #deps: StateQuotaDeps;
  readonly #history: HistoryCompactor;
  readonly #reserve = new FleetReserve();
  /** The used share of whichever limit, disk or memory, is closest to full; 1 means full. */
  #share = 0;
  /** What the admitted commands that are not applied yet may add to the heap, bytes. */
  #reservedBytes = 0;
  #isNear = false;
  /**
   * Whether a limit was reached since the state came near to it. Keeps that event from being logged
   * twice.
   */
  #wasFull = false;
  #rejections = 0;
  /** Whether the disk or a process limit lowered the quota at the last tick. Keeps the warning from
   * being logged twice. */
  #wasCapped = false;

  /** @param bounds the limits for the size of the state; null for no limits. */
  constructor(bounds: StateBounds | null, deps: StateQuotaDeps) {
    this.#bounds = bounds;
    this.#deps = deps;
    this.#history = new HistoryCompactor(deps);
  }

  /** For operators: how full the state is and what to do, if it is near a limit; otherwise null. */
  get line(): string | null {
    if (!this.#isNear) return null;
    const then =
      this.#share >= 1 ? 'writes that add data are rejected' : 'at 100 % no data can be added';
    const { used, todo } = this.#describe();
    return `${used}; ${then}: ${todo}`;
  }

  get isFull(): boolean {
    return this.#share >= 1;
  }

  /**
   * Decides whether this server, as the leader, may propose a command. Commands in progress reserve
   * heap memory, because a few bytes can create a stream or a lease. They reserve no disk space,
   * because the disk has room to spare for them.
   */
  admit(command: Command): Admission {
    if (this.#bounds === null) return admitted;
    if (command.op === 'shared') return this.#admitAll(command.writes);
    // Authentication needs the user root. If a full state refused it after an upgrade
    // (users/auth-upgrade.ts), no user could log in to delete data.
    if (command.op === 'changeAuth' && isAboutRoot(command.change)) return admitted;
    const hasStream = (name: string): boolean => this.#deps.machine.stream(name) !== null;
    if (command.op === 'consume' && this.isFull) {
      // A `consume` command must not be rejected, because it may empty a queue. Only the state
      // machine knows what the command adds, so the command tells it that the state is full.
      return { ok: true, value: { command: encodeCommand({ ...command, isFull: true }) } };
    }
    const adds = weightOf(command, hasStream) === 'adds';
    const bytes = longBoundBytesOf(command) + (adds ? heapGrowthOf(command, hasStream) : 0);
    if (!adds && bytes === 0) return admitted;
    const heap = bytes === 0 ? 0 : this.#measure().heap;
    const error = adds ? this.#validate(command, heap) : heap < this.#bounds.heap ? null : noBounds;
    if (error !== null) {
      // A repeated idempotent write stores nothing, and its client must learn that the first write
      // was applied. So the repeat is admitted even at the limit.
      if (command.op === 'writeOnce' && this.#deps.machine.isRepeat(command)) return admitted;
      this.#rejections += 1;
      return { ok: false, error };
    }
    if (bytes === 0) return admitted;
    if (heap + this.#reservedBytes >= this.#bounds.heap) return { ok: false, error: overloaded };
    this.#reservedBytes += bytes;
    const release = (): void => {
      this.#reservedBytes -= bytes;
    };
    return { ok: true, value: { release } };
  }

  /** Admits the writes of a shared entry only if each is admitted. */
  #admitAll(writes: readonly Command[]): Admission {
    const releases: (() => void)[] = [];
    const release = (): void => {
      for (const one of releases) one();
    };
    const rejections = this.#rejections;
    for (const write of writes) {
      const admission = this.admit(write);
      if (!admission.ok) {
        release();
        // The write comes again alone, and is counted then.
        this.#rejections = rejections;
        return { ok: false, error: notAllFit };
      }
      if (admission.value.release !== undefined) releases.push(admission.value.release);
    }
    return { ok: true, value: { release } };
  }

  /** Measures the state, logs when it nears or reaches a limit, and compacts the key history if
   * space is short. Call it once a tick. */
  ticked(): void {
    if (this.#bounds === null) return;
    const { log } = this.#deps;
    const { total, heap } = this.#measure();
    const limits = this.#limits();
    if (!this.isFull) this.#reserve.refill();
    this.#warnOfCap();
    const diskBytes = this.#deps.isHistoryInTheWay?.() ? 0 : freeBytesOf(this.#deps);
    this.#history.check(total, Math.min(limits.total - total, diskBytes));
    if (heap >= limits.heap) this.#history.heapFull(limits.heap);
    const isNear = this.#share >= (this.#isNear ? farShare : nearShare);
    const wasFull = this.isFull || (this.#wasFull && isNear);
    if (isNear === this.#isNear && wasFull === this.#wasFull) return;
    [this.#isNear, this.#wasFull] = [isNear, wasFull];
    const fields = { bytes: total, heapBytes: heap };
    if (!isNear) return log.info(fields, 'the data is far from its limit again');
    const event = wasFull ? 'the data has reached its limit' : 'the data is close to its limit';
    log.warn({ ...fields, ...this.#describe() }, event);
  }

  /** Usage of each limit. */
  usages(): readonly Usage[] {
    const { total, heap } = this.#deps.machine.weight;
    const limits = this.#limits();
    const usages: readonly Usage[] = [
      {
        name: 'state',
        unit: 'bytes',
        used: total,
        limit: limits.total,
        overflows: this.#rejections,
      },
      { name: 'state-heap', unit: 'bytes', used: heap, limit: limits.heap, overflows: null },
    ];
    return usages.filter(({ limit }) => Number.isFinite(limit));
  }

  /** Why the limits forbid a command that adds data, or null. */
  #validate(command: Command, heapBytes: number): ErrorInfo | null {
    const { op } = command;
    const { machine } = this.#deps;
    // A lease may be granted while only the disk quota is full. A consumer needs a lease to empty
    // its queue, and a lease takes only memory.
    const isExempt = (): boolean => {
      const { heap, total } = this.#limits();
      return heapBytes < heap && (op === 'grantLease' || this.#reserve.take(command, total));
    };
    if (this.isFull && !isExempt()) {
      const { used, todo } = this.#describe();
      return { code: 'STATE_FULL', message: `${used}: ${todo}` };
    }
    if (op !== 'writeOnce') return null;
    return machine.idempotencyBytes < idempotencyShare * this.#limits().total
      ? null
      : tooManyReplies;
  }

  #limits(): Weight {
    return { total: this.#quota().bytes, heap: this.#bounds?.heap ?? Number.POSITIVE_INFINITY };
  }

  /** The quota in force, and the limit that has lowered it, if any. The quota follows the disk, so
   * a volume that an operator enlarges needs no restart. */
  #quota(): { readonly bytes: number; readonly cap: keyof typeof capAdvice | null } {
    const none = Number.POSITIVE_INFINITY;
    if (this.#bounds === null) return { bytes: none, cap: null };
    const { total, capacity = none } = this.#bounds;
    const diskBytes = this.#deps.diskSpace?.()?.totalBytes ?? none;
    const wanted = total === 0 ? none : (total ?? defaultQuota(diskBytes));
    const bytes = Math.min(wanted, capacity, total === 0 ? none : largestQuota(diskBytes));
    if (bytes === wanted) return { bytes, cap: null };
    return { bytes, cap: bytes === capacity ? 'process' : 'disk' };
  }

  #warnOfCap(): void {
    const { bytes, cap } = this.#quota();
    if (cap !== null && !this.#wasCapped) {
      const fields = { quotaBytes: bytes, todo: `${capAdvice[cap]}, or lower state-bytes-max` };
      this.#deps.log.warn(fields, 'the quota is lowered to what this server can store');
    }
    this.#wasCapped = cap !== null;
  }

  #measure(): Weight {
    const [used, limits] = [this.#deps.machine.weight, this.#limits()];
    this.#share = Math.max(used.total / limits.total, used.heap / limits.heap);
    return used;
  }

  /** Describes the limit that is closest to full. */
  #describe(): { readonly used: string; readonly todo: string } {
    const [used, limits] = [this.#deps.machine.weight, this.#limits()];
    const part = used.heap / limits.heap > used.total / limits.total ? 'heap' : 'total';
    const percent = Math.floor((used[part] / limits[part]) * 100);
    const limit = Math.ceil(limits[part] / mebibyte);
    const { what } = texts[part];
    const cap = part === 'total' ? this.#quota().cap : null;
    const todo = cap === null ? texts[part].todo : `${freeData}, or ${capAdvice[cap]}`;
    return { used: `${what} uses ${percent} % of its limit, ${limit} MiB`, todo };
  }
}

const freeData = 'delete data, trim streams and compact the history';

/** How to raise each limit that may lower the quota. */
const capAdvice = {
  disk: 'enlarge the disk',
  process: 'raise the limits of the process (ulimit -v, ulimit -f)',
} as const;

const texts = {
  total: {
    what: 'the data',
    todo: `${freeData}, or restart all servers with a higher state-bytes-max`,
  },
  heap: {
    what: 'the data in memory',
    todo:
      'delete leases, streams, groups or very long keys, or restart all servers with a higher ' +
      'memory-bytes-max',
  },
} as const;

/** The default of `state-bytes-max` on a disk of this size, bytes. */
export function defaultQuota(diskBytes: number): number {
  return Math.floor(diskBytes * diskShare);
}

/** The largest `state-bytes-max` that takes effect on a disk of this size, bytes. */
export function largestQuota(diskBytes: number): number {
  return Math.floor(diskBytes * diskShareMax);
}

function isAboutRoot(change: AuthChange): boolean {
  return 'user' in change && change.user === root;
}

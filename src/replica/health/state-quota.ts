/**
 * Limits the size of the state, which every server holds in memory. At the limit, a leader rejects
 * commands that add data but accepts those that free some. Without a limit all servers would run
 * out of memory together. The server warns from 80 % on.
 *
 * Invariant: the limit applies to new commands only, never to entries in the log. So all servers
 * apply the same entries, even with different limits.
 */

import type { Clock } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { Log } from '../../base/log.js';
import type { Usage } from '../../base/usage.js';
import type { CommandWeight } from '../../machine/command-format.js';
import { weightOf } from '../../machine/formats.js';
import type { Machine } from '../../machine/machine.js';
import type { StateWeight } from '../../machine/state-weight.js';
import { WireError } from '../../wire/bytes/wire-error.js';
import { decodeCommand } from '../../wire/log/command-codec.js';

/** The warning begins at the first share of a limit and ends below the second. */
const nearShare = 0.8;
const farShare = 0.75;

/** How often streams are measured, milliseconds, and how many in one turn. */
const roundMillis = 1000;
const streamsAtOnce = 500;

/** How much memory the state may take, bytes. */
export interface StateBounds {
  /** The whole state: `state-bytes-max`. */
  readonly total: number;
  /** Its part in the JavaScript heap. A full heap ends the process. */
  readonly heap: number;
}

export interface StateQuotaDeps {
  readonly clock: Clock;
  readonly log: Log;
  readonly machine: Pick<Machine, 'weigh' | 'stream'>;
}

/** The quota of one member. */
export class StateQuota {
  readonly #bounds: StateBounds | null;
  readonly #deps: StateQuotaDeps;
  readonly #weight: StateWeight;
  #roundAt = Number.NEGATIVE_INFINITY;
  /** Used share of the limit that is closest to full. */
  #share = 0;
  #isNear = false;
  #errors = 0;

  /** @param bounds null: no limits. */
  constructor(bounds: StateBounds | null, deps: StateQuotaDeps) {
    this.#bounds = bounds;
    this.#deps = deps;
    this.#weight = deps.machine.weigh();
  }

  /** For operators, near a limit: how full it is and what to do; else null. */
  get line(): string | null {
    if (!this.#isNear) return null;
    const then =
      this.#share >= 1 ? 'writes that add data are rejected' : 'at 100 % no data can be added';
    return `${this.#usedText()}; ${then}: ${todo}`;
  }

  get isFull(): boolean {
    return this.#share >= 1;
  }

  /** Why this command is rejected at the limit; null when it is accepted. */
  error(command: Uint8Array): ErrorInfo | null {
    if (this.#share < 1 || weigh(command, this.#deps.machine) !== 'adds') return null;
    this.#errors += 1;
    return { code: 'STATE_FULL', message: `${this.#usedText()}: ${todo}` };
  }

  /** Once a tick. */
  ticked(): void {
    if (this.#bounds === null) return;
    const now = this.#deps.clock.monotonicMillis();
    if (now >= this.#roundAt && this.#weight.look(streamsAtOnce)) this.#roundAt = now + roundMillis;
    const { total, heap } = this.#weight.now;
    this.#share = Math.max(total / this.#bounds.total, heap / this.#bounds.heap);
    const isNear = this.#share >= (this.#isNear ? farShare : nearShare);
    if (isNear === this.#isNear) return;
    this.#isNear = isNear;
    const { log } = this.#deps;
    const fields = { bytes: total, heapBytes: heap, todo };
    if (isNear) log.warn(fields, 'the data in memory is close to its limit');
    else log.info({ bytes: total }, 'the data in memory is far from its limit again');
  }

  /** Usage of each limit. */
  usages(): readonly Usage[] {
    if (this.#bounds === null) return [];
    const { total, heap } = this.#weight.now;
    const { total: limit, heap: heapLimit } = this.#bounds;
    const overflows = this.#errors;
    return [
      { name: 'state', unit: 'bytes', used: total, limit, overflows },
      { name: 'state-heap', unit: 'bytes', used: heap, limit: heapLimit, overflows: null },
    ];
  }

  #usedText(): string {
    const { total, heap } = this.#weight.now;
    const bounds = this.#bounds as StateBounds;
    const isHeap = heap / bounds.heap > total / bounds.total;
    const [used, limit] = isHeap ? [heap, bounds.heap] : [total, bounds.total];
    const where = isHeap ? "Node's heap (--max-old-space-size)" : 'memory (state-bytes-max)';
    const percent = Math.floor((used / limit) * 100);
    return `the data in memory uses ${percent} % of its limit, ${mebibytes(limit)} of ${where}`;
  }
}

const todo = 'delete keys or trim streams, or raise the limit on all servers if they have memory';

function mebibytes(bytes: number): string {
  return `${Math.ceil(bytes / 2 ** 20)} MiB`;
}

/** Whether an encoded command adds to the state, frees space or does neither. */
export function weigh(command: Uint8Array, machine: Pick<Machine, 'stream'>): CommandWeight {
  try {
    return weightOf(decodeCommand(command), (name) => machine.stream(name) !== null);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return 'adds';
  }
}

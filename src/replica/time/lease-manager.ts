/**
 * Expires leases. The leader writes time checkpoints of lease time to the log: when leases have
 * expired, when new or renewed ones start to count, and regularly in between, so that a restart
 * loses little time. Records of streams age by the same checkpoints
 * (machine/streams/time-checkpoints). The machine decides which leases expire
 * (machine/leases/leases).
 *
 * Invariants: a new leader writes no checkpoint before it has applied all entries of former
 * leaders, and expires no lease before clients had time to find it and renew. Checkpoints contain
 * the leader's term: in the log of another leader they are rejected (trap 37).
 */

import { assert } from '../../base/assert.js';
import type { Clock, Timer } from '../../base/clock.js';
import type { ErrorInfo } from '../../base/errors.js';
import type { LeaseId } from '../../base/lease-id.js';
import { leasesPerCommandMax } from '../../base/limits.js';
import { textBytes } from '../../machine/commands/byte-text.js';
import type { Reply } from '../../machine/commands/commands.js';
import { commandFormats } from '../../machine/formats.js';
import type { LeaseBook, LeaseState } from '../../machine/leases/leases.js';
import type { Machine } from '../../machine/machine.js';
import type { Entry, Term } from '../../raft/types.js';
import type { LeaseStatus } from '../../wire/client/client-messages.js';
import { decodeCommand, encodeCommand } from '../../wire/log/command-codec.js';
import type { CommandOutcome } from '../api.js';
import type { Requests } from '../consensus/requests.js';

/** How long a new leader expires no lease, milliseconds. Clients with a keepalive due find it
 * within about 100 ms, because their requests are held until then. */
const graceMillis = 500;

/** A new or renewed lease counts from the next checkpoint, at most this much later, milliseconds.
 * So four checkpoints a second serve all keepalives. */
const freshMillisMax = 250;

/** Time since the last checkpoint is lost if the next leader has just restarted, and leases then
 * last longer. So there is one after a tenth of the time until the next lease expires, but at most
 * two a second. */
const readingMillisMin = 500;
const endShare = 10;

/** The most bytes of keys in an answer; each key counts this much more. */
const keysBytesMax = 4 * 1024 * 1024;
const keyOverheadBytes = 4;

export interface LeaseManagerDeps {
  readonly clock: Clock;
  readonly machine: Pick<Machine, 'checkpointDueMillis'> & { readonly leases: LeaseBook };
  readonly requests: Pick<Requests, 'executeHere'>;
}

/** Manages the leases on one server. */
export class LeaseManager {
  readonly #deps: LeaseManagerDeps;
  readonly #time: LeaseTime;
  /** The term in which this server leads; null when it does not. */
  #term: Term | null = null;
  /** From when on leases may expire, monotonic; null until an entry of this term is applied. */
  #endsFrom: number | null = null;
  /** A checkpoint has been proposed and is not applied yet. */
  #isSaying = false;

  constructor(deps: LeaseManagerDeps) {
    this.#deps = deps;
    this.#time = new LeaseTime(deps.machine.leases.leaseMillis, deps.clock);
  }

  /** The state of a lease, as far as this server knows; null when it does not exist. It never
   * expires before the remaining time given here. */
  status(lease: LeaseId, withKeys: boolean): LeaseStatus | null {
    const state = this.#deps.machine.leases.state(lease);
    if (state === null) return null;
    const { endMillis, ttlMillis } = state;
    const leftMillis = endMillis === null ? ttlMillis : Math.max(0, endMillis - this.#time.now());
    const { keys, more } = withKeys ? keysOf(state) : noKeys;
    return { lease, ttlMillis, remainingMillis: leftMillis, keys, more };
  }

  roleChanged(leads: boolean, term: Term): void {
    const now = leads ? term : null;
    if (now === this.#term) return;
    this.#term = now;
    this.#endsFrom = null;
  }

  applied(entry: Entry, reply: Reply | null): void {
    const isOwn = entry.term === this.#term;
    // A leader does not reset its count to its own checkpoint, which is older by now.
    if (reply?.kind === 'leasesExpired' && !isOwn) this.#time.heard(reply.leaseMillis);
    if (this.#endsFrom !== null || !isOwn) return;
    this.#endsFrom = this.#deps.clock.monotonicMillis() + graceMillis;
  }

  /** Once a tick. */
  ticked(): void {
    const { clock, machine, requests } = this.#deps;
    const { leases } = machine;
    const leaseMillis = this.#time.now();
    if (this.#term === null || this.#endsFrom === null || this.#isSaying) return;
    const dueMillis = machine.checkpointDueMillis ?? Number.POSITIVE_INFINITY;
    if (leaseMillis < dueMillis && !isDue(leases, leaseMillis)) return;
    const isEnd = leases.nextEndMillis !== null && leases.nextEndMillis < leaseMillis;
    if (isEnd && clock.monotonicMillis() < this.#endsFrom) return;
    this.#isSaying = true;
    const command = encodeCommand({ op: 'expireLeases', term: this.#term, leaseMillis });
    // After an error, the next tick writes a newer checkpoint.
    requests.executeHere(command, (outcome) => {
      this.#isSaying = false;
      // One entry expires a limited number of leases. If more are due, write the next one at once.
      const isRead = outcome.ok && outcome.value.kind === 'leasesExpired';
      const { nextEndMillis } = leases;
      if (isRead && nextEndMillis !== null && nextEndMillis < leases.leaseMillis) this.ticked();
    });
  }
}

const noKeys = { keys: [], more: false } as const;

/** The keys attached to a lease, sorted, as many as fit in one answer. */
function keysOf(state: LeaseState): Pick<LeaseStatus, 'keys' | 'more'> {
  const keys: Uint8Array[] = [];
  let bytes = 0;
  for (const key of [...state.keys].sort()) {
    bytes += key.length + keyOverheadBytes;
    if (bytes > keysBytesMax) return { keys, more: true };
    keys.push(textBytes(key));
  }
  return { keys, more: false };
}

/** Whether the leases need a checkpoint now, at lease time `leaseMillis`. */
function isDue(leases: LeaseBook, leaseMillis: number): boolean {
  const sinceMillis = leaseMillis - leases.leaseMillis;
  if (leases.hasFresh && sinceMillis >= freshMillisMax) return true;
  const { nextEndMillis } = leases;
  if (nextEndMillis === null) return false;
  const leftMillis = nextEndMillis - leaseMillis;
  return leftMillis < 0 || sinceMillis >= Math.max(readingMillisMin, leftMillis / endShare);
}

/** The most that lease time advances between two calls, milliseconds. A leader that pauses for
 * longer loses its leadership, unless it is the only voter. */
const stepMillisMax = 1000;

/**
 * Lease time (machine/leases/leases) as one server counts it: the last checkpoint in the log, plus
 * the time since then by its own monotonic clock. Every server counts, so a new leader continues
 * the count, and the time without a leader is included.
 *
 * Invariant: it is never ahead of the leader's, except for the drift of this server's clock since
 * the last checkpoint. A checkpoint is applied later than it was taken, so the count may be too
 * low, never too high. Wall clocks are not used (trap 35), and jumps of the monotonic clock are
 * limited by `stepMillisMax`.
 */
export class LeaseTime {
  readonly #clock: Clock;
  /** Lease time at `#countedAt`. */
  #millis: number;
  #countedAt: number;

  /** @param leaseMillis the machine's lease time. */
  constructor(leaseMillis: number, clock: Clock) {
    this.#clock = clock;
    this.#millis = leaseMillis;
    this.#countedAt = clock.monotonicMillis();
  }

  /** Lease time now, whole milliseconds. Call it at least twice a second: the time between two
   * calls counts for at most `stepMillisMax`. */
  now(): number {
    const at = this.#clock.monotonicMillis();
    this.#millis += Math.min(at - this.#countedAt, stepMillisMax);
    this.#countedAt = at;
    return Math.floor(this.#millis);
  }

  /** Continues from the applied checkpoint of another server, even if the own count was higher. */
  heard(leaseMillis: number): void {
    this.#millis = leaseMillis;
    this.#countedAt = this.#clock.monotonicMillis();
  }
}

/** Time between two commands, milliseconds: short compared with the shortest TTL. */
const gatherMillis = 50;

type Answer = (outcome: CommandOutcome) => void;

interface Keepalive {
  readonly leases: readonly LeaseId[];
  readonly answer: Answer;
}

/** Whether an encoded command is a keepalive. */
export function isKeepalive(command: Uint8Array): boolean {
  return command[0] === commandFormats.renewLeases.code;
}

/** What `Keepalives` depends on. */
export interface KeepalivesDeps {
  readonly clock: Clock;
  readonly requests: Pick<Requests, 'execute'>;
}

/** Combines the keepalives of this server's clients into one command, so that one log entry renews
 * thousands of leases. The first after a pause is sent at once; the others wait for the next
 * command. Each is answered once, with the TTLs of its own leases in their order. */
export class Keepalives {
  readonly #deps: KeepalivesDeps;
  #waiting: Keepalive[] = [];
  #count = 0;
  #sentAt = Number.NEGATIVE_INFINITY;
  #next: Timer | null = null;
  #isSending = false;

  constructor(deps: KeepalivesDeps) {
    this.#deps = deps;
  }

  /** Sends a keepalive to the log, together with others. */
  execute(command: Uint8Array, answer: Answer): void {
    const keepalive = decodeCommand(command);
    assert(keepalive.op === 'renewLeases', 'only keepalives wait for each other');
    const { leases } = keepalive;
    if (this.#count + leases.length > leasesPerCommandMax) this.#send();
    this.#waiting.push({ leases, answer });
    this.#count += leases.length;
    if (this.#isSending || this.#next !== null) return;
    const { clock } = this.#deps;
    const waitMillis = this.#sentAt + gatherMillis - clock.monotonicMillis();
    if (waitMillis > 0) {
      this.#next = clock.after(waitMillis, () => this.#send());
      return;
    }
    this.#isSending = true;
    clock.afterTurn(() => this.#send());
  }

  /** Ends all waiting keepalives with `error`. */
  stop(error: ErrorInfo): void {
    this.#next?.cancel();
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { answer } of waiting) answer({ ok: false, error });
  }

  #send(): void {
    this.#next?.cancel();
    this.#next = null;
    this.#isSending = false;
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    this.#waiting = [];
    this.#count = 0;
    this.#sentAt = this.#deps.clock.monotonicMillis();
    const leases = waiting.flatMap((keepalive) => keepalive.leases);
    this.#deps.requests.execute(encodeCommand({ op: 'renewLeases', leases }), (outcome) => {
      let from = 0;
      for (const keepalive of waiting) {
        const to = from + keepalive.leases.length;
        keepalive.answer(partOf(outcome, from, to));
        from = to;
      }
    });
  }
}

/** The part of the combined answer that belongs to one keepalive. */
function partOf(outcome: CommandOutcome, from: number, to: number): CommandOutcome {
  if (!outcome.ok || outcome.value.kind !== 'leasesRenewed') return outcome;
  return { ...outcome, value: { ...outcome.value, ttls: outcome.value.ttls.slice(from, to) } };
}

/**
 * Checks that all members have the same state. Regularly the leader writes a `checkState` command
 * to the log. Each member hashes its state at that entry and publishes the hash in its signed
 * record. Then each compares its own hash with the others' (replica/health/state-comparison). A
 * member that differs from a majority stops using its state and joins again with that of the
 * others.
 *
 * Invariant: only hashes of the same entry and the same program version are compared, because
 * versions may encode the state differently.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import { Lane } from '../../base/scheduler.ts';
import { ViewEndedError } from '../../base/store.ts';
import { StateDigest } from '../../machine/state-digest.ts';
import type { HashedState, StateMachine } from '../../machine/state-machine.ts';
import type { Index } from '../../raft/types.ts';
import { logBaseToJson } from '../../storage/codecs/configuration-codec.ts';
import type { RecordSource, StateHash } from '../../transport/messages/member-record.ts';
import type { PartDeps } from '../part-deps.ts';
import { comparedMembersOf, compareStates } from './state-comparison.ts';

/**
 * How often the state hashes of the other members are read from gossip and compared, milliseconds.
 */
const compareMillis = 1000;

/** Number of entries whose hashes are kept: some members may be several checks behind. */
const entriesMax = 8;

/** Between two state checks, a leader waits at least this many times as long as hashing its state
 * took. */
const restShare = 20;

/** The reason to stop a member whose state differs from a majority. */
export function strangeState(index: Index, majority: readonly string[]): string {
  const others = majority.join(', ');
  return (
    `the state of this server differs from that of ${others} at log entry ${index}: its ` +
    'memory or a snapshot is damaged'
  );
}

export interface StateCheckDeps extends PartDeps<'clock' | 'log' | 'core' | 'execute'> {
  readonly selfPeerId: string;
  readonly machine: Pick<StateMachine, 'formats' | 'freezeForHash'>;
  readonly gossip: RecordSource & { stateHash(own: StateHash): void };
  /** Called when a majority has another state than this server at entry `index`. */
  readonly differs: (index: Index, majority: readonly string[]) => void;
}

/** The state check of one member. */
export class StateCheck {
  readonly #everyMillis: number;
  readonly #deps: StateCheckDeps;
  /** The reported state hashes, by log index and then by peer id. */
  readonly #reported = new Map<Index, Map<string, string>>();
  #hashing: StateHashing | null = null;
  /**
   * Log indexes at which this server has hashed its state, and whose comparison is not decided yet.
   */
  readonly #open = new Set<Index>();
  /** When the last `checkState` was applied, or else when this member started; monotonic
   * milliseconds. */
  #lastAt: number;
  #restMillis = 0;
  #compareAt = 0;
  #isProposed = false;
  #alikeAt: Index = 0;
  #splitAt: Index = 0;

  /** @param everyMillis time between two checks; 0: this server starts none. */
  constructor(everyMillis: number, deps: StateCheckDeps) {
    this.#everyMillis = everyMillis;
    this.#deps = deps;
    this.#lastAt = deps.clock.monotonicMillis();
  }

  /**
   * The last entry at which a majority had the same state as this server; 0 if there was none since
   * the start.
   */
  get alikeAt(): Index {
    return this.#alikeAt;
  }

  /** For operators: the states differ and no majority agrees; null when all is well. */
  get line(): string | null {
    if (this.#splitAt <= this.#alikeAt) return null;
    return (
      `the members have different states at log entry ${this.#splitAt}, and no majority ` +
      'agrees: restart them one after the other, then compare "machine" in status --json'
    );
  }

  stop(): void {
    this.#hashing?.stop();
  }

  /** Begins to hash the state, because a `checkState` command was applied just now. */
  checkAsked(): void {
    const { clock, machine } = this.#deps;
    const now = clock.monotonicMillis();
    this.#lastAt = now;
    // The previous hash is not finished, so this check is skipped. Another check will follow.
    if (this.#hashing !== null) return;
    this.#hashing = new StateHashing(machine, clock, (hash) => {
      const index = this.#hashing?.index ?? 0;
      this.#hashing = null;
      this.#restMillis = (clock.monotonicMillis() - now) * restShare;
      if (hash === null) return this.#deps.log.info({ index }, 'the state check was given up');
      this.#open.add(index);
      this.#addHash(index, this.#deps.selfPeerId, hash);
      this.#deps.gossip.stateHash({ index, hash });
    });
  }

  /** Proposes a state check if this server leads and a check is due, and compares the reported
   * hashes. Call it once a tick. */
  ticked(): void {
    const now = this.#deps.clock.monotonicMillis();
    if (now < this.#compareAt) return;
    this.#compareAt = now + compareMillis;
    this.#propose(now);
    this.#collectHashes();
    for (const index of this.#open) this.#compare(index);
  }

  #propose(now: number): void {
    const { core, machine, execute } = this.#deps;
    if (this.#everyMillis === 0 || this.#isProposed) return;
    if (now - this.#lastAt < Math.max(this.#everyMillis, this.#restMillis)) return;
    const { role, committedInTerm, configuration } = core.status();
    if (role !== 'leader' || !committedInTerm || configuration.members.length < 2) return;
    this.#isProposed = true;
    execute(machine.formats.encode({ op: 'checkState' }), () => {
      this.#isProposed = false;
    });
  }

  #collectHashes(): void {
    const { core, gossip, selfPeerId } = this.#deps;
    const own = gossip.record(selfPeerId);
    for (const { peerId } of core.status().configuration.members) {
      const record = gossip.record(peerId);
      if (record?.stateHash == null || record.version !== own?.version) continue;
      this.#addHash(record.stateHash.index, peerId, record.stateHash.hash);
    }
  }

  #addHash(index: Index, peerId: string, hash: string): void {
    this.#reported.getOrInsert(index, new Map()).set(peerId, hash);
    while (this.#reported.size > entriesMax) {
      const oldest = Math.min(...this.#reported.keys());
      this.#reported.delete(oldest);
      this.#open.delete(oldest);
    }
  }

  #compare(index: Index): void {
    const { core, selfPeerId, log, differs } = this.#deps;
    const reported = this.#reported.get(index);
    const own = reported?.get(selfPeerId);
    if (reported === undefined || own === undefined) return;
    const comparedMembers = comparedMembersOf(core.status().configuration).map(
      ({ name, peerId }) => {
        return { name, hash: reported.get(peerId) ?? null };
      },
    );
    const verdict = compareStates(own, comparedMembers);
    if (verdict.kind === 'open') return;
    this.#open.delete(index);
    if (verdict.kind === 'odd') return differs(index, verdict.majority);
    if (verdict.kind === 'split') {
      this.#splitAt = Math.max(this.#splitAt, index);
      log.error({ index }, 'the members have different states, and no majority agrees');
      return;
    }
    this.#alikeAt = Math.max(this.#alikeAt, index);
    for (const server of verdict.differing) {
      log.error({ server, index }, 'the state of a member differs from the majority');
    }
  }
}

/** How long hashing pauses after its part of a turn of the event loop, milliseconds. */
const pauseMillis = 8;

/** The most bytes hashed without a pause, even if the clock does not advance, and the bytes hashed
 * between two readings of the clock. */
const workBytesMax = 512 * 1024;
const clockCheckBytes = 32 * 1024;

/**
 * Hashes the whole state of a machine at one entry, while the machine continues. It works on a
 * frozen copy in small steps with pauses, so it takes at most a fifth of a core and never blocks
 * the event loop for long. Servers of one version get equal hashes for equal states.
 */
export class StateHashing {
  /** The entry whose state is hashed. */
  readonly index: Index;
  readonly #clock: Clock;
  readonly #lane: Lane;
  /** The remaining steps of hashing. Each step yields how many bytes it has hashed. */
  readonly #steps: Iterator<number>;
  readonly #digest = new StateDigest();
  readonly #state: HashedState;
  readonly #done: (hash: string | null) => void;
  #timer: Timer | null = null;

  /** @param done receives the hash, 32 hexadecimal digits, in a later turn of the event loop. It
   * receives null if the server dropped the frozen state early, as when disk space is short. */
  constructor(
    machine: Pick<StateMachine, 'freezeForHash'>,
    clock: Clock,
    done: (hash: string | null) => void,
  ) {
    const state = machine.freezeForHash();
    const { base, timeMillis, version } = state;
    this.index = base.index;
    this.#clock = clock;
    this.#lane = new Lane(clock, 'background');
    this.#state = state;
    this.#done = done;
    this.#digest.text(logBaseToJson(base));
    this.#digest.number(timeMillis);
    this.#digest.number(version);
    this.#steps = state.addTo(this.#digest);
    this.#later();
  }

  /** Stops hashing; `done` is not called. */
  stop(): void {
    this.#timer?.cancel();
    this.#state.done();
  }

  #later(): void {
    this.#timer = this.#clock.after(pauseMillis, () => {
      try {
        this.#work();
      } catch (error) {
        if (!(error instanceof ViewEndedError)) throw error;
        this.#finish(null);
      }
    });
  }

  #work(): void {
    if (this.#state.isLost()) return this.#finish(null);
    this.#lane.begin();
    for (let bytes = 0, checkAt = clockCheckBytes; bytes < workBytesMax;) {
      const step = this.#steps.next();
      if (step.done === true) return this.#finish(this.#digest.hex());
      bytes += step.value;
      if (bytes < checkAt) continue;
      if (this.#lane.mustPause()) break;
      checkAt = bytes + clockCheckBytes;
    }
    this.#later();
  }

  #finish(hash: string | null): void {
    this.#state.done();
    this.#done(hash);
  }
}

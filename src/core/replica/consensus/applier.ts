/**
 * Applies committed entries to the state machine, in order, each once. It works in time slices and
 * lets the event loop run between the slices, so that neither a long log (after a restart, on a new
 * learner) nor a long command delays heartbeats.
 *
 * Invariant: `machine.appliedIndex` never passes the commit index, and grows by exactly one per
 * entry. An entry that cannot be decoded stops the server: skipping it would make this replica's
 * state differ from the others'.
 */

import { assert } from '../../base/assert.ts';
import type { Meters } from '../../base/metrics/meters.ts';
import { Lane } from '../../base/scheduler.ts';
import { StoreDamageError } from '../../base/store.ts';
import type { CoreCommand } from '../../machine/core-commands.ts';
import { StateRowError } from '../../machine/row-chunks.ts';
import type { AnyReply, StateMachine } from '../../machine/state-machine.ts';
import type { RaftCore } from '../../raft/core.ts';
import type { Entry, Index } from '../../raft/types.ts';
import type { LogStore } from '../../storage/log/log-store.ts';
import type { PartDeps } from '../part-deps.ts';

/** The most entries that are taken from memory at once. */
const entriesAtOnce = 128;

/** The most bytes per read of the log on disk. */
const readBytesMax = 1024 * 1024;

/** Receives each applied entry. */
export interface AppliedListener {
  /** Called for each applied entry. `reply` is null for entries that are not commands. */
  applied(entry: Entry, reply: AnyReply | null): void;
  /**
   * Called at the end of each time slice of applying, when all entries up to `index` are applied.
   */
  sliceEnded(index: Index): void;
  fatal(reason: string): void;
}

export interface ApplierDeps extends PartDeps<'clock'> {
  readonly machine: StateMachine;
  readonly core: Pick<RaftCore, 'entriesInMemory'>;
  readonly store: Pick<LogStore, 'read'>;
  /** The newest version of the state machine that this program supports. */
  readonly newestVersion: number;
  readonly listener: AppliedListener;
  /** False while too many changed rows wait for a checkpoint. The applier then pauses until `wake`
   * is called. @default true */
  readonly hasRoom?: () => boolean;
  /** Receives the time spent applying, for metrics and traces. @default nothing is measured */
  readonly meters?: Meters | undefined;
}

/** Applies the log of one member. */
export class Applier {
  readonly #deps: ApplierDeps;
  readonly #lane: Lane;
  #target: Index = 0;
  /** Committed entries, and the position of the first one that is not applied. */
  #entries: readonly Entry[] = [];
  #next = 0;
  /** The remaining steps that prepare the next entry, if that entry is a command too long for one
   * time slice; otherwise null. */
  #steps: Iterator<void> | null = null;
  #busy = false;
  #stopped = false;

  constructor(deps: ApplierDeps) {
    this.#deps = deps;
    this.#lane = new Lane(deps.clock, 'apply');
  }

  stop(): void {
    this.#stopped = true;
  }

  /** False while a long command is being prepared. */
  get isBetweenEntries(): boolean {
    return this.#steps === null;
  }

  /** Whether the applier has more work than fits into one turn of the event loop, and will continue
   * in a later turn. */
  get isBusy(): boolean {
    return this.#busy;
  }

  /** Continues applying after a pause that `hasRoom` caused. */
  wake(): void {
    if (!this.#busy) this.#slice();
  }

  /** Applies the entries up to `index`, the new commit index, now or in later time slices. */
  applyUpTo(index: Index): void {
    assert(index >= this.#target, 'the commit index never falls');
    this.#target = index;
    this.#deps.meters?.tracer?.committed(index);
    if (!this.#busy) this.#slice();
  }

  #slice(): void {
    const { machine, clock, listener, meters } = this.#deps;
    const begun = clock.monotonicMillis();
    const before = machine.appliedIndex;
    this.#lane.begin();
    while (machine.appliedIndex < this.#target && !this.#stopped) {
      if (this.#deps.hasRoom?.() === false) break;
      if (this.#next === this.#entries.length && !this.#fetch()) break;
      this.#applyNext();
      if (this.#lane.mustPause() && machine.appliedIndex < this.#target) {
        this.#busy = true;
        clock.afterTurn(() => this.#resume());
        break;
      }
    }
    if (machine.appliedIndex === before || this.#stopped) return;
    meters?.applies.add(clock.monotonicMillis() - begun);
    listener.sliceEnded(machine.appliedIndex);
  }

  #resume(): void {
    this.#busy = false;
    this.#slice();
  }

  /** Gets the next committed entries.
   * @returns false if they must be read from disk; applying then resumes when that read ends */
  #fetch(): boolean {
    const { machine, core, store, listener } = this.#deps;
    const first = machine.appliedIndex + 1;
    const last = Math.min(this.#target, machine.appliedIndex + entriesAtOnce);
    this.#entries = core.entriesInMemory(first, last) ?? [];
    this.#next = 0;
    if (this.#entries.length > 0) return true;
    this.#busy = true;
    store.read(first, this.#target, readBytesMax, (error, entries) => {
      if (this.#stopped) return;
      if (error !== null) return listener.fatal(error.message);
      assert(entries.length > 0, `committed entries ${first} to ${last} are not in the log`);
      this.#entries = entries;
      this.#resume();
    });
    return false;
  }

  /** Applies the next entry, or does one step of its preparation. */
  #applyNext(): void {
    const tracer = this.#deps.meters?.tracer;
    const entry = this.#entries[this.#next] as Entry;
    tracer?.applying(entry.index);
    const reply = this.#apply(entry);
    tracer?.idle();
    if (reply === 'not applied') return;
    this.#next += 1;
    this.#deps.listener.applied(entry, reply);
  }

  #apply(entry: Entry): AnyReply | null | 'not applied' {
    const { machine, listener } = this.#deps;
    assert(entry.index === machine.appliedIndex + 1, 'entries are applied one after the other');
    const meta = { index: entry.index, term: entry.term, timeMillis: entry.timeMillis };
    if (entry.kind === 'noop') {
      machine.applyNoop(meta);
      return null;
    }
    if (entry.kind === 'configuration') {
      assert(entry.configuration !== null, 'a configuration entry holds one');
      machine.applyConfiguration(meta, entry.configuration);
      return null;
    }
    try {
      if (this.#steps?.next().done === false) return 'not applied';
      const command = machine.formats.decode(entry.data);
      if (command.op === 'raiseVersion') this.#checkVersion(command as CoreCommand<'raiseVersion'>);
      this.#steps = this.#steps === null ? machine.prepare(command) : null;
      return this.#steps === null ? machine.apply(meta, command) : 'not applied';
    } catch (error) {
      this.#stopped = true;
      const why = error instanceof Error ? error.message : String(error);
      const isDamage = error instanceof StoreDamageError || error instanceof StateRowError;
      const advice = isDamage ? 'the store is damaged' : 'install a newer version';
      listener.fatal(`log entry ${entry.index} cannot be applied (${why}): ${advice}`);
      return 'not applied';
    }
  }

  /** Throws if the log activates a version of the state machine that is newer than this program,
   * which could not apply the commands that follow. */
  #checkVersion({ version }: CoreCommand<'raiseVersion'>): void {
    const { newestVersion } = this.#deps;
    if (version <= newestVersion) return;
    throw new Error(
      `it brings version ${version} of the state machine, this program knows ${newestVersion}`,
    );
  }
}

/**
 * Applies committed entries to the machine, in order, each once. It works in slices and lets the
 * event loop run between them, so that a long log (after a restart, on a new learner) never delays
 * heartbeats.
 *
 * Invariant: `machine.appliedIndex` never passes the commit index, and grows by exactly one per
 * entry. An entry that cannot be decoded stops the server: skipping it would make this replica's
 * state differ from the others' (trap 46).
 */

import { assert } from '../../base/assert.js';
import type { Clock } from '../../base/clock.js';
import type { Meters } from '../../base/meters.js';
import type { Reply } from '../../machine/commands/commands.js';
import type { Machine } from '../../machine/machine.js';
import type { RaftCore } from '../../raft/core.js';
import type { Entry, Index } from '../../raft/types.js';
import type { LogStore } from '../../storage/log/log-store.js';
import { decodeCommand } from '../../wire/log/command-codec.js';

/** How long a slice may block the event loop, milliseconds. */
const sliceMillisMax = 8;

/** Entries applied between two checks of the clock. */
const entriesBetweenLooks = 128;

/** The most bytes per read of the log on disk. */
const readBytesMax = 1024 * 1024;

/** Receives each applied entry. */
export interface AppliedListener {
  /** `reply` is null for entries that are not commands. */
  applied(entry: Entry, reply: Reply | null): void;
  /** A slice has ended: all entries up to `index` are applied. */
  sliceEnded(index: Index): void;
  fatal(reason: string): void;
}

export interface ApplierDeps {
  readonly machine: Machine;
  readonly core: Pick<RaftCore, 'entriesInMemory'>;
  readonly store: Pick<LogStore, 'read'>;
  readonly clock: Clock;
  /** The newest machine version that this program supports. */
  readonly newestVersion: number;
  readonly listener: AppliedListener;
  /** @default nothing is measured */
  readonly meters?: Meters | undefined;
}

/** Applies the log of one member. */
export class Applier {
  readonly #deps: ApplierDeps;
  #target: Index = 0;
  #busy = false;
  #stopped = false;

  constructor(deps: ApplierDeps) {
    this.#deps = deps;
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Everything up to `index` is committed. */
  applyUpTo(index: Index): void {
    assert(index >= this.#target, 'the commit index never falls');
    this.#target = index;
    this.#deps.meters?.tracer?.committed(index);
    if (!this.#busy) this.#slice();
  }

  #slice(): void {
    if (this.#stopped) return;
    const { machine, clock, listener, meters } = this.#deps;
    const begun = clock.monotonicMillis();
    const until = begun + sliceMillisMax;
    const before = machine.appliedIndex;
    while (machine.appliedIndex < this.#target) {
      const first = machine.appliedIndex + 1;
      const last = Math.min(this.#target, machine.appliedIndex + entriesBetweenLooks);
      const entries = this.#deps.core.entriesInMemory(first, last);
      if (entries === null) {
        this.#readFromDisk(first, last);
        break;
      }
      if (!this.#applyAll(entries)) return;
      if (machine.appliedIndex < this.#target && clock.monotonicMillis() >= until) {
        this.#busy = true;
        clock.afterTurn(() => this.#resume());
        break;
      }
    }
    if (machine.appliedIndex === before) return;
    meters?.applies.add(clock.monotonicMillis() - begun);
    listener.sliceEnded(machine.appliedIndex);
  }

  #resume(): void {
    this.#busy = false;
    this.#slice();
  }

  #readFromDisk(first: Index, last: Index): void {
    this.#busy = true;
    this.#deps.store.read(first, this.#target, readBytesMax, (error, entries) => {
      if (this.#stopped) return;
      if (error !== null) return this.#deps.listener.fatal(error.message);
      assert(entries.length > 0, `committed entries ${first} to ${last} are not in the log`);
      if (!this.#applyAll(entries)) return;
      this.#deps.listener.sliceEnded(this.#deps.machine.appliedIndex);
      this.#deps.clock.afterTurn(() => this.#resume());
    });
  }

  /** Returns false when the server had to stop. */
  #applyAll(entries: readonly Entry[]): boolean {
    const tracer = this.#deps.meters?.tracer;
    for (const entry of entries) {
      tracer?.applying(entry.index);
      const reply = this.#apply(entry);
      tracer?.idle();
      if (reply === 'halted') return false;
      this.#deps.listener.applied(entry, reply);
    }
    return true;
  }

  #apply(entry: Entry): Reply | null | 'halted' {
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
      const command = decodeCommand(entry.data);
      if (command.op === 'raiseVersion') this.#checkVersion(command.version);
      return machine.apply(meta, command);
    } catch (error) {
      this.#stopped = true;
      const why = error instanceof Error ? error.message : String(error);
      listener.fatal(
        `log entry ${entry.index} cannot be applied (${why}): install a newer version`,
      );
      return 'halted';
    }
  }

  /** This program may not support the commands that follow a newer version. */
  #checkVersion(version: number): void {
    const { newestVersion } = this.#deps;
    if (version <= newestVersion) return;
    throw new Error(
      `it brings version ${version} of the state machine, this program knows ${newestVersion}`,
    );
  }
}

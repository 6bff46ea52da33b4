/**
 * Checks the machines. Each member applies every index once and in order, returns the same reply as
 * the model, and applies only committed entries. Whole states are compared by hash at intervals.
 */

import type { MachineVersions } from '../../../src/core/machine/versions.ts';
import type { Index } from '../../../src/core/raft/types.ts';
import type { ApplyMeta, Command, Reply } from '../../../src/service/state/commands/commands.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import { stateHash } from '../../support/state/state-hash.ts';
import type { Marks } from '../marks.ts';
import { type MachineModel, replyWord } from '../models/machine-model.ts';
import type { CommittedPrefixes } from './log-checker.ts';
import { checkSharedEntry } from './shared-entry-checker.ts';
import type { TrackedMember } from './tracked-member.ts';
import { demand } from './violation.ts';

/** Number of entries between two comparisons of whole states. */
const hashEvery = 512;

/** Checks applied entries. */
export class MachineChecker {
  readonly #model: MachineModel;
  readonly #committed: CommittedPrefixes;
  readonly #marks: Marks;
  readonly #validate: (meta: ApplyMeta, command: Command) => void;
  readonly #versions: MachineVersions;
  /** The model's reply for each index; null: no command. */
  readonly #words: (string | null)[] = [];
  readonly #hashes = new Map<Index, string>();
  readonly #harmed = new WeakSet<object>();
  /** The index of the snapshot that each restored machine began with. */
  readonly #restoredAt = new WeakMap<Machine, Index>();
  appliedMax: Index;

  constructor(
    baseIndex: Index,
    deps: {
      /** Called after the model has executed a command. */
      readonly validate: (meta: ApplyMeta, command: Command) => void;
      readonly model: MachineModel;
      readonly committed: CommittedPrefixes;
      readonly marks: Marks;
      readonly versions: MachineVersions;
    },
  ) {
    this.#model = deps.model;
    this.#committed = deps.committed;
    this.#marks = deps.marks;
    this.#validate = deps.validate;
    this.#versions = deps.versions;
    this.appliedMax = baseIndex;
  }

  applied(
    tracked: TrackedMember,
    machine: Machine,
    meta: ApplyMeta,
    work: { readonly command: Command | null; readonly reply: Reply | null },
  ): void {
    const { index } = meta;
    const { command, reply } = work;
    const { name } = tracked;
    if (tracked.machine !== machine) {
      tracked.machine = machine;
      tracked.machineIndex = tracked.memory.baseIndex;
    }
    demand(index === tracked.machineIndex + 1, () => `${name} applies ${index} out of order`);
    tracked.machineIndex = index;
    demand(index <= this.#committed.commitMax, () => `${name} applies ${index}, not committed`);
    if (index === this.appliedMax + 1) {
      this.#words[index] = this.#ask(meta, command);
      this.appliedMax = index;
      if (command !== null) this.#validateVersion(command, machine.version, index);
      this.#marksOf(reply, index);
    }
    const word = this.#words[index] ?? null;
    const given = reply === null ? null : replyWord(reply);
    demand(
      given === word,
      () => `${name} answers entry ${index} with "${given}" instead of "${word}"`,
    );
    if (command?.op === 'shared' && !this.#harmed.has(machine)) {
      checkSharedEntry(machine, command, reply, this.#marks);
    }
    const first = this.#model.repeats.get(index);
    if (first !== undefined && first <= (this.#restoredAt.get(machine) ?? 0)) {
      this.#marks.hit('idempotency key repeated after a snapshot');
    }
    if (index % hashEvery === 0) this.compare(tracked, machine, index);
  }

  /** Marks a machine whose state was corrupted on purpose. It is no longer compared. */
  harm(machine: object): void {
    this.#harmed.add(machine);
  }

  isHarmed(machine: object): boolean {
    return this.#harmed.has(machine);
  }

  /** Checks a machine restored from a snapshot. Its entry must be committed and in the server's
   * log, and its state must be the one that was frozen there, in any run. */
  restored(tracked: TrackedMember, machine: Machine): void {
    const { appliedIndex: index, appliedTerm: term } = machine;
    const { name, disk } = tracked;
    demand(index <= this.#committed.commitMax, () => `${name} restores ${index}, not committed`);
    demand(index <= disk.lastIndex, () => `${name} restores ${index}, ahead of its log`);
    demand(
      index === disk.baseIndex || term === disk.term(index),
      () => `${name} restores entry ${index} of term ${term}, and its log has another`,
    );
    const isDoubtful = tracked.doubtfulSnapshots.has(index);
    const isHarmed = isDoubtful && stateHash(machine) !== this.#hashes.get(index);
    if (isHarmed) this.harm(machine);
    const isKnown = isHarmed || this.#hashes.has(index);
    demand(isKnown, () => `${name} restores ${index}, where no state was frozen`);
    this.compare(tracked, machine, index);
    this.#restoredAt.set(machine, index);
    tracked.machine = machine;
    tracked.machineIndex = index;
  }

  /** Checks that the whole state equals that of the other members at this index. */
  compare(tracked: TrackedMember, machine: Machine, index: Index): void {
    if (this.#harmed.has(machine)) return;
    const hash = stateHash(machine);
    const known = this.#hashes.get(index);
    if (known === undefined) this.#hashes.set(index, hash);
    else demand(hash === known, () => `${tracked.name} has another state than others at ${index}`);
  }

  /** The reply of the model. */
  #ask(meta: ApplyMeta, command: Command | null): string | null {
    const model = this.#model;
    const { retentionTrims } = model;
    const word = model.apply(meta, command);
    if (command !== null) this.#validate(meta, command);
    if (model.retentionTrims > retentionTrims) this.#marks.hit('retention trimmed a stream');
    return word;
  }

  /** A command of a newer version may occur only when all members support it. */
  #validateVersion(command: Command, active: number, index: Index): void {
    const needed = this.#versions.neededBy(command);
    demand(needed <= active, () => `entry ${index} needs version ${needed}, not ${active}`);
    if (command.op === 'raiseVersion') this.#marks.hit('newer version of the machine in effect');
  }

  #marksOf(reply: Reply | null, index: Index): void {
    if (reply === null || this.#model.repeats.has(index)) return;
    if (reply.kind === 'shared') for (const one of reply.replies) this.#marksOf(one, index);
    else if (reply.kind !== 'rejected') {
      if (reply.index !== index) this.#marks.hit('session command repeated');
      else if (reply.kind === 'streamDeleted') this.#marks.hit('stream deleted');
    } else if (reply.error.code === 'CONFLICT') this.#marks.hit('condition of a write failed');
    else if (reply.error.code === 'OUT_OF_ORDER') this.#marks.hit('command out of order');
    else if (reply.error.code === 'FENCED') this.#marks.hit('fenced writer rejected');
    else if (reply.error.code === 'SEALED') this.#marks.hit('record for a sealed view rejected');
  }
}

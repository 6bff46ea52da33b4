/**
 * Passes the steps of every core and the entries of every machine to the checkers, by wrapping
 * methods of their classes in this process. src does not depend on it, and behaviour is unchanged.
 * Between runs the wrappers have no effect.
 */

import { MembershipRunner } from '../../../src/core/cluster/membership/membership-runner.ts';
import { RaftCore } from '../../../src/core/raft/core.ts';
import type { Effect } from '../../../src/core/raft/effects.ts';
import type { Input } from '../../../src/core/raft/inputs.ts';
import type { MemberChange, MemberId } from '../../../src/core/raft/types.ts';
import { Checkpointer } from '../../../src/core/replica/checkpoints/checkpointer.ts';
import { Driver } from '../../../src/core/replica/consensus/driver.ts';
import { SnapshotSender } from '../../../src/core/replica/snapshots/snapshot-sender.ts';
import type { ApplyMeta, Command, Reply } from '../../../src/service/state/commands/commands.ts';
import { KeyHistory } from '../../../src/service/state/keys/key-history.ts';
import { KeyIndex } from '../../../src/service/state/keys/key-index.ts';
import { KeyValues } from '../../../src/service/state/keys/key-values.ts';
import { Machine } from '../../../src/service/state/machine.ts';
import { MachineRestoring } from '../../../src/service/state/restoring.ts';
import type { FrozenState } from '../../../src/service/state/snapshots/state-rows.ts';
import type { Mark } from '../marks.ts';
import { unplannedReason } from './maintenance-checker.ts';

/** Receives the events. */
export interface Watcher {
  /** A member starts. All input to its core passes through its driver. */
  started(driver: Driver): void;
  /** A core processed an input (null: its start). None of the effects is executed yet. */
  stepped(input: Input | null, effects: readonly Effect[]): void;
  /** A machine's state was frozen for a snapshot. */
  frozen(machine: Machine): void;
  /** A server begins to send a snapshot to another one. */
  sendsSnapshot(): void;
  /** A machine was restored from a snapshot that is good from beginning to end. */
  restored(machine: Machine): void;
  /** A machine applied an entry. */
  applied(machine: Machine, meta: ApplyMeta, command: Command | null, reply: Reply | null): void;
  /** A leader answers that a drain is done. */
  drained(member: MemberId): void;
  /** A leader answers that these members, and those of a zone, can stop. */
  mayStop(named: readonly MemberId[], zone: string): void;
  /** A leader lets a stopping member exit.
   * @param standbys none if there is no majority without the member */
  released(member: MemberId, standbys: readonly MemberId[]): void;
  /** A leader has planned a change of the membership. */
  planned(changes: readonly MemberChange[]): void;
  /** A server took a rare path that it does not report. */
  reached(mark: Mark): void;
}

let watcher: Watcher | null = null;
let isInstalled = false;

/** Sets the watcher; null: none. */
export function watch(who: Watcher | null): void {
  watcher = who;
  if (!isInstalled) {
    install();
    installMarks();
    installMaintenance();
  }
  isInstalled = true;
}

function installMaintenance(): void {
  const { drain, canStop, askToExit } = MembershipRunner.prototype;
  MembershipRunner.prototype.drain = function (this: MembershipRunner, member, answer): void {
    drain.call(this, member, (outcome) => {
      if (outcome.ok) watcher?.drained(member);
      answer(outcome);
    });
  };
  MembershipRunner.prototype.canStop = function (this: MembershipRunner, named, zone) {
    const outcome = canStop.call(this, named, zone);
    if (outcome.ok && outcome.value.canStop) watcher?.mayStop(named, zone);
    return outcome;
  };
  MembershipRunner.prototype.askToExit = function (this: MembershipRunner, member, waitedMillis) {
    const verdict = askToExit.call(this, member, waitedMillis);
    if (verdict !== 'exit') return verdict;
    const others = canStop.call(this, [member], '');
    watcher?.released(member, others.ok && others.value.canStop ? this.readyLearners() : []);
    return verdict;
  };
  const { change } = Driver.prototype;
  Driver.prototype.change = function (this: Driver, request): void {
    if (request.reason !== unplannedReason) watcher?.planned(request.changes);
    change.call(this, request);
  };
}

function installMarks(): void {
  const { addDeletion } = KeyHistory.prototype;
  KeyHistory.prototype.addDeletion = function (this: KeyHistory, deletion): void {
    watcher?.reached(deletion.lease === 0 ? 'large deletion' : 'large lease ended');
    addDeletion.call(this, deletion);
  };
  const { removeTombstone } = KeyIndex.prototype;
  KeyIndex.prototype.removeTombstone = function (this: KeyIndex, section): void {
    watcher?.reached('tombstone swept');
    removeTombstone.call(this, section);
  };
  const { sweep } = KeyValues.prototype;
  KeyValues.prototype.sweep = function (this: KeyValues): boolean {
    const hasMore = sweep.call(this);
    if (this.sweptRevision < this.compactedRevision)
      watcher?.reached('sweeper waited for a reader');
    return hasMore;
  };
  const { poll } = Checkpointer.prototype;
  Checkpointer.prototype.poll = function (this: Checkpointer): void {
    if (!this.hasRoom) watcher?.reached('applier waited for the store');
    poll.call(this);
  };
}

function install(): void {
  const { start, step } = RaftCore.prototype;
  RaftCore.prototype.start = function (this: RaftCore, isBootstrapped): readonly Effect[] {
    const effects = start.call(this, isBootstrapped);
    watcher?.stepped(null, effects);
    return effects;
  };
  RaftCore.prototype.step = function (this: RaftCore, input: Input): readonly Effect[] {
    const effects = step.call(this, input);
    watcher?.stepped(input, effects);
    return effects;
  };
  const { start: begin } = Driver.prototype;
  Driver.prototype.start = function (this: Driver, isBootstrapped): void {
    watcher?.started(this);
    begin.call(this, isBootstrapped);
  };
  const { freeze } = Machine.prototype;
  Machine.prototype.freeze = function (this: Machine, scope): FrozenState {
    watcher?.frozen(this);
    return freeze.call(this, scope);
  };
  const { takeCheckpoint } = Machine.prototype;
  Machine.prototype.takeCheckpoint = function (this: Machine) {
    watcher?.frozen(this);
    return takeCheckpoint.call(this);
  };
  const { start: startSending } = SnapshotSender.prototype;
  SnapshotSender.prototype.start = function (this: SnapshotSender): void {
    watcher?.sendsSnapshot();
    startSending.call(this);
  };
  const { finish } = MachineRestoring.prototype;
  MachineRestoring.prototype.finish = function (this: MachineRestoring): Machine {
    const machine = finish.call(this);
    watcher?.restored(machine);
    return machine;
  };
  const { apply, applyConfiguration, applyNoop } = Machine.prototype;
  Machine.prototype.apply = function (this: Machine, meta: ApplyMeta, command: Command): Reply {
    const reply = apply.call(this, meta, command);
    watcher?.applied(this, meta, command, reply);
    return reply;
  };
  Machine.prototype.applyConfiguration = function (this: Machine, meta, configuration): void {
    applyConfiguration.call(this, meta, configuration);
    watcher?.applied(this, meta, null, null);
  };
  Machine.prototype.applyNoop = function (this: Machine, meta: ApplyMeta): void {
    applyNoop.call(this, meta);
    watcher?.applied(this, meta, null, null);
  };
}

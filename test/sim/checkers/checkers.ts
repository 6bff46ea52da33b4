/**
 * All checkers of one world. Every event goes to the checkers that it concerns. Only the first
 * violation is kept. It is not thrown, because the driver of the server would handle the exception
 * as its own. The world tests for it after every event.
 */

import type { MachineVersions } from '../../../src/core/machine/versions.ts';
import type { Effect } from '../../../src/core/raft/effects.ts';
import type { Input } from '../../../src/core/raft/inputs.ts';
import type {
  Entry,
  Index,
  LogBase,
  MemberChange,
  MemberId,
  Term,
} from '../../../src/core/raft/types.ts';
import type { Driver } from '../../../src/core/replica/consensus/driver.ts';
import type { RecoveredLog } from '../../../src/core/storage/log/log-store.ts';
import { decodeMessage } from '../../../src/core/transport/messages/message-codec.ts';
import type { ApplyMeta, Command, Reply } from '../../../src/service/state/commands/commands.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import type { Observation } from '../faults/observation.ts';
import type { Mark, Marks } from '../marks.ts';
import { MachineModel } from '../models/machine-model.ts';
import type { Trace } from '../trace.ts';
import type { Place } from '../zones.ts';
import { AgeChecker } from './age-checker.ts';
import { AppendTimes } from './append-times.ts';
import { CommitChecker } from './commit-checker.ts';
import { ConfigurationChecker } from './configuration-checker.ts';
import type { FastestClock } from './fastest-clock.ts';
import type { Watcher } from './hooks.ts';
import { LeaseChecker, type LeaseCheckerDeps } from './lease-checker.ts';
import { LogChecker } from './log-checker.ts';
import { MachineChecker } from './machine-checker.ts';
import { MaintenanceChecker } from './maintenance-checker.ts';
import { Outages } from './outages.ts';
import { QueueChecker } from './queue-checker.ts';
import { RecoveryChecker } from './recovery-checker.ts';
import { StopChecker } from './stop-checker.ts';
import { type Pending, type Persist, prefixHash, TrackedMember } from './tracked-member.ts';
import { demand, Violation } from './violation.ts';
import type { VoteChecker } from './vote-checker.ts';

/** First bytes of the messages that contain a promise (transport/messages/message-codec). */
const voteReplyCode = 2;
const appendReplyCode = 4;

/** Pauses of a process and delayed heartbeats can hide this much of an outage, milliseconds. */
const overlookedMillis = 2000;

/** All checkers of one world. */
export class Checkers implements Watcher {
  readonly trackedMembers = new Map<MemberId, TrackedMember>();
  readonly model = new MachineModel();
  readonly commits: CommitChecker;
  readonly log: LogChecker;
  readonly machines: MachineChecker;
  readonly leases: LeaseChecker;
  readonly outages: Outages;
  readonly ages: AgeChecker;
  readonly configurations: ConfigurationChecker;
  /** The first violation. */
  violation: Error | null = null;
  /** Whether a check runs now. */
  isChecking = false;
  /** Called for every observation. It must not act immediately, only in its own event. */
  onObservation: ((observation: Observation) => void) | null = null;
  /** Called when the state of a member is frozen. It must not act immediately either. */
  onFrozen: ((tracked: TrackedMember) => void) | null = null;
  /** The same when a member begins to send a snapshot. */
  onSnapshot: ((tracked: TrackedMember) => void) | null = null;
  /** The driver of each member's current or last run. */
  readonly drivers = new Map<MemberId, Driver>();
  readonly #fastestClock: FastestClock;
  readonly #appendTimes: AppendTimes;
  readonly #queues: QueueChecker;
  readonly #maintenance: MaintenanceChecker;
  readonly #stops: StopChecker;
  readonly #votes: VoteChecker;
  readonly #recovery: RecoveryChecker;
  readonly #marks: Marks;
  readonly #trace: Trace;
  readonly #current: () => TrackedMember | null;
  /** Configurations in the logs, by index. */
  readonly #configurationAt = new Map<Index, { readonly hash: number; readonly entry: Entry }[]>();
  #configurationsCommitted: Index = 0;

  /** @param current returns the member whose event is running. */
  constructor(
    base: LogBase,
    deps: Omit<LeaseCheckerDeps, 'model' | 'outages'> & {
      /** The longest election timeout, without round trips. */
      readonly electionMillis: number;
      readonly marks: Marks;
      readonly trace: Trace;
      readonly votes: VoteChecker;
      /** The clocks of the servers. */
      readonly fastestClock: FastestClock;
      /** The versions that the newest program supports. */
      readonly versions: MachineVersions;
      readonly current: () => TrackedMember | null;
      readonly placeOf: (name: string) => Place | undefined;
    },
  ) {
    const { marks } = deps;
    this.#marks = marks;
    this.#trace = deps.trace;
    this.#current = deps.current;
    this.#votes = deps.votes;
    this.commits = new CommitChecker(this.trackedMembers);
    this.commits.commitMax = base.index;
    this.log = new LogChecker(this.commits, marks);
    const committed = this.commits;
    const { model } = this;
    this.#fastestClock = deps.fastestClock;
    // Round trips make an election timeout up to five times as long.
    const stallMillis = overlookedMillis + 5 * deps.electionMillis;
    this.outages = new Outages({ leaderlessMillis: overlookedMillis, stallMillis });
    this.leases = new LeaseChecker({ ...deps, model: model.leases, outages: this.outages });
    this.ages = new AgeChecker(model, marks, deps.nowMillis);
    this.#queues = new QueueChecker(model, marks);
    this.#appendTimes = new AppendTimes(deps.fastestClock, deps.nowMillis);
    this.machines = new MachineChecker(base.index, {
      model,
      committed,
      marks,
      validate: (meta, command) => this.#validateTime(meta, command),
      versions: deps.versions,
    });
    this.configurations = new ConfigurationChecker(marks);
    this.configurations.committed(base.index, base.configuration);
    this.#maintenance = new MaintenanceChecker(marks, deps.placeOf);
    this.#stops = new StopChecker(marks, deps.placeOf);
    this.#recovery = new RecoveryChecker(marks, committed);
  }

  /** Runs a check and keeps the violation that it throws. */
  check(work: () => void): void {
    if (this.violation !== null) return;
    const wasChecking = this.isChecking;
    this.isChecking = true;
    try {
      work();
    } catch (error) {
      this.violation = error instanceof Error ? error : new Violation(String(error));
    }
    this.isChecking = wasChecking;
  }

  /** Called when a member has opened its log. */
  opened(id: MemberId, name: string, recovered: RecoveredLog): TrackedMember {
    let tracked = this.trackedMembers.get(id);
    if (tracked === undefined) {
      tracked = new TrackedMember(id, name, recovered.origin);
      this.trackedMembers.set(id, tracked);
    }
    const known = tracked;
    this.check(() => this.#recovery.opened(known, recovered));
    return known;
  }

  reached(mark: Mark): void {
    this.#marks.hit(mark);
  }

  drained(member: MemberId): void {
    this.check(() => this.#maintenance.drained(this.#current() as TrackedMember, member));
  }

  mayStop(named: readonly MemberId[], zone: string): void {
    this.check(() => this.#maintenance.mayStop(this.#current() as TrackedMember, named, zone));
  }

  released(member: MemberId, standbys: readonly MemberId[]): void {
    const leader = this.#current();
    if (leader !== null) this.check(() => this.#stops.released(leader, member, standbys));
  }

  planned(changes: readonly MemberChange[]): void {
    const leader = this.#current();
    if (leader !== null) this.check(() => this.#stops.planned(leader, changes));
  }

  started(driver: Driver): void {
    const tracked = this.#current();
    if (tracked === null) return;
    this.drivers.set(tracked.id, driver);
    this.#stops.started(tracked.id);
  }

  stepped(input: Input | null, effects: readonly Effect[]): void {
    if (this.violation !== null || effects.length === 0) {
      if (input?.type === 'read') this.#readBegins(input.ref);
      return;
    }
    const tracked = this.#current();
    if (tracked === null) return;
    this.check(() => {
      if (input?.type === 'read') this.#readBegins(input.ref);
      this.#stepped(tracked, effects);
    });
  }

  applied(machine: Machine, meta: ApplyMeta, command: Command | null, reply: Reply | null): void {
    const tracked = this.#current();
    if (tracked === null || this.violation !== null) return;
    this.check(() => this.machines.applied(tracked, machine, meta, { command, reply }));
  }

  frozen(machine: Machine): void {
    // `#current` is not usable: the operator's request to stop a server runs outside its events.
    const tracked = [...this.trackedMembers.values()].find((one) => one.machine === machine);
    if (tracked === undefined || tracked.store?.isDamaged === true) return;
    tracked.frozenAt = machine.appliedIndex;
    if (this.machines.isHarmed(machine)) tracked.doubtfulSnapshots.add(machine.appliedIndex);
    else tracked.doubtfulSnapshots.delete(machine.appliedIndex);
    this.check(() => this.machines.compare(tracked, machine, machine.appliedIndex));
    this.onFrozen?.(tracked);
  }

  sendsSnapshot(): void {
    const tracked = this.#current();
    if (tracked === null) return;
    if (!tracked.leads) this.#marks.hit('snapshot sent by a follower');
    this.onSnapshot?.(tracked);
  }

  restored(machine: Machine): void {
    const tracked = this.#current();
    if (tracked !== null) this.check(() => this.machines.restored(tracked, machine));
  }

  /** Called when the oldest pending write of a member is on its disk. */
  persisted(tracked: TrackedMember): void {
    this.check(() => {
      const pending = tracked.pending.shift();
      demand(pending !== undefined, () => `${tracked.name}: a persist ends that never began`);
      const { persist, hashes } = pending as Pending;
      const { hardState, truncateFrom, entries } = persist;
      if (hardState !== null) {
        this.#votes.hardState(tracked, hardState);
        tracked.hardState = hardState;
      }
      if (truncateFrom !== null) tracked.disk.cut(truncateFrom);
      for (let i = 0; i < entries.length; i++) {
        const { index, term } = entries[i] as Entry;
        const hash = hashes[i] as number;
        tracked.disk.add(index, term, hash);
        this.log.onDisk(tracked, index, term, hash);
      }
    });
    this.onObservation?.({ type: 'written', tracked });
  }

  /** Called when a member sends a frame on the consensus channel. */
  sending(tracked: TrackedMember, frame: Uint8Array): void {
    const code = frame[0];
    if (code !== voteReplyCode && code !== appendReplyCode) return;
    this.check(() => this.#votes.sent(tracked, decodeMessage(frame)));
  }

  #stepped(tracked: TrackedMember, effects: readonly Effect[]): void {
    const last = effects[effects.length - 1];
    const reported = last?.type === 'roleChanged' ? last : null;
    const leads = reported === null ? tracked.leads : reported.role === 'leader';
    let isTouched = false;
    for (const effect of effects) {
      switch (effect.type) {
        case 'persist':
          this.#persists(tracked, effect, { leads, term: reported?.term ?? tracked.term });
          isTouched = true;
          break;
        case 'apply':
          this.commits.committed(tracked, effect.upTo);
          this.#trace.number(effect.upTo * 64 + tracked.id);
          this.#trace.number(this.commits.hash(effect.upTo));
          this.#configurationsUpTo(tracked, effect.upTo);
          break;
        case 'answerRead':
          this.#readEnds(tracked, effect.ref, effect.index);
          break;
        case 'configured':
          tracked.configuration = effect.configuration;
          tracked.configurationIndex = effect.index;
          break;
        case 'fetch':
          this.#marks.hit('entries fetched from disk');
          break;
        case 'roleChanged':
          this.#roleChanged(tracked, effect);
          break;
        case 'note':
          this.#trace.event(`${tracked.name}: ${effect.event}`, this.#fields(effect.fields));
          break;
        default:
      }
    }
    if (isTouched) this.configurations.active(tracked);
    if (!leads) return;
    const { term, commit, memory } = tracked;
    this.outages.led({ term, commit, lastIndex: memory.lastIndex }, this.#fastestClock.fastMillis);
  }

  /** Checks that everything with a duration ended in time. */
  #validateTime(meta: ApplyMeta, command: Command): void {
    const moment = this.#appendTimes.committed(meta);
    if (moment === undefined) return;
    this.leases.applied(moment, command);
    this.ages.applied(moment, meta, command);
    this.#queues.applied(moment, meta, command);
  }

  #fields(fields: Readonly<Record<string, string | number | boolean>>): string {
    return this.#trace.isOn ? JSON.stringify(fields) : '';
  }

  #persists(
    tracked: TrackedMember,
    persist: Persist,
    now: { readonly leads: boolean; readonly term: Term },
  ): void {
    const { leads } = now;
    this.log.persists(tracked, persist, now);
    const { truncateFrom, entries } = persist;
    const { memory } = tracked;
    const { configurationIndexes } = tracked;
    if (truncateFrom !== null) {
      memory.cut(truncateFrom);
      while ((configurationIndexes.at(-1) ?? 0) >= truncateFrom) configurationIndexes.pop();
    }
    if (leads) this.#appendTimes.appended(entries);
    const hashes: number[] = [];
    let hash = memory.hash(memory.lastIndex);
    for (const entry of entries) {
      hash = prefixHash(hash, entry);
      hashes.push(hash);
      memory.add(entry.index, entry.term, hash);
      if (entry.configuration === null) continue;
      configurationIndexes.push(entry.index);
      if (leads) this.configurations.proposed(tracked, entry);
      const known = this.#configurationAt.get(entry.index);
      if (known === undefined) this.#configurationAt.set(entry.index, [{ hash, entry }]);
      else known.push({ hash, entry });
    }
    tracked.pending.push({ persist, hashes });
    if (this.#trace.isOn) this.#traceOf(tracked, persist);
    if (entries.length > 0) this.onObservation?.({ type: 'appends', tracked, entries, leads });
  }

  #traceOf(tracked: TrackedMember, { truncateFrom, hardState, entries }: Persist): void {
    const cut = truncateFrom === null ? '' : ` cut from ${truncateFrom}`;
    const hard = hardState === null ? '' : ` term ${hardState.term} vote ${hardState.vote}`;
    const [first, last] = [entries[0], entries[entries.length - 1]];
    const list =
      first === undefined || last === undefined
        ? ''
        : ` entries ${first.index}…${last.index} of term ${last.term}`;
    this.#trace.line(`${tracked.name}: writes${cut}${hard}${list}`);
  }

  #configurationsUpTo(tracked: TrackedMember, upTo: Index): void {
    for (let index = this.#configurationsCommitted + 1; index <= upTo; index++) {
      this.#configurationsCommitted = index;
      const candidates = this.#configurationAt.get(index);
      if (candidates === undefined) continue;
      const hash = tracked.memory.hash(index);
      const configuration = candidates.find((one) => one.hash === hash)?.entry.configuration;
      if (!configuration) continue;
      this.configurations.committed(index, configuration);
      this.#maintenance.committed(configuration);
      const stays = configuration.members.some(({ id }) => id === tracked.id);
      if (tracked.leads && !stays) this.#marks.hit('leader removed');
    }
  }

  #roleChanged(tracked: TrackedMember, effect: Extract<Effect, { type: 'roleChanged' }>): void {
    const { role, term, leader } = effect;
    demand(term >= tracked.hardState.term, () => `${tracked.name}: its term fell to ${term}`);
    if (role === 'leader' && (!tracked.leads || tracked.term !== term)) {
      this.log.elected(tracked, term);
      this.#marks.hit('leader elected');
    }
    if (role !== tracked.role || term !== tracked.term) {
      this.#trace.event(`${tracked.name}: ${role} in term ${term}, leader ${leader}`);
    }
    const isElected = role === 'leader' && (!tracked.leads || tracked.term !== term);
    tracked.role = role;
    tracked.term = term;
    if (isElected) this.leases.elected();
    if (isElected) this.ages.elected();
    if (isElected) this.onObservation?.({ type: 'elected', tracked });
  }

  #readBegins(ref: number): void {
    this.#current()?.reads.set(ref, this.commits.commitMax);
  }

  #readEnds(tracked: TrackedMember, ref: number, index: Index): void {
    const least = tracked.reads.get(ref);
    demand(least !== undefined, () => `${tracked.name}: read ${ref} is answered twice or unasked`);
    demand(
      index >= (least as Index),
      () => `${tracked.name}: stale read ${ref}: index ${index}, but ${least} was committed before`,
    );
    tracked.reads.delete(ref);
  }
}

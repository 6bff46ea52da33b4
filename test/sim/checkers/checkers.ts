/**
 * All checkers of one world. Every event goes to the checkers that it concerns. Only the first
 * violation is kept. It is not thrown, because the driver of the server would handle the exception
 * as its own. The world tests for it after every event.
 */

import type { ApplyMeta, Command, Reply } from '../../../src/machine/commands/commands.js';
import type { Machine } from '../../../src/machine/machine.js';
import type { MachineVersions } from '../../../src/machine/versions.js';
import type { Effect } from '../../../src/raft/effects.js';
import type { Input } from '../../../src/raft/inputs.js';
import type { Entry, Index, LogBase, MemberId, Term } from '../../../src/raft/types.js';
import type { Driver } from '../../../src/replica/consensus/driver.js';
import type { RecoveredLog } from '../../../src/storage/log/log-store.js';
import { decodeMessage } from '../../../src/wire/peer/message-codec.js';
import type { Sight } from '../faults/observation.js';
import type { Mark, Marks } from '../marks.js';
import { MachineModel } from '../models/machine-model.js';
import type { Trace } from '../trace.js';
import { AgeChecker } from './age-checker.js';
import { Moments } from './append-times.js';
import { CommitChecker } from './commit-checker.js';
import { ConfigurationChecker } from './configuration-checker.js';
import type { Hands } from './fastest-clock.js';
import type { Watcher } from './hooks.js';
import { LeaseChecker, type LeaseCheckerDeps } from './lease-checker.js';
import { LogChecker } from './log-checker.js';
import { MachineChecker } from './machine-checker.js';
import { Outages } from './outages.js';
import { QueueChecker } from './queue-checker.js';
import { RecoveryChecker } from './recovery-checker.js';
import { type Pending, type Persist, prefixHash, Shadow } from './tracked-member.js';
import { demand, Violation } from './violation.js';
import type { VoteChecker } from './vote-checker.js';

/** First bytes of the messages that contain a promise (wire/peer/message-codec). */
const voteReplyCode = 2;
const appendReplyCode = 4;

/** Pauses of a process and delayed heartbeats can hide this much of an outage, milliseconds. */
const overlookedMillis = 2000;

/** All checkers of one world. */
export class Checkers implements Watcher {
  readonly shadows = new Map<MemberId, Shadow>();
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
  /** Called for every sight. It must not act immediately, only in its own event. */
  onSight: ((sight: Sight) => void) | null = null;
  /** Called when the state of a member is frozen. It must not act immediately either. */
  onFrozen: ((shadow: Shadow) => void) | null = null;
  /** The driver of each member's current or last run. */
  readonly drivers = new Map<MemberId, Driver>();
  readonly #hands: Hands;
  readonly #moments: Moments;
  readonly #queues: QueueChecker;
  readonly #votes: VoteChecker;
  readonly #recovery: RecoveryChecker;
  readonly #marks: Marks;
  readonly #trace: Trace;
  readonly #current: () => Shadow | null;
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
      readonly hands: Hands;
      /** The versions that the newest program supports. */
      readonly versions: MachineVersions;
      readonly current: () => Shadow | null;
    },
  ) {
    const { marks } = deps;
    this.#marks = marks;
    this.#trace = deps.trace;
    this.#current = deps.current;
    this.#votes = deps.votes;
    this.commits = new CommitChecker(this.shadows);
    this.commits.commitMax = base.index;
    this.log = new LogChecker(this.commits, marks);
    const committed = this.commits;
    const { model } = this;
    this.#hands = deps.hands;
    // Round trips make an election timeout up to five times as long.
    const stallMillis = overlookedMillis + 5 * deps.electionMillis;
    this.outages = new Outages({ leaderlessMillis: overlookedMillis, stallMillis });
    this.leases = new LeaseChecker({ ...deps, model: model.leases, outages: this.outages });
    this.ages = new AgeChecker(model, marks, deps.nowMillis);
    this.#queues = new QueueChecker(model, marks);
    this.#moments = new Moments(deps.hands, deps.nowMillis);
    this.machines = new MachineChecker(base.index, {
      model,
      committed,
      marks,
      validate: (meta, command) => this.#validateTime(meta, command),
      versions: deps.versions,
    });
    this.configurations = new ConfigurationChecker(marks);
    this.configurations.committed(base.index, base.configuration);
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
  opened(id: MemberId, name: string, recovered: RecoveredLog): Shadow {
    let shadow = this.shadows.get(id);
    if (shadow === undefined) {
      shadow = new Shadow(id, name, recovered.origin);
      this.shadows.set(id, shadow);
    }
    const known = shadow;
    this.check(() => this.#recovery.opened(known, recovered));
    return known;
  }

  reached(mark: Mark): void {
    this.#marks.hit(mark);
  }

  started(driver: Driver): void {
    const shadow = this.#current();
    if (shadow !== null) this.drivers.set(shadow.id, driver);
  }

  stepped(input: Input | null, effects: readonly Effect[]): void {
    if (this.violation !== null || effects.length === 0) {
      if (input?.type === 'read') this.#readBegins(input.ref);
      return;
    }
    const shadow = this.#current();
    if (shadow === null) return;
    this.check(() => {
      if (input?.type === 'read') this.#readBegins(input.ref);
      this.#stepped(shadow, effects);
    });
  }

  applied(machine: Machine, meta: ApplyMeta, command: Command | null, reply: Reply | null): void {
    const shadow = this.#current();
    if (shadow === null || this.violation !== null) return;
    this.check(() => this.machines.applied(shadow, machine, meta, { command, reply }));
  }

  frozen(machine: Machine): void {
    // `#current` is not usable: the operator's request to stop a server runs outside its events.
    const shadow = [...this.shadows.values()].find((one) => one.machine === machine);
    if (shadow === undefined || shadow.store?.isDamaged === true) return;
    shadow.frozenAt = machine.appliedIndex;
    shadow.doubtfulSnapshots.delete(machine.appliedIndex);
    if (this.machines.isHarmed(machine)) shadow.harmedSnapshots.add(machine.appliedIndex);
    else shadow.harmedSnapshots.delete(machine.appliedIndex);
    this.check(() => this.machines.compare(shadow, machine, machine.appliedIndex));
    this.onFrozen?.(shadow);
  }

  restored(machine: Machine): void {
    const shadow = this.#current();
    if (shadow !== null) this.check(() => this.machines.restored(shadow, machine));
  }

  /** Called when the oldest pending write of a member is on its disk. */
  persisted(shadow: Shadow): void {
    this.check(() => {
      const pending = shadow.pending.shift();
      demand(pending !== undefined, () => `${shadow.name}: a persist ends that never began`);
      const { persist, hashes } = pending as Pending;
      const { hardState, truncateFrom, entries } = persist;
      if (hardState !== null) {
        this.#votes.hardState(shadow, hardState);
        shadow.hardState = hardState;
      }
      if (truncateFrom !== null) shadow.disk.cut(truncateFrom);
      for (let i = 0; i < entries.length; i++) {
        const { index, term } = entries[i] as Entry;
        const hash = hashes[i] as number;
        shadow.disk.add(index, term, hash);
        this.log.onDisk(shadow, index, term, hash);
      }
    });
    this.onSight?.({ type: 'written', shadow });
  }

  /** Called when a member sends a frame on the consensus channel. */
  sending(shadow: Shadow, frame: Uint8Array): void {
    const code = frame[0];
    if (code !== voteReplyCode && code !== appendReplyCode) return;
    this.check(() => this.#votes.sent(shadow, decodeMessage(frame)));
  }

  #stepped(shadow: Shadow, effects: readonly Effect[]): void {
    const last = effects[effects.length - 1];
    const reported = last?.type === 'roleChanged' ? last : null;
    const leads = reported === null ? shadow.leads : reported.role === 'leader';
    let isTouched = false;
    for (const effect of effects) {
      switch (effect.type) {
        case 'persist':
          this.#persists(shadow, effect, { leads, term: reported?.term ?? shadow.term });
          isTouched = true;
          break;
        case 'apply':
          this.commits.committed(shadow, effect.upTo);
          this.#trace.number(effect.upTo * 64 + shadow.id);
          this.#trace.number(this.commits.hash(effect.upTo));
          this.#configurationsUpTo(shadow, effect.upTo);
          break;
        case 'answerRead':
          this.#readEnds(shadow, effect.ref, effect.index);
          break;
        case 'configured':
          shadow.configuration = effect.configuration;
          shadow.configurationIndex = effect.index;
          break;
        case 'fetch':
          this.#marks.hit('entries fetched from disk');
          break;
        case 'roleChanged':
          this.#roleChanged(shadow, effect);
          break;
        case 'note':
          this.#trace.event(`${shadow.name}: ${effect.event}`, this.#fields(effect.fields));
          break;
        default:
      }
    }
    if (isTouched) this.configurations.active(shadow);
    if (!leads) return;
    const { term, commit, memory } = shadow;
    this.outages.led({ term, commit, lastIndex: memory.lastIndex }, this.#hands.fastMillis);
  }

  /** Checks that everything with a duration ended in time. */
  #validateTime(meta: ApplyMeta, command: Command): void {
    const moment = this.#moments.committed(meta);
    if (moment === undefined) return;
    this.leases.applied(moment, command);
    this.ages.applied(moment, meta, command);
    this.#queues.applied(moment, meta, command);
  }

  #fields(fields: Readonly<Record<string, string | number | boolean>>): string {
    return this.#trace.isOn ? JSON.stringify(fields) : '';
  }

  #persists(
    shadow: Shadow,
    persist: Persist,
    now: { readonly leads: boolean; readonly term: Term },
  ): void {
    const { leads } = now;
    this.log.persists(shadow, persist, now);
    const { truncateFrom, entries } = persist;
    const { memory } = shadow;
    const { configurationIndexes } = shadow;
    if (truncateFrom !== null) {
      memory.cut(truncateFrom);
      while ((configurationIndexes.at(-1) ?? 0) >= truncateFrom) configurationIndexes.pop();
    }
    if (leads) this.#moments.appended(entries);
    const hashes: number[] = [];
    let hash = memory.hash(memory.lastIndex);
    for (const entry of entries) {
      hash = prefixHash(hash, entry);
      hashes.push(hash);
      memory.add(entry.index, entry.term, hash);
      if (entry.configuration === null) continue;
      configurationIndexes.push(entry.index);
      if (leads) this.configurations.proposed(shadow, entry);
      const known = this.#configurationAt.get(entry.index);
      if (known === undefined) this.#configurationAt.set(entry.index, [{ hash, entry }]);
      else known.push({ hash, entry });
    }
    shadow.pending.push({ persist, hashes });
    if (this.#trace.isOn) this.#traceOf(shadow, persist);
    if (entries.length > 0) this.onSight?.({ type: 'appends', shadow, entries, leads });
  }

  #traceOf(shadow: Shadow, { truncateFrom, hardState, entries }: Persist): void {
    const cut = truncateFrom === null ? '' : ` cut from ${truncateFrom}`;
    const hard = hardState === null ? '' : ` term ${hardState.term} vote ${hardState.vote}`;
    const [first, last] = [entries[0], entries[entries.length - 1]];
    const list =
      first === undefined || last === undefined
        ? ''
        : ` entries ${first.index}…${last.index} of term ${last.term}`;
    this.#trace.line(`${shadow.name}: writes${cut}${hard}${list}`);
  }

  #configurationsUpTo(shadow: Shadow, upTo: Index): void {
    for (let index = this.#configurationsCommitted + 1; index <= upTo; index++) {
      this.#configurationsCommitted = index;
      const candidates = this.#configurationAt.get(index);
      if (candidates === undefined) continue;
      const hash = shadow.memory.hash(index);
      const configuration = candidates.find((one) => one.hash === hash)?.entry.configuration;
      if (!configuration) continue;
      this.configurations.committed(index, configuration);
      const stays = configuration.members.some(({ id }) => id === shadow.id);
      if (shadow.leads && !stays) this.#marks.hit('leader removed');
    }
  }

  #roleChanged(shadow: Shadow, effect: Extract<Effect, { type: 'roleChanged' }>): void {
    const { role, term, leader } = effect;
    demand(term >= shadow.hardState.term, () => `${shadow.name}: its term fell to ${term}`);
    if (role === 'leader' && (!shadow.leads || shadow.term !== term)) {
      this.log.elected(shadow, term);
      this.#marks.hit('leader elected');
    }
    if (role !== shadow.role || term !== shadow.term) {
      this.#trace.event(`${shadow.name}: ${role} in term ${term}, leader ${leader}`);
    }
    const isElected = role === 'leader' && (!shadow.leads || shadow.term !== term);
    shadow.role = role;
    shadow.term = term;
    if (isElected) this.leases.elected();
    if (isElected) this.ages.elected();
    if (isElected) this.onSight?.({ type: 'elected', shadow });
  }

  #readBegins(ref: number): void {
    this.#current()?.reads.set(ref, this.commits.commitMax);
  }

  #readEnds(shadow: Shadow, ref: number, index: Index): void {
    const least = shadow.reads.get(ref);
    demand(least !== undefined, () => `${shadow.name}: read ${ref} is answered twice or unasked`);
    demand(
      index >= (least as Index),
      () => `${shadow.name}: stale read ${ref}: index ${index}, but ${least} was committed before`,
    );
    shadow.reads.delete(ref);
  }
}

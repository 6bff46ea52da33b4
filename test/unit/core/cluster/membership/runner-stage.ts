/**
 * The leader's membership runner over a puppet core that commits every change at once.
 */

import * as assert from 'uvu/assert';
import type { Log } from '../../../../../src/core/base/log.ts';
import type { Outcome } from '../../../../../src/core/base/outcome.ts';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { MembershipRunner } from '../../../../../src/core/cluster/membership/membership-runner.ts';
import type {
  GossipStatus,
  MemberReport,
} from '../../../../../src/core/cluster/membership/planner/plan.ts';
import { defaultPolicy } from '../../../../../src/core/cluster/membership/planner/policy.ts';
import { leaveJoint, planChange } from '../../../../../src/core/raft/configuration/conf-change.ts';
import type { CoreStatus, RaftCore } from '../../../../../src/core/raft/core.ts';
import type { Configuration, MemberChange, MemberId } from '../../../../../src/core/raft/types.ts';
import {
  type Driver,
  Refs,
  type RejectedRequest,
} from '../../../../../src/core/replica/consensus/driver.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { plainReport } from './planner-world.ts';

/** The length of a tick. */
export const tickMillis = 50;
const alive: GossipStatus = { update: 'alive', deadForMillis: 0 };

interface ValueCondition {
  readonly ref: number;
  readonly reason: string;
  readonly changes: readonly MemberChange[];
}

/** Member 1 leads these voters and learners; all answer and have the whole log. */
export class Stage {
  readonly clock = new FakeClock();
  readonly runner: MembershipRunner;
  readonly proposed: string[] = [];
  readonly said: string[] = [];
  readonly silent = new Set<MemberId>();
  /** Members that have received nothing. */
  readonly stalled = new Set<MemberId>();
  /** Members that answer, but store nothing after this index. */
  readonly frozen = new Map<MemberId, number>();
  readonly #reports = new Map<string, MemberReport | null>();
  readonly updates = new Map<string, GossipStatus>();
  /** The targets of all transfers. */
  readonly transfers: MemberId[] = [];
  #transferRef = 0;
  policy = defaultPolicy;
  localHealthGood = true;
  #configuration: Configuration;
  #index = 100;

  constructor(voters: readonly MemberId[], learners: readonly MemberId[]) {
    const ids = [...voters, ...learners];
    const members = ids.map((id) => ({
      id,
      peerId: `p${id}`,
      incarnation: `i${id}`,
      name: `s${id}`,
    }));
    const sets = { voters, votersOutgoing: [], learners, learnersNext: [] };
    this.#configuration = { ...sets, members, reason: '' };
    const say = (_: unknown, message: string): void => void this.said.push(message);
    this.runner = new MembershipRunner(1, this.#configuration, {
      driver: {
        change: (request: ValueCondition) => this.#change(request),
        input: ({ type, ref, to }: { type: string; ref: number; to: MemberId }) => {
          if (type === 'probe') return void this.#index++;
          this.#transferRef = ref;
          this.transfers.push(to);
        },
      } as unknown as Driver,
      core: { status: () => this.#status() } as unknown as RaftCore,
      clock: this.clock,
      log: { debug: () => {}, info: say, warn: say, error: say } as unknown as Log,
      refs: new Refs(new Rng(1)),
      policy: () => this.policy,
      isLinked: () => true,
      joinBytes: () => 0,
      vacate: (_, done) => done(),
      gossip: {
        health: (peerId) => this.updates.get(peerId) ?? alive,
        localHealthGood: () => this.localHealthGood,
        record: (peerId) =>
          this.#reports.has(peerId) ? (this.#reports.get(peerId) ?? null) : plainReport,
        crashesAgoMillis: () => [],
      },
      tombstones: () => [{ name: 'gone', removedAtIndex: 42 }],
    });
    this.runner.roleChanged(true, 2, 1);
  }

  get configuration(): Configuration {
    return this.#configuration;
  }

  /** A member stops; gossip calls it dead from now on for `deadForMillis` already. */
  die(id: MemberId, deadForMillis: number): void {
    this.silent.add(id);
    this.updates.set(`p${id}`, { update: 'dead', deadForMillis });
  }

  /** A member reports this about itself from now on; null: its record is missing. */
  report(id: MemberId, report: Partial<MemberReport> | null): void {
    this.#reports.set(`p${id}`, report && { ...plainReport, ...report });
  }

  /** The core gives up the transfer. */
  failTransfer(): void {
    const error = { code: 'TIMEOUT', message: 'the target did not take over in time' } as const;
    this.runner.rejected({ ref: this.#transferRef, ...error } as RejectedRequest);
  }

  pass(millis: number): void {
    for (let passed = 0; passed < millis; passed += tickMillis) {
      this.clock.pass(tickMillis);
      this.runner.ticked();
    }
  }

  #change({ ref, reason, changes }: ValueCondition): void {
    this.#index += 1;
    const planned = planChange(this.#configuration, changes, this.#index, reason);
    assert.ok(planned.ok, planned.ok ? '' : planned.message);
    if (!planned.ok) return;
    this.proposed.push(reason);
    this.runner.accepted(ref, this.#index);
    const { configuration } = planned;
    const isJoint = configuration.votersOutgoing.length > 0;
    this.#configuration = isJoint ? leaveJoint(configuration) : configuration;
    this.runner.configured(this.#configuration);
    this.runner.configurationApplied(this.#index, this.#configuration);
  }

  #status(): CoreStatus {
    const others = this.#configuration.members.filter(({ id }) => id !== 1);
    const progress = others.map(({ id }): [MemberId, unknown] => [
      id,
      {
        match: this.stalled.has(id) ? 0 : (this.frozen.get(id) ?? this.#index),
        recentlyActive: !this.silent.has(id),
      },
    ]);
    return {
      term: 2,
      applied: this.#index,
      commit: this.#index,
      persisted: this.stalled.has(1) ? 0 : this.#index,
      lastIndex: this.#index,
      configuration: this.#configuration,
      configurationIndex: this.#index,
      votersOutgoing: this.#configuration.votersOutgoing,
      committedInTerm: true,
      progress: new Map(progress),
    } as unknown as CoreStatus;
  }
}

/** Keeps the one answer. */
export function answer(): {
  readonly take: (outcome: Outcome<string>) => void;
  readonly reported: string[];
} {
  const reported: string[] = [];
  return {
    reported,
    take: (outcome) => void reported.push(outcome.ok ? outcome.value : outcome.error.code),
  };
}

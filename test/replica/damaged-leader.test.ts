/**
 * A member whose disk is damaged: when it hands over, to whom, and when it leads on.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { DiskFitness } from '../../src/membership/gossip/table.js';
import type { RaftCore } from '../../src/raft/core.js';
import type { MemberId } from '../../src/raft/types.js';
import type { Outcome } from '../../src/replica/api.js';
import { GuardedStore } from '../../src/replica/checkpoints/guarded-store.js';
import { DamagedLeader, type DamagedLeaderDeps } from '../../src/replica/health/scrub-report.js';
import {
  MemberSnapshots,
  type MemberSnapshotsDeps,
} from '../../src/replica/snapshot/member-snapshots.js';
import type { ScrubListener } from '../../src/storage/log/log-store.js';
import { Bench } from '../machine/fixtures.js';
import { configurationOf } from '../raft/lone-core.js';
import { MemoryStore } from '../sim/env/memory-store.js';
import { CollectedLog } from '../transport/transport-world.js';
import { HandClock } from './hand-clock.js';

type Status = ReturnType<RaftCore['status']>;

/** Member 1 of three voters and a learner, among puppets. */
class Stage {
  readonly clock = new HandClock();
  readonly log = new CollectedLog();
  readonly deps: DamagedLeaderDeps;
  readonly leader: DamagedLeader;
  readonly disks = new Map<MemberId, DiskFitness>();
  readonly dead = new Set<MemberId>();
  readonly transfers: MemberId[] = [];
  answer: (outcome: Outcome<string>) => void = () => {};
  isDamaged = true;
  leads = false;
  term = 1;

  constructor() {
    const { members } = configurationOf(4, 1);
    const record = (peer: string): unknown => {
      const id = members.find(({ peerId }) => peerId === peer)?.id ?? 0;
      return { disk: this.disks.get(id) ?? 'well' };
    };
    this.deps = {
      clock: this.clock,
      log: this.log,
      core: { status: () => this.#status() },
      membership: {
        transfer: (to, answer) => {
          this.transfers.push(to);
          this.answer = answer;
        },
        nameOf: (id) => `n${id}`,
      },
      gossip: {
        record: record as DamagedLeaderDeps['gossip']['record'],
      },
      isDamaged: () => this.isDamaged,
    };
    this.leader = new DamagedLeader(this.deps);
  }

  /** Elected in the next term. */
  elected(): void {
    this.term += 1;
    this.leads = true;
  }

  pass(seconds: number, ticking: { ticked(): void } = this.leader): void {
    for (let i = 0; i < seconds * 10; i++) {
      ticking.ticked();
      this.clock.pass(100);
    }
  }

  #status(): Status {
    const matches: [MemberId, number][] = [
      [2, 7],
      [3, 9],
      [4, 9],
    ];
    const progress = new Map(
      matches.map(([id, match]) => [id, { match, recentlyActive: !this.dead.has(id) }]),
    );
    const role = this.leads ? 'leader' : 'follower';
    const configuration = configurationOf(4, 1);
    return { role, term: this.term, configuration, progress } as unknown as Status;
  }
}

test('a damaged member hands over whenever it leads', () => {
  const stage = new Stage();
  stage.pass(60);
  assert.equal(stage.transfers, [], 'a follower has nothing to hand over');
  for (let time = 1; time <= 5; time++) {
    stage.elected();
    assert.ok(stage.leader.isLeaving);
    stage.pass(0.5);
    assert.is(stage.transfers.length, time - 1, 'it learns of the disks of others first');
    stage.pass(1);
    assert.is(stage.transfers.length, time);
    stage.answer({ ok: true, value: '' });
    stage.leads = false;
    assert.not(stage.leader.isLeaving);
  }
  assert.equal(stage.transfers, [3, 3, 3, 3, 3], 'not 4, which is as far and a learner');
  assert.ok(stage.log.has('leadership transferred, because the disk is damaged'));
});

test('it hands over to a voter that lives and has a good disk, and else leads on', () => {
  const stage = new Stage();
  stage.disks.set(3, 'failed');
  stage.elected();
  stage.pass(2);
  assert.equal(stage.transfers, [2]);
  for (const [disk, isDead] of [
    ['full', false],
    ['failed', false],
    ['well', true],
  ] as const) {
    stage.disks.set(2, disk);
    if (isDead) stage.dead.add(2);
    stage.elected();
    stage.pass(60);
    assert.equal(stage.transfers, [2], `${disk} ${isDead}`);
    assert.not(stage.leader.isLeaving, 'followers get what there is here');
  }
  stage.dead.clear();
  stage.isDamaged = false;
  stage.pass(60);
  assert.equal(stage.transfers, [2], 'the damage is gone');
});

test('a hand-over that comes to nothing is tried again with long rests', () => {
  const stage = new Stage();
  stage.elected();
  stage.pass(29);
  assert.is(stage.transfers.length, 1);
  stage.pass(120);
  assert.is(stage.transfers.length, 5, 'every half a minute');
  assert.not(stage.leader.isLeaving, 'followers get what there is here');
});

test('a member hands over because of what the scrubbing of its files finds', () => {
  const stage = new Stage();
  let listener: ScrubListener | null = null;
  const start = (reported: ScrubListener): void => {
    listener = reported;
  };
  const deps = {
    ...stage.deps,
    shortage: () => null,
    scrub: { status: null, start, stop: () => {} },
    identity: { clusterId: 'c1' },
    machine: new Bench().machine,
    rows: new GuardedStore(new MemoryStore()),
    applier: { isBetweenEntries: true, wake: () => {} },
    snapshots: { newest: { index: 0 } },
  } as unknown as MemberSnapshotsDeps;
  const options = { tickMillis: 100, snapshotEntries: 100, transferBytesPerSecond: 1 };
  const base = { index: 0, term: 0, configurationIndex: 0, configuration: configurationOf(4, 1) };
  const member = new MemberSnapshots({ ...options, laggardBytesMax: null }, base, deps);
  stage.elected();
  stage.pass(5, member);
  assert.equal(stage.transfers, []);
  const place = { file: '1.wal', offset: 512, entries: null, reason: 'a wrong CRC' };
  (listener as ScrubListener | null)?.found({ kind: 'records', ...place });
  stage.pass(5, member);
  assert.equal(stage.transfers, [3]);
});

test.run();

/**
 * Continuous backups as servers see them: who runs an agent, and when there is an alarm. The test
 * plays the agents.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { backupStatus } from '../../../../../src/core/cluster/wiring/status.ts';
import type { ClusterStatus } from '../../../../../src/service/proto/client/client-messages.ts';
import { Backups } from '../../../../../src/service/server/backup/backups.ts';
import type {
  AgentReport,
  CommandOptions,
} from '../../../../../src/service/server/backup/commands.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { CollectedLog } from '../../../../support/transport/transport-world.ts';

interface Agent {
  readonly printed: (report: AgentReport) => void;
  readonly fail: (error: Error) => void;
}

const ids = [1, 2, 3, 4];

/** Four servers with `backup-to`; the first one leads. */
class Stage {
  readonly clock = new FakeClock();
  readonly log = new CollectedLog();
  readonly agents = new Map<number, Agent>();
  /** What the agent of a server reports instead of success; null: nothing at all. */
  readonly errors = new Map<number, string | null>();
  readonly doubts = new Map<number, string>();
  readonly servers = ids.map((id) => this.#make(id));
  leader: number | null = 1;
  dead: readonly number[] = [];
  clusterId = 'first';
  fullAt = this.clock.wallMillis();
  /** The newest full backup that a server's agent finds, if its store is not the shared one. */
  readonly ownFullAt = new Map<number, number>();
  /** Whether agents report how far they have shipped. */
  reportsIndex = false;
  /** The age of the newest restorable state, as agents without an error report it. */
  ageMillis = 0;
  starts = 0;
  hurries = 0;

  get running(): readonly number[] {
    return [...this.agents.keys()].sort();
  }

  get backup(): NonNullable<ClusterStatus['backup']> {
    return this.#status(4).backup as NonNullable<ClusterStatus['backup']>;
  }

  async pass(seconds: number): Promise<void> {
    for (let step = 0; step < seconds * 4; step++) {
      this.clock.pass(250);
      for (const [id, { printed }] of this.agents) {
        const error = this.errors.get(id);
        const ageMillis = error === undefined ? this.ageMillis : null;
        const fullAt = this.ownFullAt.get(id) ?? this.fullAt;
        const shipped = this.reportsIndex && { index: 7 };
        if (error !== null) printed({ fullAt, ageMillis, error: error ?? null, ...shipped });
      }
      await nextTurn();
    }
  }

  restartAll(): void {
    for (const server of this.servers) server.stop();
    this.servers.splice(0, ids.length, ...ids.map((id) => this.#make(id)));
  }

  #make(id: number): Backups {
    const runAgent = ({ printed, signal, started }: CommandOptions) =>
      new Promise<void>((_, reject) => {
        const fail = (error: Error): void => {
          if (this.agents.get(id) === agent) this.agents.delete(id);
          reject(error);
        };
        const agent = { printed: printed as (report: AgentReport) => void, fail };
        assert.not.ok(this.agents.has(id), 'one agent at a time');
        this.agents.set(id, agent);
        this.starts += 1;
        started?.(() => this.hurries++);
        signal?.addEventListener('abort', () => fail(signal.reason));
      });
    const { clock, log } = this;
    const othersTimes = () =>
      this.servers.toSpliced(id - 1, 1).map(({ report }) => report.backupAt ?? 0);
    const backups = new Backups({
      clock,
      log,
      runAgent,
      othersTimes,
      doubt: {
        read: () => this.doubts.get(id) ?? '',
        write: (text) => void this.doubts.set(id, text),
      },
      status: () => this.#status(id),
    });
    backups.start();
    return backups;
  }

  #status(id: number): ClusterStatus {
    const members = ids.map((memberId) => {
      const health = this.dead.includes(memberId) ? 'dead' : 'alive';
      return { name: `s${memberId}`, memberId, peerId: `p${memberId}`, health };
    });
    const leader = this.leader === null ? null : { memberId: this.leader };
    const status = { clusterId: this.clusterId, members, leader, self: { name: `s${id}` } };
    const record = (peer: string) => this.servers[Number(peer[1]) - 1]?.report;
    const backup = backupStatus(status as never, { record } as never, this.clock.wallMillis());
    return { ...status, backup, appliedIndex: 7 } as unknown as ClusterStatus;
  }
}

test('only the leader ships, and the next one begins at once', async () => {
  const stage = new Stage();
  await stage.pass(120);
  assert.equal([stage.running, stage.starts], [[1], 1]);
  assert.equal(stage.backup, { ageMillis: 120_000, server: 's1', shippers: ['s1'], error: null });
  stage.leader = 3;
  await stage.pass(0.25);
  assert.equal(stage.running, [3]);
  stage.leader = null;
  await stage.pass(0.25);
  assert.equal(stage.running, []);
  assert.not.ok(stage.log.lines.some(({ level }) => level === 'error'));
});

test('a store that fails or hangs is an alarm after ten seconds, until it works', async () => {
  for (const [error, expected] of [
    ['Access Denied', /^Access Denied$/],
    [null, /too slow/],
    [`two\nlines ${'ä'.repeat(1000)}`, /^two lines ä{123}$/],
  ] as const) {
    const stage = new Stage();
    await stage.pass(5);
    stage.errors.set(1, error);
    await stage.pass(9);
    assert.is(stage.backup.error, null);
    await stage.pass(2);
    assert.match(String(stage.backup.error), expected);
    stage.errors.clear();
    await stage.pass(1);
    assert.equal([stage.backup.error, stage.running, stage.starts], [null, [1], 1]);
    assert.is(stage.log.lines.filter(({ level }) => level === 'error').length, 1);
  }
});

test('uploads that succeed, but only with an old state, are an alarm', async () => {
  const stage = new Stage();
  stage.ageMillis = 9000;
  await stage.pass(30);
  assert.is(stage.backup.error, null);
  stage.ageMillis = 11_000;
  await stage.pass(1);
  assert.match(String(stage.backup.error), /too slow/);
});

test('changes of the leader neither prevent the alarm nor clear it', async () => {
  const stage = new Stage();
  for (const id of ids) stage.errors.set(id, 'away');
  for (let turn = 0; turn < 12; turn++) {
    stage.leader = 1 + (turn % 2);
    await stage.pass(4);
    if (turn >= 4) assert.is(stage.backup.error, 'away', `turn ${turn}`);
  }
  stage.leader = 4;
  await stage.pass(0.25);
  assert.is(stage.backup.error, 'away');
  // Once another server has shipped, an old alarm does not come back.
  stage.errors.delete(4);
  await stage.pass(15);
  stage.leader = 1;
  await stage.pass(5);
  assert.is(stage.backup.error, null);
});

test('where the leader cannot ship, the next living members try after a minute each', async () => {
  const stage = new Stage();
  stage.dead = [2];
  stage.errors.set(1, 'no route').set(3, 'no route either');
  await stage.pass(65);
  assert.equal(stage.running, [1]);
  await stage.pass(10);
  assert.equal(stage.running, [1, 3]);
  await stage.pass(75);
  assert.equal(stage.running, [1, 3, 4]);
  assert.equal([stage.backup.shippers, stage.backup.error], [['s1', 's3', 's4'], 'no route']);
  stage.errors.delete(1);
  await stage.pass(1);
  assert.equal(stage.running, [1]);
});

test('while the store fails for all, only three servers try', async () => {
  const stage = new Stage();
  for (const id of ids) stage.errors.set(id, 'away');
  await stage.pass(400);
  assert.equal(stage.running, [1, 2, 3]);
});

test('an agent that ends is started again, and less often if that does not help', async () => {
  const stage = new Stage();
  await stage.pass(1);
  stage.errors.set(1, null);
  for (let step = 0; step < 160; step++) {
    stage.agents.get(1)?.fail(new Error('no key file'));
    await stage.pass(0.25);
  }
  assert.is(stage.backup.error, 'no key file');
  assert.ok(stage.starts > 5 && stage.starts < 15, `${stage.starts} starts`);
});

test('the agent of one cluster does not go on in another, or after a stop', async () => {
  const stage = new Stage();
  await stage.pass(1);
  stage.clusterId = 'second';
  await stage.pass(1);
  assert.equal([stage.running, stage.starts], [[1], 2]);
  stage.servers[0]?.stop();
  await stage.pass(1);
  assert.equal(stage.running, []);
});

test('a server that stops waits until its last entry is shipped, but not for long', async () => {
  for (const isShipped of [true, false]) {
    const stage = new Stage();
    await stage.pass(1);
    let hasFinished = false;
    void stage.servers[0]?.finish().then(() => {
      hasFinished = true;
    });
    stage.leader = null;
    stage.agents.get(1)?.printed({ fullAt: 0, ageMillis: 0, error: null, index: 6 });
    await stage.pass(4);
    assert.equal([hasFinished, stage.hurries], [false, 2]);
    if (isShipped) stage.agents.get(1)?.printed({ fullAt: 0, ageMillis: 0, error: null, index: 7 });
    await stage.pass(isShipped ? 0.25 : 1);
    const hasWarned = stage.log.lines.some(({ level }) => level === 'warn');
    assert.equal([hasFinished, hasWarned], [true, !isShipped]);
  }
});

test('it is an alarm if no server with backup-to runs', async () => {
  const stage = new Stage();
  stage.dead = ids;
  await stage.pass(1);
  assert.is(stage.backup.error, 'no running server has backup-to');
});

test('a backup from the future has no age', async () => {
  const stage = new Stage();
  stage.fullAt += 86_400_000;
  await stage.pass(1);
  assert.equal([stage.backup.ageMillis, stage.backup.server], [null, null]);
});

/** The lead moves to s2, which finds an empty store, and puts a full backup there. */
async function withEmptyStore(): Promise<Stage> {
  const stage = new Stage();
  stage.reportsIndex = true;
  await stage.pass(5);
  stage.ownFullAt.set(2, 0);
  stage.leader = 2;
  await stage.pass(1);
  stage.ownFullAt.set(2, stage.clock.wallMillis());
  await stage.pass(1);
  assert.match(String(stage.backup.error), /not one place that all servers share$/);
  return stage;
}

test('a store that only one server sees is an alarm, whoever leads later', async () => {
  const stage = await withEmptyStore();
  stage.ownFullAt.set(3, stage.fullAt + 1).set(4, stage.fullAt + 2);
  for (const leader of [2, 1, 2, 4]) {
    stage.leader = leader;
    await stage.pass(200);
    assert.match(String(stage.backup.error), /not one place/, `s${leader}`);
  }
});

test('that alarm outlasts a restart of all servers', async () => {
  const stage = await withEmptyStore();
  stage.restartAll();
  await stage.pass(5);
  assert.match(String(stage.backup.error), /not one place/);
});

test('if a shared store was emptied, the alarm ends when another server sees it', async () => {
  const stage = await withEmptyStore();
  stage.fullAt = stage.ownFullAt.get(2) as number;
  await stage.pass(62);
  assert.equal([stage.backup.error, stage.running], [null, [2]]);
  stage.leader = 3;
  await stage.pass(1);
  assert.is(stage.backup.error, null);
  stage.leader = 2;
  stage.restartAll();
  await stage.pass(1);
  assert.is(stage.backup.error, null);
});

test.run();

/**
 * A damaged member asks whether its cluster lives, and whom it believes. The other servers are
 * puppets: a test says what they answer. Real ones:
 * test/integration/process/disks/log-repair.long.test.ts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { QuorateError } from '../../../../../src/core/base/errors.ts';
import { Seeds } from '../../../../../src/core/cluster/discovery/seeds.ts';
import type { Membership } from '../../../../../src/core/raft/types.ts';
import type { ClusterStatus } from '../../../../../src/service/proto/client/client-messages.ts';
import { setAsideIfClusterWorks } from '../../../../../src/service/server/data-directory/repair.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { ListedSource } from '../../../../support/replica/listed-source.ts';
import { CollectedLog } from '../../../../support/transport/transport-world.ts';

const place: Membership = { clusterName: 'test', clusterId: 'c1', memberId: 1, joinIndex: 0 };
const damage = new QuorateError('DAMAGED', 'log/1.wal: damaged at byte 0');

/** What server `self` says: who leads, and who is a member. */
function statusOf(
  self: number,
  leader: number | null,
  members: readonly number[] = [1, 2, 3],
  clusterId = 'c1',
): ClusterStatus {
  return {
    clusterId,
    leader: leader === null ? null : { name: `n${leader}`, memberId: leader },
    members: members.map((memberId) => ({ memberId })),
    self: { memberId: self },
  } as unknown as ClusterStatus;
}

class Stage {
  readonly clock = new FakeClock();
  readonly log = new CollectedLog();
  readonly giveUp = new AbortController();
  /** By address; who is not in it does not answer. */
  readonly answers = new Map<string, ClusterStatus>();
  readonly sources: ListedSource[] = [];
  asked = 0;
  setAside = 0;

  begin(addresses: readonly string[] = ['b:1', 'c:1'], fault: Error = damage): Promise<boolean> {
    const { clock, log } = this;
    const deps = {
      clock,
      log,
      seeds: new Seeds(addresses, { sources: this.sources, clock, log }),
      ask: async (address: string) => {
        this.asked += 1;
        const status = this.answers.get(address);
        if (status === undefined) throw new Error('no answer');
        return status;
      },
      setAside: async () => {
        this.setAside += 1;
      },
    };
    return setAsideIfClusterWorks(fault, place, deps, this.giveUp.signal);
  }

  /** Lets so many rounds of questions pass. */
  async rounds(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      await new Promise((resolve) => setImmediate(resolve));
      this.clock.pass(1000);
    }
    await new Promise((resolve) => setImmediate(resolve));
  }

  said(event: RegExp): number {
    return this.log.lines.filter((line) => event.test(line.event)).length;
  }
}

test('it asks the addresses that a source reports later', async () => {
  const stage = new Stage();
  const source = new ListedSource(new Error('away'));
  stage.sources.push(source);
  void stage.begin([]);
  await stage.rounds(3);
  source.answer = ['b:1'];
  await stage.rounds(12);
  stage.giveUp.abort();
  assert.ok(stage.asked > 0);
});

test('it asks on until there is a leader, and changes nothing before', async () => {
  const stage = new Stage();
  let outcome: boolean | null = null;
  const over = stage.begin().then((isMended) => {
    outcome = isMended;
  });
  await stage.rounds(599);
  assert.is(outcome, null);
  assert.is(stage.setAside, 0);
  assert.is(stage.asked, 2 * 600);
  assert.is(stage.said(/no leader found yet/), 10, 'once a minute');
  const reported = stage.log.lines.at(-1)?.fields['todo'];
  assert.match(String(reported), /nothing is changed, and you can stop this server/);
  stage.answers.set('c:1', statusOf(3, 2));
  await stage.rounds(1);
  await over;
  assert.is(outcome, true);
  assert.is(stage.setAside, 1);
});

test('whose word is not believed', async () => {
  const rows: [string, ClusterStatus][] = [
    ['there is no leader', statusOf(2, null)],
    ['another cluster', statusOf(2, 2, [1, 2, 3], 'c2')],
    ['the damaged one itself led last', statusOf(2, 1)],
    ['a follower that has not learned of this member yet', statusOf(3, 2, [2, 3])],
  ];
  for (const [what, status] of rows) {
    const stage = new Stage();
    stage.answers.set('b:1', status);
    const over = stage.begin();
    await stage.rounds(10);
    assert.is(stage.setAside, 0, what);
    stage.giveUp.abort();
    assert.is(await over, false, what);
    assert.is(stage.setAside, 0, what);
  }
});

test('a leader that knows it no more ends it: an operator may have taken it out', async () => {
  const stage = new Stage();
  stage.answers.set('b:1', statusOf(2, 2, [2, 3]));
  assert.is(await stage.begin(), false);
  assert.is(stage.setAside, 0);
  assert.is(stage.said(/no longer a member/), 1);
});

test('a server that was evicted while it was damaged starts over', async () => {
  const stage = new Stage();
  const without = statusOf(2, 2, [2, 3]);
  stage.answers.set('b:1', { ...without, configurationIndex: 9, appliedIndex: 8 });
  const over = stage.begin();
  await stage.rounds(3);
  assert.is(stage.setAside, 0, 'the change is not applied yet');
  stage.answers.set('b:1', { ...without, evictedIds: [1] });
  await stage.rounds(1);
  assert.is(await over, true);
  assert.is(stage.setAside, 1);
});

test('who is not damaged, or knows of nobody else, does not ask', async () => {
  const stage = new Stage();
  stage.answers.set('b:1', statusOf(2, 2));
  assert.is(await stage.begin([]), false);
  assert.is(await stage.begin(['b:1'], new QuorateError('CONFLICT', 'in use')), false);
  assert.is(await stage.begin(['b:1'], new Error('a mistake')), false);
  assert.is(stage.asked, 0);
});

test('given up while it waits it ends at once, and leaves no timer behind', async () => {
  const stage = new Stage();
  const over = stage.begin();
  await stage.rounds(3);
  stage.giveUp.abort();
  assert.is(await over, false);
  assert.is(stage.clock.waiting, 0);
  const { asked } = stage;
  assert.is(await stage.begin(), false);
  assert.is(stage.asked, asked, 'nor does one begin that was given up before');
});

test.run();

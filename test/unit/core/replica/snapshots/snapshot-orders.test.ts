/**
 * The leader's part in a snapshot: whom it names as senders, what it learns of the transfer, and
 * how long the voters keep the log for it.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { CoreStatus } from '../../../../../src/core/raft/core.ts';
import type { MemberId } from '../../../../../src/core/raft/types.ts';
import {
  type SenderReport,
  SnapshotOrders,
} from '../../../../../src/core/replica/snapshots/snapshot-orders.ts';
import type { TransferMessage } from '../../../../../src/core/transport/messages/transfer-codec.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const baseIndex = 100;
const well: SenderReport = { zone: null, disk: 'well', localHealth: 0 };
const current = { state: 'replicate', match: baseIndex, recentlyActive: true };
const behind = { state: 'snapshot', match: 0, recentlyActive: true };

/** Member 1 leads the voters 1 to 3. Members 6 and 7 are behind. */
class Stage {
  readonly clock = new FakeClock();
  readonly progress = new Map([2, 3, 6, 7].map((id) => [id, id < 6 ? current : behind]));
  readonly reports = new Map([1, 2, 3, 6, 7].map((id) => [id, well]));
  /** The last message to each member. */
  readonly told = new Map<MemberId, TransferMessage>();
  readonly failed: MemberId[] = [];
  role = 'leader';
  readonly orders = new SnapshotOrders({
    clock: this.clock,
    self: 1,
    core: { status: () => this.#status(), termAt: () => 4 },
    driver: { input: (input) => input.type === 'snapshotFailed' && this.failed.push(input.to) },
    reportOf: (id) => this.reports.get(id) ?? null,
    send: (to, message) => this.told.set(to, message),
  });

  #status(): CoreStatus {
    const { role, progress } = this;
    const configuration = { voters: [1, 2, 3] };
    return { role, progress, baseIndex, configuration } as unknown as CoreStatus;
  }

  pass(millis: number): void {
    this.clock.pass(millis);
    this.orders.ticked();
  }

  sendersOf(id: MemberId): readonly MemberId[] | null {
    const message = this.told.get(id);
    return message?.type === 'needed' ? message.senders : null;
  }
}

function inZone(stage: Stage, ...ids: readonly MemberId[]): void {
  for (const id of ids) stage.reports.set(id, { ...well, zone: 'a' });
}

const choices: readonly (readonly [string, (stage: Stage) => unknown, readonly MemberId[]])[] = [
  ['followers come before the leader', () => {}, [2, 3, 1]],
  ['a follower in its zone comes first', (stage) => inZone(stage, 1, 3, 6), [3, 1, 2]],
  ['a leader in its zone comes before other zones', (stage) => inZone(stage, 1, 6), [1, 2, 3]],
  ['no damaged disk', ({ reports }) => reports.set(2, { ...well, disk: 'failed' }), [3, 1]],
  ['no overloaded server', ({ reports }) => reports.set(2, { ...well, localHealth: 1 }), [3, 1]],
  ['no follower that is behind', ({ progress }) => progress.set(2, behind), [3, 1]],
  [
    'no silent one',
    (stage) => stage.progress.set(2, { ...current, recentlyActive: false }),
    [3, 1],
  ],
];

for (const [what, prepare, senders] of choices) {
  test(`the senders: ${what}`, () => {
    const stage = new Stage();
    prepare(stage);
    stage.orders.order(6);
    stage.pass(10);
    assert.equal(stage.sendersOf(6), senders);
  });
}

test('the leader waits a second for the zone of a new server', () => {
  const stage = new Stage();
  stage.reports.delete(6);
  stage.orders.order(6);
  stage.pass(500);
  assert.is(stage.sendersOf(6), null);
  stage.pass(500);
  assert.equal(stage.sendersOf(6), [2, 3, 1]);
});

test('trap 44: all voters keep the log after the oldest snapshot, until it is installed', () => {
  const stage = new Stage();
  const { orders, progress, told } = stage;
  const assertKept = (index: number): void => {
    stage.pass(200);
    for (const id of [2, 3]) assert.equal(told.get(id), { type: 'keep', index });
    assert.is(orders.keepAfter(), index || Number.POSITIVE_INFINITY);
  };
  for (const id of [6, 7]) orders.order(id);
  assertKept(baseIndex);
  orders.answered(6, { type: 'receiving', index: 120, bytes: 5, percent: 3 });
  orders.answered(7, { type: 'receiving', index: 130, bytes: 5, percent: 3 });
  assertKept(120);
  assert.equal(orders.statusOf(6), { index: 120, percent: 3 });
  progress.set(6, current);
  assertKept(130);
  // It has no sender, for instance because its disk is full.
  orders.answered(7, { type: 'receiving', index: 0, bytes: 0, percent: 0 });
  assertKept(0);
});

test('a former leader keeps the log until the next one can have taken over', () => {
  const stage = new Stage();
  stage.orders.order(6);
  stage.pass(10);
  stage.role = 'follower';
  stage.told.clear();
  stage.pass(9000);
  assert.equal([stage.orders.keepAfter(), stage.told.size], [baseIndex, 0]);
  stage.pass(1000);
  assert.is(stage.orders.keepAfter(), Number.POSITIVE_INFINITY);
});

test('a follower that waits for a sender makes progress as long as another one does', () => {
  const { orders } = new Stage();
  for (const id of [6, 7]) orders.order(id);
  const before = orders.snapshotBytes(7);
  orders.answered(6, { type: 'receiving', index: 120, bytes: 5, percent: 3 });
  assert.ok(orders.snapshotBytes(7) > before);
  assert.is(orders.snapshotBytes(2), 0);
});

test('the core learns that the link to such a follower broke', () => {
  const { orders, failed } = new Stage();
  orders.order(6);
  for (const id of [2, 6]) orders.linkDown(id);
  assert.equal(failed, [6]);
});

test.run();

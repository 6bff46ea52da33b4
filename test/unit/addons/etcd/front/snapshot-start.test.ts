/**
 * etcd's Snapshot at a server that has answered a write which it has not applied, or that has data
 * which etcd's file cannot hold.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EtcdContext } from '../../../../../src/addons/etcd/front/etcd-context.ts';
import { maintenanceService } from '../../../../../src/addons/etcd/front/maintenance-service.ts';
import type { UnaryMethod } from '../../../../../src/service/api/grpc/methods.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench } from '../../../../support/state/fixtures.ts';

/** The revisions of the snapshots that are taken. The server has 1, its log 2, the cluster 3. */
function taken(leaderless: object | null): readonly number[] {
  const revisions: number[] = [];
  const { streams, znodes } = new Bench().machine;
  const state = { revision: 1, streams, znodes };
  const snapshot = () => ({ return: () => revisions.push(state.revision) });
  const context = {
    state,
    clock: new FakeClock(),
    replica: {
      leaderless: () => leaderless,
      afterReplay: (answer: (error: null) => void) => {
        state.revision = 2;
        answer(null);
      },
    },
    local: { isCurrent: false },
    options: { storage: { snapshot } },
    whenCurrent: (_call: object, done: () => void) => {
      state.revision = 3;
      done();
    },
  };
  const method = maintenanceService(context as unknown as EtcdContext).snapshot;
  const call = { isClosed: true, onDrained: () => {}, onCancelled: () => {} };
  (method as unknown as UnaryMethod).handle({} as never, call as never);
  return revisions;
}

test('it catches up first, or applies its own log if there is no leader', () => {
  assert.equal([taken(null), taken({ millis: 5000 })], [[3], [2]]);
});

test('it fails if the file would lack a stream or a znode', () => {
  const bench = new Bench();
  const oneZnode = { tree: { totals: { count: bench.machine.znodes.tree.totals.count + 1 } } };
  bench.append('jobs', 1);
  const errors: string[] = [];
  for (const state of [bench.machine, { streams: { size: 0 }, znodes: oneZnode }]) {
    const context = { state, clock: new FakeClock(), local: { isCurrent: true } };
    const method = maintenanceService(context as unknown as EtcdContext).snapshot;
    const call = { fail: ({ message }: Error) => errors.push(message.replace(/\D/g, '')) };
    (method as unknown as UnaryMethod).handle({} as never, call as never);
  }
  assert.equal(errors, ['10', '01']);
});

test.run();

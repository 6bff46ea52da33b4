/**
 * etcd's Snapshot at a server that has answered a write which it has not applied.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EtcdContext } from '../../../../src/api/etcd/etcd-context.ts';
import { maintenanceService } from '../../../../src/api/etcd/maintenance-service.ts';
import type { UnaryMethod } from '../../../../src/api/grpc/methods.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

/** The revisions of the snapshots that are taken. The server has 1, and the cluster has 2. */
function taken(leaderless: object | null): readonly number[] {
  const revisions: number[] = [];
  const state = { revision: 1 };
  const snapshot = () => ({ return: () => revisions.push(state.revision) });
  const context = {
    state,
    clock: new FakeClock(),
    replica: { leaderless: () => leaderless },
    local: { isCurrent: false },
    options: { storage: { snapshot } },
    whenCurrent: (_call: object, done: () => void) => {
      state.revision = 2;
      done();
    },
  };
  const method = maintenanceService(context as unknown as EtcdContext).snapshot;
  const call = { isClosed: true, onDrained: () => {}, onCancelled: () => {} };
  (method as unknown as UnaryMethod).handle({} as never, call as never);
  return revisions;
}

test('it catches up first, unless there is no leader', () => {
  assert.equal([taken(null), taken({ millis: 5000 })], [[2], [1]]);
});

test.run();

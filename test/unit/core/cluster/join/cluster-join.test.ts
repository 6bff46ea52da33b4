/**
 * A server that asks the members of a cluster to admit it, with a puppet for the network.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { Sighting } from '../../../../../src/core/cluster/bootstrap/rules/first-start-io.ts';
import {
  ClusterJoin,
  type ClusterJoinDeps,
} from '../../../../../src/core/cluster/join/cluster-join.ts';
import { ControlRequests } from '../../../../../src/core/cluster/operator/control-requests.ts';
import { Refs } from '../../../../../src/core/replica/consensus/driver.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

test('members are asked one at a time and in turn, after the identity is on disk', () => {
  const clock = new FakeClock();
  const events: string[] = [];
  const requests = new ControlRequests(clock, new Refs(new Rng(1)), (to) => events.push(to) > 0);
  const keepIdentity = (done: (error: null) => void): void => {
    events.push('kept');
    done(null);
  };
  const join = new ClusterJoin({
    ...{ clock, requests, log: new EventLog(), directory: { keepIdentity } },
    ...{ transport: { self: 'me', keep: () => {} }, peers: { self: {} } },
  } as unknown as ClusterJoinDeps);
  const members = ['a', 'b'].map((peer): Sighting => {
    return { source: 'named', address: `${peer}:1`, sinceMillis: 0, peer };
  });
  join.ask(members);
  requests.linkDown('someone else');
  assert.ok(join.isAsking);
  requests.linkDown('a');
  clock.pass(1);
  assert.equal([join.isAsking, members[0]?.problem], [false, 'the connection was lost']);
  join.ask(members);
  assert.equal(events, ['kept', 'a'], 'it pauses after a failure');
  clock.pass(1000);
  join.ask(members);
  assert.equal(events, ['kept', 'a', 'kept', 'b']);
});

test.run();

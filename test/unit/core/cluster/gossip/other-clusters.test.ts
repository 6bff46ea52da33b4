/**
 * Which clusters a server remembers to have met, and what it tells of them.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { OtherClusters } from '../../../../../src/core/cluster/gossip/other-clusters.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

const foreign = { clusterName: 'main', clusterId: 'c2', name: 'x', addresses: ['a:1'] };

function memory(clusterId: string | null = 'c1') {
  const clock = new FakeClock();
  const log = new EventLog();
  const others = new OtherClusters({
    clock,
    log,
    self: () => ({ clusterName: 'main', clusterId }),
  });
  return { clock, log, others };
}

test('of one cluster: how many servers, which was met last, where, and how long ago', () => {
  const { clock, log, others } = memory();
  others.met('q1', foreign);
  clock.pass(5000);
  others.met('q2', { ...foreign, name: 'y', addresses: [] });
  others.met('q1', { ...foreign, addresses: ['b:1'] });
  assert.equal(log.events, ['another cluster has this name']);
  clock.pass(1000);
  const met = { cluster: 'main', clusterId: 'c2', servers: 2, server: 'x', addresses: ['b:1'] };
  assert.equal(others.list(), [{ ...met, seenMillis: 1000 }]);
});

test('a cluster is forgotten when all its servers have come here', () => {
  const { others } = memory();
  others.met('q1', foreign);
  others.met('q2', { ...foreign, name: 'y', addresses: ['b:1'] });
  others.accepted({ ...foreign, clusterId: 'c1', name: 'renamed', addresses: ['b:1'] });
  assert.equal([others.list()[0]?.servers, others.list()[0]?.server], [1, 'x']);
  others.accepted({ ...foreign, clusterId: 'c1' });
  assert.equal(others.list(), []);
});

test('its own cluster, another name, and servers in none are no other cluster', () => {
  const { others } = memory();
  for (const server of [
    { ...foreign, clusterId: 'c1' },
    { ...foreign, clusterId: null },
    { ...foreign, clusterName: 'test' },
  ]) {
    assert.is(others.met('q1', server), false);
  }
  assert.equal(others.list(), []);
});

test('who has not joined a cluster yet has met no other', () => {
  const { others } = memory(null);
  assert.is(others.met('q1', foreign), false);
  assert.equal(others.list(), []);
});

test('anyone who makes up clusters and keys fills no memory', () => {
  const { others } = memory();
  for (let i = 0; i < 100; i++) others.met(`q${i}`, foreign);
  for (let i = 0; i < 100; i++) others.met('q', { ...foreign, clusterId: `made up ${i}` });
  const list = others.list();
  assert.equal([list.length, list[0]?.clusterId, list[0]?.servers], [8, 'c2', 64]);
});

test('a silent cluster is dialled twice and then forgotten; an announced one is neither', () => {
  for (const isAnnounced of [false, true]) {
    const { clock, others } = memory();
    others.met('q1', foreign);
    const dials: string[] = [];
    for (let seconds = 1; seconds <= 60; seconds++) {
      clock.pass(1000);
      if (isAnnounced && seconds % 10 === 0) others.announced('q1', ['a:1']);
      dials.push(...others.takeDials());
    }
    assert.equal([dials, others.list().length], isAnnounced ? [[], 1] : [['a:1', 'a:1'], 0]);
  }
});

test('an announcement alone proves no cluster, and causes only a few dials', () => {
  const { others } = memory();
  for (let i = 0; i < 10; i++) others.announced('q1', ['a:1', 'b:1']);
  assert.equal(others.takeDials(), ['a:1', 'a:1', 'a:1']);
  for (let i = 0; i < 5000; i++) others.announced(`false ${i}`, ['victim:1']);
  assert.equal([others.takeDials().length, others.list()], [13, []]);
});

test.run();

/**
 * What a server does regularly for etcd's API: compactions, the limit of the history, its URLs.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  EtcdUpkeep,
  type UpkeepSettings,
} from '../../../../../src/addons/etcd/front/etcd-upkeep.ts';
import type { ClusterStatus } from '../../../../../src/service/proto/client/client-messages.ts';
import { hashText } from '../../../../../src/service/server/settings/http-settings.ts';
import type { ReplicaApi } from '../../../../../src/service/serving/api.ts';
import { decodeCommand } from '../../../../../src/service/state/commands/command-codec.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { Bench } from '../../../../support/state/fixtures.ts';

const defaults: UpkeepSettings = {
  advertiseClientUrls: [],
  advertisePeerUrls: [],
  etcdListen: [],
  usesTls: false,
  hash: hashText,
  autoCompactionMode: 'periodic',
  autoCompactionRetention: '0',
  historyMib: null,
};

function world(settings: Partial<UpkeepSettings>) {
  const [bench, clock] = [new Bench(), new FakeClock()];
  const { machine } = bench;
  const self = { peerId: 'p', role: 'leader' };
  const status = { self, members: [{ peerId: 'p', addresses: ['h:1'] }] };
  const execute: ReplicaApi['execute'] = (command, answer) => {
    const value = bench.apply(decodeCommand(command));
    answer({ ok: true, value, entry: value });
  };
  const replica = { state: machine, status: () => status as unknown as ClusterStatus, execute };
  new EtcdUpkeep({ ...defaults, ...settings }, replica, clock).start();
  /** Writes one revision a second. @returns how many revisions can be read */
  const pass = (seconds: number): number => {
    for (let i = 0; i < seconds; i++) {
      bench.put('k', 'v');
      clock.pass(1000);
    }
    return machine.revision - machine.keyChanges.compactedRevision;
  };
  return { bench, machine, self, pass };
}

test('without settings it writes nothing', () => {
  const { machine, pass } = world({});
  const { appliedIndex } = machine;
  pass(1000);
  assert.is(machine.appliedIndex, appliedIndex + 1000);
});

test('a periodic compaction leaves the changes of the given time, and little more', () => {
  for (const [autoCompactionRetention, seconds] of [
    ['5m', 300],
    ['1', 3600],
  ] as const) {
    const { pass } = world({ autoCompactionRetention });
    assert.is(pass(seconds - 1), seconds);
    for (let round = 0; round < 20; round++) {
      const kept = pass(seconds / 4 + 1);
      assert.ok(kept >= seconds && kept <= seconds * 1.1, `${kept} of ${seconds}`);
    }
  }
});

test('a follower compacts nothing, and goes on at once as leader', () => {
  const { self, pass } = world({ autoCompactionRetention: '100s' });
  self.role = 'follower';
  assert.is(pass(500), 501);
  self.role = 'leader';
  assert.is(pass(10), 100);
});

test('a compaction by revision leaves so many revisions', () => {
  const { pass } = world({ autoCompactionMode: 'revision', autoCompactionRetention: '40' });
  assert.equal([pass(300), pass(299), pass(1)], [40, 339, 40]);
});

test('the leader sets the limit of the history, unless the policy has one', () => {
  const { bench, machine, pass } = world({ historyMib: 2 });
  assert.is(machine.stage, 'unused', 'a setting is no write');
  pass(1);
  assert.is(machine.keyChanges.historyBytesMax, 2 * 2 ** 20);
  bench.apply({
    op: 'setPolicy',
    words: [{ name: 'history-mib', value: '1' }],
    expectedIndex: null,
  });
  pass(1);
  for (let i = 0; i < 20; i++) bench.put('k', 'v'.repeat(100_000));
  assert.is(pass(0), 10);
});

test('a server takes over the announcement of its address, and adds its client URLs', () => {
  const { bench, machine, pass } = world({ etcdListen: ['0.0.0.0:2'], usesTls: true });
  const announced = {
    id: 7n,
    peerId: '',
    peerUrls: ['https://h:1'],
    clientUrls: [],
    isLearner: true,
  };
  const other = { ...announced, id: 8n, peerUrls: ['https://h:3'] };
  const former = { ...announced, id: 9n, peerId: 'gone' };
  const { index } = machine.listings;
  bench.apply({ op: 'setListings', tag: null, index, listings: [former, other, announced] });
  pass(1);
  const own = { ...announced, peerId: 'p', clientUrls: ['https://0.0.0.0:2'] };
  assert.equal(machine.listings.listings, [own, other]);
  const late = bench.apply({ op: 'setListings', tag: null, index, listings: [] });
  assert.is(late.kind, 'rejected', 'a change of older listings would undo this');
});

test.run();

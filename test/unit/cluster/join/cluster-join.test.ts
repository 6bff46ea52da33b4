/**
 * A server on its way into a cluster, with a puppet for the network: whom it asks, and when someone
 * may found instead.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { QuorateError } from '../../../../src/base/errors.ts';
import { Rng } from '../../../../src/base/rng.ts';
import { AddressProber } from '../../../../src/cluster/discovery/address-prober.ts';
import { Seeds } from '../../../../src/cluster/discovery/seeds.ts';
import { ClusterJoin } from '../../../../src/cluster/join/cluster-join.ts';
import { ControlRequests } from '../../../../src/cluster/operator/control-requests.ts';
import { Refs } from '../../../../src/replica/consensus/driver.ts';
import type { Peers } from '../../../../src/replica/links/peers.ts';
import type { Transport } from '../../../../src/transport/transport.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { EventLog } from '../../../support/storage/wal-fixture.ts';

/** Who answers where: a cluster id, null for a server in none, undefined for nobody. The id
 * `rejects` is a server that rejects the handshake, and `hangs` an address without any answer. */
type Answers = Readonly<Record<string, string | null | undefined>>;

function world(answers: Answers) {
  const clock = new FakeClock();
  const asked: string[] = [];
  let foundNone = 0;
  const transport = {
    self: 'me',
    keep: () => {},
    release: () => {},
    isLinked: () => true,
    probe: async (address: string) => {
      const clusterId = answers[address];
      if (clusterId === undefined) throw new Error(`${address}: silent`);
      if (clusterId === 'rejects') throw new QuorateError('WRONG_CLUSTER', `${address}: rejected`);
      if (clusterId === 'hangs') await new Promise(() => {});
      return { peer: `peer of ${address}`, handshake: { name: address, clusterId, addresses: [] } };
    },
  };
  const requests = new ControlRequests(clock, new Refs(new Rng(1)), (peer) => asked.push(peer) > 0);
  const self = { incarnation: 'aa', name: 'me', clusterId: null };
  const parts = {
    transport: transport as unknown as Transport,
    peers: { self, peerHandshake: () => undefined } as unknown as Peers,
    clock,
  };
  const clusterJoin = new ClusterJoin(new Seeds(Object.keys(answers)), {
    ...parts,
    prober: new AddressProber({ ...parts, ownKeyAt: () => {} }),
    log: new EventLog(),
    requests,
    met: () => {},
    mayAsk: () => true,
    keepIdentity: (kept) => kept(),
    changed: () => {},
    joined: () => {},
    foundNone: () => {
      foundNone += 1;
    },
  });
  clusterJoin.start();
  const linkDown = (peer: string): void => requests.linkDown(peer);
  /** Lets the first dials end. */
  const heard = (): Promise<void> => clock.elapse(1);
  return { clusterJoin, linkDown, clock, heard, asked, foundNone: () => foundNone };
}

test('a round in which nobody is in a cluster reports it', async () => {
  const { asked, foundNone, heard } = world({ 'a:1': null, 'b:1': undefined });
  await heard();
  assert.equal(asked, []);
  assert.is(foundNone(), 1);
});

test('whoever saw a cluster is never told that there is none, taken in or not', async () => {
  const { linkDown, asked, foundNone, heard } = world({ 'a:1': 'c1', 'b:1': undefined });
  await heard();
  assert.equal(asked, ['peer of a:1']);
  linkDown('peer of a:1');
  await heard();
  assert.is(foundNone(), 0);
});

test('a member that is gone is not waited for: the next round asks again', async () => {
  const { linkDown, clock, asked, heard } = world({ 'a:1': 'c1' });
  await heard();
  linkDown('peer of someone else');
  await heard();
  await clock.elapse(1000);
  assert.equal(asked, ['peer of a:1'], 'still waiting');
  linkDown('peer of a:1');
  await heard();
  await clock.elapse(1000);
  assert.equal(asked, ['peer of a:1', 'peer of a:1']);
});

const adviceRows: readonly (readonly [what: string, other: Answers[string], isAdvised: boolean])[] =
  [
    ['waits too', null, true],
    ['does not answer', undefined, false],
    ['rejects this server', 'rejects', false],
    ['is in a cluster', 'c1', false],
  ];

for (const [what, other, isAdvised] of adviceRows) {
  const advice = isAdvised ? 'advised' : 'not advised';
  test(`one peer waits and another ${what}: a new cluster is ${advice}`, async () => {
    const { clusterJoin, heard } = world({ 'a:1': null, 'b:1': other });
    await heard();
    assert.is(clusterJoin.metOnlyWaitingPeers, isAdvised);
  });
}

test('between two clusters it asks the operator, and no member', async () => {
  const { clusterJoin, asked, heard } = world({ 'a:1': 'c1', 'b:1': 'c2' });
  await heard();
  assert.equal(asked, []);
  assert.match(clusterJoin.question ?? '', /2 clusters.*--peers a:1 .*--peers b:1 /);
});

test('an address without any answer delays the join by half a second', async () => {
  const { clock, asked, heard } = world({ 'a:1': 'hangs', 'b:1': 'c1' });
  await heard();
  await clock.elapse(500);
  assert.equal(asked, ['peer of b:1']);
});

test('members are asked in turn, because one may not reach its leader', async () => {
  const { linkDown, clock, asked, heard } = world({ 'a:1': 'c1', 'b:1': 'c1' });
  await heard();
  linkDown('peer of a:1');
  await heard();
  await clock.elapse(1000);
  assert.equal(asked, ['peer of a:1', 'peer of b:1']);
});

test('of a flood of announced addresses, only the newest are dialled', () => {
  const { clusterJoin } = world({});
  for (let port = 1; port <= 1000; port++) clusterJoin.discovered([`a:${port}`]);
  assert.is(clusterJoin.addresses().length, 256);
  assert.is(clusterJoin.addresses().at(-1), 'a:1000');
});

test.run();

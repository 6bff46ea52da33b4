/**
 * Whose frames count, and which handshakes are taken: rows over one address book. The transport is
 * a puppet that links nobody.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Configuration } from '../../../../../src/core/raft/types.ts';
import {
  Peers,
  type PeersDeps,
  peerProtocol,
  type SelfIdentity,
} from '../../../../../src/core/replica/links/peers.ts';
import type {
  Handshake,
  LinkPath,
  Transport,
} from '../../../../../src/core/transport/transport.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

const configuration: Configuration = {
  voters: [1, 2, 3],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  members: [1, 2, 3].map((id) => ({
    id,
    peerId: `peer${id}`,
    incarnation: `life${id}`,
    name: `s${id}`,
  })),
  reason: '',
};

const handshake: Handshake = {
  protocol: peerProtocol,
  clusterName: 'main',
  clusterId: 'c1',
  memberId: 2,
  incarnation: 'life2',
  name: 's2',
  version: '0',
  addresses: [],
};

const path: LinkPath = {
  remoteAddress: '10.0.0.2:40000',
  isDialledHere: false,
  isOnThisHost: false,
};

/** The peers of member 1, which knows the configuration of index 3. */
function book(
  clock = new FakeClock(),
  other: Partial<SelfIdentity> = {},
  addresses: readonly string[] = [],
  save: PeersDeps['save'] = () => {},
): Peers {
  const transport = {
    self: 'peer1',
    addresses: () => addresses,
    keep: () => {},
    release: () => {},
    isLinked: () => false,
    repeatHandshake: () => {},
    reachedAt: () => {},
  };
  const { clusterName, clusterId, version } = handshake;
  const place = { clusterName, clusterId, memberId: 1 };
  const self = { ...place, version, machineVersion: 1, incarnation: 'life1', name: 's1' };
  const peers = new Peers({ ...self, ...other }, [], {
    transport: transport as unknown as Transport,
    clock,
    log: new EventLog(),
    save,
  });
  peers.follow(configuration);
  peers.committed(3, configuration);
  return peers;
}

// [what, who is linked, its handshake, for whom it speaks, may it]
const speakers: readonly [string, string, Partial<Handshake>, number, boolean][] = [
  ['a member for itself', 'peer2', {}, 2, true],
  ['a member for another', 'peer2', {}, 3, false],
  ['trap 4: a member too new to be known', 'peer7', { memberId: 7, incarnation: 'x' }, 7, true],
  ['trap 4: one that no configuration knows', 'peer7', { memberId: 3, incarnation: 'x' }, 3, false],
  ['trap 4: an id older than what is known', 'peer7', { memberId: 0 }, 0, false],
  ['someone of no cluster yet', 'peer2', { clusterId: null }, 2, false],
];

test('traps 4 and 23: who may speak for whom', () => {
  for (const [what, peer, peerHandshake, id, may] of speakers) {
    const peers = book();
    peers.handshakeDone(peer, { ...handshake, ...peerHandshake }, path);
    assert.is(peers.maySpeakFor(peer, id), may, what);
  }
  assert.is(book().maySpeakFor('peer2', 2), false, 'nobody greeted');
});

/** Greeted before this server knew the member: the check at every frame must catch it. */
function handshakeDoneEarly(peer: string, peerHandshake: Partial<Handshake>): Peers {
  const peers = book();
  const later = { ...configuration.members[1]!, id: 8, peerId: 'peer8', incarnation: 'life8' };
  peers.handshakeDone(
    peer,
    { ...handshake, memberId: 8, incarnation: 'life8', ...peerHandshake },
    path,
  );
  peers.committed(8, { ...configuration, members: [...configuration.members, later] });
  return peers;
}

test('trap 23: a frame of another incarnation or key of a member is not taken', () => {
  assert.is(handshakeDoneEarly('peer8', {}).maySpeakFor('peer8', 8), true);
  assert.is(handshakeDoneEarly('peer8', { incarnation: 'wiped' }).maySpeakFor('peer8', 8), false);
  assert.is(handshakeDoneEarly('peer9', {}).maySpeakFor('peer9', 8), false);
});

test('a handshake lives until its link is up, anyone who is let go meanwhile', () => {
  const clock = new FakeClock();
  const peers = book(clock);
  peers.reconcile(configuration);
  peers.handshakeDone('peer9', { ...handshake, memberId: 9, incarnation: 'life9' }, path);
  clock.pass(5000);
  assert.is(peers.maySpeakFor('peer9', 9), true);
});

test('a member that is let go and not linked is forgotten', () => {
  const clock = new FakeClock();
  const peers = book(clock);
  peers.handshakeDone('peer2', handshake, path);
  const without = { ...configuration, members: configuration.members.filter(({ id }) => id !== 2) };
  peers.follow(without);
  peers.reconcile(without);
  assert.ok(peers.peerHandshake('peer2'));
  clock.pass(5000);
  clock.pass(15_000);
  assert.is(peers.peerHandshake('peer2'), undefined);
});

test('a handshake on a new connection outlives the end of the old one', () => {
  const clock = new FakeClock();
  const peers = book(clock);
  const joiningServer = { ...handshake, memberId: 9, incarnation: 'life9' };
  peers.handshakeDone('peer9', joiningServer, path);
  clock.pass(60_000);
  peers.handshakeDone('peer9', joiningServer, path);
  peers.linkDown('peer9');
  clock.pass(5000);
  assert.is(peers.maySpeakFor('peer9', 9), true);
  clock.pass(15_000);
  assert.is(peers.peerHandshake('peer9'), undefined, 'no link came of it');
});

test('a frame of another cluster is not taken, though it connected without one', () => {
  const peers = book();
  peers.handshakeDone('peer2', { ...handshake, clusterId: null }, path);
  assert.is(peers.maySpeakFor('peer2', 2), false);
});

// [what, the handshake, why it is rejected]
const peerHandshakes: readonly [string, Partial<Handshake>, RegExp | null][] = [
  ['a member', {}, null],
  ['someone who wants to join', { clusterId: null, memberId: null, incarnation: 'new' }, null],
  ['another protocol', { protocol: 1 }, /protocols differ: .+ \(version .+ uses \d+, .+ uses 1; /],
  ['the release before this one', { version: '0.3.0' }, null],
  ['a server of 0.2', { version: '0.2.0' }, /^s2 \(version 0\.2\.0\) is too old .*stop all /],
  ['a server of 0.1', { version: '0.1.0' }, /^s2 \(version 0\.1\.0\) is too old .*stop all /],
  ['a server of 0.10', { version: '0.10.0' }, null],
  ['another name', { clusterName: 'test' }, /the clusters differ: "main" and "test"/],
  ['another cluster of this name', { clusterId: 'c2' }, /they never merge/],
  ['trap 23: a wiped server', { incarnation: 'wiped' }, /has another data directory/],
  ['trap 23: another key', { memberId: 3 }, /member 3 has another key/],
];

/** Addresses by others' word, by its own, by mDNS. */
test('where a peer is, its own word says; the word of others counts only before', () => {
  const peers = book();
  const where = (): readonly string[] => peers.addressesOf('peer2');
  peers.learn([{ peerId: 'peer2', addresses: ['heard:1'] }]);
  assert.equal(where(), ['heard:1']);
  peers.handshakeDone('peer2', { ...handshake, addresses: ['greeted:1'] }, path);
  peers.learn([{ peerId: 'peer2', addresses: ['heard:2'] }]);
  assert.equal(where(), ['greeted:1']);
  peers.located('peer2', ['signed:1']);
  assert.equal(where(), ['signed:1']);
  // Nobody proved this one, but it may be all there is when everyone moved at once.
  peers.learnMember('peer2', ['seen:1']);
  assert.equal(peers.unlinkedAddresses(), ['signed:1', 'seen:1']);
  assert.equal(where(), ['signed:1'], 'clients are not sent there');
  peers.learnMember('peer2', ['seen:3']);
  assert.equal(peers.unlinkedAddresses(), ['signed:1', 'seen:3']);
  peers.learnMember('unknownPeer', ['seen:2']);
  assert.equal(peers.addressesOf('unknownPeer'), []);
});

test('an address that two live members name leads to neither, so it is not told', () => {
  const peers = book();
  const shakeHands = (id: number, addresses: readonly string[]): void => {
    const member = { memberId: id, incarnation: `life${id}`, name: `s${id}` };
    peers.handshakeDone(`peer${id}`, { ...handshake, ...member, addresses }, path);
  };
  shakeHands(2, ['172.17.0.1:5', '10.0.0.2:5']);
  // An unknown peer may name whatever he likes.
  shakeHands(9, ['172.17.0.1:5', '10.0.0.2:5']);
  assert.equal(peers.addressesOf('peer2'), ['172.17.0.1:5', '10.0.0.2:5']);
  shakeHands(3, ['172.17.0.1:5', '10.0.0.3:5']);
  assert.equal(peers.addressesOf('peer2'), ['10.0.0.2:5']);
  assert.equal(peers.addressesOf('peer3'), ['10.0.0.3:5']);
  shakeHands(3, ['172.17.0.1:5']);
  assert.equal(peers.addressesOf('peer3'), ['172.17.0.1:5'], 'there is no better one');
  // One that is gone may have a successor at its address.
  peers.linkDown('peer3');
  assert.equal(peers.addressesOf('peer2'), ['172.17.0.1:5', '10.0.0.2:5']);
});

test('loopback addresses are told to peers of this machine, and believed of them', () => {
  for (const isOnThisHost of [true, false]) {
    const way = { ...path, isOnThisHost };
    const peers = book(new FakeClock(), {}, ['10.0.0.1:5', '127.0.0.1:5']);
    const near = (port: number): string[] => (isOnThisHost ? [`127.0.0.1:${port}`] : []);
    assert.equal(peers.handshake('peer2', way).addresses, ['10.0.0.1:5', ...near(5)]);
    peers.handshakeDone('peer2', { ...handshake, addresses: ['10.0.0.2:6', '127.0.0.1:6'] }, way);
    assert.equal(peers.addressesOf('peer2'), ['10.0.0.2:6', ...near(6)]);
    // Its record is for everyone, and says nothing of loopback.
    peers.recorded('peer2', ['10.0.0.22:6']);
    assert.equal(peers.addressesOf('peer2'), ['10.0.0.22:6', ...near(6)]);
  }
});

// [what, the cluster that sends its handshake, the reason why it is rejected]
const former: readonly [string, string | null, RegExp | null][] = [
  ['its cluster', 'c1', null],
  ['a server without one', null, null],
  ['another one of its name', 'c2', /they never merge/],
];

test('who was put out of a cluster joins no other', () => {
  for (const [what, clusterId, why] of former) {
    const peers = book(new FakeClock(), { clusterId: null, memberId: null, formerClusterId: 'c1' });
    const answer = peers.handshakeDone('peer9', { ...handshake, memberId: 9, clusterId }, path);
    if (why === null) assert.is(answer, null, what);
    else assert.match(answer ?? '', why, what);
    // In again, it is of that cluster as everyone.
    peers.becameMember('c1', 9);
    assert.is(peers.isOfCluster('peer9'), clusterId === 'c1', what);
  }
});

test('traps 23 and 49: handshakes are taken or rejected, with the reason', () => {
  for (const [what, peerHandshake, why] of peerHandshakes) {
    const answer = book().handshakeDone('peer2', { ...handshake, ...peerHandshake }, path);
    if (why === null) assert.is(answer, null, what);
    else assert.match(answer ?? '', why, what);
  }
});

test('a full address book keeps its members, and takes new peers', () => {
  const peers = book();
  const addressOf = (id: number) => [`10.0.0.2:${id}`];
  for (let id = 2; id <= 3000; id++) peers.located(`peer${id}`, addressOf(id));
  for (const id of [2, 3, 3000]) assert.equal(peers.addressesOf(`peer${id}`), addressOf(id));
  assert.is(peers.unlinkedAddresses().length, 1024);
});

test('members are saved before peers that have gone', () => {
  const clock = new FakeClock();
  const saved: string[] = [];
  const peers = book(clock, {}, [], (all) => saved.push(...all.map(({ peerId }) => peerId)));
  for (const peer of ['gone', 'peer2']) peers.located(peer, [`${peer}:4001`]);
  clock.pass(1000);
  assert.equal(saved, ['peer2', 'gone']);
});

test('no timer that forgets a peer outlasts the stop', () => {
  const clock = new FakeClock();
  const peers = book(clock);
  const before = clock.waiting;
  peers.linkDown('stranger1');
  assert.is(clock.waiting, before + 1);
  peers.stop();
  peers.linkDown('stranger2');
  assert.is(clock.waiting, 0);
});

test.run();

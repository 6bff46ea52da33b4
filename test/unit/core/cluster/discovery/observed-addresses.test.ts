/**
 * Where servers reached one another: what may be said of it, and whose word counts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Peers, peerProtocol } from '../../../../../src/core/replica/links/peers.ts';
import type {
  Handshake,
  LinkPath,
  Transport,
} from '../../../../../src/core/transport/transport.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';

const handshake: Handshake = {
  protocol: peerProtocol,
  clusterName: 'main',
  clusterId: null,
  memberId: null,
  incarnation: 'life2',
  name: 's2',
  version: '0',
  addresses: ['172.17.0.2:5'],
};

const dialled = (remoteAddress: string): LinkPath => {
  return { remoteAddress, isDialledHere: true, isOnThisHost: false };
};
const arrived = (remoteAddress: string): LinkPath => {
  return { ...dialled(remoteAddress), isDialledHere: false };
};

/** The peers of a server without links, and where it believes that it is reached. */
function stage(members: readonly string[] = []) {
  const clock = new FakeClock();
  const believed: (readonly string[])[] = [];
  const transport = {
    self: 'self',
    addresses: () => [],
    keep: () => {},
    isLinked: () => false,
    reachedAt: (addresses: readonly string[]) => believed.push(addresses),
  } as unknown as Transport;
  const deps = { transport, clock, log: new EventLog(), save: () => {} };
  const peers = new Peers({ ...handshake, machineVersion: 1 }, [], deps);
  const follow = (peerIds: readonly string[]): void => {
    const all = peerIds.map((peerId, id) => ({ id, peerId, incarnation: '', name: peerId }));
    const roles = { voters: [], votersOutgoing: [], learners: [], learnersNext: [] };
    peers.follow({ ...roles, members: all, reason: '' });
  };
  follow(members);
  return { peers, clock, follow, believed };
}

test('a peer is told where it was dialled, for as long as it comes from there', () => {
  const { peers, clock } = stage();
  const reachedAt = (path: LinkPath) => peers.handshake('p', path).reachedYouAt ?? null;
  // Before it has completed the handshake: this is in the first handshake to it.
  assert.is(reachedAt(dialled('10.0.0.2:15')), '10.0.0.2:15');
  assert.is(reachedAt(arrived('10.0.0.2:4000')), null);
  peers.handshakeDone('p', handshake, dialled('10.0.0.2:15'));
  peers.handshakeDone('p', handshake, arrived('10.0.0.2:4000'));
  assert.is(reachedAt(arrived('10.0.0.2:4001')), '10.0.0.2:15');
  assert.is(reachedAt(arrived('10.0.0.9:4001')), null, 'it has moved');
  peers.linkDown('p');
  clock.pass(10_000);
  assert.is(reachedAt(arrived('10.0.0.2:4001')), null);
});

test('of this server members tell, that which most of them say first; unknown peers do not', () => {
  const { peers, follow, believed } = stage();
  const said: [string, string][] = [
    ['p1', '10.0.0.9:5'],
    ['p2', '10.0.0.1:15'],
    ['p3', '10.0.0.1:15'],
    ['unknownPeer', '10.0.0.66:6'],
    // These lead whoever learns of them to himself, or nowhere.
    ['p4', '127.0.0.1:15'],
    ['p5', '0.0.0.0:15'],
    ['p6', '10.0.0.1:0'],
    ['p7', 'nonsense'],
  ];
  for (const [peer, reachedYouAt] of said) {
    peers.handshakeDone(peer, { ...handshake, reachedYouAt }, arrived('10.0.0.2:4000'));
  }
  follow(['p1', 'p2', 'p3', 'p4', 'p5', 'p6', 'p7']);
  assert.equal(believed.at(-1), ['10.0.0.1:15', '10.0.0.9:5']);
  // Who says nothing of it now has not taken it back.
  peers.handshakeDone('p3', handshake, arrived('10.0.0.2:4000'));
  follow(['p3']);
  assert.equal(believed.at(-1), ['10.0.0.1:15']);
});

test('a peer whose address is translated on its way may have its port published there', () => {
  // What it reports about itself, where it reached this server, how it came, and what is worth a
  // try.
  const rows: [string[], string | undefined, LinkPath, string[]][] = [
    [['172.17.0.2:5'], undefined, arrived('10.0.0.2:4000'), ['10.0.0.2:5']],
    [['172.17.0.2:5'], '10.0.0.1:5', arrived('10.0.0.2:4000'), ['10.0.0.2:5']],
    [['172.17.0.2:5'], '10.0.0.1:15', arrived('10.0.0.2:4000'), ['10.0.0.2:5', '10.0.0.2:15']],
    [['[2001:db8::2]:5'], undefined, arrived('[2001:db8::9]:4000'), ['[2001:db8::9]:5']],
    [['172.17.0.2:5', '10.0.0.2:5'], undefined, arrived('10.0.0.2:4000'), []],
    [['172.17.0.2:5'], undefined, dialled('10.0.0.2:15'), []],
    [['172.17.0.2:5'], undefined, { ...arrived('10.0.0.2:4000'), isOnThisHost: true }, []],
    [['172.17.0.2:5'], undefined, arrived(''), []],
    [[], undefined, arrived('10.0.0.2:4000'), []],
  ];
  for (const [addresses, reachedYouAt, path, expected] of rows) {
    const { peers } = stage(['p']);
    const reported = reachedYouAt === undefined ? {} : { reachedYouAt };
    peers.handshakeDone('p', { ...handshake, addresses, ...reported }, path);
    assert.equal(peers.untriedAddresses('p'), expected, `${addresses} from ${path.remoteAddress}`);
  }
  assert.equal(stage(['p']).peers.untriedAddresses('p'), []);
});

test.run();

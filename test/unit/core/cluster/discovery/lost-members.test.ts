/**
 * A member that has lost another one: it looks where that was, anyone who answers there now, and
 * says of servers without a cluster whether they are missed. A network in memory, virtual time.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { AddressProber } from '../../../../../src/core/cluster/discovery/address-prober.ts';
import { LostMembers } from '../../../../../src/core/cluster/discovery/lost-members.ts';
import { Seeds } from '../../../../../src/core/cluster/discovery/seeds.ts';
import type { Tombstone } from '../../../../../src/core/machine/core-rows.ts';
import type { MemberInfo } from '../../../../../src/core/raft/types.ts';
import { Peers } from '../../../../../src/core/replica/links/peers.ts';
import type { ReplicaView } from '../../../../../src/core/replica/replica-ports.ts';
import type { ClusterRelation } from '../../../../../src/core/transport/messages/discovery-answers.ts';
import type { Transport } from '../../../../../src/core/transport/transport.ts';
import { FaultlessNetwork } from '../../../../sim/env/faultless-network.ts';
import { ListedSource } from '../../../../support/replica/listed-source.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';
import { noGossip } from '../no-gossip.ts';
import { deaf, handshake } from './strangers.ts';

/** Member s2 of a cluster of s1 and s2, of which s1 was at `10.0.0.1:5555`. */
class Stage {
  readonly network = new FaultlessNetwork();
  readonly clock = this.network.clock;
  readonly lost: LostMembers;
  readonly dials: string[] = [];
  readonly seeds: string[] = [];
  readonly source = new ListedSource(new Error('empty'));
  readonly #peers: Peers;
  readonly #prober: AddressProber;
  readonly #transport: Transport;
  members: readonly MemberInfo[] = [
    { id: 1, peerId: 'old', incarnation: 'a', name: 's1' },
    { id: 2, peerId: 'self', incarnation: 'b', name: 's2' },
  ];
  tombstones: readonly Tombstone[] = [];

  /** @param lostAt where s1 was. @param own where s2 is. */
  constructor(lostAt = '10.0.0.1:5555', own = '10.0.0.2:5555') {
    const { clock, network } = this;
    const real = network.createTransport('self', own);
    const transport: Transport = Object.assign(Object.create(real), {
      self: real.self,
      addresses: () => real.addresses(),
      isLinked: (peer: string) => real.isLinked(peer),
      keep: () => {},
      release: () => {},
      probe: (address: string, signal: AbortSignal) => {
        this.dials.push(address);
        return real.probe(address, signal);
      },
    });
    this.#transport = real;
    const log = new EventLog();
    const book = [{ peerId: 'old', addresses: lostAt.split(',') }];
    const self = { ...handshake, name: 's2', clusterId: 'c1', memberId: 2, machineVersion: 1 };
    this.#peers = new Peers(self, book, { transport, clock, log, save: () => {} });
    const replica = {
      core: { status: () => ({ role: 'leader', configuration: { members: this.members } }) },
      machine: { members: this },
    } as unknown as ReplicaView;
    this.#prober = new AddressProber({ transport, peers: this.#peers, clock, ownKeyAt: () => {} });
    this.lost = new LostMembers({
      prober: this.#prober,
      replica: () => replica,
      transport,
      peers: this.#peers,
      gossip: noGossip,
      seeds: new Seeds(this.seeds, { sources: [this.source], clock, log }),
    });
  }

  async start(): Promise<void> {
    const peers = this.#peers;
    this.#peers.keepForNow([{ peerId: 'old', addresses: [] }]);
    await this.#transport.start({
      ...deaf,
      handshake: (peer, path) => peers.handshake(peer, path),
      handshakeDone: (peer, peerHandshake, path) => peers.handshakeDone(peer, peerHandshake, path),
    });
    this.#prober.add(this.lost);
  }

  /** Starts a server without a cluster. */
  async joiningServer(address: string, name = 's1'): Promise<Transport> {
    const transport = this.network.createTransport(`new at ${address}`, address);
    await transport.start({
      ...deaf,
      handshake: () => ({ ...handshake, name, addresses: [address] }),
    });
    return transport;
  }

  pass(millis: number): Promise<void> {
    return this.clock.elapse(millis);
  }

  /** What a server at an address that asks for it is told. */
  async relationTo(address: string, name = 's1', seeds: string[] = []): Promise<ClusterRelation> {
    const requester = await this.joiningServer(address, name);
    requester.keep('self', this.#transport.addresses());
    await this.clock.elapse(20);
    return this.missed(requester, seeds);
  }

  missed(requester: Transport, seeds: string[] = []): Promise<ClusterRelation> {
    return this.clock.until(this.lost.relationTo(requester.self, seeds));
  }
}

test('a server with another key is found at the old address within half a second', async () => {
  const stage = new Stage();
  await stage.start();
  await stage.pass(3000);
  const before = stage.dials.length;
  assert.ok(before >= 5 && before <= 7, `${before} dials in three seconds`);
  const joiningServer = await stage.joiningServer('10.0.0.1:5555');
  await stage.pass(520);
  assert.ok(joiningServer.isLinked('self'));
  const found = stage.dials.length;
  await stage.pass(3000);
  assert.is(stage.dials.length, found, 'while it is linked, nobody else can be there');
  await joiningServer.stop();
  await stage.pass(1000);
  assert.ok(stage.dials.length > found);
});

test('a server is found as soon where one of another cluster answered until then', async () => {
  const stage = new Stage();
  const address = '10.0.0.1:5555';
  const other = stage.network.createTransport('other', address);
  await other.start({
    ...deaf,
    handshake: () => handshake,
    handshakeDone: () => 'another cluster',
  });
  await stage.start();
  await stage.pass(3000);
  assert.not.ok(other.isLinked('self'));
  await other.stop();
  const joiningServer = await stage.joiningServer(address);
  await stage.pass(520);
  assert.ok(joiningServer.isLinked('self'));
});

test('a lost server is found at an address that a source reports later', async () => {
  const stage = new Stage();
  await stage.start();
  await stage.pass(2000);
  stage.source.answer = ['server1.test:5555'];
  const joiningServer = await stage.joiningServer('server1.test:5555');
  await stage.pass(3000);
  assert.ok(joiningServer.isLinked('self'));
});

test('a server that lost its address too is found where PEERS lead', async () => {
  const stage = new Stage();
  stage.seeds.push('server1.test:5555');
  await stage.start();
  await stage.pass(2000);
  const joiningServer = await stage.joiningServer('server1.test:5555');
  await stage.pass(620);
  assert.ok(joiningServer.isLinked('self'));
  assert.is(await stage.missed(joiningServer), 'missedElsewhere');
});

const rows: readonly (readonly [
  why: string,
  lostAt: string,
  requester: string,
  ClusterRelation,
])[] = [
  ['it answers where s1 was', '10.0.0.1:5555', '10.0.0.1:5555', 'missedHere'],
  ['it is at another address', '10.0.0.1:5555', '10.0.0.9:5555', 'missedElsewhere'],
  [
    's1 ran on the machine of s2, and the caller does not',
    '10.0.0.2:5556',
    '10.0.0.9:5555',
    'nameTaken',
  ],
  [
    's1 and the caller are on the machine of s2',
    '10.0.0.2:5556',
    '10.0.0.2:5557',
    'missedElsewhere',
  ],
];

for (const [why, lostAt, requester, missed] of rows) {
  test(`${why}: ${missed}`, async () => {
    const stage = new Stage(lostAt);
    await stage.start();
    assert.is(await stage.relationTo(requester), missed);
  });
}

test('a server of another name is not missed, nor one whose name is in use', async () => {
  const stage = new Stage();
  await stage.start();
  assert.is(await stage.relationTo('10.0.0.1:5555', 's3'), 'nameFree');
  assert.is(await stage.relationTo('10.0.0.2:5557', 's2'), 'nameTaken');
});

test('anyone who was admitted and did not hear so is missed here', async () => {
  const stage = new Stage();
  await stage.start();
  const peerId = 'new at 10.0.0.9:5555';
  stage.members = [...stage.members, { id: 7, peerId, incarnation: 'c', name: 's1' }];
  assert.is(await stage.relationTo('10.0.0.9:5555'), 'missedHere');
});

test('an evicted server is missed, one that an operator removed is not', async () => {
  for (const mayRejoin of [true, false]) {
    const stage = new Stage();
    await stage.start();
    stage.members = stage.members.slice(1);
    stage.tombstones = [{ id: 1, peerId: 'old', name: 's1', removedAtIndex: 9, mayRejoin }];
    assert.is(await stage.relationTo('10.0.0.1:5555'), mayRejoin ? 'missedHere' : 'nameFree');
  }
});

const seedRows: readonly (readonly [
  why: string,
  requester: string,
  seed: string,
  ClusterRelation,
])[] = [
  ['its peer is the lost member', '10.0.0.9:5555', '10.0.0.1:5555', 'listsPeer'],
  ['its peer is no member', '10.0.0.9:5555', '10.0.0.1:5556', 'unrelated'],
  [
    'its localhost is the machine of the lost member',
    '10.0.0.1:5556',
    '127.0.0.1:5555',
    'listsPeer',
  ],
  ['its localhost is another machine', '10.0.0.9:5556', '127.0.0.1:5555', 'unrelated'],
];

for (const [why, requester, seed, relation] of seedRows) {
  test(`${why}: ${relation}`, async () => {
    const stage = new Stage('10.0.0.1:5555,127.0.0.1:5555');
    await stage.start();
    assert.is(await stage.relationTo(requester, 's3', [seed]), relation);
  });
}

test('a server with the same PEERS belongs here, also if they name no member', async () => {
  const stage = new Stage();
  stage.seeds.push('10.0.0.7:5555', '127.0.0.1:5557');
  await stage.start();
  assert.is(await stage.relationTo('10.0.0.8:5555', 's3', ['10.0.0.7:5555']), 'listsPeer');
  assert.is(await stage.relationTo('10.0.0.9:5555', 's4', ['127.0.0.1:5557']), 'unrelated');
});

test.run();

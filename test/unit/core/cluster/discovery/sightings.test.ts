/**
 * The second in which a server without PEERS and EXPECT looks for a cluster, over a network in
 * memory and virtual time. Other servers are puppets here: what members answer is in
 * lost-members.test.ts, and how real servers get along is in sim/scenarios/discovery.long.test.ts.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import {
  ClusterFormation,
  type ClusterFormationDeps,
} from '../../../../../src/core/cluster/bootstrap/cluster-formation.ts';
import { AddressProber } from '../../../../../src/core/cluster/discovery/address-prober.ts';
import { Seeds } from '../../../../../src/core/cluster/discovery/seeds.ts';
import { ControlRequests } from '../../../../../src/core/cluster/operator/control-requests.ts';
import { Refs } from '../../../../../src/core/replica/consensus/driver.ts';
import { Peers } from '../../../../../src/core/replica/links/peers.ts';
import {
  decodeControl,
  encodeControl,
} from '../../../../../src/core/transport/messages/control-codec.ts';
import type {
  ControlMessage,
  DiscoveryReply,
} from '../../../../../src/core/transport/messages/peer-messages.ts';
import type { Transport } from '../../../../../src/core/transport/transport.ts';
import { FaultlessNetwork } from '../../../../sim/env/faultless-network.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';
import { intentWith, secrets } from './starts.ts';
import { deaf, handshake } from './strangers.ts';

/** A network with one server that looks, at `s1:1`. */
class Stage {
  readonly network = new FaultlessNetwork();
  readonly clock = this.network.clock;
  readonly log = new EventLog();
  /** When it was allowed to create a cluster. */
  createdAt: number | null = null;
  /** Who was asked to take it in, in order. */
  readonly asked: string[] = [];
  joiningServer: ClusterFormation | null = null;

  /** Starts the server. */
  async start(usesMdns = true): Promise<void> {
    const { clock, log, network } = this;
    const transport = network.createTransport('new', 's1:1');
    const self = { ...handshake, machineVersion: 1 };
    const peers = new Peers(self, [], { transport, clock, log, save: () => {} });
    const requests = new ControlRequests(clock, new Refs(new Rng(1)), (peer, message) =>
      transport.send(peer, 'control', [encodeControl(message)]),
    );
    const joiningServer = new ClusterFormation(
      { seeds: new Seeds([]), intent: intentWith({ usesMdns }) },
      {
        transport,
        bootstrapRunner: null,
        secrets,
        peers,
        clock,
        log,
        requests,
        directory: { keepIdentity: (done: (error: null) => void) => done(null) },
        prober: new AddressProber({ transport, peers, clock, ownKeyAt: () => {} }),
        create: () => {
          this.createdAt = clock.monotonicMillis();
        },
      } as unknown as ClusterFormationDeps,
    );
    this.joiningServer = joiningServer;
    await transport.start({
      ...deaf,
      handshake: (peer, path) => peers.handshake(peer, path),
      handshakeDone: (peer, peerHandshake, path) => peers.handshakeDone(peer, peerHandshake, path),
      linkUp: (peer) => joiningServer.linkUp(peer),
      linkDown: (peer) => requests.linkDown(peer),
      discovered: (peer, addresses) => joiningServer.discovered(peer, addresses),
      frames: (peer, _channel, frames) => {
        for (const message of frames.map(decodeControl)) {
          if (message.type === 'discoveryReply') requests.answered(peer, message);
        }
      },
    });
    joiningServer.start();
  }

  /** Adds a member of a cluster, or a server without one. @param says null: it never answers */
  async member(
    name: string,
    clusterId: string | null,
    says: DiscoveryReply['answer'] | null,
    key = name,
  ): Promise<Transport> {
    const transport = this.network.createTransport(key, `${key}:1`);
    const answer = (peer: string, message: ControlMessage): void => {
      if (message.type === 'join') this.asked.push(name);
      if (message.type !== 'discoveryQuery' || says === null) return;
      const reply = encodeControl({ type: 'discoveryReply', ref: message.ref, answer: says });
      transport.send(peer, 'control', [reply]);
    };
    await transport.start({
      ...deaf,
      handshake: () => ({
        ...handshake,
        name,
        clusterId,
        memberId: clusterId === null ? null : 2,
        addresses: [`${key}:1`],
      }),
      frames: (peer, _channel, frames) => {
        for (const frame of frames) answer(peer, decodeControl(frame));
      },
    });
    return transport;
  }
}

test('alone it creates a cluster after about a second', async () => {
  const stage = new Stage();
  await stage.start();
  await stage.clock.elapse(1000);
  assert.is(stage.createdAt, null);
  await stage.clock.elapse(1000);
  assert.ok((stage.createdAt ?? 0) < 1500, `${stage.createdAt} ms`);
  assert.ok(stage.log.events.includes('found no other cluster; creating one'));
});

test('a member that finds it within that second, and misses it, takes it in', async () => {
  const stage = new Stage();
  await stage.start();
  const member = await stage.member('m1', 'c1', 'missedHere');
  await stage.clock.elapse(900);
  member.keep('new', ['s1:1']);
  await stage.clock.elapse(1000);
  assert.equal(stage.asked, ['m1']);
  // No leader, say: it goes on asking, and never creates another cluster.
  await member.stop();
  await stage.clock.elapse(60_000);
  assert.is(stage.createdAt, null);
});

const second = 'creating a second cluster of this name instead of joining the first';
const waits = 'not in a cluster yet; still looking';
const rows = [
  [
    'it joins the one cluster that mDNS finds',
    true,
    'nameFree',
    'joining the cluster that mDNS found',
  ],
  ['it stays out of a cluster that has its name, and warns', true, 'nameTaken', second],
  [
    'without mDNS it neither joins a cluster that dials it, nor creates one',
    false,
    'nameFree',
    waits,
  ],
] as const;

for (const [what, usesMdns, relation, line] of rows) {
  test(what, async () => {
    const stage = new Stage();
    await stage.start(usesMdns);
    const member = await stage.member('ann', 'c1', relation);
    if (usesMdns) stage.joiningServer?.discovered('ann', ['ann:1']);
    else member.keep('new', ['s1:1']);
    await stage.clock.elapse(line === waits ? 5000 : 2000);
    assert.equal(
      [stage.createdAt !== null, stage.asked],
      line === second ? [true, []] : [false, line === waits ? [] : ['ann']],
    );
    assert.ok(stage.log.events.includes(line), stage.log.events.join('\n'));
  });
}

test('a server that never answers delays a new cluster by a few seconds only', async () => {
  const stage = new Stage();
  await stage.start();
  stage.joiningServer?.discovered('of another secret', ['ann:1']);
  await stage.clock.elapse(3000);
  assert.is(stage.joiningServer?.state, 'searching');
  await stage.clock.elapse(1000);
  assert.ok(stage.createdAt !== null);
  assert.is(stage.joiningServer?.state, 'creating');
});

test('a stranger who keeps announcing new servers delays a join by seconds only', async () => {
  const stage = new Stage();
  await stage.start();
  await stage.member('ann', 'c1', 'nameFree');
  stage.joiningServer?.discovered('ann', ['ann:1']);
  for (let second = 0; second < 10; second++) {
    stage.joiningServer?.discovered(`invented ${second}`, [`nowhere:${second + 1}`]);
    await stage.clock.elapse(1000);
  }
  assert.is(stage.asked[0], 'ann');
});

test('while a server of its name asks to join, it does not ask too', async () => {
  const stage = new Stage();
  await stage.start();
  await stage.member('ann', 'c1', 'nameFree');
  await stage.member('s1', null, 'joining', 'twin');
  for (const peer of ['ann', 'twin']) stage.joiningServer?.discovered(peer, [`${peer}:1`]);
  await stage.clock.elapse(3000);
  assert.equal(stage.asked, []);
});

test('missed at another address it waits, and names both commands', async () => {
  const stage = new Stage();
  await stage.start();
  const member = await stage.member('m1', 'c1c1c1c1c1', 'missedElsewhere');
  stage.joiningServer?.discovered('m1', ['m1:1']);
  await stage.clock.elapse(5000);
  const waitingFor = String(stage.joiningServer?.waitingFor());
  assert.match(waitingFor, /a server named s1 is missed at another address/);
  assert.match(waitingFor, /join c1c1c1c1c1 \(m1 at m1:1\), add --peers m1:1 .*, add --leader/);
  // That nobody claims it any more proves nothing: a person decides.
  await member.stop();
  await stage.member('ann', 'c2', 'nameFree');
  stage.joiningServer?.discovered('ann', ['ann:1']);
  await stage.clock.elapse(60_000);
  assert.is(stage.createdAt, null);
  assert.equal(stage.asked, []);
  assert.is(stage.joiningServer?.state, 'waiting', 'other servers must not wait for this one');
});

test('a member that is gone before it answers is looked for again', async () => {
  const stage = new Stage();
  await stage.start();
  const member = await stage.member('m1', 'c1', null);
  stage.joiningServer?.discovered('m1', ['m1:1']);
  await stage.clock.elapse(1500);
  assert.ok(member.isLinked('new'));
  await member.stop();
  await stage.clock.elapse(600);
  assert.is(stage.createdAt, null);
  const again = await stage.member('m1', 'c1', 'missedHere');
  again.keep('new', ['s1:1']);
  await stage.clock.elapse(2000);
  assert.equal([stage.createdAt, stage.asked], [null, ['m1']]);
});

test('a flood of forged announcements does not hide a member that opens a link', async () => {
  const stage = new Stage();
  await stage.start();
  const member = await stage.member('m1', 'c1', 'missedHere');
  for (let n = 1; n <= 300; n++) stage.joiningServer?.discovered(`forged ${n}`, [`nowhere:${n}`]);
  member.keep('new', ['s1:1']);
  await stage.clock.elapse(10_000);
  assert.equal([stage.asked[0], stage.createdAt], ['m1', null]);
});

test.run();

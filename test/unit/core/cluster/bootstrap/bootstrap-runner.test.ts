/**
 * Bootstrap by the parts that run it (Joining server, Bootstrap member, Joining server, Peers) over
 * a network in memory and virtual time: addresses that travel, the order of what is written,
 * restarts at every stage.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { PeerAddresses } from '../../../../../src/core/base/encoding/address-list.ts';
import { Rng } from '../../../../../src/core/base/rng.ts';
import {
  BootstrapRunner,
  type BootstrapStore,
} from '../../../../../src/core/cluster/bootstrap/bootstrap-runner.ts';
import { ClusterFormation } from '../../../../../src/core/cluster/bootstrap/cluster-formation.ts';
import {
  bootstrapRecord,
  signRecord,
} from '../../../../../src/core/cluster/bootstrap/rules/bootstrap-record.ts';
import { AddressProber } from '../../../../../src/core/cluster/discovery/address-prober.ts';
import { Seeds } from '../../../../../src/core/cluster/discovery/seeds.ts';
import { ControlRequests } from '../../../../../src/core/cluster/operator/control-requests.ts';
import type { Membership } from '../../../../../src/core/raft/types.ts';
import { Refs } from '../../../../../src/core/replica/consensus/driver.ts';
import type { DataDirectory, OpenedLog } from '../../../../../src/core/replica/data-directory.ts';
import { Peers } from '../../../../../src/core/replica/links/peers.ts';
import {
  decodeControl,
  encodeControl,
} from '../../../../../src/core/transport/messages/control-codec.ts';
import type { ControlMessage } from '../../../../../src/core/transport/messages/peer-messages.ts';
import type { Transport } from '../../../../../src/core/transport/transport.ts';
import type { SignedBootstrap } from '../../../../../src/core/wire/bootstrap-record.ts';
import { FaultlessNetwork } from '../../../../sim/env/faultless-network.ts';
import { ListedSource } from '../../../../support/replica/listed-source.ts';
import { EventLog } from '../../../../support/storage/wal-fixture.ts';
import { intentWith, secrets } from '../discovery/starts.ts';
import { hash } from './bootstrap-judge.ts';
import { falseSigner } from './bootstrap-world.ts';

const diskMillis = 5;
const logOpened = {} as OpenedLog;

/** One server: what is on its disk, and its current run. */
class Host {
  readonly name: string;
  peerId: string;
  readonly address: string;
  expect: number | 'srv' | null = 3;
  sources: readonly ListedSource[] = [];
  seeds: readonly string[];
  incarnation: string;
  signed: SignedBootstrap | null = null;
  place: Membership | null = null;
  book: readonly PeerAddresses[] = [];
  /** Key and incarnation are on disk; else the next start makes others. */
  isKept = false;
  /** What was written, in order. */
  readonly writes: string[] = [];
  readonly log = new EventLog();
  formation: ClusterFormation | null = null;
  #bootstrapRunner: BootstrapRunner | null = null;
  /** Writes of these kinds never end. */
  stuckAt = '';
  readonly #world: World;
  #transport: Transport | null = null;
  #run = 0;

  constructor(world: World, name: string, seeds: string) {
    this.#world = world;
    this.name = name;
    this.peerId = `p${name}`;
    this.address = `${name}:1`;
    this.seeds = [...seeds].map((seed) => `${seed}:1`);
    this.incarnation = world.randomHex();
  }

  async start(): Promise<void> {
    const { clock, network } = this.#world;
    if (!this.isKept && this.#run > 0) {
      this.peerId = `p${this.name}${this.#run}`;
      this.incarnation = this.#world.randomHex();
    }
    const { log, name, incarnation } = this;
    const transport = network.createTransport(this.peerId, this.address);
    this.#transport = transport;
    const self = { clusterName: 'test', clusterId: null, memberId: null, incarnation, name };
    const save = (book: readonly PeerAddresses[]): void => {
      this.book = book;
    };
    const peers = new Peers({ ...self, version: '1', machineVersion: 1 }, this.book, {
      transport,
      clock,
      log,
      save,
    });
    const send = (peer: string, message: ControlMessage): boolean =>
      transport.send(peer, 'control', [encodeControl(message)]);
    const bootstrap = {
      signed: this.signed,
      signer: falseSigner(this.peerId),
      hash,
      store: this.#store(),
      randomHex: () => this.#world.randomHex(),
    };
    const fatal = (reason: string): void => assert.unreachable(reason);
    const seeds = new Seeds(this.seeds, { sources: this.sources, clock, log });
    const parts = { transport, peers, clock, log, send, fatal };
    const intent = intentWith({ peers: 'changing', expect: this.expect });
    const bootstrapRunner = new BootstrapRunner(bootstrap, this.place?.clusterId ?? null, {
      ...parts,
      intent,
      hasPeers: seeds.areGiven,
      discovered: (addresses) => this.formation?.learnedOf(addresses),
      bootstrapped: (cluster) => this.formation?.bootstrapped(cluster),
    });
    this.#bootstrapRunner = bootstrapRunner;
    const became = (place: Membership): void => {
      this.formation = null;
      peers.becameMember(place.clusterId, place.memberId);
    };
    this.formation = new ClusterFormation(
      { seeds, intent },
      {
        ...parts,
        bootstrapRunner,
        requests: new ControlRequests(clock, new Refs(new Rng(1)), send),
        directory: this.#directory(),
        prober: new AddressProber({ ...parts, ownKeyAt: () => {} }),
        create: () => assert.unreachable('it creates a cluster alone'),
        secrets,
        startOver: () => assert.unreachable('it takes another name'),
        became: ({ membership: place }) => became(place),
      },
    );
    if (this.place !== null) became(this.place);
    await transport.start({
      handshake: (peer, path) => peers.handshake(peer, path),
      handshakeDone: (peer, handshake, path) => {
        const error = peers.handshakeDone(peer, handshake, path);
        if (error === null && transport.isLinked(peer)) this.formation?.seen(peer, handshake);
        return error;
      },
      linkUp: (peer) => this.formation?.linkUp(peer),
      linkDown: (peer) => {
        peers.linkDown(peer);
        bootstrapRunner.linkDown(peer);
      },
      rejected: () => {},
      copyDetected: () => {},
      frames: (peer, _channel, frames) => {
        for (const frame of frames) this.#control(peer, decodeControl(frame));
      },
      published: () => {},
      discovered: (peer, addresses) => this.formation?.discovered(peer, addresses),
    });
    this.formation?.start();
  }

  async crash(): Promise<void> {
    this.#run += 1;
    this.formation?.stop();
    this.#bootstrapRunner?.stop();
    await this.#transport?.stop();
  }

  #control(peer: string, message: ControlMessage): void {
    switch (message.type) {
      case 'sighting':
      case 'bootstrapOffer':
      case 'bootstrapRejected':
        return (this.formation ?? this.#bootstrapRunner)?.message(peer, message);
      case 'join':
        return assert.unreachable(`${message.member.name} asked to join`);
      default:
        return;
    }
  }

  /** On disk a little later, unless the server is gone by then. */
  #write(what: string, write: () => void, done: () => void): void {
    const run = this.#run;
    if (what === this.stuckAt) return;
    this.#world.clock.after(diskMillis, () => {
      if (this.#run !== run) return;
      write();
      this.writes.push(what);
      done();
    });
  }

  #keepIdentity(done: (error: null) => void): void {
    const write = (): void => {
      this.isKept = true;
    };
    if (this.isKept) done(null);
    else this.#write('kept', write, () => done(null));
  }

  #store(): BootstrapStore {
    return {
      keepIdentity: (done) => this.#keepIdentity(done),
      saveBootstrap: (bootstrap, done) => {
        const write = (): void => {
          this.signed = bootstrap;
        };
        this.#write(`signed by ${bootstrap.signatures.length}`, write, () => done(null));
      },
      saveIncarnation: (incarnation, done) => {
        const write = (): void => {
          this.incarnation = incarnation;
        };
        this.#write('incarnation', write, () => done(null));
      },
    };
  }

  #directory(): DataDirectory {
    return {
      keepIdentity: (done) => this.#keepIdentity(done),
      createLog: (_place, _base, done) => {
        this.#write(
          'log',
          () => {},
          () => done(null, logOpened),
        );
      },
      saveMembership: (place, done) => {
        const write = (): void => {
          this.place = place;
        };
        this.#write('identity', write, () => done(null));
      },
      saveAddresses: () => {},
      openIncoming: () => assert.unreachable('a bootstrap member is sent nothing'),
      installIncoming: () => assert.unreachable('a bootstrap member is sent nothing'),
    };
  }
}

class World {
  readonly network = new FaultlessNetwork();
  readonly clock = this.network.clock;
  readonly hosts: readonly Host[];
  readonly #rng = new Rng(4);

  /** @param seeds whom each knows at first. */
  constructor(seeds: Readonly<Record<string, string>>) {
    this.hosts = Object.entries(seeds).map(([name, known]) => new Host(this, name, known));
  }

  randomHex(): string {
    return this.#rng.uint32().toString(16).padStart(8, '0').repeat(2);
  }

  async start(): Promise<void> {
    for (const host of this.hosts) await host.start();
  }

  /** The one cluster of all. */
  cluster(): string {
    const ids = new Set(this.hosts.map(({ place }) => place?.clusterId ?? 'none'));
    const words = this.hosts.map(({ formation }) => formation?.waitingFor()).join(' | ');
    assert.is(ids.size, 1, words);
    assert.not.ok(ids.has('none'), words);
    return [...ids][0] as string;
  }
}

test('three that know one another found a cluster, each in the right order on disk', async () => {
  const world = new World({ a: 'bc', b: 'ac', c: 'ab' });
  await world.start();
  await world.clock.elapse(1500);
  world.cluster();
  assert.equal(
    world.hosts.map(({ place }) => place?.memberId),
    [1, 2, 3],
  );
  for (const { writes } of world.hosts) {
    assert.is(writes.at(-3), 'signed by 3');
    assert.equal(writes.slice(-2), ['log', 'identity']);
    assert.is(writes[0], 'kept', 'nobody may sign with a server that a restart makes another');
    assert.is(new Set(writes).size, 5, writes.join());
  }
});

test('with EXPECT=srv, a cluster is created by as many servers as the source lists', async () => {
  const world = new World({ a: '', b: '', c: '' });
  const source = new ListedSource(new Error('away'));
  for (const host of world.hosts) Object.assign(host, { expect: 'srv', sources: [source] });
  await world.start();
  for (const answer of [source.answer, ['a:1'], ['a:1', 'b:1', 'c:1', 'd:1']]) {
    source.answer = answer;
    await world.clock.elapse(15_000);
    for (const { signed } of world.hosts) assert.is(signed, null, String(answer));
  }
  assert.match(
    String(world.hosts[0]?.formation?.waitingFor()),
    /^one more server \(3 of 4 bootstrap/,
  );
  source.answer = ['a:1', 'b:1', 'c:1'];
  await world.clock.elapse(15_000);
  world.cluster();
});

test('addresses travel: a chain of acquaintances is enough', async () => {
  const world = new World({ a: '', b: 'a', c: 'b' });
  await world.start();
  await world.clock.elapse(3000);
  world.cluster();
});

test('a neighbour that mDNS brings is no founder beside PEERS, though it wants to be', async () => {
  const world = new World({ a: 'bc', b: 'ac', c: 'ab', 0: '' });
  const [gossipPeer, a, b, c] = world.hosts as [Host, Host, Host, Host];
  for (const host of [a, b, gossipPeer]) await host.start();
  const all = world.hosts.filter((host) => host !== c);
  for (const host of all) {
    for (const { peerId, address } of all) host.formation?.discovered(peerId, [address]);
  }
  await world.clock.elapse(5000);
  for (const { place, name } of all) assert.is(place, null, name);
  // Else it would ask to join: anyone who wants to create with others joins what there is.
  await gossipPeer.crash();
  await c.start();
  await world.clock.elapse(3000);
  const ids = new Set([a, b, c].map(({ place }) => place?.clusterId));
  assert.is(ids.size, 1);
  assert.not.ok(ids.has(undefined));
});

test('a neighbour does not complete the founders, even if all PEERS have answered', async () => {
  const world = new World({ a: 'b', b: 'a', 0: '' });
  await world.start();
  for (const host of world.hosts) {
    for (const { peerId, address } of world.hosts) host.formation?.discovered(peerId, [address]);
  }
  await world.clock.elapse(10_000);
  for (const { place, name } of world.hosts) assert.is(place, null, name);
});

test('two of three wait, and say for whom', async () => {
  const world = new World({ a: 'b', b: 'a' });
  await world.start();
  await world.clock.elapse(10_000);
  for (const { formation, place } of world.hosts) {
    assert.is(place, null);
    assert.is(formation?.waitingFor(), 'one more server (2 of 3 bootstrap members found: a, b)');
  }
});

test('a server that has heard only half of its seeds names the others', async () => {
  const world = new World({ a: 'bc', b: 'ac' });
  await world.start();
  await world.clock.elapse(10_000);
  for (const { formation } of world.hosts) {
    assert.match(
      String(formation?.waitingFor()),
      '(1 of 2 are known to be empty); c:1: connection',
    );
  }
});

test('a crash of anyone at any write, then a restart without a flag: one cluster', async () => {
  for (const victim of ['a', 'b', 'c']) {
    for (const stuckAt of [
      'kept',
      'signed by 1',
      'signed by 2',
      'signed by 3',
      'log',
      'identity',
    ]) {
      const world = new World({ a: 'bc', b: 'ac', c: 'ab' });
      const host = world.hosts.find(({ name }) => name === victim) as Host;
      host.stuckAt = stuckAt;
      await world.start();
      await world.clock.elapse(1500);
      await host.crash();
      host.stuckAt = '';
      // Who has signed needs no EXPECT any more, and no PEERS: it remembers.
      if (host.signed !== null) {
        host.expect = null;
        host.seeds = [];
      }
      await world.clock.elapse(500);
      await host.start();
      await world.clock.elapse(3000);
      world.cluster();
      // It came in as the bootstrap member that it is, not as a joining server.
      assert.is(host.place?.memberId, 'abc'.indexOf(victim) + 1, `${victim} at ${stuckAt}`);
    }
  }
});

test('a dead record is given up: a new incarnation first, then another record', async () => {
  const world = new World({ a: 'bc', b: 'ac', c: 'ab' });
  const [a, b, c] = world.hosts as [Host, Host, Host];
  // b was wiped and came back: the record that a has signed names a life of it that has ended.
  const { incarnation } = a;
  const bootstrapMembers = [a, { peerId: 'pb', incarnation: 'feedfeedfeedfeed', name: 'b' }, c];
  const record = bootstrapRecord(
    'test',
    bootstrapMembers.map(({ peerId, incarnation: run, name }) => ({
      peerId,
      incarnation: run,
      name,
    })),
    'cafecafecafecafe',
  );
  for (const host of [a, b, c]) host.isKept = true;
  a.signed = { record, signatures: [signRecord(record, falseSigner('pa'))] };
  await world.start();
  await world.clock.elapse(5000);
  world.cluster();
  assert.is(a.writes[0], 'incarnation');
  assert.is.not(a.incarnation, incarnation);
  assert.is(a.signed.record.bootstrapMembers.length, 3);
  for (const { signed } of [a, b, c]) assert.equal(signed?.record, b.signed?.record);
});

test.run();

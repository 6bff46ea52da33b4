/**
 * The first start after a restore: whatever the order of starts, crashes and delays, servers that
 * were restored from one backup begin one cluster.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import {
  type ReachedServer,
  type RestoredView,
  restoredClusterId,
  restoredStep,
} from '../../../../../src/core/cluster/bootstrap/rules/restored-start.ts';
import type { RestoredReport } from '../../../../../src/core/transport/messages/handshake.ts';
import { sample } from '../../../../soak.ts';

function reportOf(number: number, group: readonly string[] = [], backup = 'a'): RestoredReport {
  const clusterId = restoredClusterId(String(number).repeat(64), backup.repeat(64));
  return { clusterId, index: number, group };
}

/** A server as its disk has it, and what its present run has heard. */
interface Server {
  readonly name: string;
  seeds: readonly Server[];
  restored: RestoredReport | null;
  clusterId: string | null;
  isUp: boolean;
  readonly heard: Map<Server, ReachedServer>;
}

/** PEERS of a server, by its position. Null: it has EXPECT and mDNS instead. */
const layouts: Readonly<Record<string, (all: readonly Server[], at: number) => Server[] | null>> = {
  'all others': (all, at) => all.filter((_, other) => other !== at),
  'the first': (all, at) => (at === 0 ? [] : all.slice(0, 1)),
  'all earlier': (all, at) => all.slice(0, at),
  mDNS: () => null,
};

/** Servers that start, crash and hear old reports, in a random order. */
class World {
  readonly servers: Server[];
  readonly started: string[] = [];
  readonly #rng: Rng;
  readonly #expect: number | null;

  constructor(seed: number, layout: string) {
    this.#rng = new Rng(seed);
    this.servers = Array.from({ length: this.#rng.between(2, 6) }, (_, at) => {
      const restored = { ...reportOf(at), index: this.#rng.below(3) };
      const state = { restored, clusterId: null, isUp: false, heard: new Map() };
      return { name: `s${at}`, seeds: [], ...state };
    });
    const seeds = this.servers.map((_, at) => layouts[layout]?.(this.servers, at) ?? null);
    for (const [at, server] of this.servers.entries()) server.seeds = seeds[at] ?? [];
    // The least that EXPECT allows: more than half of the servers.
    this.#expect = seeds[0] === null ? Math.floor(this.servers.length / 2) + 1 : null;
  }

  /** One event. @param crashOdds one of so many events is a crash; 0: none */
  advance(crashOdds: number): void {
    const [server, other] = [this.#any(), this.#any()];
    if (crashOdds > 0 && this.#rng.below(crashOdds) === 0) {
      server.isUp = false;
      server.heard.clear();
    } else if (!server.isUp) server.isUp = true;
    else if (server === other) this.#step(server);
    else if (other.isUp) {
      const { name, clusterId, restored } = other;
      const [knowsName, isSeed] = [clusterId === null ? null : false, server.seeds.includes(other)];
      server.heard.set(other, { name, clusterId, knowsName, restored, isSeed });
    } else server.heard.delete(other);
  }

  #any(): Server {
    return this.servers[this.#rng.below(this.servers.length)] as Server;
  }

  #step(server: Server): void {
    const { name, restored: own, seeds, heard } = server;
    if (own === null) return;
    const unanswered = seeds.filter((seed) => !heard.has(seed)).map((seed) => seed.name);
    const servers = [...heard.values()];
    const step = restoredStep({ name, own, expect: this.#expect, unanswered, servers });
    assert.is.not(step.kind, 'conflict');
    if (step.kind === 'report') server.restored = { ...own, group: step.group };
    if (step.kind !== 'start' && step.kind !== 'join') return;
    if (step.kind === 'start') this.started.push(name);
    server.restored = null;
    server.clusterId = step.kind === 'start' ? own.clusterId : step.clusterId;
  }
}

test('restored servers form one cluster, whatever the starts, crashes and delays', () => {
  for (const layout of Object.keys(layouts)) {
    for (let seed = 1; seed <= sample(300, 20_000); seed++) {
      const world = new World(seed, layout);
      for (let i = 0; i < 600; i++) world.advance(10 + (seed % 40));
      const isClosed = (): boolean => world.servers.every(({ restored }) => restored === null);
      for (let i = 0; i < 20_000 && !isClosed(); i++) world.advance(0);
      assert.is(world.started.length, 1, `${layout}, seed ${seed}: ${world.started} started`);
      assert.ok(isClosed(), `${layout}, seed ${seed}: a server still waits`);
    }
  }
});

const group = ['a', 'b'];

/** The step of server a, which has reported the group of a and b. */
function stepWith(servers: readonly Partial<ReachedServer>[], view: Partial<RestoredView> = {}) {
  const usual = { name: 'b', clusterId: null, knowsName: null, restored: null, isSeed: true };
  const step = restoredStep({
    name: 'a',
    own: reportOf(5, group),
    expect: null,
    unanswered: [],
    servers: servers.map((server) => ({ ...usual, ...server })),
    ...view,
  });
  return 'waitingFor' in step ? `${step.kind}: ${step.waitingFor}` : step.kind;
}

test('the server that was restored last starts, since its revisions are the highest', () => {
  assert.is(stepWith([{ restored: reportOf(4, group) }]), 'start');
  assert.match(stepWith([{ restored: reportOf(6, group) }]), /^wait: .*restored last/);
});

test('a server starts beside empty ones, and says how to go on without missing ones', () => {
  assert.is(stepWith([{}]), 'start');
  assert.match(stepWith([]), /^wait: b to find .*--leader/);
  assert.match(
    stepWith([{}], { unanswered: ['c:1: rejected'] }),
    /^wait: .*c:1: rejected.*--leader/,
  );
  assert.match(stepWith([{}], { expect: 3 }), /^wait: 3 servers, of which 2 .*--leader/);
});

test('another backup is a conflict, unless it is that of a stranger', () => {
  const restored = reportOf(4, group, 'b');
  assert.match(stepWith([{ restored }]), /^conflict: b was restored from another backup/);
  const { clusterId } = restored;
  assert.match(stepWith([{ clusterId }]), /^conflict: b is in a cluster that did not begin/);
  const stranger = { name: 'x', clusterId, isSeed: false };
  assert.is(stepWith([{}, stranger]), 'start');
  assert.match(stepWith([{}, stranger], { expect: 3 }), /^conflict: x is in a cluster/);
});

test('a running cluster is joined only when a member says that the name is new to it', () => {
  const { clusterId } = reportOf(4);
  const answering = (...answers: readonly (boolean | null)[]) =>
    stepWith(answers.map((knowsName) => ({ clusterId, knowsName })));
  assert.is(answering(null, false), 'join');
  assert.match(answering(null), /^wait: a member of the cluster of b; .*--leader/);
  assert.match(answering(false, true), /^conflict: b is in a cluster from an earlier restore/);
});

test('equal names, and a group that no handshake can hold, are conflicts', () => {
  assert.match(stepWith([{ name: 'a', restored: reportOf(4) }]), /^conflict: two .* named a/);
  const many = (count: number) => {
    const names = Array.from({ length: count }, (_, at) => String(at).padEnd(64, 'x'));
    return stepWith([{ restored: reportOf(4, names) }]);
  };
  assert.is(many(20), 'report');
  assert.match(many(40), /^conflict: too many/);
});

test.run();

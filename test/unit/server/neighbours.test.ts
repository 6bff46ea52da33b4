/**
 * What a server without a secret does about the servers that it hears of: single cases, and seeded
 * starts of many servers on several machines.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../src/base/rng.ts';
import { type SecretView, verdictOn } from '../../../src/server/secret/neighbours.ts';
import type { Greeting, Neighbour } from '../../../src/transport/network/greeting.ts';
import { sample } from '../../soak.ts';

/** A greeting from words: the name, the state, and then `open` or the ids of keys. */
function greetingOf(words: string): Greeting {
  const [name = '', state, ...keys] = words.split(' ');
  const isOpen = keys[0] === 'open';
  return { name, state: state as Greeting['state'], keys: isOpen ? [] : keys, isOpen };
}

/** A server whose words begin with `far` is on another machine. */
function neighbourOf(words: string): Neighbour {
  const near = words.replace(/^far /, '');
  const greeting = greetingOf(near);
  return { address: near.split(' ')[0] as string, greeting, isOnThisHost: near === words };
}

type Row = [
  why: string,
  self: string,
  heard: string[],
  verdict: string,
  more?: Partial<SecretView>,
];

const kept = { keptKeys: ['k1', 'k2'] };
const peers = { hasPeers: true };
const three = { othersNeeded: 2 };
const rows: Row[] = [
  ['nobody is there', 'b searching', [], 'free'],
  ['a cluster has a foreign secret', 'b searching', ['far a member k9'], 'ask a', kept],
  ['the account has its secret', 'b searching', ['x member k9', 'a member k1'], 'use a', kept],
  ['it has the secret already', 'b searching k1', ['a member k0 k1'], 'wait a', kept],
  ['two clusters are its own', 'c searching', ['a member k1', 'b member k2'], 'choose a', kept],
  ['a neighbour has its name', 'b searching', ['a member k9', 'b member k9'], 'free'],
  ['and another cluster has not', 'b searching', ['a member k8', 'b member k9'], 'ask a'],
  ['a peer has its name', 'b waiting', ['b member k9'], 'ask b', peers],
  ['a cluster is open', 'b searching', ['a member open'], 'open a'],
  ['an earlier name starts too', 'b searching', ['a searching'], 'wait a'],
  ['a later or equal name starts too', 'b searching', ['c searching', 'b searching'], 'free'],
  ['an earlier name only waits', 'b searching', ['a waiting'], 'free'],
  ['a restored server starts too', 'a searching', ['b restored'], 'wait b'],
  ['it is restored itself', 'b restored', ['a searching', 'c restored'], 'free'],
  ['on loopback, a foreign cluster', 'b searching open', ['a member k9'], 'free'],
  ['on loopback, a foreign peer', 'b waiting open', ['a member k9'], 'ask a', peers],
  ['on loopback, its own cluster', 'b searching open', ['a member k1'], 'use a', kept],
  ['all gather here', 'a gathering', ['b gathering', 'c gathering'], 'make', three],
  ['and it is not the first', 'b gathering', ['a gathering', 'c gathering'], 'wait a', three],
  ['one gathers elsewhere', 'a gathering', ['b gathering', 'far c gathering'], 'share', three],
  ['one has got a secret', 'a gathering', ['far c gathering k9'], 'ask c', three],
  ['its id is smaller', 'a gathering k2', ['b gathering k1'], 'use b', kept],
  ['its id is greater', 'a gathering k1', ['b gathering k2'], 'free', kept],
  ['a secret is being changed', 'a gathering k2 k1', ['b gathering k1 k2'], 'free', kept],
];

test('a server uses, makes, asks for or waits for a secret, by whom it has heard', () => {
  for (const [why, self, heard, wanted, more] of rows) {
    const usual = { hasPeers: false, othersNeeded: 1, keptKeys: [] };
    const neighbours = heard.map(neighbourOf);
    const verdict = verdictOn({ ...usual, self: greetingOf(self), neighbours, ...more });
    const whom = 'neighbour' in verdict ? ` ${verdict.neighbour.address}` : '';
    assert.is(verdict.kind + whom, wanted, why);
  }
});

interface Starter {
  readonly machine: number;
  readonly startsAt: number;
  /** The step since which it has not greeted as `waiting`. */
  listensSince: number;
  greeting: Greeting;
  readonly heard: Map<string, Neighbour>;
}

/** The steps for which a server listens before it creates a cluster. */
const listenSteps = 6;

/** Lets a server without a cluster act on what it has heard. */
function decide(server: Starter, keptKeys: string[], step: number): void {
  if (server.greeting.state === 'waiting') server.listensSince = step + 1;
  const self = { ...server.greeting, state: 'searching' } as const;
  const neighbours = [...server.heard.values()];
  const verdict = verdictOn({ self, neighbours, keptKeys, hasPeers: false, othersNeeded: 1 });
  if (verdict.kind === 'free' && step - server.listensSince >= listenSteps) {
    keptKeys.push(`of-${self.name}`);
    server.greeting = greetingOf(`${self.name} member of-${self.name}`);
  } else if (verdict.kind === 'use') {
    server.greeting = { ...(verdict.neighbour.greeting as Greeting), name: self.name };
  } else server.greeting = { ...self, state: verdict.kind === 'ask' ? 'waiting' : self.state };
}

/** Starts servers at random times. Each greeting arrives within `listenSteps - 2` steps.
 * @returns the servers in the end, and the keys that the account of each machine keeps */
function startServers(rng: Rng, forges: boolean) {
  const below = (count: number): number => rng.uint32() % count;
  const accounts: string[][] = [[], [], []];
  const servers = Array.from({ length: 2 + below(6) }, (_, at): Starter => {
    const greeting = greetingOf(`s${at} searching`);
    const startsAt = below(15);
    return { machine: below(3), startsAt, listensSince: startsAt, greeting, heard: new Map() };
  });
  for (let step = 0; step < 60; step++) {
    const running = servers.filter(({ startsAt }) => startsAt <= step);
    for (const server of running) {
      for (const { greeting, machine } of running.filter((other) => other !== server)) {
        if (step % (listenSteps - 2) > 0 && below(2) === 0) continue;
        const isOnThisHost = machine === server.machine;
        server.heard.set(greeting.name, { address: greeting.name, greeting, isOnThisHost });
      }
      const forged = neighbourOf(`far x ${['member k9', 'searching', 'restored'][below(3)]}`);
      if (forges && below(9) === 0) server.heard.set('x', forged);
    }
    for (const server of running.filter(({ greeting }) => greeting.state !== 'member')) {
      decide(server, accounts[server.machine] as string[], step);
    }
  }
  return { servers, accounts };
}

test('of servers that start at any times, one creates, its machine joins, and the rest ask', () => {
  for (let seed = 1; seed <= sample(300, 5000); seed++) {
    const { servers, accounts } = startServers(new Rng(seed), false);
    assert.is(accounts.flat().length, 1, `seed ${seed}: clusters`);
    for (const { machine, greeting } of servers) {
      const wanted = accounts[machine]?.length === 1 ? 'member' : 'waiting';
      assert.is(greeting.state, wanted, `seed ${seed}: ${greeting.name}`);
    }
  }
});

test('false announcements never lead to a second cluster', () => {
  for (let seed = 1; seed <= sample(300, 5000); seed++) {
    assert.ok(startServers(new Rng(seed), true).accounts.flat().length <= 1, `seed ${seed}`);
  }
});

test.run();

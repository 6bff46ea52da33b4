/**
 * What a server without a cluster does, by its settings and by the servers that it has sighted.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import {
  decisiveAnswer,
  nextStep,
} from '../../../../../src/core/cluster/bootstrap/rules/first-start.ts';
import type {
  FoundCluster,
  Sighting,
  Step,
  View,
} from '../../../../../src/core/cluster/bootstrap/rules/first-start-io.ts';
import { wordsFor } from '../../../../../src/core/cluster/bootstrap/rules/first-start-words.ts';
import type { StartFacts } from '../../../../../src/core/cluster/bootstrap/rules/intent.ts';
import type { ClusterRelation } from '../../../../../src/core/transport/messages/discovery-answers.ts';
import type { Greeting } from '../../../../../src/core/transport/messages/greeting.ts';
import { intentWith } from '../discovery/starts.ts';
import { handshake } from '../discovery/strangers.ts';

const intents: readonly (readonly [Partial<StartFacts>, string])[] = [
  [{}, 'alone'],
  [{ expect: 1 }, 'alone'],
  [{ leader: true }, 'create'],
  [{ hasAnyPort: true }, 'alone'],
  [{ hasAnyPort: true, usesMdns: false }, 'create'],
  [{ peers: 'fixed' }, 'together peers'],
  [{ peers: 'changing' }, 'join'],
  [{ peers: 'fixed', leader: true }, 'leader'],
  [{ peers: 'fixed', hasLostData: true }, 'recover'],
  [{ peers: 'fixed', isReplica: true }, 'join'],
  [{ isReplica: true }, 'join'],
  [{ expect: 3 }, 'together 3'],
  [{ peers: 'changing', expect: 'srv' }, 'together srv'],
  [{ peers: 'changing', expect: 'srv', leader: true }, 'leader'],
  [{ expect: 3, awaitsRestore: true }, 'awaitRestore'],
  [{ directory: 'signed' }, 'join'],
  [{ directory: 'evicted', leader: true }, 'rejoin'],
  [{ directory: 'member', expect: 3 }, 'member'],
  [{ directory: 'restored', expect: 3 }, 'restored'],
];

test('the settings, the directory and the note make one intent', () => {
  for (const [facts, wanted] of intents) {
    const { kind, expect } = intentWith(facts);
    assert.is(`${kind} ${expect ?? ''}`.trim(), wanted, JSON.stringify(facts));
  }
});

const nowMillis = 5000;

function clusterOf(text: string): FoundCluster {
  const [clusterId = '', relation] = text.split(':');
  return { clusterId, server: 's', address: 's:1', relation: relation as ClusterRelation };
}

/**
 * A sighting from its text:
 * - `cluster:relation`, `name/key=state`, `silent`: a server on the network, and its answer
 * - `name>what`: a named address, with `empty`, `restored`, `hangs`, `dead`, `itself` or a cluster
 * - `[far|peer|knock] name state [open|keys]`: a greeting, by mDNS from this machine by default
 */
function sightingOf(text: string): Sighting {
  const usual = {
    source: 'network',
    address: text.split(/\W/)[0] ?? '',
    sinceMillis: 4900,
  } as const;
  if (text === 'silent') return { ...usual, isKept: true };
  if (text.includes(':')) {
    const cluster = clusterOf(text);
    const { clusterId, relation: answer } = cluster;
    return { ...usual, cluster, answer, isLinked: true, handshake: { ...handshake, clusterId } };
  }
  const [name = '', peer = '', answer] = text.split(/[/=>]/);
  if (text.includes('=')) {
    return { ...usual, peer, answer: answer as 'waiting', handshake: { ...handshake, name } };
  }
  if (text.includes('>'))
    return { ...usual, source: 'named', greeting: null, ...dialOf(name, peer) };
  const [, how, address = '', state, keys = ''] =
    /^(far |peer |knock )?(\w+) (\w+) ?(.*)/.exec(text) ?? [];
  const isOpen = keys === 'open';
  const greeting = { name: address, state, keys: isOpen ? [] : (keys.match(/\w+/g) ?? []), isOpen };
  const heard = { ...usual, address, greeting: greeting as Greeting, heardMillis: nowMillis };
  if (how === 'peer ') return { ...heard, source: 'named', dial: 'foreign' };
  return { ...heard, source: how === 'knock ' ? 'knock' : 'network', isOnThisHost: !how };
}

function dialOf(name: string, what: string): Partial<Sighting> {
  if (what === 'hangs') return {};
  if (what === 'dead' || what === 'itself')
    return { dial: what === 'dead' ? 'unreachable' : 'ownKey' };
  const restored = what === 'restored' && { restored: { clusterId: 'r', index: 1, group: [] } };
  const clusterId = what === 'empty' || restored ? null : what;
  const cluster = clusterId === null ? undefined : { clusterId, server: name, address: name };
  const answered = { ...handshake, name, clusterId, ...restored };
  return { dial: 'accepted', peer: name, isLinked: true, handshake: answered, cluster };
}

/** The secret of a server: `open` on loopback, `given`, or the keys that it has found so far. */
type Setup = Partial<StartFacts> & { readonly secret?: string; readonly view?: Partial<View> };

/** The view of server `m` with key `5`, whose account keeps the secrets `k1` and `k2`. */
function viewOf(texts: readonly string[], { secret = '', view, ...facts }: Setup = {}): View {
  const sightings = texts.map(sightingOf);
  const seedCount = sightings.filter(({ source }) => source === 'named').length;
  const keys = secret === 'open' ? [] : (secret.match(/\w+/g) ?? []);
  const own = { keys, isOpen: secret === 'open', findsSecret: secret !== 'given' };
  return {
    intent: intentWith({ peers: seedCount > 0 ? 'fixed' : 'none', ...facts }),
    self: { name: 'm', peerId: '5', clusterName: handshake.clusterName, ...own },
    ...{ keptKeys: ['k1', 'k2'], hasPeers: seedCount > 0, seedCount, sightings, nowMillis },
    ...{
      isSourceFailing: false,
      isSourceMute: false,
      hasSigned: false,
      listenedMillis: nowMillis,
      ...view,
    },
  };
}

function textOf(step: Step): string {
  if (step.kind === 'join') return `join ${step.cluster.clusterId}`;
  if (step.kind === 'sign') return `sign ${step.expect}`;
  if (step.kind === 'useSecret') return `use ${step.keys ?? 'a new one'}`;
  if (step.kind !== 'wait') return step.kind;
  const about = step.about?.address ?? [];
  return [step.reason, about, ...step.clusters.map(({ clusterId }) => clusterId)].flat().join(' ');
}

const [leader, three, given] = [{ leader: true }, { expect: 3 }, { secret: 'given' }];
const expecting = { ...three, ...given };
const [loopback, restored] = [{ secret: 'open' }, { directory: 'restored' } as const];

const rows: readonly (readonly [why: string, sightings: string, step: string, setup?: Setup])[] = [
  ['nobody is there', '', 'create'],
  ['it has not listened long enough', '', 'listening', { view: { listenedMillis: 1100 } }],
  ['one cluster has no server of its name', 'own:nameFree', 'join own'],
  ['without mDNS, such a cluster dials it', 'own:nameFree', 'dialled own', { usesMdns: false }],
  ['neighbours have a server of its name', 'ann:nameTaken, bob:nameTaken', 'create'],
  ['two clusters have room for it', 'ann:nameFree, bob:nameFree', 'severalClusters ann bob'],
  ['one of two clusters has room', 'ann:nameTaken, bob:nameFree', 'severalClusters bob ann'],
  ['one cluster misses it here', 'own:missedHere', 'join own'],
  ['being missed comes first', 'ann:nameFree, own:missedHere, a/1=creating, silent', 'join own'],
  ['a neighbour misses one of its name too', 'ann:missedElsewhere, own:missedHere', 'join own'],
  ['missed at another address', 'ann:nameFree, own:missedElsewhere', 'missedElsewhere own'],
  ['two clusters miss it here', 'own:missedHere, old:missedHere', 'severalClusters own old'],
  ['a server has not answered yet', 'silent', 'listening'],
  ['a silent server may be in a second cluster', 'own:nameFree, silent', 'listening'],
  ['a server with an earlier name searches', 'a/9=searching', 'ahead a'],
  ['a server with a later name searches', 'z/1=searching', 'create'],
  ['a server with a later name is creating a cluster', 'z/9=creating', 'ahead z'],
  ['earlier servers will create none', 'a/1=waiting, b/2=joining', 'create'],
  ['it need not wait for others to join', 'own:nameFree, a/1=searching', 'join own'],
  ['a server of its name has a lower key', 'own:nameFree, m/1=searching', 'ahead m'],
  ['a server of its name has a higher key', 'own:nameFree, m/9=searching', 'join own'],

  ['a peer is in a cluster', 'a>own, b>dead', 'join own'],
  ['another peer has not answered yet', 'a>own, b>hangs', 'peers'],
  ['that peer stays silent', 'a>own, b>hangs', 'join own', { view: { nowMillis: 5400 } }],
  ['its peers are in two clusters', 'a>own, b>old', 'severalClusters own old'],
  ['a cluster lists its dead peer', 'a>dead, ann:unrelated, own:listsPeer', 'join own'],
  ['two clusters do', 'a>dead, old:listsPeer, own:listsPeer', 'severalClusters old own'],
  ['all its peers are empty', 'm>itself, a>empty, b>empty', 'sign 3'],
  ['one is down', 'a>empty, b>dead', 'peers'],
  ['one is restored', 'a>empty, b>restored', 'peers'],
  ['it has lost its data', 'a>empty', 'peers', { hasLostData: true }],
  [
    'it has signed, and meets a cluster',
    'a>own',
    'sign 3',
    { ...three, view: { hasSigned: true } },
  ],
  ['most of its seeds are empty', 'm>itself, a>empty, b>dead', 'sign 3', expecting],
  ['half of them are', 'm>itself, a>empty, b>dead, c>dead', 'seeds', expecting],
  ['a restored one is not empty', 'a>empty, b>restored', 'seeds', expecting],
  ['one server at two seeds counts once', 'a>empty, a>empty, b>dead', 'seeds', expecting],
  ['the first dial of a seed is under way', 'm>itself, a>empty, b>hangs', 'seeds', expecting],
  [
    'a source has never answered',
    'a>empty',
    'seeds',
    { ...expecting, view: { isSourceMute: true } },
  ],
  ['a leader finds no cluster', 'a>empty, b>dead', 'create', leader],
  ['a leader finds one', 'a>own, b>dead', 'join own', leader],
  ['a leader finds a restored server', 'a>restored', 'peers', leader],
  ['a leader lacks the secret of its peers', 'peer a member k9', 'secret a', leader],

  ['a cluster has a foreign secret', 'far a member k9', 'secret a'],
  ['it was given another', 'far a member k9', 'create', given],
  ['the account has its secret', 'x member k9, a member k1', 'use k1'],
  ['it has the secret already', 'a member k0 k1', 'heardOf a', { secret: 'k1' }],
  ['two clusters are its own', 'a member k1, b member k2', 'severalSecrets a'],
  ['a neighbour has its name', 'a member k9, m member k9', 'create'],
  ['and another cluster has not', 'a member k8, m member k9', 'secret a'],
  ['a peer has its name', 'peer m member k9', 'secret m'],
  ['a cluster is open', 'a member open', 'openCluster a'],
  ['an earlier name starts too', 'a searching', 'ahead a'],
  ['a later or equal name starts too', 'z searching, m searching', 'create'],
  ['an earlier name only waits', 'a waiting', 'create'],
  ['a restored server starts too', 'z restored', 'ahead z'],
  ['it is restored itself', 'a searching, z restored', 'use a new one', restored],
  ['on loopback, a foreign cluster', 'a member k9', 'create', loopback],
  ['on loopback, a foreign peer', 'peer a member k9', 'secret a', loopback],
  ['on loopback, its own cluster', 'a member k1', 'use k1', loopback],
  ['all gather here', 'x gathering, y gathering', 'use a new one', three],
  ['and it is not the first', 'a gathering, y gathering', 'sign 3', three],
  ['one gathers elsewhere', 'x gathering, far y gathering', 'commonSecret', three],
  ['one has got a secret', 'far y gathering k9', 'secret y', three],
  ['its id is smaller', 'y gathering k1', 'use k1', { ...three, secret: 'k2' }],
  ['its id is greater', 'y gathering k2', 'sign 3', { ...three, secret: 'k1' }],
  ['a secret is being changed', 'y gathering k1 k2', 'sign 3', { ...three, secret: 'k2 k1' }],

  ['a member knocks', 'knock a member k9', 'secret a'],
  ['on loopback too', 'knock a member k9', 'secret a', loopback],
  ['it was given another secret', 'knock a member k9', 'otherSecret a', given],
  ['its peers are empty', 'b>empty, knock a member k9', 'otherSecret a', given],
  ['it has --leader', 'b>dead, knock a member k9', 'create', leader],
  ['a server knocks that only waits', 'knock a waiting', 'create'],
  ['a forged knock does not keep it out', 'own:missedHere, knock a member k9', 'join own'],
];

for (const [why, sightings, wanted, setup] of rows) {
  test(`${why}: ${wanted}`, () => {
    assert.is(textOf(nextStep(viewOf(sightings.split(', ').filter(Boolean), setup))), wanted);
  });
}

test('no greeting lets a server create a cluster that it would not create in silence', () => {
  const rng = new Rng(1);
  const one = (texts: readonly string[]): string => texts[rng.below(texts.length)] as string;
  const creates = (view: View): boolean => ['create', 'sign'].includes(nextStep(view).kind);
  for (const [why, sightings, , setup] of rows) {
    const view = viewOf(
      sightings.split(', ').filter((text) => /^\S+$/.test(text)),
      setup,
    );
    for (let round = 0; round < 50 && !creates(view); round++) {
      const forged = [1, 2, 3].map(() => {
        const state = one(['member', 'searching', 'restored', 'gathering', 'waiting']);
        const who = one(['', 'far ', 'knock ']) + one(['a', 'm', 'z']);
        return `${who} ${state} ${one(['k1', 'k9', 'open'])}`;
      });
      const sightings = [...view.sightings, ...forged.map(sightingOf)];
      assert.not(creates({ ...view, sightings }), `${why}: ${forged}`);
    }
  }
});

test('a server takes the cluster name of its peers before it asks for their secret', () => {
  const view = viewOf(['peer a member k9']);
  Object.assign(view.sightings[0]?.greeting ?? {}, { cluster: 'orders' });
  const step = nextStep({ ...view, self: { ...view.self, takesClusterName: true } });
  assert.equal(step, { kind: 'rename', clusterName: 'orders' });
});

function lineOf(sightings: readonly string[], file: string | null): string {
  const view = viewOf(sightings);
  const step = nextStep(view);
  return step.kind === 'wait' ? wordsFor(step, { ...view, runner: null, file: () => file }) : '';
}

test('a file for the secret is named only if there is no terminal', () => {
  assert.match(lineOf(['peer a member k9'], 'orders.key'), /show k9.* here as orders.key$/);
  assert.match(lineOf(['peer a member k9'], null), /show k9.* paste the result here$/);
});

test('--leader is not advised while a peer may have a cluster', () => {
  assert.not.match(lineOf(['a>empty', 'b>dead'], null), '--leader');
});

test('if members disagree, the answer that keeps a server from a wrong cluster counts', () => {
  const pairs = [
    ['missedHere', 'missedElsewhere'],
    ['missedElsewhere', 'nameTaken'],
    ['nameTaken', 'nameFree'],
    ['listsPeer', 'unrelated'],
  ];
  for (const pair of pairs) {
    const [strong, weak] = pair.map((one) => clusterOf(`c:${one}`)) as [FoundCluster, FoundCluster];
    assert.is(decisiveAnswer(strong, weak), strong);
    assert.is(decisiveAnswer(weak, strong), strong);
  }
});

test.run();

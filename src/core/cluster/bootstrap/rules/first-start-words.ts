/**
 * Words why a server without a cluster waits, so that a person knows what to do. Each line
 * continues "this server waits for".
 */

import { hostOf } from '../../../base/encoding/addresses.ts';
import { chooseCluster } from '../../../wire/status/cluster-advice.ts';
import type { Reason, Sighting, View, Wait } from './first-start-io.ts';
import { countSeeds, hasNameOfSeveral, isEmpty, seedsIn } from './seed-count.ts';

/** The setting that creates a cluster, as each way to start a server spells it. */
const leaderSetting = '--leader (make: LEADER=1; in a program: leader: true)';

/** What an operator can do about a server that waits for a cluster which it has found. */
export const createInsteadAdvice = `to create a new one instead, start it with ${leaderSetting}`;

/** What the words need besides the view. */
export interface Context extends View {
  /** Where the operator is to save a secret; null: the server asks for it at its terminal. */
  readonly file: () => string | null;
  /** What the signing or the restored start waits for, while one is in progress. */
  readonly runner: string | null;
}

const words: Record<Reason, (wait: Wait, context: Context) => string> = {
  listening: () => 'a cluster to join; if there is none, it creates one',
  peers: (_, context) => peersLine(context),
  seeds: (_, context) => seedsLine(context),
  restored: (_, { runner }) => `${runner}`,
  ahead: ({ about }) => `the cluster that ${who(about)} is about to start; ${createInsteadAdvice}`,
  heardOf: ({ about }, context) =>
    `a connection to ${who(about)}, whose cluster it has heard of${orCreate(context)}`,
  otherSecret: ({ about }, context) =>
    `a decision: ${who(about)} looks for a member at this address, and has another secret, or ` +
    `none. To join it, correct --secret-file or --open${orCreate(context)}`,
  secret: ({ about }, context) =>
    `the secret of ${who(about)}: on that machine, run "npx quorate secret show ` +
    `${about?.greeting?.keys[0]}" (if Quorate is installed, without npx), and ` +
    (context.file() ? `save the result here as ${context.file()}` : 'paste the result here') +
    orCreate(context),
  commonSecret: (_, { file }) =>
    'the other servers. If they run on other machines, all need one secret: run "quorate secret ' +
    `new" once, and on each machine ${file() ? `save that file as ${file()}` : 'paste it'}`,
  openCluster: ({ about }, context) =>
    `a decision: ${who(about)} has no secret. To join it, listen only on 127.0.0.1 (make: HOST), ` +
    `or add --open (make: OPEN=1), which lets anyone in${orCreate(context)}`,
  severalSecrets: ({ about }, context) =>
    'a decision: it may join several clusters; name one, as in ' +
    `--peers ${about?.address} (make: PEERS)${orCreate(context)}`,
  severalClusters: (wait, context) =>
    decision(`this server may belong to ${wait.clusters.length} clusters`, wait, context),
  missedElsewhere: (wait, context) =>
    decision(`a server named ${context.self.name} is missed at another address`, wait, context),
  dialled: (wait, context) =>
    decision('a cluster looks for a member at this address', wait, context),
};

/** Describes in one line what a server waits for. */
export function wordsFor(wait: Wait, context: Context): string {
  return words[wait.reason](wait, context);
}

function who(about: Sighting | undefined): string {
  return `the server at ${about?.address}`;
}

function orCreate({ intent, hasPeers }: View): string {
  return hasPeers || intent.kind === 'together' ? '' : `; ${createInsteadAdvice}`;
}

function decision(why: string, { clusters }: Wait, { intent }: View): string {
  const create = intent.kind === 'alone' ? `; to create a new cluster, add ${leaderSetting}` : '';
  return `a decision: ${why}. ${chooseCluster(clusters)}${create}`;
}

/** The address of a sighting, after the name by which the operator knows it. */
export function placeOf({ namedAs, address }: Sighting): string {
  const [name = address] = namedAs ?? [];
  return name === address ? address : `${name} (${hostOf(address)})`;
}

/** What the last dial or request has found at each address, one line each. */
export function findings(sightings: readonly Sighting[]): readonly string[] {
  return sightings.flatMap((one) => {
    const { dial, problem, handshake } = one;
    const address = placeOf(one);
    if (problem !== undefined) return `${address}: ${problem}`;
    if (dial === undefined || handshake === undefined) return [];
    const { name, clusterId, restored } = handshake;
    if (clusterId !== null) return `${address}: ${name} is in a cluster`;
    if (restored === undefined) return `${address}: ${name} has not joined a cluster yet`;
    return `${address}: ${name} is restored, and has not started its cluster yet`;
  });
}

/** What a server that is in no cluster adds to the answers of its peers. */
const afterPeers: Partial<Record<View['intent']['kind'], string>> = {
  alone: `it has found that cluster, so it creates none; ${createInsteadAdvice}`,
  leader: 'if no peer is in a cluster 3 s after its start, it creates one (--leader)',
  recover: `its data directory is empty, but was in a cluster with other machines; ${createInsteadAdvice}`,
  awaitRestore:
    'its log names the server that has the order of restore-from; if the restored cluster is ' +
    'lost too, name its backups, or delete the file of the order',
};

function seedsLine({ sightings }: Context): string {
  const { empty, all } = countSeeds(sightings);
  if (all === 0) return 'the addresses of its peers';
  const missing = seedsIn(sightings)
    .filter((seed) => !isEmpty(seed))
    .map((seed) => findings([seed])[0] ?? `${placeOf(seed)}: no answer yet`);
  const counts = `${empty} of ${all} are known to be empty`;
  const head = `more of its peers, which may have a cluster (${counts})`;
  const rule =
    'it creates a cluster only when more than half of them are, so start them, or remove those ' +
    'that do not exist from --peers (make: PEERS)';
  return [head, ...missing, rule].join('; ');
}

function peersLine(context: Context): string {
  const { intent, sightings, runner, hasPeers } = context;
  // The signing names the empty servers itself, and after a signature no other address matters.
  const others = sightings.filter((one) => one.dial !== 'accepted' || !isEmpty(one));
  if (runner !== null) return [runner, ...findings(context.hasSigned ? [] : others)].join('; ');
  const named = sightings.filter(({ source }) => source === 'named');
  const found = findings(sightings);
  let line = `a cluster to join (${found.join('; ')})`;
  if (found.length === 0) {
    const addresses = named.map(placeOf).join(', ');
    const byMdns = 'a server of the cluster to be found by mDNS; without mDNS, give --peers';
    const nobody = intent.kind === 'alone' ? 'a cluster to join' : byMdns;
    line = addresses
      ? `an answer of ${addresses}`
      : hasPeers
        ? 'the addresses of its peers'
        : nobody;
  }
  const after = afterPeers[intent.kind];
  if (after)
    return intent.kind === 'leader' && context.isSourceFailing ? line : `${line}; ${after}`;
  if (named.length === 0 || !named.every(isEmpty)) return line;
  const or = hasNameOfSeveral(named)
    ? ', or start all with --expect (make: EXPECT), because a name may not list all of its servers'
    : ', or give each its own --id and all the same --peers (make: SERVER_ID, PEERS)';
  return (
    `${line}; all its peers are empty and wait: if no cluster exists yet, start one server with ` +
    `${leaderSetting}${intent.expect === 'peers' ? or : ''}`
  );
}

/**
 * Decides the next step of a server that is in no cluster, from its intent and from all servers
 * that it has sighted (docs/adr/0007). Handshakes decide first, in `provenStep`. Greetings prove
 * nothing: they can lead to another secret, or turn a step that creates a cluster into a wait.
 *
 * Invariants: a server that has heard of a cluster which may be its own creates none. Of two
 * servers that have heard each other, at most one creates a cluster. A greeting never lets a server
 * create a cluster that it would not create in silence. A server signs for a new cluster only when
 * more than half of its seeds are known to be empty.
 */

import { clusterRelations } from '../../../transport/messages/discovery-answers.ts';
import { canConnect, type Greeting } from '../../../transport/messages/greeting.ts';
import type { FoundCluster, Reason, Sighting, Step, View } from './first-start-io.ts';
import { countSeeds, hasNameOfSeveral, isEmpty, seedsIn } from './seed-count.ts';

/** How long a server listens before it creates a cluster, milliseconds. mDNS asks five times in
 * this time, and members dial the address of a lost member twice. */
export const listenMillis = 1200;

/** How long a server with --leader asks its peers, and servers gather before the operator is asked
 * for a common secret, milliseconds. Servers that start together have met by then. */
export const gatherMillis = 3000;

/** How long a server waits for further answers after the first, milliseconds. They may show a
 * second cluster. A silent address delays a join by no more than this. */
const secondAnswerMillis = 500;

/** How long a server that does not answer is waited for, milliseconds. A member may dial addresses
 * before it answers. Anyone can announce servers, so all unproven ones together have a limit
 * too. */
const silenceMillis = { linked: 12_000, unlinked: 3500, allUnproven: 7200 } as const;

/** How long the greeting of a server without a cluster counts, milliseconds. mDNS asks again every
 * ten seconds. The greeting of a member counts for ever, because its cluster may only restart. */
const greetingMillis = 12_000;

type Heard = Sighting & { readonly greeting: Greeting };

/** Decides what a server without a cluster does next. */
export function nextStep(view: View): Step {
  const { intent, sightings } = view;
  // Others may have its signature, so any other step could put it into two clusters.
  if (view.hasSigned) return signing(view);
  const proven = intent.kind === 'restored' ? wait('restored') : provenStep(view);
  if (proven.kind === 'join' && membersOf(proven.cluster, sightings).length > 0) return proven;
  const step = renaming(view) ?? secretStep(view) ?? proven;
  if (step.kind !== 'create' && step.kind !== 'sign') return step;
  return objection(view) ?? (mayHideCluster(view) ? wait('seeds') : step);
}

function wait(reason: Reason, about?: Sighting, clusters: readonly FoundCluster[] = []): Step {
  return { kind: 'wait', reason, about, clusters };
}

// ---- what handshakes prove ----

function provenStep(view: View): Step {
  const { intent, sightings, nowMillis } = view;
  const named = sightings.filter(({ source }) => source === 'named');
  const members = named.filter(({ cluster }) => cluster !== undefined);
  if (members.length > 0) {
    const isLate = members.some((one) => nowMillis - one.sinceMillis >= secondAnswerMillis);
    return isLate || named.every(({ dial }) => dial)
      ? joinIfOnly(clustersOf(members))
      : wait('peers');
  }
  const clusters = clustersOf(sightings);
  const having = (...relations: readonly FoundCluster['relation'][]): readonly FoundCluster[] =>
    clusters.filter(({ relation }) => relations.includes(relation));
  const hasListened = view.listenedMillis >= listenMillis;
  const looking = wait(intent.kind === 'alone' ? 'listening' : 'peers');
  // A cluster that misses this server comes first, or a lost disk would lead to an empty cluster.
  const missedHere = having('missedHere');
  if (missedHere.length > 0) return hasListened || missedHere[1] ? joinIfOnly(missedHere) : looking;
  const missedElsewhere = having('missedElsewhere');
  if (missedElsewhere.length > 0) return wait('missedElsewhere', undefined, missedElsewhere);
  const dialling = having('nameFree', 'nameTaken');
  // Without mDNS, a cluster is met only if it dials this address as one of its own.
  if (!intent.usesMdns && dialling.length > 0) return wait('dialled', undefined, dialling);
  const open = having('listsPeer', 'nameFree');
  const choices = open.length > 0 ? [...open, ...having('nameTaken')] : [];
  if (choices.length > 1) return joinIfOnly(choices);
  const ahead = sightings.find((one) => isAhead(one, view, open.length > 0));
  if (ahead !== undefined) return wait('ahead', ahead);
  const hasLooked = hasListened && !sightings.some((one) => isAwaited(one, view));
  if (open.length > 0) return hasLooked ? joinIfOnly(open) : looking;
  return withoutCluster(view, clusters, hasLooked) ?? looking;
}

/** What a server does that has found no cluster to join; null: it goes on looking.
 * @param others the clusters that have a server of its name, or none of its peers */
function withoutCluster(
  view: View,
  others: readonly FoundCluster[],
  hasLooked: boolean,
): Step | null {
  const { intent, sightings, nowMillis, listenedMillis } = view;
  const named = sightings.filter(({ source }) => source === 'named');
  if (intent.kind === 'alone' && hasLooked) {
    // A member that has vanished before its answer may have missed this server.
    const mute = sightings.find(({ handshake }) => handshake?.clusterId && !handshake.mayGiveUp);
    return mute && others.length === 0 ? wait('heardOf', mute) : { kind: 'create', others };
  }
  if (intent.kind === 'together') {
    const areAllKnown = hasLooked && named.every(isEmpty) && !hasNameOfSeveral(named);
    return hasCount(intent.expect) || areAllKnown ? signing(view) : null;
  }
  const isRestored = named.some(
    ({ dial, handshake }) => dial === 'accepted' && handshake?.restored,
  );
  // While a source of peers fails, a cluster may exist at its addresses.
  const hasAsked = haveAllAnswered(view) && !view.isSourceFailing && !isRestored;
  const isDue = nowMillis >= gatherMillis && listenedMillis >= listenMillis;
  return intent.kind === 'leader' && hasAsked && isDue ? { kind: 'create', others: [] } : null;
}

/** Whether a searching server must let another one go first. Servers with different names can join
 * at the same time. Of two with one name, only one may. */
function isAhead(
  { answer, handshake, peer = '' }: Sighting,
  view: View,
  mayJoin: boolean,
): boolean {
  if (view.intent.kind !== 'alone' || handshake === undefined) return false;
  const isNamesake = handshake.name === view.self.name;
  if (answer === 'creating' || (answer === 'joining' && isNamesake)) return true;
  const competes = answer === 'searching' && (!mayJoin || isNamesake);
  return competes && precedes({ name: handshake.name, peerId: peer }, view.self);
}

/** Whether the answer of a server is still waited for. A server that creates a cluster alone needs
 * fresh answers from those without a cluster, or two could each take the other to be waiting. */
function isAwaited(one: Sighting, { intent, nowMillis, listenedMillis }: View): boolean {
  const isStale = intent.kind === 'alone' && one.isAsked === true && one.cluster === undefined;
  if (one.isKept !== true || (one.answer !== undefined && !isStale)) return false;
  if (one.handshake === undefined && listenedMillis >= silenceMillis.allUnproven) return false;
  return nowMillis - one.sinceMillis < silenceMillis[one.isLinked ? 'linked' : 'unlinked'];
}

/** Whether the seeds that have not answered as empty servers may be the majority of a cluster. A
 * server with EXPECT would otherwise create a second cluster with other new servers. */
function mayHideCluster({ intent, hasPeers, isSourceMute, sightings }: View): boolean {
  if (!hasPeers || !hasCount(intent.expect) || intent.kind !== 'together') return false;
  const { empty, all, isPending } = countSeeds(sightings);
  return isPending || 2 * empty <= all + Number(isSourceMute);
}

function signing({ intent: { expect }, sightings, seedCount }: View): Step {
  // A single seed never creates a cluster.
  if (expect === 'srv') return { kind: 'sign', expect: seedCount > 1 ? seedCount : null };
  if (expect !== 'peers') return { kind: 'sign', expect };
  const others = sightings.filter(({ dial }) => dial === 'accepted');
  const named = [...Map.groupBy(others, ({ peer }) => peer ?? '')].map(([peerId, at]) => {
    return {
      peerId,
      addresses: [...new Set(at.flatMap(({ namedAs, address }) => namedAs ?? address))],
    };
  });
  if (named.length === 0) return { kind: 'sign', expect: null };
  return { kind: 'sign', expect: named.length + 1, named };
}

/** The clusters of these servers, each listed once, with the answer that counts. */
function clustersOf(sightings: readonly Sighting[]): readonly FoundCluster[] {
  const all = sightings.flatMap(({ cluster }) => cluster ?? []);
  const byId = Map.groupBy(all, ({ clusterId }) => clusterId);
  return [...byId.values()].map((answers) => answers.reduce(decisiveAnswer));
}

/** Chooses between two answers for the same cluster, by the rank of their relations. At equal rank
 * the later answer wins, because the member that gave the earlier answer may be gone. */
export function decisiveAnswer(earlier: FoundCluster, later: FoundCluster): FoundCluster {
  const rank = ({ relation = 'unrelated' }: FoundCluster) => clusterRelations.indexOf(relation);
  return rank(earlier) < rank(later) ? earlier : later;
}

/** The members of a cluster that have a link to this server. */
export function membersOf<One extends Sighting>(cluster: FoundCluster, all: readonly One[]): One[] {
  return all.filter((one) => one.isLinked && one.handshake?.clusterId === cluster.clusterId);
}

function joinIfOnly(clusters: readonly FoundCluster[]): Step {
  const [cluster] = clusters;
  if (cluster !== undefined && clusters.length === 1) return { kind: 'join', cluster };
  return wait('severalClusters', undefined, clusters);
}

/** The name of a server, and the peer id that its key gives it. */
export interface ServerName {
  readonly name: string;
  readonly peerId: string;
}

/** Whether server `one` comes before server `other`. Names are compared first, because a server has
 * a new key at each start until it is in a cluster. */
export function precedes(one: ServerName, other: ServerName): boolean {
  return one.name === other.name ? one.peerId < other.peerId : one.name < other.name;
}

/** A server that was given no cluster name takes that of its peers, if they have only one. If they
 * are in no cluster, it takes that of the members that knock. */
function renaming(view: View): Step | null {
  const { self, sightings } = view;
  const named = sightings.filter(({ source }) => source === 'named');
  const ofPeers = named.flatMap(({ handshake, greeting }) => {
    if (handshake !== undefined) return handshake.clusterId === null ? [] : handshake.clusterName;
    // Where a handshake is possible, only the handshake counts.
    const isLocked = greeting?.state === 'member' && !canConnect(self, greeting);
    return isLocked ? (greeting.cluster ?? []) : [];
  });
  const knocks = heardBy(view).filter(({ source }) => source === 'knock');
  const names = ofPeers.length > 0 ? ofPeers : knocks.flatMap((one) => one.greeting.cluster ?? []);
  const [clusterName = self.clusterName, ...more] = new Set(names);
  if (
    !self.takesClusterName ||
    self.restored ||
    more.length > 0 ||
    clusterName === self.clusterName
  )
    return null;
  return haveAllAnswered(view) ? { kind: 'rename', clusterName } : wait('peers');
}

/** Whether a dial of each named address has ended, and a request for its greeting too. */
function haveAllAnswered({ sightings, self, hasPeers }: View): boolean {
  return sightings.every(({ source, dial, greeting }) => {
    const isUngreeted = self.findsSecret && hasPeers && greeting === undefined;
    return source !== 'named' || (dial !== undefined && !isUngreeted);
  });
}

// ---- what greetings suggest ----

/** The servers whose greetings concern this server. A knock always does, unless the operator has
 * said who creates the cluster: a member knocks where it misses a server of its own cluster. */
function heardBy({ intent, self, sightings, hasPeers, nowMillis }: View): readonly Heard[] {
  const isStated = intent.kind === 'leader' || (!self.findsSecret && hasCount(intent.expect));
  return sightings.filter((one): one is Heard => {
    const { source, greeting, isOnThisHost, heardMillis = 0 } = one;
    if (!greeting) return false;
    if (source === 'knock') return greeting.state === 'member' && !isStated;
    if (greeting.state !== 'member' && nowMillis - heardMillis >= greetingMillis) return false;
    // PEERS may name this server too.
    if (source === 'named')
      return self.findsSecret && !(isOnThisHost && greeting.name === self.name);
    return self.findsSecret && !hasPeers;
  });
}

/** Whether the operator has said how many servers create the cluster. */
export function hasCount(expect: View['intent']['expect']): boolean {
  return expect !== null && expect !== 'peers';
}

/** The members whose clusters may be this server's. PEERS come before all others. Without PEERS, a
 * cluster in which a running member has this server's name is that of other people. */
function membersHeard(view: View): readonly Heard[] {
  const members = heardBy(view).filter(({ greeting }) => greeting.state === 'member');
  const named = members.filter(({ source }) => source === 'named');
  if (view.hasPeers) return named.length > 0 ? named : members;
  const namesakes = members.filter(({ greeting }) => greeting.name === view.self.name);
  return members.filter((one) => !namesakes.some((own) => canConnect(own.greeting, one.greeting)));
}

/** The servers without a cluster that need a secret, and are in this state. */
function newcomers(view: View, state: Greeting['state']): readonly Heard[] {
  return heardBy(view).filter(({ greeting }) => {
    return greeting.state === state && !greeting.isOpen && greeting.name !== view.self.name;
  });
}

/** The server that comes before this one in starting a cluster alone. A restored cluster comes
 * before an empty one, whatever the names are. */
function aheadOf(view: View, state: 'searching' | 'restored'): Heard | undefined {
  const [restored] = state === 'searching' ? newcomers(view, 'restored') : [];
  return restored ?? newcomers(view, state).find(({ greeting }) => greeting.name < view.self.name);
}

/** The state that a server greets with, unless it waits for its operator. */
export function greetingState(view: View): Greeting['state'] {
  const { intent, self, sightings } = view;
  if (intent.kind === 'alone' || intent.kind === 'leader') return 'searching';
  if (intent.kind === 'restored') return self.isOpen || self.keys[0] ? 'member' : 'restored';
  if (intent.kind !== 'together' || !self.findsSecret) return 'waiting';
  const states = heardBy(view).map(({ greeting }) => greeting.state);
  const areEmpty = states.every((state) => state === 'waiting' || state === 'gathering');
  const haveAllGreeted = seedsIn(sightings).every(({ greeting }) => greeting);
  const hasAllPeers = states.length > 0 && areEmpty && haveAllGreeted;
  return hasCount(intent.expect) || hasAllPeers ? 'gathering' : 'waiting';
}

/** The step that gets a server the secret that it needs; null: there is none to take now. */
function secretStep(view: View): Step | null {
  const { self, hasPeers, keptKeys } = view;
  // Before mDNS has answered, the first of several clusters would look like the only one.
  if (!self.findsSecret || (!hasPeers && view.nowMillis < secondAnswerMillis)) return null;
  const members = membersHeard(view);
  if (members.some(({ greeting }) => canConnect(self, greeting))) return null;
  const [known, ...more] = members.filter((one) => isKept(one, keptKeys));
  if (known !== undefined) {
    const isOnly = hasPeers || more.every((one) => canConnect(known.greeting, one.greeting));
    return isOnly
      ? { kind: 'useSecret', keys: known.greeting.keys }
      : wait('severalSecrets', known);
  }
  const closed = members.find((one) => one.greeting.keys.length > 0 && concerns(one, view));
  if (closed !== undefined) return wait('secret', closed);
  if (members[0] !== undefined) return self.isOpen ? null : wait('openCluster', members[0]);
  const state = greetingState(view);
  if (state === 'gathering') return commonSecretStep(view);
  const isFirst = state === 'restored' && aheadOf(view, state) === undefined;
  return isFirst && view.listenedMillis >= listenMillis ? { kind: 'useSecret', keys: null } : null;
}

/** Gets the servers that create a cluster together one secret. On one machine they need no help. */
function commonSecretStep(view: View): Step | null {
  const { self, intent, keptKeys, seedCount } = view;
  const gathering = newcomers(view, 'gathering');
  // Servers that have begun with different secrets all end with the one whose id is the smallest.
  const kept = gathering.filter((one) => isKept(one, keptKeys));
  const [smallest] = kept.map(({ greeting }) => greeting.keys[0] ?? '').sort();
  if (smallest !== undefined && self.keys.every((id) => smallest < id)) {
    return { kind: 'useSecret', keys: [smallest] };
  }
  const keyed = gathering.find((one) => one.greeting.keys.length > 0 && concerns(one, view));
  if (smallest === undefined && keyed !== undefined) return wait('secret', keyed);
  if (self.isOpen || self.keys.length > 0) return null;
  const peerCount = heardBy(view).length;
  const count = intent.expect === 'srv' ? seedCount : Number(intent.expect) || peerCount + 1;
  const here = gathering.filter(({ isOnThisHost }) => isOnThisHost);
  if (here.length >= Math.max(1, count - 1)) {
    const isFirst = here.every(({ greeting }) => self.name < greeting.name);
    return isFirst ? { kind: 'useSecret', keys: null } : null;
  }
  // Without EXPECT, a peer that is not gathering waits for a cluster that exists elsewhere.
  const isGathered = hasCount(intent.expect) || gathering.length === peerCount;
  return isGathered && view.nowMillis >= gatherMillis ? wait('commonSecret') : null;
}

/** Why a server must not create a cluster although no handshake has shown one; null: it may. */
function objection(view: View): Step | null {
  const { self, intent, sightings } = view;
  const heard = membersHeard(view).find((one) => {
    const isProven = sightings.some(({ isLinked, handshake, cluster }) => {
      return cluster !== undefined || (isLinked && handshake?.name === one.greeting.name);
    });
    const concernsIt = one.source === 'knock' || !self.isOpen;
    return concernsIt && !(isProven && canConnect(self, one.greeting));
  });
  if (heard) return wait(canConnect(self, heard.greeting) ? 'heardOf' : 'otherSecret', heard);
  if (intent.kind === 'together' || self.isOpen) return null;
  const ahead = aheadOf(view, 'searching');
  return ahead === undefined ? null : wait('ahead', ahead);
}

/** A server that needs no secret waits for nobody that mDNS merely announces. */
function concerns({ source }: Sighting, { self }: View): boolean {
  return !self.isOpen || source !== 'network';
}

function isKept({ greeting }: Heard, keptKeys: readonly string[]): boolean {
  return greeting.keys.some((id) => keptKeys.includes(id));
}

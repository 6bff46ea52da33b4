/**
 * Decides what a server without a cluster, which was given no secret, does about the servers that
 * it has heard of: use a secret of its account, make one, ask for one, or wait (docs/adr/0027).
 *
 * Invariants: a server that has heard of a cluster which may be its own creates none. Of servers
 * with different names that have heard each other, at most one creates a cluster. A greeting never
 * lets a server create a cluster that it would not create in silence.
 */

import { canConnect, type Greeting, type Neighbour } from '../../transport/network/greeting.ts';

/** What a server knows while it looks for its secret. */
export interface SecretView {
  /** The state is that of its settings: `searching` if it may create a cluster alone. */
  readonly self: Greeting;
  readonly hasPeers: boolean;
  /** With how many others a `gathering` server creates its cluster. */
  readonly othersNeeded: number;
  /** The servers at the addresses in PEERS or, without PEERS, those that mDNS has found. */
  readonly neighbours: readonly Neighbour[];
  /** The ids of the keys of all secrets that the account keeps. */
  readonly keptKeys: readonly string[];
}

/** What a server does next. Only `free` lets it create a cluster alone. */
export type Verdict =
  | { readonly kind: 'free' }
  /** Use the account's secret that this neighbour has. */
  | { readonly kind: 'use'; readonly neighbour: Neighbour }
  /** Make the secret for the servers of this machine that create a cluster together. */
  | { readonly kind: 'make' }
  /** The operator must give one secret to all servers that create a cluster together. */
  | { readonly kind: 'share' }
  /** The operator must bring this neighbour's secret. */
  | { readonly kind: 'ask'; readonly neighbour: Neighbour }
  /** This neighbour has no secret. */
  | { readonly kind: 'open'; readonly neighbour: Neighbour }
  /** The account has the secrets of several clusters, and the operator must name one. */
  | { readonly kind: 'choose'; readonly neighbour: Neighbour }
  /** This neighbour is about to have a cluster, or has one that this server can join. */
  | { readonly kind: 'wait'; readonly neighbour: Neighbour };

/** Decides what a server does about its secret. */
export function verdictOn(view: SecretView): Verdict {
  const { self, hasPeers, neighbours } = view;
  const taken = hasPeers ? [] : namesakes(view);
  const members = neighbours
    .filter(({ greeting }) => greeting.state === 'member')
    .filter((member) => !taken.some((namesake) => isSameCluster(namesake, member)));
  const others = neighbours.filter(({ greeting }) => {
    return !greeting.isOpen && greeting.name !== self.name;
  });
  const verdict = aboutClusters(view, members) ?? aboutNewcomers(view, others);
  // A server that needs no secret waits for nobody whom its operator has not named.
  const isUnconcerned = self.isOpen && verdict.kind !== 'use' && verdict.kind !== 'choose';
  return isUnconcerned && !(hasPeers && verdict.kind === 'ask') ? { kind: 'free' } : verdict;
}

/** The running members that have this server's name. Their clusters are those of other people. */
function namesakes({ self, neighbours }: SecretView): readonly Neighbour[] {
  return neighbours.filter(({ greeting }) => {
    return greeting.state === 'member' && greeting.name === self.name;
  });
}

/** The ids of a neighbour's keys. */
export function keysOf({ greeting }: Neighbour): readonly string[] {
  return greeting.keys;
}

function aboutClusters(view: SecretView, members: readonly Neighbour[]): Verdict | null {
  const { self, hasPeers } = view;
  const reachable = members.find(({ greeting }) => canConnect(self, greeting));
  if (reachable !== undefined) return { kind: 'wait', neighbour: reachable };
  const [known, ...more] = members.filter((member) => isKept(view, member));
  if (known !== undefined) {
    const isOnly = hasPeers || more.every((member) => isSameCluster(known, member));
    return { kind: isOnly ? 'use' : 'choose', neighbour: known };
  }
  const closed = members.find((member) => keysOf(member).length > 0);
  if (closed !== undefined) return { kind: 'ask', neighbour: closed };
  return members[0] === undefined ? null : { kind: 'open', neighbour: members[0] };
}

function aboutNewcomers(view: SecretView, others: readonly Neighbour[]): Verdict {
  const { self } = view;
  const inState = (state: Greeting['state']) =>
    others.filter(({ greeting }) => greeting.state === state);
  const precedes = ({ greeting }: Neighbour): boolean => greeting.name < self.name;
  if (self.state === 'searching' || self.state === 'restored') {
    // A restored cluster comes before an empty one, whatever the names are.
    const restored = self.state === 'searching' ? inState('restored')[0] : undefined;
    const ahead = restored ?? inState(self.state).find(precedes);
    return ahead === undefined ? { kind: 'free' } : { kind: 'wait', neighbour: ahead };
  }
  return self.state === 'gathering' ? aboutGathering(view, inState('gathering')) : { kind: 'free' };
}

function aboutGathering(view: SecretView, gathering: readonly Neighbour[]): Verdict {
  const { self } = view;
  // Servers that have begun with different secrets all end with the one whose id is the smallest.
  const idOf = (neighbour: Neighbour): string => keysOf(neighbour)[0] ?? '';
  const [smallest] = gathering
    .filter((neighbour) => isKept(view, neighbour))
    .sort((one, other) => (idOf(one) < idOf(other) ? -1 : 1));
  if (smallest !== undefined && !self.keys.includes(idOf(smallest))) {
    const isSmaller = self.keys.every((id) => idOf(smallest) < id);
    if (isSmaller) return { kind: 'use', neighbour: smallest };
  }
  const keyed = gathering.find((neighbour) => keysOf(neighbour).length > 0);
  if (smallest === undefined && keyed !== undefined) return { kind: 'ask', neighbour: keyed };
  if (self.keys.length > 0) return { kind: 'free' };
  const here = gathering.filter(({ isOnThisHost }) => isOnThisHost);
  if (here.length < view.othersNeeded) return { kind: 'share' };
  const ahead = here.find(({ greeting }) => greeting.name < self.name);
  return ahead === undefined ? { kind: 'make' } : { kind: 'wait', neighbour: ahead };
}

function isKept({ keptKeys }: SecretView, neighbour: Neighbour): boolean {
  return keysOf(neighbour).some((id) => keptKeys.includes(id));
}

function isSameCluster({ greeting: one }: Neighbour, { greeting: other }: Neighbour): boolean {
  return canConnect(one, other);
}

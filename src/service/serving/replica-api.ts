/**
 * Implements `ReplicaApi` with the parts of a replica. The member is looked up at each call: there
 * is none until the server is in a cluster, and a snapshot replaces it.
 */

import type { Meters } from '../../core/base/metrics/meters.ts';
import type { Gossip } from '../../core/cluster/gossip/gossip.ts';
import type { Control } from '../../core/cluster/operator/control.ts';
import type { Operator } from '../../core/cluster/operator/operator.ts';
import type { ClusterNode } from '../../core/cluster/wiring/cluster-node.ts';
import type { LeaderTracker } from '../../core/replica/leader-tracker.ts';
import type { Peers } from '../../core/replica/links/peers.ts';
import type { Replica } from '../../core/replica/replica.ts';
import type { Transport } from '../../core/transport/transport.ts';
import type { Machine } from '../state/machine.ts';
import type { CommandOutcome, Outcome, ReplicaApi, ReplicaDetails } from './api.ts';
import { type LocalReadsDeps, localReads } from './reads/local-reads.ts';
import type { ServedReplica } from './served-replica.ts';
import type { ChangeNotifier } from './watches/change-notifier.ts';

export interface ReplicaApiDeps extends LocalReadsDeps {
  readonly node: Pick<
    ClusterNode<Machine>,
    'replica' | 'isEarly' | 'isStopping' | 'served' | 'status' | 'notMember'
  >;
  readonly serving: () => Outcome<ServedReplica>;
  /** Null while this server is in no cluster. */
  readonly served: () => ServedReplica | null;
  /** Whether the data directory belongs to a member. Its replica starts after the ports are
   * open. */
  readonly startsAsMember: boolean;
  readonly peers: Pick<Peers, 'self' | 'addressesOfMembers'>;
  readonly transport: Pick<Transport, 'self' | 'isLinked' | 'roundTripMillis'>;
  readonly gossip: Pick<Gossip, 'suspectedBy' | 'record'>;
  readonly leaders: Pick<LeaderTracker, 'leaderless' | 'longOutages'>;
  readonly changes: ChangeNotifier;
  readonly roster: ReplicaApi['roster'];
  readonly programs: ReplicaApi['programs'];
  readonly operator: Operator;
  readonly control: Pick<Control, 'askMember' | 'memberMethods'>;
  readonly meters?: Meters | undefined;
}

/** Builds the `ReplicaApi` through which the protocol front ends use this server's replica. */
export function replicaApi(deps: ReplicaApiDeps): ReplicaApi {
  const methods = {
    execute: (command, answer) => execute(deps, command, answer),
    operate: (request, answer) => deps.operator.perform(request, answer),
    onMemberRequest: (name, serve) =>
      void deps.control.memberMethods.set(name, (request, answer) => answer(serve(request))),
    askMember: (...args) => deps.control.askMember(...args),
    ...localReads(deps),
    ...subscriptions(deps.changes),
    ...reports(deps),
  } satisfies Partial<ReplicaApi>;
  return Object.assign(new CurrentValues(deps), methods);
}

/** The properties of `ReplicaApi`, which each request reads. Getters in an object literal would be
 * several times slower, because V8 keeps such an object as a dictionary. */
class CurrentValues {
  readonly #deps: ReplicaApiDeps;

  constructor(deps: ReplicaApiDeps) {
    this.#deps = deps;
  }

  get #replica(): Replica<Machine> | null {
    return this.#deps.node.replica;
  }

  get clusterId() {
    return this.#deps.peers.self.clusterId;
  }

  get memberId() {
    return this.#deps.peers.self.memberId;
  }

  get term() {
    return this.#replica?.durableTerm ?? 0;
  }

  get appliedIndex() {
    return this.#replica?.machine.appliedIndex ?? 0;
  }

  get revision() {
    return this.#replica?.machine.revision ?? 0;
  }

  get auth() {
    return this.#replica?.machine.auth ?? null;
  }

  get isAuthDue() {
    return this.#deps.served()?.authUpgrade.isDue === true;
  }

  get znodes() {
    const replica = this.#replica;
    return replica?.stopped === null ? replica.machine.znodes : null;
  }

  get isStateFull() {
    return this.#deps.served()?.isFull === true;
  }

  get isBehindSnapshot() {
    return (this.#replica?.snapshots.receiver.acceptedIndex ?? 0) > this.appliedIndex;
  }

  get isBehindJoin() {
    return this.#replica?.isBehindJoin === true;
  }

  get isApplying() {
    return this.#replica?.isApplying === true;
  }

  get isDrained() {
    const { members = [] } = this.#replica?.core.configuration ?? {};
    return members.some(({ id, drained }) => drained === true && id === this.memberId);
  }

  get isStopping() {
    return this.#deps.node.isStopping;
  }

  get state() {
    return this.#replica?.machine ?? null;
  }

  get longOutages() {
    return this.#deps.leaders.longOutages;
  }

  get isEarly() {
    return this.#deps.node.isEarly;
  }
}

function execute(
  { serving, node, meters }: ReplicaApiDeps,
  command: Uint8Array,
  answer: (outcome: CommandOutcome) => void,
): void {
  const member = serving();
  if (!member.ok) return answer(member);
  node.served();
  member.value.execute(command, (outcome) => {
    if (outcome.ok) meters?.tracer?.replying(outcome.entry.index);
    else if (meters) meters.failedProposals += 1;
    answer(outcome);
    if (outcome.ok) meters?.tracer?.idle();
  });
}

function subscriptions(changes: ChangeNotifier) {
  const { streams } = changes;
  return {
    watches: (listener) => changes.watches(listener),
    onAuthChanged: (changed) => changes.onAuthChanged(changed),
    onAppended: (stream, changed) => streams.onAppended(stream, changed),
    readPrefix: (prefix, position, changed) => streams.readPrefix(prefix, position, changed),
    onDeliverable: (group, wake) => streams.onDeliverable(group, wake),
  } satisfies Partial<ReplicaApi>;
}

function reports(deps: ReplicaApiDeps) {
  const { node, served, peers, transport } = deps;
  return {
    status: () => node.status(),
    roster: deps.roster,
    programs: deps.programs,
    details: () => detailsOf(deps),
    usages: () => served()?.usages() ?? [],
    // A member that starts has not read its users yet. A server that joins again after an eviction
    // has set them aside, but still has metrics of their requests. For both, authentication counts
    // as pending, not as off.
    isAuthPending: () =>
      served()?.pendingAuth.isPending ??
      (deps.startsAsMember || peers.self.formerClusterId !== undefined),
    hasVersion: (version) => node.replica?.versions.isActive(version) === true,
    awaitsVersion: (version) => node.replica?.versions.isNear(version) === true,
    leaderless: () => deps.leaders.leaderless(),
    noLeader: () => node.replica?.links.noLeader() ?? node.notMember(),
    serverHello: () => {
      const { name: server, clusterName: cluster, clusterId } = peers.self;
      const replaces = node.replica?.core.status().configuration.replaces ?? [];
      return { server, cluster, clusterId, replaces };
    },
    otherAddresses: () =>
      peers
        .addressesOfMembers()
        .flatMap(({ peerId, addresses }) => (peerId === transport.self ? [] : addresses)),
  } satisfies Partial<ReplicaApi>;
}

function detailsOf({ node, gossip, transport, changes }: ReplicaApiDeps): ReplicaDetails {
  const diskOf = (peerId: string): number | null => gossip.record(peerId)?.diskPercent ?? null;
  const peers = (node.replica?.core.status().configuration.members ?? [])
    .filter(({ peerId }) => peerId !== transport.self)
    .map(({ id, name, peerId }) => ({
      memberId: id,
      name,
      roundTripMillis: transport.isLinked(peerId) ? transport.roundTripMillis(peerId) : null,
      suspectedBy: gossip.suspectedBy(peerId),
      diskPercent: diskOf(peerId),
    }));
  const machine = node.replica?.machine;
  const [keys, streams] = [machine?.keyCount ?? 0, machine?.streams.size ?? 0];
  return { keys, streams, watches: changes.watchCount, diskPercent: diskOf(transport.self), peers };
}

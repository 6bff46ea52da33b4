/**
 * The control channel between servers. The channel brings join requests and operators' requests to
 * the leader and returns the answers, asks members about themselves, exchanges addresses, and
 * notifies removed servers. These messages are rare. Only a change of leader causes a retry.
 */

import type { Clock } from '../../base/clock.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import type { Outcome } from '../../base/outcome.ts';
import { givenUpError } from '../../machine/cluster-stage.ts';
import type { Tombstone } from '../../machine/core-rows.ts';
import { type Index, type MemberId, noMember } from '../../raft/types.ts';
import type { Refs } from '../../replica/consensus/driver.ts';
import type { Peers } from '../../replica/links/peers.ts';
import type { AskMember } from '../../replica/part-deps.ts';
import { stopping } from '../../replica/replica-ports.ts';
import {
  controlForRemote,
  decodeControl,
  encodeControl,
  responseBytesMax,
} from '../../transport/messages/control-codec.ts';
import * as operatorCodec from '../../transport/messages/operator-codec.ts';
import type {
  BootstrapMessage,
  ControlMessage,
  DiscoveryReply,
} from '../../transport/messages/peer-messages.ts';
import type { PeerId, Transport } from '../../transport/transport.ts';
import type { LeaderMethod, OperatorAnswer, OperatorRequest } from '../../wire/operator-methods.ts';
import { membersMeantBy } from '../../wire/status/member-reference.ts';
import type { ClusterReplica } from '../membership/membership-runner.ts';
import { type StopVerdict, stopVerdicts } from '../membership/planner/requests.ts';
import { ControlRequests, type ControlResponse } from './control-requests.ts';
import { executeAsLeader } from './leader-operations.ts';

/** How long the leader may take to answer a forwarded request, milliseconds. */
const answerMillisMax = 22_000;

/** How long a member may take to answer a request about itself, such as for its load,
 * milliseconds. */
const memberMillisMax = 2000;

/** How long a request waits for a leader, and how often it checks for one, milliseconds. */
const leaderMillisMax = 3000;
const leaderPollMillis = 50;

/** The question of a stopping member to the leader. It is one byte: for how many tenths of a second
 * the member has been stopping. The answer is one byte too: a position in `stopVerdicts`. */
const stopMethod = 'stop';

export interface ControlDeps {
  readonly clock: Clock;
  readonly transport: Transport;
  readonly peers: Peers;
  readonly refs: Refs;
  /** Returns this server's member; null while the server is in no cluster. */
  readonly replica: () => ClusterReplica | null;
  /** Receives messages between bootstrap members. */
  readonly bootstrap: (peer: PeerId, message: BootstrapMessage) => void;
  /** Answers the discovery query of a server that looks for a cluster. `seeds` are that server's
   * PEERS. */
  readonly answerDiscovery: (
    peer: PeerId,
    seeds: readonly string[],
  ) => Promise<DiscoveryReply['answer']>;
  /** Called when another member reports that log entry `index` has removed this server. */
  readonly removed: (index: Index, mayRejoin: boolean) => void;
  /** Why a new server with these addresses may not join; null: it may. Asked when this server's
   * state is current. @default every server that has a link may join */
  readonly validateNewcomer?: (addresses: readonly string[]) => ErrorInfo | null;
}

type MemberMethod = (request: Uint8Array, answer: (of: Uint8Array) => void, from: MemberId) => void;

type JoinRequest = Extract<ControlMessage, { type: 'join' }>;
type MemberRequest = Extract<ControlMessage, { type: 'memberRequest' }>;
type LeaderRequest = Extract<ControlMessage, { type: 'leaderRequest' }>;
type Removed = Extract<ControlMessage, { type: 'removed' }>;

/** Sends and handles a server's control messages: joins, operators' requests, addresses and
 * removals. */
export class Control {
  readonly requests: ControlRequests;
  /** The handlers of requests that other members send to this server about itself, by name
   * (`ReplicaApi.onMemberRequest`). */
  readonly memberMethods = new Map<string, MemberMethod>();
  readonly #deps: ControlDeps;
  /** Answers with success each open request that asks for the removal of this server. */
  readonly #ownRemovals = new Set<() => void>();
  #stopped = false;

  constructor(deps: ControlDeps) {
    this.#deps = deps;
    this.requests = new ControlRequests(deps.clock, deps.refs, (...args) => this.send(...args));
    this.memberMethods.set(stopMethod, ([tenths = 0], answer, from) => {
      const replica = deps.replica();
      const membership = replica?.stopped === null ? replica.membership : undefined;
      const verdict = membership?.askToExit(from, tenths * 100) ?? 'wait';
      answer(Uint8Array.of(stopVerdicts.indexOf(verdict)));
    });
  }

  send(peer: PeerId, message: ControlMessage): boolean {
    const reported = this.#deps.peers.isOnThisHost(peer) ? message : controlForRemote(message);
    return this.#deps.transport.send(peer, 'control', [encodeControl(reported)]);
  }

  stop(): void {
    this.#stopped = true;
    this.requests.stop();
  }

  // ---- the transport's events ----

  linkUp(peer: PeerId): void {
    if (this.#deps.replica() === null || this.#isReportedRemoved(peer)) return;
    this.send(peer, { type: 'peers', peers: this.#deps.peers.addressesOfMembers() });
  }

  /**
   * Tells a peer that has repeated its handshake if it was removed. A linked peer repeats its
   * handshake when it has become a member. It may have been removed since, and nobody else would
   * tell it.
   */
  handshakeRepeated(peer: PeerId): void {
    this.#isReportedRemoved(peer);
  }

  linkDown(peer: PeerId): void {
    this.requests.linkDown(peer);
  }

  /** Handles a frame of the control channel. @throws WireError for bytes that are no message. */
  frame(peer: PeerId, frame: Uint8Array): void {
    const decoded = decodeControl(frame);
    const message = this.#deps.peers.isOnThisHost(peer) ? decoded : controlForRemote(decoded);
    switch (message.type) {
      case 'join':
      case 'leaderRequest':
        return this.#query(peer, message);
      case 'discoveryQuery':
        return void this.#deps.answerDiscovery(peer, message.seeds).then((answer) => {
          this.send(peer, { type: 'discoveryReply', ref: message.ref, answer });
        });
      case 'memberRequest':
        return this.#answerMember(peer, message);
      case 'response':
      case 'discoveryReply':
      case 'joined':
      case 'rejected':
        return this.requests.answered(peer, message);
      case 'peers':
        return this.#deps.peers.learn(message.peers);
      case 'sighting':
      case 'bootstrapOffer':
      case 'bootstrapRejected':
        return this.#deps.bootstrap(peer, message);
      case 'removed':
        return this.#reportedRemoved(peer, message);
    }
  }

  /** Answers a join request or a forwarded operator's request. Both are rejected while this server
   * is in no cluster. */
  #query(peer: PeerId, message: JoinRequest | LeaderRequest): void {
    const { ref } = message;
    const replica = this.#deps.replica();
    if (replica === null) this.send(peer, { type: 'rejected', ref, error: notMember });
    else if (message.type === 'join') this.#vet(replica, peer, message);
    else this.#answerAsLeader(replica, peer, message);
  }

  /** Notifies the servers that the committed configuration at this log index has removed. */
  configured(index: Index): void {
    for (const tombstone of this.#tombstones()) {
      if (tombstone.removedAtIndex === index) this.#reportRemoved(tombstone);
    }
  }

  // ---- operators' requests ----

  /** Executes an operator's request, here or through the leader. If the leader transfers its
   * leadership instead, the request is repeated at the next leader. */
  administer<Method extends LeaderMethod>(
    request: OperatorRequest<Method>,
    reply: OperatorAnswer<Method>,
  ): void {
    const { clock } = this.#deps;
    const isOwn = this.#removesSelf(request as OperatorRequest);
    const answer = (
      isOwn ? this.#untilRemoved(reply as OperatorAnswer<'leave'>) : reply
    ) as typeof reply;
    const endAt = clock.monotonicMillis() + answerMillisMax;
    const attempt = (giveUpAt: number, end: typeof answer): void =>
      this.#administerBy(request, giveUpAt, (outcome) => {
        if (outcome.ok || outcome.error.code !== 'NOT_LEADER') return end(outcome);
        const later: typeof answer = (last) => answer(afterHandOver(request.type, last));
        const now = clock.monotonicMillis();
        if (now >= endAt) return later(outcome);
        clock.after(leaderPollMillis, () => attempt(now + leaderMillisMax, later));
      });
    attempt(clock.monotonicMillis() + leaderMillisMax, answer);
  }

  /** Called when this server has been removed. The server stops now, perhaps before the leader's
   * answer comes, and a client that asked for the removal may reach no other server. */
  removed(): void {
    for (const succeed of [...this.#ownRemovals]) succeed();
  }

  #removesSelf(request: OperatorRequest): boolean {
    if (request.type !== 'leave' && request.type !== 'removeMember') return false;
    const replica = this.#deps.replica();
    const meant = membersMeantBy(request.name, replica?.core.status().configuration.members ?? []);
    return !('code' in meant) && meant.length === 1 && meant[0]?.id === replica?.identity.memberId;
  }

  /** Returns an answer that is passed on only if `removed` has not answered before. */
  #untilRemoved(answer: OperatorAnswer<'leave'>): OperatorAnswer<'leave'> {
    const message = `${this.#deps.peers.self.name} is not a member any more`;
    const once: typeof answer = (outcome) => {
      if (this.#ownRemovals.delete(succeed)) answer(outcome);
    };
    const succeed = (): void => once({ ok: true, value: { message } });
    this.#ownRemovals.add(succeed);
    return once;
  }

  /** Waits for a leader until `giveUpAt` (monotonic milliseconds), and has the leader execute the
   * request. */
  #administerBy<Method extends LeaderMethod>(
    request: OperatorRequest<Method>,
    giveUpAt: number,
    answer: OperatorAnswer<Method>,
  ): void {
    if (this.#stopped) return answer({ ok: false, error: stopping });
    const replica = this.#deps.replica();
    if (replica === null) return answer({ ok: false, error: notMember });
    const { role, leader } = replica.core.status();
    if (role === 'leader') return executeAsLeader(replica, request, answer);
    const peer = leader === noMember ? undefined : this.#deps.peers.peerOf(leader);
    if (peer !== undefined && this.#forward(peer, request, answer)) return;
    if (this.#deps.clock.monotonicMillis() >= giveUpAt) {
      return answer({ ok: false, error: replica.links.noLeader() });
    }
    this.#deps.clock.after(leaderPollMillis, () => this.#administerBy(request, giveUpAt, answer));
  }

  /** Sends an operator's request to the leader; returns false if the request could not be sent. */
  #forward<Method extends LeaderMethod>(
    peer: PeerId,
    asked: OperatorRequest<Method>,
    answer: OperatorAnswer<Method>,
  ): boolean {
    const [method, request] = [asked.type as Method, operatorCodec.encodeRequest(asked)];
    const message = (ref: number) => ({ type: 'leaderRequest', ref, method, request }) as const;
    return this.#ask(peer, message, (result) => {
      if (result.type === 'rejected') return answer({ ok: false, error: result.error });
      const value =
        result.type === 'response' ? operatorCodec.decodeResponse(method, result.response) : null;
      answer(value === null ? { ok: false, error: unexpectedAnswer } : { ok: true, value });
    });
  }

  #answerAsLeader(
    replica: ClusterReplica,
    peer: PeerId,
    { ref, method, request }: LeaderRequest,
  ): void {
    const reject = this.#rejecter(peer, ref);
    // Forwarded requests are taken only from servers of this cluster. The sender's idea of the
    // leader may be outdated.
    if (this.#deps.peers.peerHandshake(peer)?.clusterId !== replica.identity.clusterId) return;
    if (replica.core.status().role !== 'leader') return reject(notLeader);
    executeAsLeader(replica, operatorCodec.decodeRequest(method, request), (outcome) => {
      if (!outcome.ok) return reject(outcome.error);
      const response = operatorCodec.encodeResponse(method, outcome.value);
      if (response.length > responseBytesMax) return reject(tooLarge);
      this.send(peer, { type: 'response', ref, response });
    });
  }

  // ---- requests that each member answers for itself ----

  /** Sends a request to another member, which answers for itself. */
  askMember(...[member, name, request, answer]: Parameters<AskMember>): void {
    const fail = (error: ErrorInfo): void => answer({ ok: false, error });
    const peer = this.#deps.peers.peerOf(member);
    if (peer === undefined || this.#stopped) return fail(noLink);
    const message = (ref: number) => ({ type: 'memberRequest', ref, name, request }) as const;
    const isSent = this.requests.ask(peer, message, memberMillisMax, (result) => {
      if (result.type === 'response') answer({ ok: true, value: result.response });
      else if (result.type === 'rejected') fail(result.error);
      else fail(result.type === 'timeout' ? silent : noLink);
    });
    if (!isSent) fail(noLink);
  }

  /** Asks the leader whether this stopping server may exit (`MembershipRunner.askToExit`). After
   * a failure the server waits. */
  askToStop(leader: MemberId, waitedMillis: number, answer: (verdict: StopVerdict) => void): void {
    const tenths = Uint8Array.of(Math.min(255, waitedMillis / 100));
    this.askMember(leader, stopMethod, tenths, (outcome) => {
      answer((outcome.ok && stopVerdicts[outcome.value[0] ?? 0]) || 'wait');
    });
  }

  /** Answers a peer's request about this server, but only if the peer is a member. Other servers
   * have links too, and must learn nothing about the clients. */
  #answerMember(peer: PeerId, { ref, name, request }: MemberRequest): void {
    const members = this.#deps.replica()?.core.configuration.members ?? [];
    const asker = members.find(({ peerId }) => peerId === peer);
    const serve = this.memberMethods.get(name);
    if (serve !== undefined && asker !== undefined) {
      serve(request, (response) => this.send(peer, { type: 'response', ref, response }), asker.id);
    } else this.send(peer, { type: 'rejected', ref, error: notServed });
  }

  // ---- joining ----

  /** Checks a newcomer at the server that it has asked, because the leader may have no link to it.
   * A server that was in this cluster, or was restored with it, is no newcomer: it has the data. */
  #vet(replica: ClusterReplica, peer: PeerId, request: JoinRequest): void {
    const { peers, validateNewcomer } = this.#deps;
    if (validateNewcomer === undefined) return this.#join(replica, peer, request);
    replica.reads.barrier((failure) => {
      const { addresses = [], formerClusterId } = peers.peerHandshake(peer) ?? {};
      const isMember = replica.core.configuration.members.some(({ peerId }) => peerId === peer);
      const isKnown = isMember || formerClusterId === replica.identity.clusterId;
      const error = failure ?? (isKnown ? null : validateNewcomer(addresses));
      if (error === null) this.#join(replica, peer, request);
      else this.#rejecter(peer, request.ref)(error);
    });
  }

  #join(replica: ClusterReplica, peer: PeerId, request: JoinRequest): void {
    const { ref } = request;
    const reject = this.#rejecter(peer, ref);
    const { role, leader } = replica.core.status();
    if (role === 'leader') return this.#admit(replica, peer, request);
    const leaderPeer = leader === noMember ? undefined : this.#deps.peers.peerOf(leader);
    if (leaderPeer === undefined || leaderPeer === peer) return reject(replica.links.noLeader());
    const passed = this.#ask(
      leaderPeer,
      (own) => ({ ...request, ref: own }),
      (message) => this.send(peer, { ...message, ref }),
    );
    if (!passed) reject(replica.links.noLeader());
  }

  #admit(replica: ClusterReplica, peer: PeerId, request: JoinRequest): void {
    const { ref, member: joiningServer, machineVersion } = request;
    const peerHandshake = this.#deps.peers.peerHandshake(peer);
    // A join request must come from the new server itself, or through a member of this cluster.
    const trusted =
      peer === joiningServer.peerId || peerHandshake?.clusterId === replica.identity.clusterId;
    if (!trusted) return;
    const reject = this.#rejecter(peer, ref);
    const problem = replica.versions.validateJoiningServer(machineVersion);
    if (problem !== null) return reject(problem);
    replica.membership.join(joiningServer, (outcome) => {
      if (!outcome.ok) return reject(outcome.error);
      // This is checked after the admission is applied, because the command `giveUp` may be just
      // before the admission in the log. The new server would otherwise become a member of a
      // cluster whose leader deletes its log.
      if (replica.machine.stage === 'givenUp') return reject(givenUpError);
      this.send(peer, {
        type: 'joined',
        ref,
        clusterId: replica.identity.clusterId,
        memberId: outcome.value,
        base: replica.origin,
        lastIndex: replica.core.status().lastIndex,
        peers: this.#deps.peers.addressesOfMembers(),
      });
    });
  }

  // ---- requests and answers ----

  /** Returns a function that answers a peer's request with an error. */
  #rejecter(peer: PeerId, ref: number): (error: ErrorInfo) => void {
    return (error) => void this.send(peer, { type: 'rejected', ref, error });
  }

  /** Sends a request to the leader, and turns a lost link or a timeout into a rejection. Returns
   * false if the request could not be sent. Otherwise `end` is called once. */
  #ask(
    peer: PeerId,
    message: (ref: number) => ControlMessage,
    end: (response: ControlResponse) => void,
  ): boolean {
    return this.requests.ask(peer, message, answerMillisMax, (result) => {
      if ('ref' in result) end(result);
      else end({ type: 'rejected', ref: 0, error: failures[result.type] });
    });
  }

  // ---- removal ----

  #tombstones(): readonly Tombstone[] {
    return this.#deps.replica()?.machine.members.tombstones ?? [];
  }

  /** Tells a peer that it was removed, if its handshake has the id of a removed member. Returns
   * whether the peer was told. */
  #isReportedRemoved(peer: PeerId): boolean {
    const memberId = this.#deps.peers.peerHandshake(peer)?.memberId ?? noMember;
    const tombstone = this.#tombstones().find(({ id }) => id === memberId);
    if (tombstone?.peerId !== peer) return false;
    this.#reportRemoved(tombstone);
    return true;
  }

  #reportRemoved({ peerId, id: memberId, removedAtIndex: index, mayRejoin }: Tombstone): void {
    this.send(peerId, { type: 'removed', memberId, index, mayRejoin });
  }

  #reportedRemoved(peer: PeerId, { memberId, index, mayRejoin }: Removed): void {
    const replica = this.#deps.replica();
    if (replica?.identity.memberId !== memberId) return;
    const { identity, core } = replica;
    const { configuration, configurationIndex } = core.status();
    // Trust only members of the cluster, and only removals after this server's admission.
    const known = configuration.members.some(({ peerId }) => peerId === peer);
    const younger = (this.#deps.peers.peerHandshake(peer)?.memberId ?? 0) > memberId;
    // A server that was removed before its log reached its own admission knows no members yet. So
    // such a server trusts all servers of its cluster.
    const isJoiningServer = configurationIndex < identity.joinIndex;
    const ofCluster = this.#deps.peers.peerHandshake(peer)?.clusterId === identity.clusterId;
    const isTrusted = known || younger || (isJoiningServer && ofCluster);
    if (isTrusted && index >= identity.joinIndex) this.#deps.removed(index, mayRejoin);
  }
}

const notMember: ErrorInfo = {
  code: 'NOT_MEMBER',
  message: 'this server has not joined a cluster yet',
  retryAfterMillis: 500,
};

const notLeader: ErrorInfo = { code: 'NOT_LEADER', message: 'ask the leader again' };

const tooLarge: ErrorInfo = {
  code: 'TOO_LARGE',
  message: 'the answer does not fit a message between servers: ask the leader itself',
};

const noLink: ErrorInfo = { code: 'DISCONNECTED', message: 'there is no connection to it' };

const silent: ErrorInfo = { code: 'TIMEOUT', message: `no answer in ${memberMillisMax} ms` };

const notServed: ErrorInfo = {
  code: 'NOT_MEMBER',
  message: 'it is starting, or does not know this server as a member yet',
};

const tooSlow: ErrorInfo = {
  code: 'TIMEOUT',
  message:
    `no answer from the leader in ${answerMillisMax} ms, but the change may still be ` +
    'made: see "quorate members"',
};

const unexpectedAnswer: ErrorInfo = {
  code: 'BAD_REQUEST',
  message: 'the leader sent an unexpected answer',
};

const disconnected: ErrorInfo = {
  code: 'DISCONNECTED',
  message:
    'the connection to the leader was lost, but the change may still be made: see ' +
    '"quorate members"',
};

/** The error for each way in which a request to the leader can fail. */
const failures = { disconnected, timeout: tooSlow, stopped: disconnected };

/**
 * Adjusts the outcome of a request that was repeated after a change of leader. The former leader
 * may have committed some steps of the request, so an error that says that nothing was done
 * becomes a timeout.
 */
function afterHandOver<T>(method: LeaderMethod, outcome: Outcome<T>): Outcome<T> {
  const hasSteps = method === 'drain' || method === 'leave' || method === 'removeMember';
  if (outcome.ok || !hasSteps) return outcome;
  const { code, message } = outcome.error;
  if (code !== 'NO_LEADER' && code !== 'NOT_LEADER' && code !== 'STOPPING') return outcome;
  const error = {
    code: 'TIMEOUT',
    message: `the change may still take effect (${message})`,
  } as const;
  return { ok: false, error };
}

/**
 * The control channel between servers. It brings join requests and operators' requests to the
 * leader and returns the answers, asks members about themselves, exchanges addresses, and notifies
 * removed servers. These messages are rare. Only a change of leader causes a retry.
 */

import type { Clock } from '../base/clock.js';
import type { ErrorInfo } from '../base/errors.js';
import { membersMeantBy } from '../base/member-reference.js';
import { givenUpError } from '../machine/cluster/lifecycle.js';
import type { Tombstone } from '../machine/snapshot/state-rows.js';
import type { PlanReport } from '../membership/planner/report.js';
import type { PeerId, Transport } from '../network/transport.js';
import { type Configuration, type Index, type MemberId, noMember } from '../raft/types.js';
import type { OperatorReply, OperatorRequest } from '../wire/client/client-messages.js';
import { controlForRemote } from '../wire/client/remote-view.js';
import { decodeControl, encodeControl } from '../wire/peer/control-codec.js';
import type {
  BootstrapMessage,
  ControlMessage,
  DiscoveryReply,
} from '../wire/peer/peer-messages.js';
import type { Outcome, ReplicaApi } from './api.js';
import type { Refs } from './consensus/driver.js';
import { ControlRequests } from './control-requests.js';
import { type Member, stopping } from './member.js';
import { leadsNow } from './membership/leader-transfer.js';
import type { Peers } from './peers.js';

/** How long the leader may take to answer a forwarded request, milliseconds. */
const answerMillisMax = 22_000;

/** How long a member may take to answer for itself, milliseconds. */
const memberMillisMax = 2000;

/** How long a request waits for a leader, and how often it checks for one, milliseconds. */
const leaderMillisMax = 3000;
const leaderLookMillis = 50;

/** An operator's request that only the leader can answer. */
type AdminRequest = Exclude<OperatorRequest, { type: 'history' | 'policy' | 'setPolicy' }>;

type Answer = (outcome: Outcome<OperatorReply>) => void;

/** The answer to an operator's request or a join request. */
type FinalMessage = Extract<
  ControlMessage,
  { type: 'joined' | 'done' | 'planned' | 'explained' | 'rejected' }
>;

export interface ControlDeps {
  /** See `UnusedCluster.isAboutToGiveUp`. */
  readonly isAboutToGiveUp: () => boolean;
  readonly clock: Clock;
  readonly transport: Transport;
  readonly peers: Peers;
  readonly refs: Refs;
  /** Null while this server is in no cluster. */
  readonly member: () => Member | null;
  /** Receives messages between bootstrap members. */
  readonly bootstrap: (peer: PeerId, message: BootstrapMessage) => void;
  /** The answer for a server that looks for a cluster, and has these PEERS. */
  readonly answerDiscovery: (
    peer: PeerId,
    seeds: readonly string[],
  ) => Promise<DiscoveryReply['answer']>;
  /** Another member reports that this server was removed by entry `index`. */
  readonly removed: (index: Index, mayRejoin: boolean) => void;
}

const lookingForOthers: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'this server is about to give up its unused cluster for another one: ask again shortly',
};

type JoinRequest = Extract<ControlMessage, { type: 'join' }>;
type MemberRequest = Extract<ControlMessage, { type: 'memberRequest' }>;
type Removed = Extract<ControlMessage, { type: 'removed' }>;

/** Requests that only a member can answer. */
type Query = Extract<ControlMessage, { type: AdminRequest['type'] | 'join' }>;

/** The control messages of one server. */
export class Control {
  readonly requests: ControlRequests;
  /** See `ReplicaApi.onMemberRequest`. */
  readonly memberMethods = new Map<string, (request: Uint8Array) => Uint8Array>();
  readonly #deps: ControlDeps;
  #stopped = false;

  constructor(deps: ControlDeps) {
    this.#deps = deps;
    this.requests = new ControlRequests(deps.clock, deps.refs, (...args) => this.send(...args));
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
    if (this.#deps.member() === null || this.#isReportedRemoved(peer)) return;
    this.send(peer, { type: 'peers', peers: this.#deps.peers.addressesOfMembers() });
  }

  /** A linked peer repeats its handshake when it has become a member. It may have been removed
   * since, and nobody else would tell it. */
  handshakeRepeated(peer: PeerId): void {
    this.#isReportedRemoved(peer);
  }

  linkDown(peer: PeerId): void {
    this.requests.linkDown(peer);
  }

  /** Takes a frame. @throws WireError for bytes that are no message. */
  frame(peer: PeerId, frame: Uint8Array): void {
    const said = decodeControl(frame);
    const message = this.#deps.peers.isOnThisHost(peer) ? said : controlForRemote(said);
    switch (message.type) {
      case 'join':
      case 'transferLeader':
      case 'removeMember':
      case 'leave':
      case 'drain':
      case 'undrain':
      case 'canStop':
      case 'plan':
      case 'why':
        return this.#query(peer, message);
      case 'discoveryQuery':
        return void this.#deps.answerDiscovery(peer, message.seeds).then((answer) => {
          this.send(peer, { type: 'discoveryReply', ref: message.ref, answer });
        });
      case 'memberRequest':
        return this.#answerMember(peer, message);
      case 'memberResponse':
      case 'discoveryReply':
      case 'joined':
      case 'done':
      case 'planned':
      case 'explained':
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

  /** Answers a request that needs a member. */
  #query(peer: PeerId, message: Query): void {
    const { ref } = message;
    const member = this.#deps.member();
    if (member === null) this.send(peer, { type: 'rejected', ref, error: notMember });
    else if (message.type === 'join') this.#join(member, peer, message);
    else this.#requested(member, peer, message);
  }

  /** A configuration is committed: notifies the servers that it removed. */
  configured(index: Index): void {
    for (const tombstone of this.#tombstones()) {
      if (tombstone.removedAtIndex === index) this.#reportRemoved(tombstone);
    }
  }

  // ---- operators' requests ----

  /** Executes a request, here or through the leader. */
  administer(request: AdminRequest, answer: Answer): void {
    const now = this.#deps.clock.monotonicMillis();
    const giveUpAt = now + leaderMillisMax;
    this.#administerBy(
      request,
      giveUpAt,
      this.#orNextLeader(request, now + answerMillisMax, answer),
    );
  }

  /** Repeats a request at the next leader if this one transfers leadership instead. */
  #orNextLeader(request: AdminRequest, endAt: number, answer: Answer): Answer {
    return (outcome) => {
      const now = this.#deps.clock.monotonicMillis();
      const hasMoved = !outcome.ok && outcome.error.code === 'NOT_LEADER';
      if (!hasMoved) return answer(outcome);
      const later: Answer = (last) => answer(afterHandOver(request, last));
      if (now >= endAt) return later(outcome);
      const giveUpAt = now + leaderMillisMax;
      this.#deps.clock.after(leaderLookMillis, () =>
        this.#administerBy(request, giveUpAt, this.#orNextLeader(request, endAt, later)),
      );
    };
  }

  #administerBy(request: AdminRequest, giveUpAt: number, answer: Answer): void {
    if (this.#stopped) return answer({ ok: false, error: stopping });
    const member = this.#deps.member();
    if (member === null) return answer({ ok: false, error: notMember });
    const { role, leader } = member.core.status();
    if (role === 'leader') return this.#carryOut(member, request, answer);
    const peer = leader === noMember ? undefined : this.#deps.peers.peerOf(leader);
    if (peer !== undefined && this.#pass(peer, request, answer)) return;
    if (this.#deps.clock.monotonicMillis() >= giveUpAt) {
      return answer({ ok: false, error: member.links.noLeader() });
    }
    this.#deps.clock.after(leaderLookMillis, () => this.#administerBy(request, giveUpAt, answer));
  }

  #pass(peer: PeerId, request: AdminRequest, answer: Answer): boolean {
    return this.#ask(
      peer,
      (ref) => ({ ...request, ref }),
      (message) => {
        if (message.type === 'rejected') answer({ ok: false, error: message.error });
        else if (message.type === 'joined') answer({ ok: false, error: strange });
        else answer({ ok: true, value: replyOf(message) });
      },
    );
  }

  #carryOut({ core, membership }: Member, request: AdminRequest, answer: Answer): void {
    switch (request.type) {
      case 'plan':
        return answer({
          ok: true,
          value: { type: 'plan', plan: { ...membership.explain(), lags: lagsOf(core) } },
        });
      case 'why':
        return answer({ ok: true, value: { type: 'why', why: membership.why(request.name) } });
      case 'transferLeader':
        return this.#transfer({ core, membership }, request.to, doneWith(answer));
      case 'canStop': {
        const found = request.names.map((name) => findMember(core.status().configuration, name));
        const error = found.find((member) => typeof member !== 'number');
        if (error !== undefined) return answer({ ok: false, error });
        return doneWith(answer)(membership.canStop(found as MemberId[], request.zone));
      }
      default: {
        const member = findMember(core.status().configuration, request.name);
        if (typeof member !== 'number') return answer({ ok: false, error: member });
        if (request.type !== 'removeMember') membership[request.type](member, doneWith(answer));
        else membership.remove(member, request.force, doneWith(answer));
      }
    }
  }

  #transfer(
    { core, membership }: Pick<Member, 'core' | 'membership'>,
    to: string,
    answer: (outcome: Outcome<string>) => void,
  ): void {
    if (to === '') return membership.transfer(noMember, answer);
    const { leader, term, configuration } = core.status();
    const member = findMember(configuration, to);
    if (typeof member !== 'number') return answer({ ok: false, error: member });
    const name = membership.nameOf(member);
    // The client may have switched to the new leader before it got its answer, and asks again.
    if (member === leader) return answer({ ok: true, value: leadsNow(name, term) });
    const obstacle = membership.whyNotLeader(member);
    if (obstacle !== null) {
      const message = `${name} ${obstacle}, so it cannot lead; see "quorate members"`;
      return answer({ ok: false, error: { code: 'CHANGE_REFUSED', message } });
    }
    membership.transfer(member, answer);
  }

  #requested(member: Member, peer: PeerId, message: AdminRequest & { readonly ref: number }): void {
    const { ref } = message;
    const answer: Answer = (outcome) => {
      if (outcome.ok) this.send(peer, messageOf(outcome.value, ref));
      else this.send(peer, { type: 'rejected', ref, error: outcome.error });
    };
    // Only servers of this cluster forward requests, each to the leader that it knows.
    if (this.#deps.peers.peerHandshake(peer)?.clusterId !== member.identity.clusterId) return;
    if (member.core.status().role !== 'leader') {
      return answer({
        ok: false,
        error: { code: 'NOT_LEADER', message: 'ask the leader again' },
      });
    }
    this.#carryOut(member, message, answer);
  }

  // ---- requests that each member answers for itself ----

  /** See `ReplicaApi.askMember`. */
  askMember(...[member, name, request, answer]: Parameters<ReplicaApi['askMember']>): void {
    const fail = (error: ErrorInfo): void => answer({ ok: false, error });
    const peer = this.#deps.peers.peerOf(member);
    if (peer === undefined || this.#stopped) return fail(noLink);
    const message = (ref: number) => ({ type: 'memberRequest', ref, name, request }) as const;
    const isSent = this.requests.ask(peer, message, memberMillisMax, (result) => {
      if (result.type === 'memberResponse') answer({ ok: true, value: result.response });
      else if (result.type === 'rejected') fail(result.error);
      else fail(result.type === 'timeout' ? silent : noLink);
    });
    if (!isSent) fail(noLink);
  }

  /** Servers that are no members have links too, and must learn nothing of the clients. */
  #answerMember(peer: PeerId, { ref, name, request }: MemberRequest): void {
    const members = this.#deps.member()?.core.configuration.members ?? [];
    const serve = this.memberMethods.get(name);
    if (serve !== undefined && members.some(({ peerId }) => peerId === peer)) {
      this.send(peer, { type: 'memberResponse', ref, response: serve(request) });
    } else this.send(peer, { type: 'rejected', ref, error: notServed });
  }

  // ---- joining ----

  #join(member: Member, peer: PeerId, request: JoinRequest): void {
    const { ref } = request;
    const reject = (error: ErrorInfo): void => {
      this.send(peer, { type: 'rejected', ref, error });
    };
    const { role, leader } = member.core.status();
    if (role === 'leader') return this.#admit(member, peer, request);
    const leaderPeer = leader === noMember ? undefined : this.#deps.peers.peerOf(leader);
    if (leaderPeer === undefined || leaderPeer === peer) return reject(member.links.noLeader());
    const passed = this.#ask(
      leaderPeer,
      (own) => ({ ...request, ref: own }),
      (message) => this.send(peer, { ...message, ref }),
    );
    if (!passed) reject(member.links.noLeader());
  }

  #admit(member: Member, peer: PeerId, request: JoinRequest): void {
    const { ref, member: joiningServer, machineVersion } = request;
    const peerHandshake = this.#deps.peers.peerHandshake(peer);
    // A join request comes from the new server itself, or through a member of this cluster.
    const trusted =
      peer === joiningServer.peerId || peerHandshake?.clusterId === member.identity.clusterId;
    if (!trusted) return;
    const reject = (error: ErrorInfo): void => {
      this.send(peer, { type: 'rejected', ref, error });
    };
    if (this.#deps.isAboutToGiveUp()) return reject(lookingForOthers);
    const problem = member.versions.validateJoiningServer(machineVersion);
    if (problem !== null) return reject(problem);
    member.membership.join(joiningServer, (outcome) => {
      if (!outcome.ok) return reject(outcome.error);
      // Checked after the admission is applied, because `giveUp` may have been just before it in
      // the log. The new server would become a member of a cluster whose leader deletes its log.
      if (member.machine.stage === 'givenUp') return reject(givenUpError);
      this.send(peer, {
        type: 'joined',
        ref,
        clusterId: member.identity.clusterId,
        memberId: outcome.value,
        base: member.origin,
        lastIndex: member.core.status().lastIndex,
        peers: this.#deps.peers.addressesOfMembers(),
      });
    });
  }

  // ---- requests and answers ----

  /** Sends a request; false when it could not be sent. `end` is called once. */
  #ask(
    peer: PeerId,
    message: (ref: number) => ControlMessage,
    end: (message: FinalMessage) => void,
  ): boolean {
    return this.requests.ask(peer, message, answerMillisMax, (result) => {
      const isOther = result.type === 'discoveryReply' || result.type === 'memberResponse';
      if (isOther) end({ type: 'rejected', ref: 0, error: strange });
      else if ('ref' in result) end(result);
      else end({ type: 'rejected', ref: 0, error: failures[result.type] });
    });
  }

  // ---- removal ----

  #tombstones(): readonly Tombstone[] {
    return this.#deps.member()?.machine.members.tombstones ?? [];
  }

  /** Notifies a peer whose handshake has the id of a removed member; false when it has not. */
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
    const member = this.#deps.member();
    if (member?.identity.memberId !== memberId) return;
    const { identity, core } = member;
    const { configuration, configurationIndex } = core.status();
    // Trust only members of the cluster, and only removals after this server's admission.
    const known = configuration.members.some(({ peerId }) => peerId === peer);
    const younger = (this.#deps.peers.peerHandshake(peer)?.memberId ?? 0) > memberId;
    // A server removed before its log reached its own admission knows no members yet. So it trusts
    // all servers of that cluster.
    const isJoiningServer = configurationIndex < identity.joinIndex;
    const ofCluster = this.#deps.peers.peerHandshake(peer)?.clusterId === identity.clusterId;
    const isBelieved = known || younger || (isJoiningServer && ofCluster);
    if (isBelieved && index >= identity.joinIndex) this.#deps.removed(index, mayRejoin);
  }
}

type Reported = Extract<FinalMessage, { type: 'done' | 'planned' | 'explained' }>;

function replyOf(message: Reported): OperatorReply {
  switch (message.type) {
    case 'done':
      return { type: 'done', message: message.message };
    case 'planned':
      return { type: 'plan', plan: message.plan };
    case 'explained':
      return { type: 'why', why: message.why };
  }
}

/** Converts a reply for the server that forwarded the request. */
function messageOf(reply: OperatorReply, ref: number): Reported {
  if (reply.type === 'plan') return { type: 'planned', ref, plan: reply.plan };
  if (reply.type === 'why') return { type: 'explained', ref, why: reply.why };
  return { type: 'done', ref, message: reply.type === 'done' ? reply.message : reply.type };
}

function doneWith(answer: Answer): (outcome: Outcome<string>) => void {
  return (outcome) =>
    answer(outcome.ok ? { ok: true, value: { type: 'done', message: outcome.value } } : outcome);
}

const notMember: ErrorInfo = {
  code: 'NOT_MEMBER',
  message: 'this server has not joined a cluster yet',
  retryAfterMillis: 500,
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

const strange: ErrorInfo = { code: 'BAD_REQUEST', message: 'the leader sent an unexpected answer' };

const disconnected: ErrorInfo = {
  code: 'DISCONNECTED',
  message:
    'the connection to the leader was lost, but the change may still be made: see ' +
    '"quorate members"',
};

/** The error for each way in which a request to the leader can fail. */
const failures = { disconnected, timeout: tooSlow, stopped: disconnected };

/** Finds the member that an operator means, by its name or its id. */
function findMember({ members }: Configuration, named: string): MemberId | ErrorInfo {
  const found = membersMeantBy(named, members);
  if ('code' in found) return found;
  if (found.length > 1) {
    const ids = found.map(({ id }) => id).join(' and ');
    const message = `members ${ids} are all named "${named}": use the id instead`;
    return { code: 'BAD_REQUEST', message };
  }
  if (found[0] !== undefined) return found[0].id;
  const names = members.map(({ name }) => name).join(', ');
  return { code: 'NOT_FOUND', message: `no member is named "${named}"; there are ${names}` };
}

/** A leader has 0 for members that it has not heard from yet: their lag is unknown. */
function lagsOf(core: Member['core']): NonNullable<PlanReport['lags']> {
  const { progress, lastIndex } = core.status();
  return [...progress]
    .filter(([, { match }]) => match > 0)
    .map(([memberId, { match }]) => ({ memberId, entries: Math.max(0, lastIndex - match) }));
}

/** The former leader may have committed some steps of a request. So no error may say that nothing
 * was done for lack of a leader. */
function afterHandOver({ type }: AdminRequest, outcome: Parameters<Answer>[0]): typeof outcome {
  const hasSteps = type === 'drain' || type === 'leave' || type === 'removeMember';
  if (outcome.ok || !hasSteps) return outcome;
  const { code, message } = outcome.error;
  if (code !== 'NO_LEADER' && code !== 'NOT_LEADER') return outcome;
  const error = {
    code: 'TIMEOUT',
    message: `the change may still take effect (${message})`,
  } as const;
  return { ok: false, error };
}

/**
 * A stopping server's side of the handover. The server says by gossip that it stops, which the
 * planner takes as its wish. Then it asks the leader again and again whether it may exit
 * (planner/requests.ts). So no leader keeps a request, and a change of leader loses nothing.
 *
 * Invariants: the server waits only while a leader can still do something for it, so a whole
 * cluster stops quickly, together or in turn. Its time limit begins anew whenever the majority
 * needs it. A server that has led exits only after its successor has committed, so it can answer
 * all requests that it took as the leader. Source: docs/adr/0005, 0010.
 */

import type { BaseDeps } from '../../base/base-deps.ts';
import type { Timer } from '../../base/clock.ts';
import { isVoter, voteResult } from '../../raft/configuration/quorum.ts';
import { type Configuration, type MemberId, type MemberInfo, noMember } from '../../raft/types.ts';
import type { Transport } from '../../transport/transport.ts';
import type { Gossip } from '../gossip/gossip.ts';
import type { Control } from '../operator/control.ts';
import type { ClusterReplica } from './membership-runner.ts';
import type { StopVerdict } from './planner/requests.ts';

/** The longest time from the call of a stop, or from when the majority last needed the server, to
 * the end of its handover, milliseconds. With the three seconds for closing, this fits the ten
 * seconds of grace that Docker gives. */
export const handOverMillisMax = 6000;

/** For how long a server waits for an election that needs its vote, milliseconds. With disks that
 * take seconds for a write, an election needs several rounds. */
const electionMillisMax = 30_000;

/** The pause between two questions to the leader, milliseconds: about the time of one step. */
const askEveryMillis = 10;

export interface OrderlyStopDeps extends BaseDeps {
  readonly transport: Pick<Transport, 'self' | 'isLinked'>;
  readonly gossip: Pick<Gossip, 'record' | 'announceStop'>;
  readonly control: Pick<Control, 'askToStop'>;
  /** Returns this server's member; null while the server is in no cluster. */
  readonly replica: () => ClusterReplica | null;
}

/** The caller of a handover. */
export interface HandoverCaller {
  /** Whether the server also gives up its membership. */
  readonly leave: boolean;
  /** Makes the caller's time limit begin anew. */
  readonly extend: () => void;
}

/** The handover of one stopping server. Its caller limits the time. */
export class OrderlyStop {
  readonly #deps: OrderlyStopDeps;
  #extend = (): void => {};
  #begunAt = 0;
  #hasExplained = false;
  /** Called at the end of the handover; null: no handover is in progress. */
  #done: (() => void) | null = null;
  #timer: Timer | null = null;
  /** The leader whose answer is outstanding; `noMember`: none is. */
  #asked: MemberId = noMember;
  /** Whether this server has led during its stop, and has not waited for a successor since. */
  #hasLed = false;

  constructor(deps: OrderlyStopDeps) {
    this.#deps = deps;
  }

  /** Gives away the leadership and the vote, as far as possible, and then calls `done`. */
  begin(caller: HandoverCaller, done: () => void): void {
    this.#extend = caller.extend;
    this.#begunAt = this.#deps.clock.monotonicMillis();
    this.#done = done;
    this.#deps.gossip.announceStop(caller.leave ? 'leaving' : 'stopping');
    this.#poll();
  }

  /** Whether the handover has begun. */
  get hasBegun(): boolean {
    return this.#timer !== null;
  }

  /** Ends the handover, if one is in progress. */
  stop(): void {
    const done = this.#done;
    this.#done = null;
    this.#timer?.cancel();
    done?.();
  }

  #poll(): void {
    this.#timer = this.#deps.clock.after(askEveryMillis, () => this.#poll());
    const replica = this.#deps.replica();
    if (replica === null || replica.halted || replica.stopped?.code === 'STOPPING')
      return this.stop();
    const { configuration, leader: id } = replica.core;
    const leader = configuration.members.find((one) => one.id === id && this.#isReached(one));
    // With a leader, a missing link proves nothing, because the leader may reach that voter.
    const runs = (one: MemberInfo) => (leader ? !this.#hasStopped(one) : this.#isReached(one));
    if (!hasMajority(configuration, runs)) return this.stop();
    const waitedMillis = Math.round(this.#deps.clock.monotonicMillis() - this.#begunAt);
    if (leader !== undefined) return this.#ask(replica, leader, waitedMillis);
    // The successor to which this server has just given the leadership may need its vote.
    if (!replica.membership.isTransferring && !this.#hasWork(replica)) return this.stop();
    const stays = (one: MemberInfo) => runs(one) && this.#recordOf(one)?.phase === 'running';
    const isNeeded = !hasMajority(configuration, stays) && configuration.members.some(stays);
    if (isNeeded && waitedMillis < electionMillisMax) this.#obey('needed', waitedMillis);
  }

  #ask(replica: ClusterReplica, leader: MemberInfo, waitedMillis: number): void {
    if (leader.id === replica.identity.memberId) {
      this.#hasLed = true;
      return this.#obey(replica.membership.askToExit(leader.id, waitedMillis), waitedMillis);
    }
    if (this.#asked === leader.id) return;
    this.#asked = leader.id;
    const answered = (): void => {
      if (this.#asked === leader.id) this.#asked = noMember;
    };
    if (this.#hasLed) {
      // The barrier opens when the successor's first commit is applied here. A question before
      // that would also run the successor's planner ahead of the writes that have waited.
      this.#hasLed = false;
      return replica.reads.barrier(answered);
    }
    this.#deps.control.askToStop(leader.id, waitedMillis, (verdict) => {
      answered();
      this.#obey(verdict, waitedMillis);
    });
  }

  #obey(verdict: StopVerdict, waitedMillis: number): void {
    if (verdict === 'exit') this.stop();
    if (verdict !== 'needed' || this.#done === null) return;
    this.#extend();
    if (this.#hasExplained || waitedMillis < handOverMillisMax / 2) return;
    this.#hasExplained = true;
    this.#deps.log.warn({}, 'this server stays until its vote has moved: the majority needs it');
  }

  /** Whether a leader might change anything for this server, or need it for a leaving member. */
  #hasWork({ core: { configuration }, identity }: ClusterReplica): boolean {
    const votes = isVoter(configuration, identity.memberId);
    return configuration.members.some((one) => {
      const { phase = 'running', role } = this.#recordOf(one) ?? {};
      const mayVote = phase === 'running' && one.drained !== true && role !== 'replica';
      const mayTakeVote = mayVote && configuration.learners.includes(one.id);
      const isOwn = one.id === identity.memberId;
      return this.#isReached(one) && (phase === 'leaving' ? isOwn || votes : votes && mayTakeVote);
    });
  }

  #isReached(member: MemberInfo): boolean {
    const { transport } = this.#deps;
    if (member.peerId === transport.self) return true;
    return transport.isLinked(member.peerId) && !this.#hasStopped(member);
  }

  #hasStopped(member: MemberInfo): boolean {
    return this.#recordOf(member)?.leaving === true;
  }

  #recordOf({ peerId }: MemberInfo) {
    return this.#deps.gossip.record(peerId);
  }
}

/** Whether the members that `count` are enough to make a decision. */
function hasMajority(configuration: Configuration, counts: (one: MemberInfo) => boolean): boolean {
  const votes = new Map(configuration.members.map((one) => [one.id, counts(one)]));
  return voteResult(configuration, votes) === 'won';
}

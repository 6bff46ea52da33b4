/**
 * A stopping server's side of the handover. The server says by gossip that it stops, and then asks
 * the leader again and again whether it may exit. Each question lets the leader take one step
 * (planner/stopping.ts). So no leader keeps a request, and a change of leader loses nothing.
 *
 * Invariant: the server waits only while a leader can still do something for it. So a whole cluster
 * stops quickly, together or in turn. Source: docs/adr/0010.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import { isVoter, voteResult } from '../../raft/configuration/quorum.ts';
import { type MemberId, type MemberInfo, noMember } from '../../raft/types.ts';
import type { Transport } from '../../transport/transport.ts';
import type { Gossip } from '../gossip/gossip.ts';
import type { Control } from '../operator/control.ts';
import type { ClusterReplica } from './membership-runner.ts';

/** The longest time from the call of a stop to the end of its handover, milliseconds. With the
 * three seconds for closing, this fits the ten seconds of grace that Docker gives. */
export const handOverMillisMax = 6000;

/** The pause between two questions to the leader, milliseconds: about the time of one step. */
const askEveryMillis = 10;

export interface OrderlyStopDeps {
  readonly clock: Clock;
  readonly transport: Pick<Transport, 'self' | 'isLinked'>;
  readonly gossip: Pick<Gossip, 'record' | 'announceStop'>;
  readonly control: Pick<Control, 'askToStop'>;
  /** Returns this server's member; null while the server is in no cluster. */
  readonly replica: () => ClusterReplica | null;
}

/** The handover of one stopping server. Its caller limits the time. */
export class OrderlyStop {
  readonly #deps: OrderlyStopDeps;
  #leaves = false;
  #begunAt = 0;
  /** Called at the end of the handover; null: no handover is in progress. */
  #done: (() => void) | null = null;
  #timer: Timer | null = null;
  /** The leader whose answer is outstanding; `noMember`: none is. */
  #asked: MemberId = noMember;

  constructor(deps: OrderlyStopDeps) {
    this.#deps = deps;
  }

  /** Gives away the leadership and the vote, as far as possible, and then calls `done`.
   * @param leaves whether the server also gives up its membership */
  begin(leaves: boolean, done: () => void): void {
    this.#leaves = leaves;
    this.#begunAt = this.#deps.clock.monotonicMillis();
    this.#done = done;
    this.#deps.gossip.announceStop(leaves ? 'leaving' : 'stopping');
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
    if (!this.#hasMajority(replica, leader !== undefined)) return this.stop();
    if (leader !== undefined) this.#ask(replica, leader);
    // The successor to which this server has just given the leadership may need its vote.
    else if (!replica.membership.isTransferring && !this.#hasWork(replica)) this.stop();
  }

  #ask(replica: ClusterReplica, leader: MemberInfo): void {
    const { clock, control } = this.#deps;
    const waitedMillis = Math.round(clock.monotonicMillis() - this.#begunAt);
    if (leader.id === replica.identity.memberId) {
      if (replica.membership.mayExit(leader.id, waitedMillis)) this.stop();
      return;
    }
    if (this.#asked === leader.id) return;
    this.#asked = leader.id;
    control.askToStop(leader.id, waitedMillis, (mayExit) => {
      if (this.#asked === leader.id) this.#asked = noMember;
      if (mayExit) this.stop();
    });
  }

  /** Whether a leader might change anything for this server. */
  #hasWork({ core: { configuration }, identity }: ClusterReplica): boolean {
    if (this.#leaves) return true;
    const mayTakeVote = (one: MemberInfo): boolean => {
      const record = this.#deps.gossip.record(one.peerId);
      const mayVote = one.drained !== true && record?.role !== 'replica';
      const isRunning = (record?.phase ?? 'running') === 'running' && this.#isReached(one);
      return configuration.learners.includes(one.id) && mayVote && isRunning;
    };
    return isVoter(configuration, identity.memberId) && configuration.members.some(mayTakeVote);
  }

  /** Whether enough voters run to make a decision. With a leader, a missing link proves nothing,
   * because the leader may reach that voter. */
  #hasMajority({ core: { configuration } }: ClusterReplica, hasLeader: boolean): boolean {
    const runs = configuration.members.map(
      (one) => [one.id, hasLeader ? !this.#hasStopped(one) : this.#isReached(one)] as const,
    );
    return voteResult(configuration, new Map(runs)) === 'won';
  }

  #isReached(member: MemberInfo): boolean {
    const { transport } = this.#deps;
    if (member.peerId === transport.self) return true;
    return transport.isLinked(member.peerId) && !this.#hasStopped(member);
  }

  #hasStopped({ peerId }: MemberInfo): boolean {
    return this.#deps.gossip.record(peerId)?.leaving === true;
  }
}

/**
 * Reports to the core how far away the voters are. The core's timeouts follow the round trip to the
 * most distant voter that has a link to this server (raft/timeouts.ts). Also measures how fast this
 * server would commit as a leader, and decides whether its proposals wait for a commit.
 */

import { majority } from '../../raft/configuration/quorum.ts';
import type { Configuration, MemberId, MemberInfo } from '../../raft/types.ts';
import type { PeerId, Transport } from '../../transport/transport.ts';
import type { PartDeps } from '../part-deps.ts';
import type { Driver } from './driver.ts';

/** A majority of voters counts as near if a single round trip to each of them took at most
 * `nearMillisMax` within the last `nearMemoryMillis`. The usual round trip says little, because it
 * includes the delays of busy servers, and those are the servers that gain by being near. */
const nearMillisMax = 2;
const nearMemoryMillis = 120_000;

/** The fewest other voters with which a leader holds back proposals until the previous commit. With
 * fewer voters, that batching gains nothing. */
const otherVotersMin = 3;

/** How often the round trip to the nearest majority is checked, milliseconds. */
const checkMillis = 250;

export interface RoundTripTrackerDeps extends PartDeps<'clock'> {
  readonly driver: Pick<Driver, 'input' | 'isNear' | 'holdsProposals'>;
  readonly transport: Pick<
    Transport,
    'self' | 'isLinked' | 'isStalling' | 'roundTripMillis' | 'leastRoundTripMillis'
  >;
}

/** How well a server reaches the voters. A link that stalls counts as missing. */
export interface VoterLinks {
  /** The round trip to the nearest majority, milliseconds. Null: this server does not vote, or has
   * no links to a majority. */
  readonly majorityMillis: number | null;
  /** The number of voters to which this server has no link; 0 if this server is no voter. */
  readonly unlinkedVoters: number;
  /** The members to which this server has no link: the voters, and then the others from the newest
   * on. Empty if this server is no voter, because only voters link to all members. */
  readonly unlinked: readonly MemberId[];
  /** The members whose links to this server stall, in the same order, also if it is no voter. */
  readonly stalled: readonly MemberId[];
}

export class RoundTripTracker {
  readonly #tickMillis: number;
  readonly #deps: RoundTripTrackerDeps;
  #voters: readonly PeerId[] = [];
  /** The other members, in the order of `VoterLinks.unlinked`. */
  #others: readonly MemberInfo[] = [];
  #isVoter = false;
  #ticks = 0;
  /** When the round trip to a majority was last checked, and when that to each voter was last
   * short; monotonic milliseconds. */
  #checkedAt = Number.NEGATIVE_INFINITY;
  readonly #nearAt = new Map<PeerId, number>();

  constructor(tickMillis: number, deps: RoundTripTrackerDeps) {
    this.#tickMillis = tickMillis;
    this.#deps = deps;
  }

  configured({ members, voters, votersOutgoing }: Configuration): void {
    const votes = ({ id }: MemberInfo) => voters.includes(id) || votersOutgoing.includes(id);
    const others = members.filter(({ peerId }) => peerId !== this.#deps.transport.self);
    this.#voters = others.filter(votes).map(({ peerId }) => peerId);
    this.#isVoter = members.filter(votes).length > this.#voters.length;
    for (const peer of this.#nearAt.keys()) {
      if (!this.#voters.includes(peer)) this.#nearAt.delete(peer);
    }
    const learners = others.filter((member) => !votes(member)).reverse();
    this.#others = [...others.filter(votes), ...learners];
  }

  /** Measures how well this server reaches the voters now. */
  links(): VoterLinks {
    const { transport } = this.#deps;
    const lacks = (peer: PeerId) =>
      this.#isVoter && (!transport.isLinked(peer) || transport.isStalling(peer));
    const idsOf = (applies: (peer: PeerId) => boolean) =>
      this.#others.flatMap(({ id, peerId }) => (applies(peerId) ? id : []));
    return {
      majorityMillis: this.#majorityMillis(),
      unlinkedVoters: this.#voters.filter(lacks).length,
      unlinked: idsOf(lacks),
      stalled: idsOf((peer) => transport.isStalling(peer)),
    };
  }

  #majorityMillis(): number | null {
    if (!this.#isVoter) return null;
    const { transport } = this.#deps;
    const linked = this.#voters.filter((peer) => transport.isLinked(peer));
    const times = [0, ...linked.map((peer) => transport.roundTripMillis(peer))];
    return times.sort((a, b) => a - b)[majority(this.#voters.length + 1) - 1] ?? null;
  }

  /** Reports a changed round-trip time to the core, and decides whether proposals are batched. Call
   * it once a tick. */
  ticked(): void {
    const { driver, transport } = this.#deps;
    this.#checkNearness();
    let millis = 0;
    for (const peer of this.#voters) millis = Math.max(millis, transport.roundTripMillis(peer));
    const ticks = Math.floor(millis / this.#tickMillis);
    if (ticks === this.#ticks) return;
    this.#ticks = ticks;
    driver.input({ type: 'roundTrip', ticks });
  }

  #checkNearness(): void {
    const { driver, clock, transport } = this.#deps;
    const now = clock.monotonicMillis();
    if (now - this.#checkedAt < checkMillis) return;
    this.#checkedAt = now;
    for (const peer of this.#voters) {
      if (transport.leastRoundTripMillis(peer) <= nearMillisMax) this.#nearAt.set(peer, now);
      else if (now - (this.#nearAt.get(peer) ?? now) >= nearMemoryMillis) this.#nearAt.delete(peer);
    }
    driver.isNear = this.#isVoter && 1 + this.#nearAt.size >= majority(this.#voters.length + 1);
    driver.holdsProposals = driver.isNear && this.#voters.length >= otherVotersMin;
  }
}

/**
 * The failure detector's probes (SWIM). In each protocol period the prober pings one of the watched
 * peers, in a shuffled order, so that each peer is probed once a round. If no answer comes in time,
 * up to three other members ping the peer as well. If they do not reach the peer either, the prober
 * reports it through `failed`, and gossip suspects it.
 *
 * Invariant: no peer is reported because this server was slow. Answers that have arrived are read
 * before a time-out is checked. If the event loop was paused, all probes in progress are void.
 * Source: SWIM (2002), 4.1 and 4.3; Lifeguard (2018), 4.1.
 */

import { afterEvents, type Timer } from '../../base/clock.ts';
import type { Rng } from '../../base/rng.ts';
import type { Ack } from '../../transport/messages/gossip-codec.ts';
import type { PeerId } from '../../transport/transport.ts';
import { gossipTiming } from './gossip-options.ts';
import { shuffled, type UpdatesDeps } from './gossip-sender.ts';

/** How many other members are asked to ping a peer that has not answered (SWIM's indirect
 * probe). */
const relaysMax = 3;

/** The maximum number of pings in progress on behalf of other members. Further requests for an
 * indirect probe are not answered. */
const indirectProbesMax = 64;

/** The maximum number of peers that wait to be probed ahead of the usual order. */
const urgentMax = 16;

/** With fewer watched peers than this, only every second period has a probe. Each peer is then
 * still probed as often as in a cluster of five. */
const fewPeers = 3;

const { probeMillis } = gossipTiming;

export interface ProberDeps
  extends Pick<UpdatesDeps, 'clock' | 'own' | 'liveness' | 'health' | 'sender'> {
  readonly rng: Rng;
  /** How late the event loop ran in the last seconds, milliseconds. */
  readonly loopDelayMillis: () => number;
  /** The round-trip time of a small message to a peer, milliseconds; 0: there is no link. */
  readonly roundTripMillis: (peer: PeerId) => number;
  /** The peers that can be asked to ping the target for this server (an indirect probe). */
  readonly relays: (target: PeerId) => readonly PeerId[];
  /** Called when neither this server nor its relays have reached the target. */
  readonly failed: (target: PeerId) => void;
  /** Called when a peer has answered a ping directly, with the peer's wall clock and the round-trip
   * time. */
  readonly clockRead: (peer: PeerId, wallMillis: number, roundTripMillis: number) => void;
}

interface Probe {
  readonly nonce: number;
  readonly target: PeerId;
  readonly sentAt: number;
  readonly asked: Set<PeerId>;
  readonly replied: Set<PeerId>;
  timer: Timer | null;
}

interface IndirectProbe {
  readonly target: PeerId;
  readonly from: PeerId;
  readonly nonce: number;
  readonly timer: Timer;
}

export class Prober {
  readonly #deps: ProberDeps;
  readonly #probes = new Map<number, Probe>();
  readonly #indirectProbes = new Map<number, IndirectProbe>();
  #watched: readonly PeerId[] = [];
  /** The peers that are still to be probed in this round, the next at the end. An undefined item is
   * a period without a probe. */
  #round: (PeerId | undefined)[] = [];
  readonly #urgent: PeerId[] = [];
  #nonce: number;
  #dueMillis = 0;
  #lateMillis = 0;
  #timer: Timer | null = null;
  #stopped = false;

  constructor(deps: ProberDeps) {
    this.#deps = deps;
    this.#nonce = deps.rng.uint32();
  }

  start(): void {
    // The first delay is random, so that servers that were started together do not probe in step.
    this.#schedule(this.#deps.rng.below(probeMillis));
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#dropProbes();
    for (const { timer } of this.#indirectProbes.values()) timer.cancel();
    this.#indirectProbes.clear();
  }

  /** Sets the peers to probe. */
  watch(peers: Iterable<PeerId>): void {
    this.#watched = [...peers];
    this.#round = [];
  }

  /** Probes a peer next, ahead of the usual order: another server suspects the peer, or its link
   * broke. */
  next(peer: PeerId): void {
    if (!this.#watched.includes(peer) || this.#urgent.includes(peer)) return;
    if (this.#probes.values().some(({ target }) => target === peer)) return;
    if (this.#urgent.length < urgentMax) this.#urgent.push(peer);
  }

  // ---- messages from others ----

  pinged(from: PeerId, nonce: number): void {
    const { clock, sender, own } = this.#deps;
    sender.send(from, {
      type: 'ack',
      nonce,
      sequence: own.sequence,
      wallMillis: clock.wallMillis(),
    });
  }

  /**
   * Handles the ack of a ping: ends this server's probe, or relays the ack to the member that
   * asked.
   * @returns the peer that the ack is about; null: no probe waits for the ack
   */
  acked(from: PeerId, ack: Ack): PeerId | null {
    const { nonce, wallMillis } = ack;
    const indirectProbe = this.#indirectProbes.get(nonce);
    if (indirectProbe !== undefined) {
      if (indirectProbe.target !== from) return null;
      this.#indirectProbes.delete(nonce);
      indirectProbe.timer.cancel();
      this.#deps.sender.send(indirectProbe.from, { ...ack, nonce: indirectProbe.nonce });
      return from;
    }
    const probe = this.#probes.get(nonce);
    if (probe === undefined || (probe.target !== from && !probe.asked.has(from))) return null;
    this.#end(probe, true);
    if (probe.target === from) {
      const { clock, clockRead } = this.#deps;
      clockRead(from, wallMillis, clock.monotonicMillis() - probe.sentAt);
    }
    return probe.target;
  }

  nacked(from: PeerId, nonce: number): void {
    const probe = this.#probes.get(nonce);
    if (probe === undefined || !probe.asked.has(from)) return;
    probe.replied.add(from);
    if (probe.replied.size === probe.asked.size) this.#fail(probe);
  }

  /** Pings `target` on behalf of the peer `from` (SWIM's ping-req), and sends a nack if no ack
   * comes. */
  asked(from: PeerId, nonce: number, target: PeerId): void {
    if (this.#indirectProbes.size >= indirectProbesMax) return;
    const ownNonce = this.#nextNonce();
    const { own, sender, clock } = this.#deps;
    const reject = (): void => {
      this.#indirectProbes.delete(ownNonce);
      sender.send(from, { type: 'nack', nonce });
    };
    if (!sender.send(target, { type: 'ping', nonce: ownNonce, sequence: own.sequence }))
      return reject();
    // The wait is shorter than that of the asking server, so that a nack reaches it in time
    // (Lifeguard's 80 %).
    const waitMillis = probeMillis * 0.8 + this.#deps.roundTripMillis(target);
    const timer = afterEvents(clock, waitMillis, reject);
    this.#indirectProbes.set(ownNonce, { target, from, nonce, timer });
  }

  // ---- own probes ----

  #schedule(delayMillis: number): void {
    const { clock } = this.#deps;
    this.#dueMillis = clock.monotonicMillis() + delayMillis;
    this.#timer = clock.after(delayMillis, () => this.#tick());
  }

  #tick(): void {
    const { clock, health, loopDelayMillis, liveness } = this.#deps;
    const late = clock.monotonicMillis() - this.#dueMillis;
    if (late > probeMillis / 2) {
      this.#dropProbes();
      liveness.excludePause(late);
    }
    // The remembered delay halves at each tick, so one stall lowers the local health for a few
    // seconds.
    this.#lateMillis = Math.max(late, this.#lateMillis / 2);
    health.loopDelayed(Math.max(this.#lateMillis, loopDelayMillis()));
    if (health.score > 0 && this.#deps.sender.linkedMembers().length === 0) health.foundAlone();
    this.#schedule(probeMillis * (health.score + 1));
    // The probe waits until messages that have arrived are read, because one of them may be an ack
    // or a refutation.
    clock.afterTurn(() => this.#probe());
  }

  #probe(): void {
    if (this.#stopped) return;
    const target = this.#urgent.shift() ?? this.#nextOfRound();
    if (target === undefined || !this.#watched.includes(target)) return;
    const { clock, health, sender, liveness, own } = this.#deps;
    const nonce = this.#nextNonce();
    const sentAt = clock.monotonicMillis();
    const sent = sender.send(target, { type: 'ping', nonce, sequence: own.sequence });
    // A member that is dead or has left is still pinged, but its silence starts no suspicion.
    if (liveness.isGone(target)) return;
    const noAnswers = { asked: new Set<PeerId>(), replied: new Set<PeerId>() };
    const probe: Probe = { nonce, target, sentAt, ...noAnswers, timer: null };
    this.#probes.set(nonce, probe);
    if (!sent) return this.#askOthers(probe);
    const wait = (probeMillis / 2) * (health.score + 1) + this.#deps.roundTripMillis(target);
    probe.timer = afterEvents(clock, wait, () => this.#askOthers(probe));
  }

  #askOthers(probe: Probe): void {
    const { clock, health, rng, sender, relays, roundTripMillis } = this.#deps;
    const { nonce, target } = probe;
    const candidates = shuffled(relays(target), rng);
    for (const relay of candidates) {
      if (probe.asked.size >= relaysMax) break;
      if (sender.send(relay, { type: 'ask', nonce, target })) probe.asked.add(relay);
    }
    if (probe.asked.size === 0) return this.#fail(probe);
    // A relay and the target are no farther apart than the sum of their distances from this server.
    // The target may have no link now, but it was no farther than the farthest peer.
    const farthestMillis = Math.max(...this.#watched.map(roundTripMillis));
    const wait = probeMillis * (health.score + 1) + 3 * farthestMillis;
    probe.timer = afterEvents(clock, wait, () => this.#fail(probe));
  }

  #fail(probe: Probe): void {
    this.#end(probe, false);
    this.#deps.failed(probe.target);
  }

  #end(probe: Probe, answered: boolean): void {
    probe.timer?.cancel();
    this.#probes.delete(probe.nonce);
    const { asked, replied } = probe;
    this.#deps.health.probed({
      answered,
      relaysAsked: asked.size,
      relaysReceived: replied.size,
    });
  }

  /** Drops all probes in progress. A missing ack proves nothing if this server could not
   * receive. */
  #dropProbes(): void {
    for (const { timer } of this.#probes.values()) timer?.cancel();
    this.#probes.clear();
  }

  #nextOfRound(): PeerId | undefined {
    if (this.#round.length === 0) {
      const peers = shuffled(this.#watched, this.#deps.rng);
      this.#round = peers.length < fewPeers ? peers.flatMap((peer) => [undefined, peer]) : peers;
    }
    return this.#round.pop();
  }

  #nextNonce(): number {
    this.#nonce = (this.#nonce + 1) >>> 0;
    return this.#nonce;
  }
}

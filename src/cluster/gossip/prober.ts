/**
 * Probes the members. Each period it pings one of the watched peers, in a shuffled order, so that
 * each has its turn once a round. If no answer comes in time, up to three others ping it as well.
 * If they do not reach it either, the prober reports it to its owner, which suspects it.
 *
 * Invariant: no peer is reported because this server was slow. Answers that have arrived are read
 * before a time-out is checked. If the event loop was paused, all probes in progress are void.
 * Source: SWIM (2002), 4.1 and 4.3; Lifeguard (2018), 4.1.
 */

import { afterEvents, type Timer } from '../../base/clock.js';
import type { Rng } from '../../base/rng.js';
import type { Ack } from '../../transport/messages/gossip-messages.js';
import type { PeerId } from '../../transport/transport.js';
import { gossipTiming } from './gossip-options.js';
import { shuffled, type UpdatesDeps } from './gossip-sender.js';

/** How many others ping for this server. */
const relaysMax = 3;

/** The maximum number of pings in progress for others; further requests are not answered. */
const indirectProbesMax = 64;

/** The maximum number of peers that wait to be probed out of turn. */
const urgentMax = 16;

/** With fewer peers, only every second period has a probe. Each is then still probed as often as in
 * a cluster of five. */
const fewPeers = 3;

const { probeMillis } = gossipTiming;

export interface ProberDeps
  extends Pick<UpdatesDeps, 'clock' | 'own' | 'liveness' | 'health' | 'sender'> {
  readonly rng: Rng;
  /** How late the event loop ran in the last seconds, milliseconds. */
  readonly loopDelayMillis: () => number;
  /** The round-trip time of a small message to a peer, milliseconds; 0: there is no link. */
  readonly roundTripMillis: (peer: PeerId) => number;
  /** Peers that may reach the target and can be asked. */
  readonly relays: (target: PeerId) => readonly PeerId[];
  /** Neither this server nor others reach it. */
  readonly failed: (target: PeerId) => void;
  /** A peer answered directly, with the time of its wall clock and of the round trip. */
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
  /** Undefined: a period without a probe. */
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
    // Servers started together must not probe in step.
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

  /** Probes a peer next, out of turn: another server suspects it, or its link broke. */
  next(peer: PeerId): void {
    if (!this.#watched.includes(peer) || this.#urgent.includes(peer)) return;
    if ([...this.#probes.values()].some(({ target }) => target === peer)) return;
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

  /** @returns the peer that the answer is about; null: no probe waits for it. */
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

  /** Pings `target` for the peer `from`. */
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
    // Shorter than the time that the other server waits, so that it counts (Lifeguard's 80 %).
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
    // Halved at each tick: after one stall, a server is careful for a few seconds.
    this.#lateMillis = Math.max(late, this.#lateMillis / 2);
    health.loopDelayed(Math.max(this.#lateMillis, loopDelayMillis()));
    this.#schedule(probeMillis * (health.score + 1));
    // Messages that have arrived are read first: one may be an answer, or a refutation.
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
    // It is still pinged, but never suspected.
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
    // A relay and the target are no farther apart than both are from here. The target may have no
    // link now, but it was no farther than the farthest peer.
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

  /** Drops all probes: while this server received nothing, silence proves nothing. */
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

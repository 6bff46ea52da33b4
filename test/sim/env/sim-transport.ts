/**
 * The `Transport` of one process over the simulated network: handshakes, links of one or several
 * connections, dialling with back-off, bounded queues. It guarantees only what
 * src/core/transport/libp2p does: frames are lost when a connection breaks, and two connections of
 * a pair can overlap.
 */

import type { Timer } from '../../../src/core/base/clock.ts';
import { type Payload, wholeOf } from '../../../src/core/base/encoding/byte-parts.ts';
import { QuorateError } from '../../../src/core/base/errors.ts';
import { CopyDetector } from '../../../src/core/transport/libp2p/connections/copy-detector.ts';
import { StallCounter } from '../../../src/core/transport/libp2p/connections/stall-counter.ts';
import {
  canConnect,
  type Greeting,
  type Neighbour,
} from '../../../src/core/transport/messages/greeting.ts';
import {
  type Channel,
  type GossipSent,
  type Handshake,
  HandshakeRejectedError,
  type LinkPath,
  type PeerId,
  type Transport,
  type TransportHandlers,
} from '../../../src/core/transport/transport.ts';
import { GossipCount } from '../../support/transport/gossip-count.ts';
import type { ConnectionEnd, Party } from './connection.ts';
import type { Announcer, Greeter, Listener, Network, Protocol, Purpose } from './network.ts';
import { PeerEnd, type PeerEndOwner } from './peer-end.ts';
import { SimClientStream } from './sim-client-stream.ts';

const dialMillisMax = 3000;
const redialMillisMin = 100;
const redialMillisMax = 5000;
const retireMillis = 2000;

/** Times of the mDNS queries after the start, milliseconds (src/core/transport/libp2p/mdns.ts). */
const mdnsMillis: readonly number[] = [0, 250, 500, 750, 1000, 3000];
const mdnsIntervalMillis = 10_000;
const changeMillis = 100;
const greetMillisMax = 2000;

/** Rates of loss, duplication and delay on the consensus channel, in thousandths; queue limits. */
export interface TransportHabits {
  lossPermille: number;
  doublingPermille: number;
  delayPermille: number;
  delayMillisMax: number;
  consensusQueueBytesMax: number;
  queueBytesMax: number;
  /** A link that neither side keeps is closed after this time. */
  unkeptMillisMax: number;
  /** An incoming connection has a remote address: the name of its process. @default false */
  readonly knowsDiallerAddress?: boolean;
}

/** Dependencies of a transport. */
export interface SimTransportDeps extends Party {
  readonly network: Network;
  readonly habits: TransportHabits;
  readonly below: (bound: number) => number;
  /** Called for every frame that this server sends. */
  readonly sending: (channel: Channel, frame: Uint8Array) => void;
  /** Whether handshakes contain the run of the server. @default false */
  readonly tellsRun?: boolean;
  /** Whether the server uses mDNS. @default false */
  readonly hasMdns?: boolean;
  /** @default it has no greeting, and no secret */
  readonly greetings?: Greeter | undefined;
  /** Called when a handshake comes from another process than the linked one. @default none */
  readonly secondRun?: () => void;
  /** Accepts a client of another protocol. @default no such client connects */
  readonly foreignClient?: (protocol: Protocol, end: ConnectionEnd) => void;
}

interface Kept {
  addresses: readonly string[];
  timer: Timer | null;
  pauseMillis: number;
  dialling: boolean;
}

interface Probe {
  readonly resolve: (found: { peer: PeerId; handshake: Handshake }) => void;
  readonly reject: (error: Error) => void;
}

/** The transport of one run of a server. */
export class SimTransport implements Transport, Listener, PeerEndOwner, Announcer {
  readonly self: PeerId;
  readonly #address: string;
  readonly #deps: SimTransportDeps;
  handlers: TransportHandlers | null = null;
  readonly #kept = new Map<PeerId, Kept>();
  readonly #links = new Map<PeerId, PeerEnd[]>();
  readonly #copies = new Map<PeerId, CopyDetector>();
  readonly #stalls = new Map<PeerId, StallCounter>();
  readonly #probes = new Map<PeerEnd, Probe>();
  /** All open ends, including those still in the handshake. */
  readonly #ends = new Set<PeerEnd>();
  /** Serves the stream of a client. */
  onClient: (stream: SimClientStream) => void = () => undefined;
  readonly #clients = new Set<SimClientStream>();
  readonly #publicationsSeen = new Set<number>();
  readonly #gossip = new GossipCount();
  #flushing: PeerEnd[] = [];

  constructor(self: PeerId, address: string, deps: SimTransportDeps) {
    this.self = self;
    this.#address = address;
    this.#deps = deps;
  }

  get host(): number {
    return this.#deps.host;
  }

  get process(): SimTransportDeps['process'] {
    return this.#deps.process;
  }

  get habits(): TransportHabits {
    return this.#deps.habits;
  }

  get network(): Network {
    return this.#deps.network;
  }

  below(bound: number): number {
    return this.#deps.below(bound);
  }

  async start(handlers: TransportHandlers): Promise<void> {
    this.#deps.network.listen(this.#address, this);
    this.handlers = handlers;
    if (this.#deps.hasMdns !== true) return;
    for (const millis of mdnsMillis) {
      this.process.after(millis, () => this.network.announce(this));
    }
    const again = (): void => {
      this.network.announce(this);
      this.process.after(mdnsIntervalMillis, again);
    };
    this.process.after(mdnsIntervalMillis, again);
    this.#announceChanges(this.greetings?.own().state ?? 'member');
  }

  #announceChanges(before: Greeting['state']): void {
    if (before === 'member') return;
    this.process.after(changeMillis, () => {
      const state = this.greetings?.own().state ?? before;
      if (state !== before) this.network.announce(this);
      this.#announceChanges(state);
    });
  }

  get greetings(): Greeter | undefined {
    return this.#deps.greetings;
  }

  found(peer: PeerId, address: string, greeting: Greeting | undefined): void {
    if (this.handlers === null) return;
    if (greeting !== undefined) this.greetings?.heard({ address, greeting, isOnThisHost: false });
    if (this.#hasSecretOf(greeting)) this.handlers.discovered(peer, [address]);
  }

  /** Asks the server at an address for its greeting. @param knock what to tell it */
  greet(address: string, knock: Greeting | null): Promise<Neighbour | null> {
    return new Promise((resolve) => {
      this.network.dial(this, address, 'peer', greetMillisMax, (made) => {
        if (made !== null) this.network.close(made, 'it has greeted');
        const far = made === null ? undefined : this.network.listenerAt(address);
        const greeting = far?.greetings?.own();
        if (far === undefined || greeting === undefined) return resolve(null);
        if (knock !== null) {
          const from = { address: this.#address, isOnThisHost: false, hasKnocked: true };
          far.process.after(0, () => far.greetings?.heard({ ...from, greeting: knock }));
        }
        resolve({ address, greeting, isOnThisHost: far === this });
      });
    });
  }

  #hasSecretOf(other: Greeting | undefined): boolean {
    const own = this.greetings?.own();
    return own === undefined || other === undefined || canConnect(own, other);
  }

  /** Closes a new connection if its server has another secret. */
  #isRefused(made: ConnectionEnd, address: string): boolean {
    if (this.#hasSecretOf(this.network.listenerAt(address)?.greetings?.own())) return false;
    this.network.close(made, 'the secrets differ');
    return true;
  }

  get address(): string {
    return this.#address;
  }

  addresses(): readonly string[] {
    return [this.#address];
  }

  /** In this world a server has one address and always has it configured. */
  reachedAt(): void {}

  keep(peer: PeerId, addresses: readonly string[]): void {
    if (peer === this.self) return;
    const known = this.#kept.get(peer);
    if (known !== undefined) {
      known.addresses = addresses;
      return;
    }
    const kept = { addresses, timer: null, pauseMillis: redialMillisMin, dialling: false };
    this.#kept.set(peer, kept);
    this.process.afterTurn(() => this.#redial(peer));
  }

  keeps(peer: PeerId): boolean {
    return this.#kept.has(peer);
  }

  handshake(peer: PeerId, path: LinkPath): Handshake | undefined {
    const handshake = this.handlers?.handshake(peer, path);
    if (handshake === undefined || this.#deps.tellsRun !== true) return handshake;
    const id = this.process.number.toString(16).padStart(16, '0');
    return { ...handshake, run: { id, wasLinked: true } };
  }

  copies(peer: PeerId): CopyDetector {
    const known = this.#copies.get(peer);
    if (known !== undefined) return known;
    const made = new CopyDetector({ asked: () => this.#deps.secondRun?.(), proved: () => {} });
    this.#copies.set(peer, made);
    return made;
  }

  release(peer: PeerId): void {
    this.#kept.get(peer)?.timer?.cancel();
    this.#kept.delete(peer);
    for (const end of this.#links.get(peer) ?? []) this.#watchUnkept(end);
  }

  probe(address: string, signal: AbortSignal): Promise<{ peer: PeerId; handshake: Handshake }> {
    return new Promise((resolve, reject) => {
      const fail = (reason: string): void => reject(new QuorateError('DISCONNECTED', reason));
      if (address === this.#address) {
        return reject(new QuorateError('BAD_REQUEST', `${address}: it is this server itself`));
      }
      signal.addEventListener('abort', () => fail(`${address}: no answer in time`));
      this.network.dial(this, address, 'peer', dialMillisMax, (made, reason) => {
        if (made === null) return fail(reason);
        if (this.#isRefused(made, address)) {
          return reject(new QuorateError('WRONG_CLUSTER', `${address}: the secrets differ`));
        }
        const end = this.#newEnd(made, true, address);
        this.#probes.set(end, { resolve, reject });
        end.shakeHands();
      });
    });
  }

  async resolve(address: string): Promise<readonly string[]> {
    const found = this.network.names.get(address) ?? [address];
    if (found === 'hangs') await new Promise<void>((late) => this.process.after(10_000, late));
    else if (found.length > 0) return found;
    throw new QuorateError('NOT_FOUND', `the name of ${address} does not resolve`);
  }

  isLinked(peer: PeerId): boolean {
    return this.#links.has(peer);
  }

  isStalling(peer: PeerId): boolean {
    return this.#stalls.get(peer)?.isStalling(this.process.monotonicMillis()) === true;
  }

  stalled(peer: PeerId, timeoutMillis: number): void {
    const stalls = this.#stalls.getOrInsertComputed(peer, () => new StallCounter());
    stalls.stalled(this.process.monotonicMillis(), timeoutMillis);
  }

  received(peer: PeerId, bytes: number): void {
    this.#stalls.get(peer)?.received(bytes);
  }

  roundTripMillis(peer: PeerId): number {
    return this.#links.get(peer)?.at(-1)?.roundTripMillis ?? 0;
  }

  leastRoundTripMillis(peer: PeerId): number {
    return this.isLinked(peer) ? this.roundTripMillis(peer) : Number.POSITIVE_INFINITY;
  }

  send(peer: PeerId, channel: Channel, payloads: readonly Payload[]): boolean {
    const frames = payloads.map(wholeOf);
    const ends = this.#links.get(peer);
    if (ends === undefined || !this.process.isUp) return false;
    const end = ends[ends.length - 1] as PeerEnd;
    for (const frame of frames) this.#deps.sending(channel, frame);
    if (!end.queue(channel, frames)) return false;
    if (channel === 'gossip') this.#gossip.add(frames);
    if (end.isFlushing) return true;
    end.isFlushing = true;
    this.#flushing.push(end);
    if (this.#flushing.length === 1) this.process.atTurnEnd(() => this.#flush(), true);
    return true;
  }

  publish(bytes: Uint8Array): void {
    if (this.process.isUp && this.handlers !== null) {
      this.#flood(this.network.nextPublication(), bytes.slice());
    }
  }

  /** Forwards every new publication once. */
  published(number: number, content: Uint8Array): void {
    if (this.#publicationsSeen.has(number)) return;
    this.#flood(number, content);
    this.handlers?.published(content);
  }

  #flood(number: number, content: Uint8Array): void {
    this.#publicationsSeen.add(number);
    for (const ends of this.#links.values()) {
      this.#gossip.add([content]);
      ends[ends.length - 1]?.publish(number, content);
    }
  }

  gossipSent(): GossipSent {
    return this.#gossip.sent;
  }

  repeatHandshake(): void {
    for (const end of this.#ends) end.repeatHandshake();
  }

  async stop(): Promise<void> {
    if (this.handlers === null) return;
    this.#flush();
    this.handlers = null;
    this.network.deafen(this.#address, false);
    for (const kept of this.#kept.values()) kept.timer?.cancel();
    this.#kept.clear();
    for (const end of this.#ends) end.close('stopping');
    this.#ends.clear();
    for (const client of this.#clients) client.close();
    this.#links.clear();
  }

  accepted(made: ConnectionEnd, purpose: Purpose, from: string): void {
    if (purpose === 'peer') this.#newEnd(made, false, from);
    else if (purpose !== 'client') this.#deps.foreignClient?.(purpose, made);
    else {
      const options = { bytesMax: this.habits.queueBytesMax, network: this.network };
      const stream = new SimClientStream(made, { clientId: from, address: from }, options);
      this.#clients.add(stream);
      if (this.handlers !== null) this.onClient(stream);
    }
  }

  // ---- ends ----

  up(end: PeerEnd): void {
    const { peer } = end;
    const ends = this.#links.get(peer) ?? [];
    const wasLinked = ends.length > 0;
    for (const other of ends) this.#leaveWorse(other, end);
    // The best connection is last. It is used for sending.
    const at = ends.findIndex((other) => other.isBetterThan(end));
    ends.splice(at < 0 ? ends.length : at, 0, end);
    this.#links.set(peer, ends);
    const kept = this.#kept.get(peer);
    if (kept !== undefined) kept.pauseMillis = redialMillisMin;
    this.#watchUnkept(end);
    if (!wasLinked) this.handlers?.linkUp(peer);
    const probe = this.#probes.get(end);
    this.#probes.delete(end);
    if (probe !== undefined && end.handshake !== null)
      probe.resolve({ peer, handshake: end.handshake });
  }

  ended(end: PeerEnd, reason: string): void {
    this.#ends.delete(end);
    const probe = this.#probes.get(end);
    this.#probes.delete(end);
    const [message, handshake] = [`${end.address}: ${reason}`, end.remoteHandshake];
    if (/^(?:we )?rejected/.test(reason) && handshake !== null) {
      probe?.reject(new HandshakeRejectedError(message, end.peer, handshake));
    } else probe?.reject(new QuorateError('DISCONNECTED', message));
    const ends = this.#links.get(end.peer);
    const at = ends?.indexOf(end) ?? -1;
    if (ends !== undefined && at >= 0) {
      ends.splice(at, 1);
      if (ends.length === 0) {
        this.#links.delete(end.peer);
        this.handlers?.linkDown(end.peer);
      }
    }
    this.#copies.get(end.peer)?.ended(end);
    this.#redialLater(end.peer);
  }

  #newEnd(made: ConnectionEnd, isDialler: boolean, address: string): PeerEnd {
    const end = new PeerEnd(made, this, { isDialler, address });
    this.#ends.add(end);
    return end;
  }

  #flush(): void {
    const ends = this.#flushing;
    this.#flushing = [];
    for (const end of ends) end.flush();
  }

  #leaveWorse(a: PeerEnd, b: PeerEnd): void {
    const worse = a.isBetterThan(b) ? b : a;
    if (!worse.isDialler) return;
    this.process.after(retireMillis, () => {
      if (this.#links.get(worse.peer)?.some((other) => other !== worse) === true) {
        worse.close('another connection is used');
        this.ended(worse, 'another connection is used');
      }
    });
  }

  #watchUnkept(end: PeerEnd): void {
    if (end.isKept()) return;
    this.process.after(this.habits.unkeptMillisMax, () => {
      if (end.isKept() || !end.isOpen) return;
      end.close('neither side keeps the link');
      this.ended(end, 'neither side keeps the link');
    });
  }

  #redial(peer: PeerId): void {
    const kept = this.#kept.get(peer);
    if (kept === undefined || kept.dialling || this.handlers === null) return;
    if (this.#links.has(peer)) return;
    const address = kept.addresses[this.below(Math.max(1, kept.addresses.length))];
    if (address === undefined) return this.#redialLater(peer);
    kept.dialling = true;
    this.network.dial(this, address, 'peer', dialMillisMax, (made) => {
      kept.dialling = false;
      if (made === null || this.#isRefused(made, address)) this.#redialLater(peer);
      else this.#newEnd(made, true, address).shakeHands(peer);
    });
  }

  #redialLater(peer: PeerId): void {
    const kept = this.#kept.get(peer);
    if (kept === undefined || this.handlers === null) return;
    kept.timer?.cancel();
    kept.timer = this.process.after(kept.pauseMillis, () => this.#redial(peer));
    kept.pauseMillis = Math.min(redialMillisMax, kept.pauseMillis * 2);
  }
}

/**
 * The simulated network: hosts, listeners, connections with latency, and blocked links. Links are
 * blocked per direction. Packets on a blocked link wait, as with TCP retransmission, until the link
 * is free or an end closes the connection after silence.
 * Invariant: a link with several blocks is free only when all of them are removed.
 */

import { QuorateError } from '../../../src/core/base/errors.ts';
import type { Rng } from '../../../src/core/base/rng.ts';
import { bulkChannels } from '../../../src/core/transport/libp2p/transport-options.ts';
import type { Greeting } from '../../../src/core/transport/messages/greeting.ts';
import type { Greetings } from '../../../src/core/transport/network/greeting.ts';
import type { Channel } from '../../../src/core/transport/transport.ts';
import type { Trace } from '../trace.ts';
import { Connection, type ConnectionEnd, type Packet, type Party } from './connection.ts';
import type { Scheduler } from './scheduler.ts';
import type { SimProcess } from './sim-process.ts';

const hostsMax = 256;

/** `interval` draws for this many hosts. Old seeds were recorded that way. */
const drawnHostsMax = 64;

/** How packets travel. */
export interface NetworkHabits {
  latencyMillisMin: number;
  latencyMillisSpread: number;
  /** One packet in `tailEvery` is late by up to `tailMillis`; 0: none. */
  tailEvery: number;
  tailMillis: number;
  /** One publication in this many is lost between two servers; 0: none. @default 10 */
  publicationsLostEvery?: number;
  /** The first block that is removed removes all others. Old seeds were recorded that way. */
  readonly isMendedAtOnce?: boolean;
}

/** A line with a limited rate in each direction. The connections of its host take turns on it. */
export interface Line {
  readonly bytesPerSecond: number;
  /** Until when each direction is in use, milliseconds of virtual time. */
  upFreeMillis: number;
  downFreeMillis: number;
}

/** Accepts connections at an address. */
export interface Listener extends Party {
  /** The peer id of the listener. */
  readonly self: string;
  /** Another listener may take over the address. @default false */
  readonly yields?: true;
  accepted(end: ConnectionEnd, purpose: Purpose, from: string): void;
  /** @default it is no server of this world, and lets anyone connect */
  readonly greetings?: Greeter | undefined;
}

/** What a server tells anybody, and where it hears what others tell. */
export type Greeter = Omit<Greetings, 'hasSecret'>;

/** A server that uses mDNS. */
export interface Announcer extends Party {
  readonly self: string;
  readonly address: string;
  /** Called when mDNS finds another server. */
  found(peer: string, address: string, greeting: Greeting | undefined): void;
  readonly greetings?: Greeter | undefined;
}

/** One mDNS datagram in this many is lost, per direction. */
const datagramsLostEvery = 5;

/** A protocol for clients besides the native one (sim-fronts.ts). */
export type Protocol = 'etcd' | 'zookeeper';

/** Whether a connection is between servers, or between a client and a server. */
export type Purpose = 'peer' | 'client' | Protocol;

/** One publication in this many is lost: the topic guarantees nothing. */
const publicationsLostEvery = 10;

/** Called when a dial ends. */
export type DialDone = (end: ConnectionEnd | null, reason: string) => void;

/** How long each kind of connection survives silence, milliseconds. */
const silenceMillis = { peer: 1000, bulk: 5000, client: 15_000 } as const;

/** The most bytes that pass a link which loses large packets. */
const packetBytesMax = 1400;

/** The simulated network. */
export class Network {
  /** What DNS answers for `name:port`. Any other address stands for itself. */
  readonly names = new Map<string, readonly string[] | 'hangs'>();
  readonly habits: NetworkHabits;
  readonly #scheduler: Scheduler;
  readonly #rng: Rng;
  /** Gossip has its own random stream, so that the worlds of old seeds are unchanged. */
  readonly #gossipRng: Rng;
  #publications = 0;
  readonly #trace: Trace;
  readonly #listeners = new Map<string, Listener>();
  /** Addresses of machines without power. Dials there get no answer at all. */
  readonly #dark = new Set<string>();
  /** Since when a link is blocked, by from · hostsMax + to; −1: it is free. */
  readonly #blockedSince = new Float64Array(hostsMax * hostsMax).fill(-1);
  /** When a link was last freed, by from · hostsMax + to. */
  readonly #freedMillis = new Float64Array(hostsMax * hostsMax);
  /** When a connection last broke or became half-open. */
  brokenMillis = Number.NEGATIVE_INFINITY;
  /** Number of blocks on a link. */
  readonly #blocks = new Uint16Array(hostsMax * hostsMax);
  /** Additional latency of a link, milliseconds. */
  readonly #detours = new Float64Array(hostsMax * hostsMax);
  /** The same for the distance between zones. */
  readonly #distances = new Float64Array(hostsMax * hostsMax);
  readonly #connections = new Set<Connection>();
  readonly #announcers = new Set<Announcer>();
  /** The hosts of clients whose streams of our own API have a limited rate. */
  readonly lines = new Map<number, Line>();
  /** Whether packets above the usual MTU vanish on a link, in one direction. */
  losesLargePackets: (from: number, to: number) => boolean = () => false;
  /** The ends whose connection for large frames waits for a packet that never arrives. */
  readonly #choked = new WeakSet<ConnectionEnd>();
  /** Called for every packet that a host sends. */
  onSent: ((host: number, packet: Packet) => void) | null = null;

  constructor(
    habits: NetworkHabits,
    deps: { scheduler: Scheduler; rng: Rng; gossipRng: Rng; trace: Trace },
  ) {
    this.habits = habits;
    this.#scheduler = deps.scheduler;
    this.#rng = deps.rng;
    this.#gossipRng = deps.gossipRng;
    this.#trace = deps.trace;
  }

  /** @throws QuorateError when the address is in use. */
  listen(address: string, listener: Listener): void {
    const present = this.#listeners.get(address);
    if (present !== undefined && present.yields !== true) {
      throw new QuorateError('BAD_REQUEST', `cannot listen on ${address}: it is in use`);
    }
    this.#listeners.set(address, listener);
    this.#dark.delete(address);
  }

  /** Whether connections to this address are accepted. */
  isHeard(address: string): boolean {
    return this.#listeners.has(address);
  }

  /** @param isDark the machine has no power: not even an error comes from there. */
  deafen(address: string, isDark: boolean): void {
    this.#listeners.delete(address);
    if (isDark) this.#dark.add(address);
    else this.#dark.delete(address);
  }

  /** Draws the latency of one direction, milliseconds. */
  latency(rng: Rng = this.#rng): number {
    const { latencyMillisMin, latencyMillisSpread, tailEvery, tailMillis } = this.habits;
    const millis = latencyMillisMin + (rng.below(1024) * latencyMillisSpread) / 1024;
    if (tailEvery === 0 || rng.below(tailEvery) > 0) return millis;
    return millis + rng.below(tailMillis);
  }

  /** Gives every third link an additional latency below `millisMax`. */
  interval(millisMax: number, rng: Rng): void {
    for (let a = 0; a < drawnHostsMax; a++) {
      for (let b = 0; b < a; b++) {
        const millis = rng.below(3) === 0 ? rng.below(millisMax) : 0;
        this.#detours[a * hostsMax + b] = millis;
        this.#detours[b * hostsMax + a] = millis;
      }
    }
  }

  /** Sets the latency that distance adds to a link, in one direction. */
  setDistance(from: number, to: number, millis: number): void {
    this.#distances[from * hostsMax + to] = millis;
  }

  #addedMillis({ host, other }: ConnectionEnd): number {
    const way = host * hostsMax + other.host;
    return (this.#detours[way] as number) + (this.#distances[way] as number);
  }

  /** Draws the latency from an end to the other, milliseconds. */
  #travel(from: ConnectionEnd, rng: Rng = this.#rng): number {
    return this.latency(rng) + this.#addedMillis(from);
  }

  /** A number that identifies a publication. */
  nextPublication(): number {
    this.#publications += 1;
    return this.#publications;
  }

  /** Draws whether a publication is lost between two servers. */
  losesPublication(): boolean {
    const every = this.habits.publicationsLostEvery ?? publicationsLostEvery;
    return every > 0 && this.#gossipRng.below(every) === 0;
  }

  /** The typical round-trip time that an end measures, milliseconds. */
  roundTripMillis(end: ConnectionEnd): number {
    const { latencyMillisMin, latencyMillisSpread } = this.habits;
    return 2 * (latencyMillisMin + latencyMillisSpread / 2 + this.#addedMillis(end));
  }

  isBlocked(from: number, to: number): boolean {
    return (this.#blockedSince[from * hostsMax + to] as number) >= 0;
  }

  /** Announces a server by mDNS, and lets it find the others. */
  announce(who: Announcer): void {
    this.#announcers.add(who);
    for (const other of this.#announcers) {
      if (!other.process.isUp) this.#announcers.delete(other);
      else if (other !== who) {
        this.#report(who, other);
        this.#report(other, who);
      }
    }
  }

  #report(from: Announcer, to: Announcer): void {
    if (this.isBlocked(from.host, to.host) || this.#rng.below(datagramsLostEvery) === 0) return;
    const at = this.#scheduler.nowMillis + this.latency();
    const greeting = from.greetings?.own();
    this.#scheduler.at(at, to.process, () => to.found(from.self, from.address, greeting));
  }

  listenerAt(address: string): Listener | undefined {
    return this.#listeners.get(address);
  }

  /** Whether a link has been free since `millis`. */
  isFreeSince(from: number, to: number, millis: number): boolean {
    const freed = this.#freedMillis[from * hostsMax + to] as number;
    return !this.isBlocked(from, to) && freed <= millis;
  }

  /** Opens a connection. `done` is called once, later. */
  dial(
    from: Party,
    address: string,
    purpose: Purpose,
    timeoutMillis: number,
    done: DialDone,
  ): void {
    const scheduler = this.#scheduler;
    let isClosed = false;
    const end = (made: ConnectionEnd | null, reason: string): void => {
      if (isClosed) {
        if (made !== null) this.close(made, 'the dial was given up');
        return;
      }
      isClosed = true;
      timer.cancel();
      done(made, reason);
    };
    const timer = from.process.after(timeoutMillis, () => end(null, `${address}: no answer`));
    const knock = (pauseMillis: number): void => {
      if (isClosed) return;
      const reach = scheduler.nowMillis;
      // TCP repeats its first packet after one second, then after two more, and so on.
      const again = (): void => {
        scheduler.at(reach + pauseMillis, null, () => knock(2 * pauseMillis));
      };
      const listener = this.#listeners.get(address);
      if (listener === undefined) {
        if (this.#dark.has(address)) return again();
        const rejected = `${address}: connection refused`;
        scheduler.at(reach + this.latency(), from.process, () => end(null, rejected));
        return;
      }
      scheduler.at(reach, listener.process, () => {
        if (this.isBlocked(from.host, listener.host)) return again();
        if (this.isBlocked(listener.host, from.host)) return again();
        const silence = purpose === 'peer' ? silenceMillis.peer : silenceMillis.client;
        const made = new Connection(from, listener, silence + this.#rng.below(250));
        this.#connections.add(made);
        made.far.lastArrivalMillis = scheduler.nowMillis + this.latency();
        scheduler.at(made.far.lastArrivalMillis, from.process, () => {
          if (made.near.isOpen) end(made.near, '');
        });
        listener.accepted(made.far, purpose, from.process.name);
      });
    };
    scheduler.at(scheduler.nowMillis + this.latency(), null, () => knock(1000));
  }

  /** Sends a packet after those sent before. */
  transmit(from: ConnectionEnd, packet: Packet): void {
    if (!from.isOpen) return;
    this.onSent?.(from.host, packet);
    from.process.spend('packet');
    if (this.#chokes(from, packet)) return;
    if (isApart(packet)) return this.#transmitApart(from, packet);
    const arrival = this.#scheduler.nowMillis + this.#travel(from);
    const isBulk = packet.kind === 'frames' && isBulkChannel(packet.channel);
    if (!isBulk) from.lastArrivalMillis = Math.max(from.lastArrivalMillis, arrival);
    // A packet never arrives before the handshake that preceded it.
    const leastMillis = packet.kind === 'frames' ? arrival : from.lastArrivalMillis;
    if (isBulk || packet.kind !== 'frames') {
      from.lastBulkMillis = Math.max(from.lastBulkMillis, leastMillis);
    }
    const to = from.other;
    const at = isBulk ? from.lastBulkMillis : from.lastArrivalMillis;
    this.#scheduler.at(at, to.process, () => this.#arrive(from, to, packet));
  }

  /** Whether a packet is too large for its link, or waits behind one that is. The receiver then
   * gives the connection up, as the real transport does. */
  #chokes(from: ConnectionEnd, packet: Packet): boolean {
    if (packet.kind !== 'frames' || !isBulkChannel(packet.channel)) return false;
    if (this.#choked.has(from)) return true;
    const to = from.other;
    if (packet.bytes <= packetBytesMax || !this.losesLargePackets(from.host, to.host)) return false;
    this.#choked.add(from);
    // The silence begins with the last keepalive, up to a second earlier.
    const at = this.#scheduler.nowMillis + silenceMillis.bulk - this.#gossipRng.below(1000);
    this.#scheduler.at(at, to.process, () => {
      if (to.isOpen) to.events.stalled?.(silenceMillis.bulk);
      this.#giveUp(to, 'stalled');
    });
    return true;
  }

  /** Uses the line of a client for this many bytes from an end.
   * @returns when they have left, milliseconds from now; 0: the rate has no limit */
  occupyLine(from: ConnectionEnd, bytes: number): number {
    const { near } = from.connection;
    const line = this.lines.get(near.host);
    if (line === undefined) return 0;
    const [way, { nowMillis }] = [
      from === near ? 'upFreeMillis' : 'downFreeMillis',
      this.#scheduler,
    ] as const;
    line[way] = Math.max(line[way], nowMillis) + (1000 * bytes) / line.bytesPerSecond;
    return line[way] - nowMillis;
  }

  #transmitApart(from: ConnectionEnd, packet: Packet): void {
    const to = from.other;
    const arrival = this.#scheduler.nowMillis + this.#travel(from, this.#gossipRng);
    // A packet never arrives before the handshake that preceded it.
    from.lastGossipMillis = Math.max(from.lastGossipMillis, from.lastArrivalMillis, arrival);
    this.#scheduler.at(from.lastGossipMillis, to.process, () => this.#arrive(from, to, packet));
  }

  /** Sends a packet out of order and late. TCP never does this, but Raft must tolerate it. */
  transmitAstray(from: ConnectionEnd, packet: Packet, delayMillis: number): void {
    const to = from.other;
    const at = this.#scheduler.nowMillis + this.#travel(from) + delayMillis;
    this.#scheduler.at(at, to.process, () => {
      if (to.isOpen && !this.#isHeldUp(from, to)) to.events.packet(packet);
    });
  }

  /** Closes an end. Packets sent before still arrive. */
  close(end: ConnectionEnd, reason: string): void {
    if (!end.isOpen) return;
    end.isOpen = false;
    this.#reportOther(end, reason);
  }

  /** Breaks a connection. Packets in transit are lost. */
  break(connection: Connection): void {
    for (const end of [connection.near, connection.far]) {
      this.#closeAt(end, this.#scheduler.nowMillis + this.latency(), 'connection reset');
    }
    connection.isDead = true;
    this.brokenMillis = this.#scheduler.nowMillis;
  }

  /** Breaks every connection between two hosts. */
  breakBetween(a: number, b: number): void {
    for (const connection of [...this.#connections]) {
      if (senderOn(connection, a, b) !== null && !connection.isDead) this.break(connection);
    }
  }

  /** Makes a connection half-open: nothing arrives any more, and neither end is notified. */
  mute(connection: Connection): void {
    connection.isDead = true;
    const now = this.#scheduler.nowMillis;
    this.brokenMillis = now;
    this.#closeAt(connection.near, now + connection.silenceMillis, 'silent');
    this.#closeAt(connection.far, now + connection.silenceMillis + this.#rng.below(500), 'silent');
  }

  /** A random connection; null: there is none. */
  anyConnection(): Connection | null {
    const all = [...this.#connections];
    return all[this.#rng.below(Math.max(1, all.length))] ?? null;
  }

  /** Whether there is a connection between two hosts. */
  isConnected(a: number, b: number): boolean {
    return [...this.#connections].some((connection) => senderOn(connection, a, b) !== null);
  }

  /** Adds a block to a link. The caller must remove it again. */
  block(from: number, to: number): void {
    const way = from * hostsMax + to;
    if (from === to) return;
    this.#blocks[way] = this.habits.isMendedAtOnce ? 1 : (this.#blocks[way] as number) + 1;
    if ((this.#blockedSince[way] as number) >= 0) return;
    const since = this.#scheduler.nowMillis;
    this.#blockedSince[way] = since;
    for (const connection of this.#connections) {
      const sender = senderOn(connection, from, to);
      if (sender === null) continue;
      this.#scheduler.at(since + connection.silenceMillis, sender.other.process, () => {
        if (this.#blockedSince[way] === since) this.#giveUp(sender.other, 'silent');
      });
    }
  }

  /** Removes one block from a link. */
  unblock(from: number, to: number): void {
    const way = from * hostsMax + to;
    const blocks = this.#blocks[way] as number;
    if (blocks === 0) return;
    this.#blocks[way] = blocks - 1;
    if (blocks === 1) this.#free(from, to);
  }

  #free(from: number, to: number): void {
    this.#blockedSince[from * hostsMax + to] = -1;
    this.#freedMillis[from * hostsMax + to] = this.#scheduler.nowMillis;
    for (const connection of this.#connections) {
      const sender = senderOn(connection, from, to);
      if (sender === null || connection.isDead) continue;
      const { stalled, other } = sender;
      const now = this.#scheduler.nowMillis;
      if (other.process.pausedUntilMillis > now) {
        // Later packets may already wait for the end of the pause. They must queue behind these.
        this.#scheduler.at(now, other.process, () => {
          for (const packet of stalled.splice(0)) this.#arrive(sender, other, packet);
        });
        continue;
      }
      // The waiting packets arrive before those still in transit.
      for (const packet of stalled.splice(0)) {
        this.#scheduler.at(now, other.process, () => this.#arrive(sender, other, packet));
      }
    }
  }

  /** Removes all blocks. The callers of `block` must not remove theirs afterwards. */
  unblockAll(): void {
    for (let way = 0; way < this.#blocks.length; way++) {
      if (this.#blocks[way] === 0) continue;
      this.#blocks[way] = 0;
      this.#free(Math.floor(way / hostsMax), way % hostsMax);
    }
  }

  /** Handles the pause of a process. Its peers close their connections if it lasts too long. */
  paused(process: SimProcess): void {
    for (const connection of this.#connections) {
      for (const end of [connection.near, connection.far]) {
        if (end.process !== process) continue;
        const at = this.#scheduler.nowMillis + connection.silenceMillis;
        this.#scheduler.at(at, end.other.process, () => {
          if (process.pausedUntilMillis > at) this.#giveUp(end.other, 'silent');
        });
      }
    }
  }

  /** Handles the end of a process. Its machine resets the connections, unless it has no power. */
  processEnded(process: SimProcess, isDark: boolean): void {
    for (const connection of [...this.#connections]) {
      for (const end of [connection.near, connection.far]) {
        if (end.process !== process || !end.isOpen) continue;
        end.isOpen = false;
        connection.isDead = true;
        const after = isDark ? connection.silenceMillis : this.latency();
        this.#closeAt(end.other, this.#scheduler.nowMillis + after, 'connection reset');
      }
    }
  }

  #arrive(from: ConnectionEnd, to: ConnectionEnd, packet: Packet): void {
    if (!to.isOpen) return;
    if (this.#isHeldUp(from, to)) {
      from.stalled.push(packet);
      return;
    }
    if (packet.kind === 'frames') {
      this.#trace.packet(from.process.number, to.process.number, packet);
    }
    to.process.spend('packet');
    to.events.packet(packet);
  }

  #isHeldUp(from: ConnectionEnd, to: ConnectionEnd): boolean {
    return from.connection.isDead || from.stalled.length > 0 || this.isBlocked(from.host, to.host);
  }

  #giveUp(end: ConnectionEnd, reason: string): void {
    if (!end.isOpen) return;
    end.isOpen = false;
    this.#reportOther(end, 'connection reset');
    end.events.closed(reason);
  }

  /** Notifies the other end of the close: in order if the link is free, otherwise by silence. */
  #reportOther(end: ConnectionEnd, reason: string): void {
    const { other, connection } = end;
    if (!other.isOpen) {
      this.#connections.delete(connection);
      return;
    }
    const now = this.#scheduler.nowMillis;
    const isHeldUp = this.#isHeldUp(end, other);
    const lastMillis = Math.max(end.lastArrivalMillis, end.lastBulkMillis);
    const reported = Math.max(lastMillis, now + this.latency());
    this.#closeAt(other, isHeldUp ? now + connection.silenceMillis : reported, reason);
  }

  #closeAt(end: ConnectionEnd, atMillis: number, reason: string): void {
    this.#scheduler.at(atMillis, end.process, () => {
      if (!end.isOpen) return;
      end.isOpen = false;
      if (!end.other.isOpen) this.#connections.delete(end.connection);
      end.events.closed(reason);
    });
  }
}

/** Whether a packet has its own latency and order, so that the worlds of old seeds are unchanged.
 * Other packets may overtake it. */
function isApart(packet: Packet): boolean {
  if (packet.kind === 'frames') return packet.channel === 'gossip' || packet.channel === 'snapshot';
  return packet.kind === 'published' || packet.kind === 'ask' || packet.kind === 'answer';
}

function isBulkChannel(channel: Channel | 'client'): boolean {
  return channel !== 'client' && bulkChannels.has(channel);
}

function senderOn({ near, far }: Connection, from: number, to: number): ConnectionEnd | null {
  if (near.host === from && far.host === to) return near;
  if (far.host === from && near.host === to) return far;
  return null;
}

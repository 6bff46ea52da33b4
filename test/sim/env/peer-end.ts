/**
 * One end of a connection between two servers: the handshake, and the queues of its channels. Each
 * side checks the handshake of the other, after the run of the peer was admitted by the same rule
 * as in the real transport (copy-detector.ts). The end is up when both sides have accepted.
 */

import type {
  CopyDetector,
  RunConnection,
} from '../../../src/core/transport/libp2p/connections/copy-detector.ts';
import { channels } from '../../../src/core/transport/libp2p/transport-options.ts';
import type {
  Channel,
  Handshake,
  LinkPath,
  PeerId,
  TransportHandlers,
} from '../../../src/core/transport/transport.ts';
import { Violation } from '../checkers/violation.ts';
import type { ConnectionEnd, EndEvents, Packet } from './connection.ts';
import type { Network } from './network.ts';
import type { TransportHabits } from './sim-transport.ts';

/** The transport that an end belongs to. */
export interface PeerEndOwner {
  readonly self: PeerId;
  readonly handlers: TransportHandlers | null;
  readonly habits: TransportHabits;
  readonly network: Network;
  below(bound: number): number;
  keeps(peer: PeerId): boolean;
  /** The handshake that this process sends to a peer. */
  handshake(peer: PeerId, path: LinkPath): Handshake | undefined;
  /** Decides which run of a peer is admitted. */
  copies(peer: PeerId): CopyDetector;
  /** Called when a publication arrives. */
  published(number: number, content: Uint8Array): void;
  /** As in `PeerConnectionDeps` of the real transport. */
  stalled(peer: PeerId, timeoutMillis: number): void;
  received(peer: PeerId, bytes: number): void;
  up(end: PeerEnd): void;
  ended(end: PeerEnd, reason: string): void;
}

/** The origin of an end. */
export interface Origin {
  readonly isDialler: boolean;
  readonly address: string;
}

interface Queue {
  /** Queued in this turn, not sent to the network yet. */
  frames: Uint8Array[];
  bytes: number;
  /** Length of the frames in transit or waiting, bytes. */
  underWayBytes: number;
}

/** One end of a connection between two servers. */
export class PeerEnd implements EndEvents, RunConnection {
  /** The peer at the other end; empty before the handshake. */
  peer: PeerId = '';
  handshake: Handshake | null = null;
  /** The handshake of the peer before it was checked. */
  remoteHandshake: Handshake | null = null;
  readonly origin: RunConnection['origin'];
  isFlushing = false;
  readonly isDialler: boolean;
  readonly address: string;
  readonly #path: LinkPath;
  readonly #end: ConnectionEnd;
  readonly #owner: PeerEndOwner;
  #wanted: PeerId | null = null;
  #isUp = false;
  #hasHandshake = false;
  /** The next step after the handshake of the peer, once it may be checked. */
  #waiting: (() => void) | null = null;
  readonly #queues: Record<Channel, Queue> = {
    consensus: { frames: [], bytes: 0, underWayBytes: 0 },
    entries: { frames: [], bytes: 0, underWayBytes: 0 },
    forward: { frames: [], bytes: 0, underWayBytes: 0 },
    control: { frames: [], bytes: 0, underWayBytes: 0 },
    gossip: { frames: [], bytes: 0, underWayBytes: 0 },
    messages: { frames: [], bytes: 0, underWayBytes: 0 },
    snapshot: { frames: [], bytes: 0, underWayBytes: 0 },
  };

  constructor(end: ConnectionEnd, owner: PeerEndOwner, origin: Origin) {
    this.#end = end;
    this.#owner = owner;
    this.isDialler = origin.isDialler;
    this.address = origin.address;
    this.origin = { remoteAddress: origin.address };
    const isKnown = origin.isDialler || owner.habits.knowsDiallerAddress === true;
    const remoteAddress = isKnown ? origin.address : '';
    this.#path = { remoteAddress, isDialledHere: origin.isDialler, isOnThisHost: false };
    end.events = this;
  }

  get isOpen(): boolean {
    return this.#end.isOpen;
  }

  get roundTripMillis(): number {
    return this.#owner.network.roundTripMillis(this.#end);
  }

  /** Starts the handshake. @param wanted the expected peer, if known. */
  shakeHands(wanted: PeerId | null = null): void {
    const handshake = this.#handshake();
    if (handshake === undefined) return this.close('stopping');
    this.#wanted = wanted;
    if (wanted !== null) this.peer = wanted;
    this.#hasHandshake = true;
    this.#transmit({ kind: 'handshake', peer: this.#owner.self, handshake, wanted });
  }

  /** Sends a changed handshake. If none was sent yet, the first one will contain the change. */
  repeatHandshake(): void {
    const handshake = this.#handshake();
    if (!this.#hasHandshake || handshake === undefined) return;
    this.#transmit({ kind: 'again', peer: this.#owner.self, handshake });
  }

  #handshake(): Handshake | undefined {
    return this.#owner.handshake(this.peer, this.#path);
  }

  /** Whether either side wants to keep the link. */
  isKept(): boolean {
    const other = this.#end.other.events;
    const keptThere = other instanceof PeerEnd && other.#owner.keeps(this.#owner.self);
    return this.#owner.keeps(this.peer) || keptThere;
  }

  /** Chooses between two connections with the same peer. Both sides choose the same one. */
  isBetterThan(other: PeerEnd): boolean {
    if (this.handshake?.incarnation !== other.handshake?.incarnation) return false;
    if (this.isDialler === other.isDialler) return false;
    return this.isDialler === this.#owner.self < this.peer;
  }

  /** Queues frames. @returns false when the queue of the channel is full. */
  queue(channel: Channel, frames: readonly Uint8Array[]): boolean {
    const queue = this.#queues[channel];
    let added = 0;
    for (const frame of frames) added += frame.length;
    const { consensusQueueBytesMax, queueBytesMax } = this.#owner.habits;
    const waiting = queue.bytes + queue.underWayBytes;
    if (channel === 'consensus' || channel === 'entries' || channel === 'gossip') {
      const bytesMax = channel === 'gossip' ? queueBytesMax : consensusQueueBytesMax;
      if (waiting + added > bytesMax) this.#dropOldest(channel, waiting + added - bytesMax);
    } else if (waiting > 0 && waiting + added > queueBytesMax) return false;
    for (const frame of frames) queue.frames.push(frame);
    queue.bytes += added;
    return true;
  }

  /** Sends what was queued in this turn to the network. */
  flush(): void {
    this.isFlushing = false;
    for (const channel of channels) {
      const queue = this.#queues[channel];
      if (queue.frames.length === 0) continue;
      const { bytes } = queue;
      const mayBeLost = channel === 'consensus' || channel === 'entries' || channel === 'snapshot';
      const frames = mayBeLost ? this.#survivors(channel, queue.frames) : queue.frames;
      queue.frames = [];
      queue.bytes = 0;
      if (frames.length === 0) continue;
      queue.underWayBytes += bytes;
      this.#transmit({ kind: 'frames', channel, frames, bytes });
    }
  }

  /** Forwards a publication. */
  publish(number: number, content: Uint8Array): void {
    if (!this.#owner.network.losesPublication()) {
      this.#transmit({ kind: 'published', number, content });
    }
  }

  close(reason: string): void {
    this.#owner.network.close(this.#end, reason);
  }

  packet(packet: Packet): void {
    const { handlers } = this.#owner;
    if (handlers === null) return;
    switch (packet.kind) {
      case 'frames':
        this.#delivered(packet);
        this.#owner.received(this.peer, packet.bytes);
        // Frames arrive after the handshake, so this side is up.
        if (packet.channel !== 'client') handlers.frames(this.peer, packet.channel, packet.frames);
        return;
      case 'handshake':
        // The real transport verifies keys before the handshake.
        if (packet.wanted !== null && packet.wanted !== this.#owner.self) {
          return this.#over('someone else was wanted');
        }
        return this.#arrived(packet, () => {
          const handshake = this.#handshake();
          if (handshake === undefined) return;
          this.#hasHandshake = true;
          this.#transmit({ kind: 'serverHello', peer: this.#owner.self, handshake });
        });
      case 'serverHello':
        if (this.#wanted !== null && this.#wanted !== packet.peer)
          return this.#over('someone else');
        return this.#arrived(packet, () => {
          this.#transmit({ kind: 'accepted' });
          this.#becameUp();
        });
      case 'accepted':
        return this.#becameUp();
      case 'again':
        this.remoteHandshake = packet.handshake;
        if (this.#waiting === null) this.#validate(packet.peer, packet.handshake);
        return;
      case 'ask':
        return this.#transmit({ kind: 'answer', question: packet.question });
      case 'answer':
        return this.#owner.copies(this.peer).answered(this, packet.question);
      case 'published':
        return this.#owner.published(packet.number, packet.content);
      case 'rejected':
        this.peer = packet.peer;
        this.remoteHandshake = packet.handshake ?? this.remoteHandshake;
        if (packet.handshake) handlers.handshakeDone(this.peer, packet.handshake, this.#path);
        handlers.rejected(this.peer, this.isDialler ? this.address : null, packet.reason);
        return this.#over(`rejected: ${packet.reason}`);
    }
  }

  stalled(timeoutMillis: number): void {
    this.#owner.stalled(this.peer, timeoutMillis);
  }

  closed(reason: string): void {
    this.#isUp = false;
    this.#owner.ended(this, reason);
  }

  // ---- as a claimant: this world has no copies, so no peer may be mistaken for one ----

  ask(question: number): void {
    this.#transmit({ kind: 'ask', question });
  }

  admit(): void {
    const follow = this.#waiting;
    this.#waiting = null;
    if (follow !== null && this.#validate(this.peer, this.remoteHandshake as Handshake)) follow();
  }

  rejectAsCopy(reason: string): void {
    throw new Violation(`a restart was taken for a copy: ${reason}`);
  }

  warnOfCopy(reason: string): void {
    throw new Violation(`a restart was taken for a copy: ${reason}`);
  }

  /** Handles the first handshake: now, or when the connections of the previous run have ended. */
  #arrived(
    { peer, handshake }: { readonly peer: PeerId; readonly handshake: Handshake },
    follow: () => void,
  ) {
    this.peer = peer;
    this.remoteHandshake = handshake;
    this.#waiting = follow;
    if (this.#owner.copies(peer).arrived(this)) this.admit();
  }

  #becameUp(): void {
    if (this.#isUp) return;
    this.#isUp = true;
    this.#owner.up(this);
  }

  /** Checks a handshake. @returns false when it was rejected. */
  #validate(peer: PeerId, handshake: Handshake): boolean {
    this.peer = peer;
    const reason = this.#owner.handlers?.handshakeDone(peer, handshake, this.#path) ?? null;
    if (reason === null) {
      this.handshake = handshake;
      return true;
    }
    // In the real transport, both sides have sent their handshake by now.
    const own = this.#hasHandshake ? undefined : this.#handshake();
    this.#transmit({ kind: 'rejected', reason, peer: this.#owner.self, handshake: own });
    this.#over(`we rejected it: ${reason}`);
    return false;
  }

  #over(reason: string): void {
    this.close(reason);
    this.closed(reason);
  }

  #transmit(packet: Packet): void {
    this.#owner.network.transmit(this.#end, packet);
  }

  /** Frees space in the sender's queue when frames have arrived. */
  #delivered({ channel, bytes }: Extract<Packet, { kind: 'frames' }>): void {
    const sender = this.#end.other.events;
    if (sender instanceof PeerEnd && channel !== 'client') {
      sender.#queues[channel].underWayBytes -= bytes;
    }
  }

  #dropOldest(channel: Channel, bytes: number): void {
    const { stalled } = this.#end;
    const queue = this.#queues[channel];
    let over = bytes;
    for (let i = 0; i < stalled.length && over > 0;) {
      const packet = stalled[i] as Packet;
      if (packet.kind !== 'frames' || packet.channel !== channel) i += 1;
      else {
        stalled.splice(i, 1);
        queue.underWayBytes -= packet.bytes;
        over -= packet.bytes;
      }
    }
    while (over > 0 && queue.frames.length > 0) {
      const { length } = queue.frames.shift() as Uint8Array;
      queue.bytes -= length;
      over -= length;
    }
  }

  /** The frames that are sent normally. The others are lost, duplicated or late. */
  #survivors(channel: Channel, frames: readonly Uint8Array[]): readonly Uint8Array[] {
    const owner = this.#owner;
    const { lossPermille, doublingPermille, delayPermille, delayMillisMax } = owner.habits;
    if (lossPermille + doublingPermille + delayPermille === 0) return frames;
    const kept: Uint8Array[] = [];
    for (const frame of frames) {
      if (owner.below(1000) < lossPermille) continue;
      const astray: Packet = { kind: 'frames', channel, frames: [frame], bytes: 0 };
      const late = owner.below(delayMillisMax + 1);
      if (owner.below(1000) < doublingPermille) {
        owner.network.transmitAstray(this.#end, astray, late);
      }
      if (owner.below(1000) < delayPermille) owner.network.transmitAstray(this.#end, astray, late);
      else kept.push(frame);
    }
    return kept;
  }
}

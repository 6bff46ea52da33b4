/**
 * Carries the messages of programs between members, without the log. Each goes straight to its
 * receivers, and a broadcast is encoded once for all of them. Where two members have no link, one
 * is dialled, and a third member relays meanwhile. outbox.ts and inbox.ts keep the order and the
 * limits; hub.ts knows the programs.
 *
 * Invariant: only members send and relay messages. Source: docs/adr/0002.
 */

import type { Clock, Timer } from '../../../core/base/clock.ts';
import { Meters } from '../../../core/base/metrics/meters.ts';
import type { Rng } from '../../../core/base/rng.ts';
import type { Gossip } from '../../../core/cluster/gossip/gossip.ts';
import type { Peers } from '../../../core/replica/links/peers.ts';
import type { PeerId, Transport } from '../../../core/transport/transport.ts';
import {
  decodeEnvelope,
  encodeEnvelope,
  type Message,
  type RoutedEnvelope,
} from './envelope-codec.ts';
import { Inbox, type InboxDeps } from './inbox.ts';
import { Outbox, type Outgoing, type Place } from './outbox.ts';
import type { Members, ServerList } from './server-list.ts';

/** The most members that relay one frame. The first may lack a link too. */
const hopsMax = 2;

/** The windows of all senders to one receiver together, bytes. A receiver may have to decrypt that
 * much in one turn of its event loop. */
const windowsBytes = 4 * 1024 * 1024;

/** How long the stream of a removed member is kept, milliseconds. Its last frames may still come,
 * and would look like a gap. */
const lateMillis = 5000;

export interface MessengerDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly transport: Pick<Transport, 'self' | 'isLinked' | 'send'>;
  readonly peers: Pick<Peers, 'self' | 'want' | 'peerHandshake' | 'maySpeakFor'>;
  readonly gossip: Pick<Gossip, 'members' | 'relays' | 'record'>;
  readonly roster: Pick<ServerList, 'members' | 'onChanged'>;
  readonly meters?: Meters | undefined;
}

export class Messenger {
  readonly inbox: Inbox;
  readonly #deps: MessengerDeps;
  readonly #counts: Meters['messages'];
  readonly #outbox: Outbox;
  /** The last members that were compared, and when each live one had started. */
  #seen: Members | null = null;
  #runs: ReadonlyMap<PeerId, number> = new Map();
  /** The members of which gossip has not heard yet, as after a start. They probably run,
   * so their messages wait until that is known. */
  #unknown: ReadonlySet<PeerId> = new Set();
  #forgetting: Timer | undefined;
  #isStopped = false;

  /** @param bytesMax the limit of the inbox. @param receiver gets what arrives, and must not
   * throw */
  constructor(
    bytesMax: number,
    deps: MessengerDeps,
    receiver: Pick<InboxDeps, 'deliver' | 'lost' | 'isHeld'>,
  ) {
    const { clock, rng, transport, gossip } = deps;
    const from = transport.self;
    this.#deps = deps;
    this.#counts = (deps.meters ?? new Meters(clock)).messages;
    const dropped = (): void => {
      this.#counts.dropped += 1;
    };
    this.#outbox = new Outbox({
      clock,
      rng,
      dropped,
      windowBytes: () => windowsBytes / Math.max(4, gossip.members.length),
      isHeld: (peer) => this.#unknown.has(peer),
      transmit: (message, places) => this.#transmit(message, places),
    });
    this.inbox = new Inbox({
      clock,
      bytesMax,
      ...receiver,
      ack: (to, stream, position) => {
        this.#route({ type: 'ack', from, to, hops: 0, stream, position }, from);
      },
      dropped,
    });
    deps.roster.onChanged(() => this.#membersChanged());
  }

  /** Sends a message to members, which may include this server. */
  send(peers: readonly PeerId[], outgoing: Outgoing): void {
    if (this.#isStopped)
      return outgoing.done?.(peers.map((peer) => ({ peer, reason: 'unreachable' })));
    // A member that has just restarted must get this message on its new stream.
    this.#membersChanged();
    this.#outbox.send(peers, outgoing);
  }

  /** Handles frames of the channel `messages`. @throws WireError for bytes that are no frame */
  frames(peer: PeerId, frames: readonly Uint8Array[]): void {
    const { peers, transport } = this.#deps;
    const memberId = peers.peerHandshake(peer)?.memberId ?? null;
    if (memberId === null || !peers.maySpeakFor(peer, memberId)) return;
    for (const frame of frames) {
      const envelope = decodeEnvelope(frame);
      if (envelope.type === 'shared') {
        const { receivers, message } = envelope;
        const own = receivers.find(({ memberId }) => memberId === peers.self.memberId);
        const route = { from: peer, to: transport.self, hops: 0 };
        if (own) this.#received({ type: 'message', ...route, ...own, message });
      } else if (envelope.to === transport.self) this.#received(envelope);
      else if (!this.#route({ ...envelope, hops: envelope.hops + 1 }, peer)) {
        this.#counts.dropped += 1;
      }
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#outbox.close(() => true);
    this.inbox.stop();
  }

  #received(envelope: RoutedEnvelope): void {
    if (this.#isStopped) return;
    if (envelope.type === 'message') this.inbox.received(envelope);
    else this.#outbox.acked(envelope.from, envelope.stream, envelope.position);
  }

  /** @returns the receivers to which there is no way */
  #transmit(message: Message, places: readonly Place[]): readonly PeerId[] {
    const { transport, peers } = this.#deps;
    const from = transport.self;
    const receivers: (Place & { memberId: number })[] = [];
    const lost: PeerId[] = [];
    for (const place of places) {
      const { to } = place;
      peers.want(to);
      const isShared = message.kind === 'broadcast' && transport.isLinked(to);
      const memberId = isShared ? peers.peerHandshake(to)?.memberId : null;
      if (memberId != null) receivers.push({ memberId, ...place });
      else if (!this.#route({ type: 'message', from, hops: 0, message, ...place }, from)) {
        lost.push(to);
      }
    }
    if (receivers.length === 0) return lost;
    const frames = [encodeEnvelope({ type: 'shared', receivers, message })];
    for (const { to } of receivers) if (!transport.send(to, 'messages', frames)) lost.push(to);
    return lost;
  }

  /** Sends a frame to its receiver, or to a member that should have a link to the receiver.
   * @param previous the peer from which the frame came. @returns false: there is no way */
  #route(envelope: RoutedEnvelope, previous: PeerId): boolean {
    const { clock, transport, gossip } = this.#deps;
    const { from, to, hops } = envelope;
    if (to === transport.self) {
      clock.atTurnEnd(() => this.#received(envelope));
      return true;
    }
    const mayRelay = (peer: PeerId): boolean => peer !== from && peer !== previous;
    const next = transport.isLinked(to) ? to : gossip.relays(to).find(mayRelay);
    if (next === undefined || (next !== to && hops >= hopsMax)) return false;
    return transport.send(next, 'messages', [encodeEnvelope(envelope)]);
  }

  /** Ends the streams to members that have stopped or restarted: nobody would acknowledge them. */
  #membersChanged(): void {
    const { members } = this.#deps.roster;
    if (members === this.#seen) return;
    this.#seen = members;
    if (!members.ok) return this.#outbox.close((peer) => this.#unknown.has(peer));
    const unknown = members.value.filter(({ health }) => health === 'unknown');
    this.#unknown = new Set(unknown.map(({ peerId }) => peerId));
    const before = this.#runs;
    const alive = members.value.filter(({ health }) => health === 'alive');
    const runs = new Map(alive.map(({ peerId, startedAt }) => [peerId, startedAt]));
    this.#runs = runs;
    const hasRestarted = (peer: PeerId) => before.has(peer) && before.get(peer) !== runs.get(peer);
    const isOver = (peer: PeerId) => !runs.has(peer) || hasRestarted(peer);
    this.#outbox.close((peer) => !this.#unknown.has(peer) && isOver(peer));
    this.#outbox.resume();
    this.#forgetting?.cancel();
    this.#forgetting = this.#deps.clock.after(lateMillis, () => {
      this.inbox.forget((peer) => !members.value.some(({ peerId }) => peerId === peer));
    });
  }
}

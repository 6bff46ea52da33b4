/**
 * The network interface for replica/ and client/: links between peers that are authenticated by
 * their keys, and that carry frames of bytes. `libp2p-transport.ts` is the real implementation;
 * tests and a simulator have their own. Addresses are `host:port` (IPv6 in brackets).
 */

import type { Payload } from '../base/encoding/byte-parts.ts';
import { QuorateError } from '../base/errors.ts';
import type { Handshake } from './messages/handshake.ts';

export type { Handshake } from './messages/handshake.ts';

/** A libp2p peer id, base58. */
export type PeerId = string;

/**
 * The channels between two peers: one stream for each purpose. Frames of a channel stay in order.
 * `entries`, `forward`, `snapshot` and `messages` may be large, so they have their own connection
 * and never delay the other channels.
 *  - `consensus`  Raft messages except appends; a full queue drops the oldest frame (Raft sends
 *                 again what is needed),
 *  - `entries`    Raft's appends; a full queue drops the oldest frame,
 *  - `forward`    client requests forwarded to the leader, and their replies; a full queue rejects,
 *  - `control`    handshakes, joining, addresses; small; a full queue rejects,
 *  - `gossip`     probes and gossip messages; small; a full queue drops the oldest frame,
 *  - `snapshot`   snapshots for members that are too far behind for entries; a full queue rejects,
 *  - `messages`   broadcasts and calls of programs; a full queue rejects.
 */
export type Channel =
  'consensus' | 'entries' | 'forward' | 'control' | 'gossip' | 'snapshot' | 'messages';

/** How much gossip a server has sent since its transport was created, on the channel `gossip` and
 * as broadcasts. A broadcast counts once for each link on which it is sent. */
export interface GossipSent {
  readonly frames: number;
  /** The size of the messages, without framing and encryption, but with gossipsub's envelope. */
  readonly bytes: number;
}

/** Reports that another live process uses a copy of this server's data directory. */
export interface CopyNotice {
  /** True: this server is rejected. False: only the other process is rejected, because it never had
   * a link to any peer. */
  readonly isRejected: boolean;
  /** One line for people: whose data directory was copied, and where both processes run. */
  readonly reason: string;
}

/** Describes the connection to a peer: its remote address, who dialled, and whether it leaves this
 * machine. */
export interface LinkPath {
  /** Numeric `host:port` of the other end: where it was dialled, or where it dialled from. */
  readonly remoteAddress: string;
  readonly isDialledHere: boolean;
  /** True if the connection stays on this machine, so loopback addresses are valid at both ends. */
  readonly isOnThisHost: boolean;
}

/** Events for the code that uses the transport. They come from the event loop, never from within a
 * call that this code makes to the transport. */
export interface TransportHandlers {
  /** The handshake to send to a peer. */
  handshake(peer: PeerId, path: LinkPath): Handshake;
  /**
   * A peer sent a handshake, the first on a link or a new one. Return null to accept it, or a
   * one-line reason to reject it: the peer receives it as `rejected`, and the link closes.
   */
  handshakeDone(peer: PeerId, handshake: Handshake, path: LinkPath): string | null;
  /** The link to `peer` is open in both directions and both sides accepted the handshake. */
  linkUp(peer: PeerId): void;
  linkDown(peer: PeerId): void;
  /** The other side rejected our handshake, with its reason. */
  rejected(peer: PeerId, address: string | null, reason: string): void;
  /** `peer` has detected another process with this server's key and incarnation. If this server is
   * the one that it rejects, the event `rejected` follows. */
  copyDetected(peer: PeerId, notice: CopyNotice): void;
  /** Frames that arrived together, in order. The bytes belong to the receiver. */
  frames(peer: PeerId, channel: Channel, frames: readonly Uint8Array[]): void;
  /** A broadcast arrived. Its sender is not authenticated: verify the bytes themselves. */
  published(bytes: Uint8Array): void;
  /** mDNS found a peer that announces the same cluster name. The announcement is not
   * authenticated. */
  discovered(peer: PeerId, addresses: readonly string[]): void;
}

/** One call of the streaming RPC `Batch` between a client and a server: encoded messages in both
 * directions, in order. */
export interface ClientStream {
  /** A random id of the client: the same on all its streams. */
  readonly clientId: string;
  /** True if the stream stays on this machine, or its server has proved who it is. Only then may it
   * carry a password. @default false */
  readonly isPrivate?: boolean;
  /** The time since anything last arrived on the stream, milliseconds. */
  readonly silentMillis: number;
  /** The number of bytes that have arrived on the stream, including those of an incomplete
   * frame. */
  readonly receivedBytes: number;
  /** Queues frames. False: the queue is full and has taken nothing; wait for `onDrain`. */
  send(frames: readonly Payload[]): boolean;
  onFrames(handler: (frames: readonly Uint8Array[]) => void): void;
  onDrain(handler: () => void): void;
  /** Sets the handler that is called once when the stream has closed. `reason` is one line of
   * text. */
  onClose(handler: (reason: string) => void): void;
  /** Sends what is queued, then closes. */
  close(): void;
}

/** The error of `Transport.probe` if a server answered, but one side rejected the other's
 * handshake. That server has proved its key and the secret, so what its handshake says can be
 * used. */
export class HandshakeRejectedError extends QuorateError {
  readonly server: { readonly peer: PeerId; readonly handshake: Handshake };

  constructor(message: string, peer: PeerId, handshake: Handshake) {
    super('WRONG_CLUSTER', message);
    this.server = { peer, handshake };
  }
}

/** The network of a server. */
export interface Transport {
  readonly self: PeerId;
  /** Opens the listener. Rejects with a one-line QuorateError, for example if the port is in
   * use. */
  start(handlers: TransportHandlers): Promise<void>;
  /** Addresses of this server, after `start`: the best first, loopback addresses last. */
  addresses(): readonly string[];
  /** Reports addresses at which members reached this server. They become the preferred ones. */
  reachedAt(addresses: readonly string[]): void;
  /** Keeps a link to `peer`, dialling these addresses with back-off until `release`. May be called
   * again with other addresses. */
  keep(peer: PeerId, addresses: readonly string[]): void;
  release(peer: PeerId): void;
  /**
   * Dials an address whose peer id is unknown (such as one from the setting `peers`; names are
   * resolved at every dial) and exchanges handshakes. The link stays open while either side keeps
   * it. Resolves with the peer that answered. Rejects with one line: NOT_FOUND: the name does not
   * resolve; DISCONNECTED: no answer; WRONG_CLUSTER: not Quorate, or one side rejected the
   * handshake (then it is a `HandshakeRejectedError`); BAD_REQUEST: this server itself.
   */
  probe(
    address: string,
    signal: AbortSignal,
  ): Promise<{ readonly peer: PeerId; readonly handshake: Handshake }>;
  /** The numeric addresses that an address stands for now. Rejects with one line if its name does
   * not resolve. */
  resolve(address: string): Promise<readonly string[]>;
  isLinked(peer: PeerId): boolean;
  /** Whether data from `peer` has lately stopped again and again, although the peer ran. The peer
   * may not know that. Small frames may still pass, and the link is mostly up. */
  isStalling(peer: PeerId): boolean;
  /** The latest round-trip time to `peer`, milliseconds; 0 without a link or a measurement. */
  roundTripMillis(peer: PeerId): number;
  /** The shortest of the last few round trips to `peer`, which has least of the delays of busy
   * servers; milliseconds. Infinite without a link or a measurement. */
  leastRoundTripMillis(peer: PeerId): number;
  /**
   * Queues frames for a peer. All frames of one turn of the event loop are sent in one write.
   * False: there is no link, or the channel's full queue rejected them.
   */
  send(peer: PeerId, channel: Channel, frames: readonly Payload[]): boolean;
  /** Broadcasts to all servers with this cluster name, at most 32 KiB. Best effort: a message may
   * be lost, duplicated or delayed. */
  publish(bytes: Uint8Array): void;
  gossipSent(): GossipSent;
  /** Sends the handshake to all linked peers again, because it has changed. */
  repeatHandshake(): void;
  /** Sends queued frames for at most half a second, then closes links and listener. */
  stop(): Promise<void>;
}

/** The network of a client. It has no listener. */
export interface ClientDialer {
  /**
   * Opens a stream to the server at `address`. Rejects with one line, and soon if no server accepts
   * the connection.
   * @param accepted called when the server has accepted the connection; the handshake may take long
   * while many clients connect
   */
  dial(address: string, signal: AbortSignal, accepted?: () => void): Promise<ClientStream>;
  /** The numeric addresses that an address with a host name stands for now. From then on, their
   * servers may show a certificate for that name. Rejects with one line.
   * @default each address leads to one server */
  readonly resolve?:
    | ((address: string, signal: AbortSignal) => Promise<readonly string[]>)
    | undefined;
  stop(): Promise<void>;
}

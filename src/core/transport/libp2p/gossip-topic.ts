/**
 * The broadcast of a cluster: gossipsub with one topic, only among peers that completed the
 * handshake. Gossipsub is a service of the node, and `GossipTopic` is a second one that guards it.
 * libp2p would hand gossipsub every peer that it identifies, and every stream. But the node
 * identifies nobody, and the guard checks each stream first. So a peer without a handshake cannot
 * reach gossipsub's code. The broadcast dials no peers and discovers none.
 *
 * This file opens all streams in parallel. Gossipsub would open them one after the other, and a
 * slow peer would delay all. Gossipsub does not sign messages: their authors already sign what they
 * publish, and a second signature on each hop would cost 0.2 ms.
 *
 * Invariant: a peer has at most one outbound stream, on a connection that is up. Its state is
 * removed with its last connection. gossip-limits.ts limits the input. Best effort: messages may be
 * lost, doubled or delayed.
 */

import { hash, randomBytes } from 'node:crypto';
import {
  type GossipSub,
  type GossipSubComponents,
  type GossipsubOpts,
  gossipsub,
} from '@chainsafe/libp2p-gossipsub';
import type { RPC } from '@chainsafe/libp2p-gossipsub/message';
import type {
  Connection,
  PeerId as LibP2pPeerId,
  Startable,
  Stream,
  StreamHandler,
} from '@libp2p/interface';
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { PeerId } from '../transport.ts';
import {
  filterGossip,
  GossipBudget,
  gossipFrameBytesMax,
  gossipMessageBytesMax,
  gossipNonceBytes,
  pruneSecondsMax,
  streamLimit,
} from './gossip-limits.ts';
import type { CompleteOptions } from './transport-options.ts';

/** Protocol id of the broadcast. It tells gossipsub which features the other side supports. */
const gossipProtocol = '/meshsub/1.2.0';

/** A gossipsub stream that failed is opened again after this time, milliseconds. */
const reopenMillis = 5000;

/** Bytes of gossip that may wait for one peer inside libp2p. Above this, the peer's stream is
 * reset. */
const waitingBytesMax = 1024 * 1024;

/** How long duplicates of a message are recognised, milliseconds. */
const seenMillis = 30_000;

/** Most items of one kind in a gossipsub message. A message from an honest server has one or
 * two. */
const listMax = 16;

/** Settings of gossipsub. Its defaults are for networks of thousands of unknown peers. */
const pubsubSettings = {
  globalSignaturePolicy: 'StrictNoSign',
  msgIdFn: (message) => hash('sha256', message.data, 'buffer').subarray(0, 16),
  fallbackToFloodsub: false,
  // Send to all peers at once, even before the mesh has formed (docs/dev/internals.md).
  floodPublish: true,
  allowPublishToZeroTopicPeers: true,
  ignoreDuplicatePublishError: true,
  batchPublish: true,
  tagMeshPeers: false,
  doPX: false,
  // These mesh degrees connect up to five servers fully. In larger clusters they leave a few paths
  // around a broken link.
  D: 4,
  Dlo: 3,
  Dhi: 6,
  Dscore: 0,
  Dout: 1,
  // Gossipsub must not offer messages (IHAVE), because gossip-limits.ts discards such offers.
  Dlazy: 0,
  gossipFactor: 0,
  mcacheLength: 2,
  mcacheGossip: 1,
  seenTTL: seenMillis,
  pruneBackoff: pruneSecondsMax * 1000,
  graftFloodThreshold: 0,
  // Two are allowed, because a peer's new stream may open before its old one has closed.
  maxInboundStreams: 2,
  maxInboundDataLength: gossipFrameBytesMax,
  maxOutboundBufferSize: waitingBytesMax,
  maxTopicBytesPerPeer: 4096,
  decodeRpcLimits: {
    maxSubscriptions: listMax,
    maxMessages: listMax,
    maxControlMessages: listMax,
    maxIhaveMessageIDs: 0,
    maxIwantMessageIDs: 0,
    maxIdontwantMessageIDs: listMax,
    maxPeerInfos: listMax,
  },
  // Peer scoring is off. It would punish honest clusters in which many servers share a host, and
  // gossip-limits.ts stops a flooder before its score would.
  scoreParams: {
    IPColocationFactorWeight: 0,
    behaviourPenaltyWeight: 0,
    appSpecificWeight: 0,
    decayInterval: 10_000,
    retainScore: 0,
  },
} satisfies Partial<GossipsubOpts>;

/** What the broadcast needs of the transport. */
export interface GossipTopicInit {
  readonly options: CompleteOptions;
  /** Whether both sides have accepted the handshake on the connection; null: no handshake has begun
   * on it. */
  isUp(connection: Connection): boolean | null;
  published(bytes: Uint8Array): void;
  readonly clock: Clock;
  /** Called with the size of each message that gossipsub sends, for the statistics. */
  sent(bytes: number): void;
}

interface GossipPeer {
  readonly id: LibP2pPeerId;
  /** The connections to this peer that have completed the handshake, the newest last. */
  readonly connections: Connection[];
  readonly streams: GossipBudget;
  readonly budget: GossipBudget;
  /** The gossipsub stream on which we send to this peer, or the state of opening it. */
  outbound: 'none' | 'opening' | Stream;
  /** Time until the next attempt to open the outbound stream, milliseconds. */
  reopenMillis: number;
}

/** The parts of @libp2p/gossipsub that its types lack (docs/dev/internals.md). */
interface Inside {
  handleReceivedRpc(from: LibP2pPeerId, rpc: RPC): Promise<void>;
}

/** The gossipsub topic of the cluster with this name. */
function topicOf(clusterName: string): string {
  return `quorate-${hash('sha256', clusterName, 'hex').slice(0, 16)}`;
}

/** The components of the node that the broadcast uses. */
interface Components extends GossipSubComponents {
  readonly pubsub: GossipSub;
}

/** The two services of the broadcast, for the options of `createLibp2p`. */
export function gossipServices(init: GossipTopicInit) {
  const topic = topicOf(init.options.clusterName);
  return {
    pubsub: gossipsub({ ...pubsubSettings, allowedTopics: [topic] }),
    gossip: (components: Components) => new GossipTopic(components, topic, init),
  };
}

export class GossipTopic implements Startable {
  readonly #init: GossipTopicInit;
  readonly #topic: string;
  readonly #pubsub: GossipSub & Inside;
  readonly #registrar: Components['registrar'];
  /** Gossipsub's own handler of inbound streams; null: it has not started. */
  #handler: StreamHandler | null = null;
  readonly #gossipPeers = new Map<PeerId, GossipPeer>();
  /** Inbound streams that were opened before their connection completed its handshake. Their bytes
   * wait inside libp2p until then. */
  readonly #waiting = new Map<Connection, Stream>();
  readonly #budget = new GossipBudget('all');
  /** Prefix of each published message: a counter with a random start. Without it, gossipsub would
   * drop a repeated message as a duplicate. */
  readonly #nonce = randomBytes(gossipNonceBytes);
  #stopped = true;

  constructor({ pubsub, registrar }: Components, topic: string, init: GossipTopicInit) {
    this.#init = init;
    this.#topic = topic;
    this.#registrar = registrar;
    this.#pubsub = pubsub as GossipSub & Inside;
    this.#pubsub.protocols = [gossipProtocol];
    this.#pubsub.addEventListener('message', (event) => {
      if (!this.#stopped) init.published(event.detail.data.subarray(gossipNonceBytes));
    });
    const take = this.#pubsub.handleReceivedRpc.bind(this.#pubsub);
    this.#pubsub.handleReceivedRpc = async (from, rpc) => {
      const gossipPeer = this.#gossipPeers.get(from.toString());
      if (gossipPeer === undefined || this.#stopped) return;
      filterGossip(rpc, this.#topic, [gossipPeer.budget, this.#budget]);
      await take(from, rpc);
    };
  }

  start(): void {
    this.#stopped = false;
  }

  /** Puts our check of inbound streams in front of gossipsub's handler, before the node accepts its
   * first connection. After a middleware, the handler would run too late: the bytes that have
   * already arrived would reach only our listener. */
  async afterStart(): Promise<void> {
    const { handler, options } = this.#registrar.getHandler(gossipProtocol);
    this.#handler = handler;
    this.#pubsub.subscribe(this.#topic);
    const accept: StreamHandler = (stream, connection) => this.#accept(stream, connection);
    await this.#registrar.handle(gossipProtocol, accept, { ...options, force: true });
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Broadcasts to all reachable servers. */
  publish(bytes: Uint8Array): void {
    assert(bytes.length <= gossipMessageBytesMax, 'a publication over its limit');
    if (this.#stopped || bytes.length === 0) return;
    this.#nonce.writeUInt32BE((this.#nonce.readUInt32BE() + 1) >>> 0);
    // Publishing may fail if a stream closes. The error is ignored, because the broadcast is best
    // effort.
    this.#pubsub.publish(this.#topic, Buffer.concat([this.#nonce, bytes])).catch(() => undefined);
  }

  /** Handles a gossipsub stream that a peer has opened. Gossipsub gets the stream only after the
   * peer's handshake, and with a rate limit. */
  #accept(stream: Stream, connection: Connection): void {
    const isUp = this.#init.isUp(connection);
    if (isUp === null) {
      stream.abort(new Error('there was no handshake on this connection'));
      return;
    }
    if (!isUp) {
      this.#waiting.get(connection)?.abort(new Error('another stream came'));
      this.#waiting.set(connection, stream);
      return;
    }
    const gossipPeer = this.#gossipPeers.get(connection.remotePeer.toString());
    if (gossipPeer === undefined || !gossipPeer.streams.has() || this.#stopped) {
      stream.abort(new Error('not now'));
      return;
    }
    const check = streamLimit(gossipPeer.streams);
    stream.addEventListener('message', (event) => {
      const error = check(event.data);
      if (error === null) return;
      // Gossipsub listens to the same event, and must not get a chunk that exceeds the limits.
      event.stopImmediatePropagation();
      stream.abort(new Error(error));
    });
    this.#handler?.(stream, facade(connection, null));
  }

  /** Starts to gossip with a peer, after both sides have accepted the handshake on a connection. */
  opened(connection: Connection): void {
    const peer = connection.remotePeer.toString();
    const gossipPeer = this.#gossipPeers.get(peer) ?? newGossipPeer(connection.remotePeer);
    this.#gossipPeers.set(peer, gossipPeer);
    gossipPeer.connections.push(connection);
    this.#open(gossipPeer);
    const waiting = this.#waiting.get(connection);
    this.#waiting.delete(connection);
    if (waiting !== undefined) this.#accept(waiting, connection);
  }

  /** Forgets a connection that has ended. With a peer's last connection, gossipsub forgets the
   * peer. */
  ended(connection: Connection): void {
    this.#waiting.delete(connection);
    const peer = connection.remotePeer.toString();
    const gossipPeer = this.#gossipPeers.get(peer);
    const at = gossipPeer?.connections.indexOf(connection) ?? -1;
    if (gossipPeer === undefined || at < 0) return;
    gossipPeer.connections.splice(at, 1);
    if (gossipPeer.connections.length > 0) {
      gossipPeer.reopenMillis = 0;
      return;
    }
    this.#gossipPeers.delete(peer);
    for (const topology of this.#registrar.getTopologies(gossipProtocol)) {
      topology.onDisconnect?.(gossipPeer.id);
    }
  }

  /** Refills the rate limits, and reopens failed streams. Called by the transport's periodic
   * timer. */
  tick(elapsedMillis: number): void {
    this.#budget.elapsed(elapsedMillis);
    for (const gossipPeer of this.#gossipPeers.values()) {
      gossipPeer.streams.elapsed(elapsedMillis);
      gossipPeer.budget.elapsed(elapsedMillis);
      if (gossipPeer.outbound !== 'none') continue;
      gossipPeer.reopenMillis -= elapsedMillis;
      if (gossipPeer.reopenMillis <= 0) this.#open(gossipPeer);
    }
  }

  /** Opens our gossipsub stream to a peer in the next turn of the event loop. If a connection
   * closes in the turn in which a stream opens, a microtask of Yamux throws and ends the
   * process. */
  #open(gossipPeer: GossipPeer): void {
    if (gossipPeer.outbound !== 'none') return;
    gossipPeer.outbound = 'opening';
    gossipPeer.reopenMillis = reopenMillis;
    this.#init.clock.afterTurn(() => this.#openNow(gossipPeer));
  }

  #openNow(gossipPeer: GossipPeer): void {
    const connection = gossipPeer.connections.at(-1);
    if (connection === undefined || connection.status !== 'open' || this.#stopped) {
      gossipPeer.outbound = 'none';
      return;
    }
    const signal = AbortSignal.timeout(this.#init.options.handshakeMillisMax);
    connection.newStream(gossipProtocol, { signal }).then(
      (stream) => this.#outbound(gossipPeer, connection, stream),
      () => {
        gossipPeer.outbound = 'none';
      },
    );
  }

  #outbound(gossipPeer: GossipPeer, connection: Connection, stream: Stream): void {
    gossipPeer.outbound = stream;
    stream.addEventListener('close', () => {
      gossipPeer.outbound = 'none';
    });
    if (stream.status !== 'open') gossipPeer.outbound = 'none';
    else if (this.#stopped || !this.#gossipPeers.has(gossipPeer.id.toString())) {
      stream.abort(new Error('the connection ended'));
    } else {
      const counted = countingStream(stream, this.#init.sent);
      for (const topology of this.#registrar.getTopologies(gossipProtocol)) {
        topology.onConnect?.(gossipPeer.id, facade(connection, counted));
      }
    }
  }
}

function newGossipPeer(id: LibP2pPeerId): GossipPeer {
  return {
    id,
    connections: [],
    streams: new GossipBudget('streams'),
    budget: new GossipBudget('peer'),
    outbound: 'none',
    reopenMillis: 0,
  };
}

/** Makes a stream count what gossipsub sends on it. */
function countingStream(stream: Stream, sent: (bytes: number) => void): Stream {
  const send = stream.send.bind(stream);
  stream.send = (data) => {
    sent(data.byteLength);
    return send(data);
  };
  return stream;
}

/** A stand-in for a connection, to give to gossipsub. Its `newStream` returns the stream that we
 * have already opened, or fails if `stream` is null. */
function facade(connection: Connection, stream: Stream | null): Connection {
  const newStream = (): Promise<Stream> =>
    stream === null ? Promise.reject(new Error('it is opened elsewhere')) : Promise.resolve(stream);
  const { status, direction, remoteAddr, remotePeer } = connection;
  return { status, direction, remoteAddr, remotePeer, newStream } as unknown as Connection;
}

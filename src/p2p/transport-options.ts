/**
 * The options of the libp2p transport, with units and defaults. `completeOptions` fills in the
 * defaults.
 */

import { frameBytesMax } from '../base/limits.js';
import type { Address } from '../encoding/addresses.js';
import type { Certificates } from '../listener/connections/http-access.js';
import type { NetworkSecret } from '../network/network-secret.js';
import type { Channel } from '../network/transport.js';

/** Options of `createTransport`. */
export interface TransportOptions {
  /** Ed25519 private key, as `generatePeerKey` makes it: the server's identity. */
  readonly privateKey: Uint8Array;
  /** Where to listen: an IP address or a name; `0.0.0.0` and `::` mean all interfaces. */
  readonly host: string;
  /** TCP port; 0 takes any free one. */
  readonly port: number;
  /** Addresses at which others dial this server, `host:port`; they replace the detected ones. Port
   * 0 means the port that it listens on. @default none */
  readonly advertise?: readonly string[];
  /** Lets servers with the same cluster name find each other on the local network. */
  readonly mdns: boolean;
  readonly clusterName: string;
  /** The secret that servers and clients need to connect. @default null: open to all */
  readonly secret?: NetworkSecret | null;
  /** For HTTP with TLS. @default null: it is not served */
  readonly certificates?: Certificates | null;
  /** Further addresses to listen on, which serve only HTTP. @default none */
  readonly httpListen?: readonly Address[];
  /** Interval between mDNS queries, milliseconds. @default 10_000 */
  readonly mdnsIntervalMillis?: number;
  /** UDP port of mDNS. @default 5353 */
  readonly mdnsPort?: number;
  /** Joins the socket writes of a turn (cork.ts). @default true */
  readonly cork?: boolean;
  /** Bytes that may wait for each peer on `consensus`, and on `entries`, before the oldest are
   * dropped. @default 64 MiB */
  readonly consensusQueueBytesMax?: number;
  /** Bytes that may wait for each peer on `forward` before `send` rejects. @default 32 MiB */
  readonly forwardQueueBytesMax?: number;
  /** Bytes that may wait for each peer on `control` before `send` rejects. @default 4 MiB */
  readonly controlQueueBytesMax?: number;
  /** Bytes that may wait for each peer on `gossip` before the oldest are dropped. @default 1 MiB */
  readonly gossipQueueBytesMax?: number;
  /** Bytes that may wait for each peer on `snapshot` before `send` rejects. @default 8 MiB */
  readonly snapshotQueueBytesMax?: number;
  /** Inbound sockets of all kinds. The limits for connections and handshakes are lowered
   * to fit. @default unlimited */
  readonly socketsMax?: number;
  /** libp2p connections that have not proved their key yet, over all hosts. @default 512 */
  readonly handshakesMax?: number;
  /** The same, for each remote host. @default 128 */
  readonly handshakesPerHostMax?: number;
  /** New connections per second from one remote host, on average. Hosts of kept peers that lack a
   * connection are exempt. @default 20 */
  readonly handshakesPerHostPerSecondMax?: number;
  /** Open libp2p connections of all kinds. Kept peers may exceed the limit. @default 2500 */
  readonly connectionsMax?: number;
  /** Time limit for proving the key, and again for the handshake, milliseconds. @default 5000 */
  readonly handshakeMillisMax?: number;
  /** Time limit for the first bytes of a connection, milliseconds. With a short one, an attacker
   * who connects again and again costs more than one who stays. @default 30_000 */
  readonly firstBytesMillisMax?: number;
  /** Time limit of a dial over all addresses of a peer, milliseconds. @default 10_000 */
  readonly dialMillisMax?: number;
  /** Time limit for one address of a dial, milliseconds. @default 3000 */
  readonly dialAddressMillisMax?: number;
  /** First pause before dialling a lost peer again, milliseconds; it doubles. @default 100 */
  readonly redialMillisMin?: number;
  /** Longest pause, milliseconds. @default 5000 */
  readonly redialMillisMax?: number;
  /** The link to a peer closes after this silence, milliseconds. @default 1000 */
  readonly peerSilenceMillisMax?: number;
  /** A link that neither side keeps is closed after this, milliseconds. @default 10_000 */
  readonly unkeptMillisMax?: number;
  /** Longest time `stop` waits for queues to empty, milliseconds. @default 500 */
  readonly stopMillisMax?: number;
}

/** Options with all defaults filled in. */
export type CompleteOptions = Required<TransportOptions>;

const mebibyte = 1024 * 1024;

const transportDefaults = Object.freeze({
  advertise: [],
  secret: null,
  certificates: null,
  httpListen: [],
  mdnsIntervalMillis: 10_000,
  mdnsPort: 5353,
  cork: true,
  consensusQueueBytesMax: 64 * mebibyte,
  forwardQueueBytesMax: 32 * mebibyte,
  controlQueueBytesMax: 4 * mebibyte,
  gossipQueueBytesMax: mebibyte,
  snapshotQueueBytesMax: 8 * mebibyte,
  socketsMax: Number.MAX_SAFE_INTEGER,
  handshakesMax: 512,
  handshakesPerHostMax: 128,
  // A libp2p handshake costs about 5 ms of CPU, so one host uses at most a tenth of a core.
  handshakesPerHostPerSecondMax: 20,
  connectionsMax: 2500,
  handshakeMillisMax: 5000,
  firstBytesMillisMax: 30_000,
  dialMillisMax: 10_000,
  dialAddressMillisMax: 3000,
  redialMillisMin: 100,
  redialMillisMax: 5000,
  peerSilenceMillisMax: 1000,
  unkeptMillisMax: 10_000,
  stopMillisMax: 500,
}) satisfies Omit<CompleteOptions, 'privateKey' | 'host' | 'port' | 'mdns' | 'clusterName'>;

/** Fills in the defaults, and lowers the limits to fit `socketsMax`. */
export function completeOptions(options: TransportOptions): CompleteOptions {
  const all = { ...transportDefaults, ...options };
  const eighth = Math.ceil(all.socketsMax / 8);
  const connections = all.socketsMax - eighth;
  return Object.freeze({
    ...all,
    handshakesMax: Math.min(all.handshakesMax, eighth),
    // One host with unfinished handshakes must leave space for others.
    handshakesPerHostMax: Math.min(all.handshakesPerHostMax, Math.ceil(eighth / 2)),
    connectionsMax: Math.min(all.connectionsMax, connections),
  });
}

/** How many clients, and how many more operators, can keep a stream open with so many sockets. It
 * leaves space for other servers, and for clients that have sent no request yet. */
export function streamsFitting(socketsMax: number, operatorsWanted: number) {
  const eighth = Math.ceil(socketsMax / 8);
  const [connections, operators] = [socketsMax - eighth, Math.min(operatorsWanted, eighth)];
  return { clients: connections - Math.ceil(connections / 16) - operators, operators };
}

/** Interval of the transport's ticks, milliseconds. */
export const tickMillis = 250;

/**
 * Write buffer of a socket, bytes: enough for one write of a channel. Node's default of 16 KiB
 * fills up in a busy turn of the event loop. Then all layers of libp2p wait for a `drain` event
 * although the socket is already empty.
 */
export const socketBytesMax = 256 * 1024;

/** Protocol ids of the channels between servers. */
export const channelProtocols: Readonly<Record<Channel, string>> = {
  consensus: '/quorate/consensus/1',
  entries: '/quorate/entries/1',
  forward: '/quorate/forward/1',
  control: '/quorate/control/1',
  gossip: '/quorate/gossip/1',
  snapshot: '/quorate/snapshot/1',
};

/** All channels. */
export const channels = Object.keys(channelProtocols) as readonly Channel[];

/** Channels that older versions may not support. */
export const youngerChannels: ReadonlySet<Channel> = new Set<Channel>(['gossip', 'snapshot']);

/** Channels with large frames. They have their own connection. */
export const bulkChannels: ReadonlySet<Channel> = new Set<Channel>([
  'entries',
  'forward',
  'snapshot',
]);

/** Protocol id of the broadcast. It tells gossipsub which features the other side supports. */
export const gossipProtocol = '/meshsub/1.2.0';

/** Longest frame payload of each channel, bytes. An append has a header in addition to its entries,
 * which are limited to `frameBytesMax`. */
export const channelFrameBytesMax: Readonly<Record<Channel, number>> = {
  consensus: 64 * 1024,
  entries: frameBytesMax + 64 * 1024,
  forward: frameBytesMax,
  control: 256 * 1024,
  gossip: 64 * 1024,
  snapshot: frameBytesMax,
};

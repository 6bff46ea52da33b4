/**
 * The options of the libp2p transport, with units and defaults, and the rules of each channel.
 */

import type { Address } from '../../base/encoding/addresses.ts';
import { frameBytesMax, serviceFrameBytesMax } from '../../base/limits.ts';
import type { NetworkSecret } from '../network/network-secret.ts';
import { type Admission, anyAccount } from '../port/admission.ts';
import type { Certificates } from '../port/http-access.ts';
import type { Channel } from '../transport.ts';
import type { QueueRules } from './streams/stream-writer.ts';

const transportDefaults = {
  /** Addresses at which others dial this server, `host:port`; they replace the detected ones. Port
   * 0 means the port that it listens on. */
  advertise: [] as readonly string[],
  /** The secret that servers and clients need to connect; null: open to all. */
  secret: null as NetworkSecret | null,
  /** The certificates for clients that use HTTP with TLS; null: such clients are not served. */
  certificates: null as Certificates | null,
  /** Additional addresses to listen on, which serve only HTTP and ZooKeeper's protocol. */
  httpListen: [] as readonly Address[],
  /** Interval between mDNS queries, milliseconds. */
  mdnsIntervalMillis: 10_000,
  /** Whether a failure of mDNS is a warning. It is none for a server that knows its peers. */
  needsMdns: true as boolean,
  /** Whether the server still waits for its secret. It then rejects everybody, which is no news. */
  lacksSecret: (): boolean => false,
  /** UDP port of mDNS. */
  mdnsPort: 5353,
  /** The size of each peer's send queue, bytes, for the channels that differ from
   * `channelRules`. */
  queuedBytesMax: {} as Partial<Record<Channel, number>>,
  /** Most inbound sockets of all kinds. The limits for connections and handshakes are lowered to
   * fit. */
  socketsMax: Number.MAX_SAFE_INTEGER,
  /** Most inbound libp2p connections that have not proved their key yet, over all hosts. */
  handshakesMax: 512,
  /** Most inbound libp2p connections from one remote host that have not proved their key yet. */
  handshakesPerHostMax: 128,
  /** New connections per second from one remote host, on average. A handshake costs about 5 ms of
   * CPU, so one host uses at most a tenth of a core. Hosts of wanted peers (`Transport.keep`) that
   * lack a connection are exempt. */
  handshakesPerHostPerSecondMax: 20,
  /** Most open libp2p connections. Peers that this server wants a link to may exceed the limit. */
  connectionsMax: 2500,
  /** Time limit for libp2p's handshake, which proves the key, and again for Quorate's own
   * handshake, milliseconds. */
  handshakeMillisMax: 5000,
  /** Time limit for the first bytes of a connection, milliseconds. It is long, because an attacker
   * who has to connect again and again costs the server more than one who stays connected. */
  firstBytesMillisMax: 30_000,
  /** Time limit of a dial over all addresses of a peer, milliseconds. */
  dialMillisMax: 10_000,
  /** Time limit for one address of a dial, milliseconds. */
  dialAddressMillisMax: 3000,
  /** First pause before dialling a lost peer again, milliseconds; it doubles. */
  redialMillisMin: 100,
  /** Longest pause before dialling a lost peer again, milliseconds. */
  redialMillisMax: 5000,
  /** The shortest election timeout, milliseconds. A peer may pause for so long and keep its link,
   * because the loss of the link to a leader starts an election. */
  electionTimeoutMillis: 0,
  /** A link that neither side wants to keep open is closed after this time, milliseconds. */
  unkeptMillisMax: 10_000,
  /** Longest time `stop` waits for queues to empty, milliseconds. */
  stopMillisMax: 500,
};

/** Options of `createTransport`. */
export interface TransportOptions extends Readonly<Partial<typeof transportDefaults>> {
  /** Ed25519 private key, as `generatePeerKey` makes it: the server's identity. */
  readonly privateKey: Uint8Array;
  /** Where to listen: an IP address or a name; `0.0.0.0` and `::` mean all interfaces. */
  readonly host: string;
  /** TCP port; 0 takes any free one. */
  readonly port: number;
  /** Lets servers with the same cluster name find each other on the local network. */
  readonly mdns: boolean;
  readonly clusterName: string;
  /** Who is served without credentials. @default all accounts of this machine; without a secret,
   * everybody */
  readonly admission?: Admission;
}

/** Options with all defaults filled in. */
export type CompleteOptions = Required<TransportOptions>;

/** Fills in the defaults, and lowers the limits to fit `socketsMax`. */
export function completeOptions(options: TransportOptions): CompleteOptions {
  const all = { ...transportDefaults, ...options };
  const eighth = Math.ceil(all.socketsMax / 8);
  const connections = all.socketsMax - eighth;
  return Object.freeze({
    ...all,
    admission: all.admission ?? anyAccount(all.secret !== null),
    handshakesMax: Math.min(all.handshakesMax, eighth),
    // One host gets only half of the limit, so that its unfinished handshakes cannot keep out the
    // other hosts.
    handshakesPerHostMax: Math.min(all.handshakesPerHostMax, Math.ceil(eighth / 2)),
    connectionsMax: Math.min(all.connectionsMax, connections),
  });
}

/** Computes how many clients, and how many operators in addition, may keep a stream open on a
 * server with `socketsMax` sockets. It leaves sockets for other servers, and for clients that have
 * sent no request yet. */
export function streamsFitting(socketsMax: number, operatorsWanted: number) {
  const eighth = Math.ceil(socketsMax / 8);
  const [connections, operators] = [socketsMax - eighth, Math.min(operatorsWanted, eighth)];
  return { clients: connections - Math.ceil(connections / 16) - operators, operators };
}

/** Interval of the transport's periodic timer (its "tick"), which drives keepalives and timeouts,
 * milliseconds. */
export const tickMillis = 250;

/**
 * Write buffer of a socket, bytes: enough for one write of a channel. Node's default of 16 KiB
 * fills up in a busy turn of the event loop. Then all layers of libp2p wait for a `drain` event
 * although the socket is already empty.
 */
export const socketBytesMax = 256 * 1024;

const [kibibyte, mebibyte] = [1024, 1024 * 1024];

/** For each channel: its largest frame, the size of its send queue, and what a full queue does. */
const channelRules: Readonly<Record<Channel, QueueRules>> = {
  consensus: {
    frameBytesMax: 64 * kibibyte,
    queuedBytesMax: 64 * mebibyte,
    overflow: 'dropOldest',
  },
  entries: {
    // A Raft append has a header in addition to its entries, so the frame needs extra space.
    frameBytesMax: frameBytesMax + 64 * kibibyte,
    queuedBytesMax: 64 * mebibyte,
    overflow: 'dropOldest',
  },
  forward: { frameBytesMax, queuedBytesMax: 32 * mebibyte, overflow: 'reject' },
  control: { frameBytesMax: 256 * kibibyte, queuedBytesMax: 4 * mebibyte, overflow: 'reject' },
  gossip: { frameBytesMax: 64 * kibibyte, queuedBytesMax: mebibyte, overflow: 'dropOldest' },
  snapshot: { frameBytesMax, queuedBytesMax: 8 * mebibyte, overflow: 'reject' },
  messages: {
    frameBytesMax: serviceFrameBytesMax,
    queuedBytesMax: 8 * mebibyte,
    overflow: 'reject',
  },
};

/** The names of all channels, the separate streams between two servers. */
export const channels = Object.keys(channelRules) as readonly Channel[];

/** Channels with large frames. They use a second connection, so that they never delay
 * heartbeats. */
export const bulkChannels: ReadonlySet<Channel> = new Set([
  'entries',
  'forward',
  'snapshot',
  'messages',
]);

/** The limits of a channel's send queue, with the size from the options if they have one. */
export function rulesOf(channel: Channel, { queuedBytesMax }: CompleteOptions): QueueRules {
  const rules = channelRules[channel];
  return { ...rules, queuedBytesMax: queuedBytesMax[channel] ?? rules.queuedBytesMax };
}

/** The libp2p protocol id of a channel's stream. */
export function protocolOf(channel: Channel): string {
  return `/quorate/${channel}/1`;
}

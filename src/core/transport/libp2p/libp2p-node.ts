/**
 * Builds the libp2p node of a server: TCP, Noise, Yamux, gossipsub, mDNS and identify, with
 * explicit limits and time-outs (docs/dev/internals.md). Some features of libp2p are
 * off, because this transport has its own: the connection monitor (peer-connection.ts),
 * reconnecting (dialler.ts), and limits for each host (inbound-gate.ts).
 *
 * identify only answers, so that other libp2p tools can inspect a server. If identify
 * asked too, libp2p would hand peers to gossipsub before their handshake.
 */

import { identify } from '@libp2p/identify';
import type { Libp2p } from '@libp2p/interface';
import { noise } from '@libp2p/noise';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
import { createLibp2p } from 'libp2p';
import type { Log } from '../../base/log.ts';
import { toMultiaddr } from '../network/addresses.ts';
import type { ClientAcceptor } from '../port/client-acceptor.ts';
import { type GossipTopic, type GossipTopicInit, gossipServices } from './gossip-topic.ts';
import type { InboundGate } from './guards/inbound-gate.ts';
import { NegotiationGuard } from './guards/negotiation-guard.ts';
import type { LocalDiscovery } from './mdns.ts';
import { assertMuxerCanBeBounded, yamuxInit } from './patches/muxer-bounds.ts';
import { skipNeedlessWork } from './patches/needless-work.ts';
import { quietLogger } from './patches/quiet-logger.ts';
import { sharePort } from './patches/shared-port.ts';
import { decodePeerKey } from './peer-key.ts';
import { type CompleteOptions, socketBytesMax } from './transport-options.ts';

/** Socket options that libp2p passes on to Node, although its types lack them. A listener on `::`
 * accepts IPv4 too, as people expect. `sharePort` needs paused sockets. Without `exclusive`,
 * workers of `node:cluster` would share one port, also for port 0. */
const listenOpts: object = {
  exclusive: true,
  ipv6Only: false,
  pauseOnConnect: true,
  highWaterMark: socketBytesMax,
};
const dialOpts: object = { writableHighWaterMark: socketBytesMax };

/** Sockets beyond `socketsMax`, so that wanted peers can still connect when all others are
 * taken. */
const reservedSockets = 16;

/** The value that turns a limit of libp2p off. */
const unlimited = Number.MAX_SAFE_INTEGER;

/** Connections that may wait in the kernel to be accepted. The kernel may have a lower limit. */
const backlog = 4096;

/** The parts of the transport that are plugged into the libp2p node. */
export interface ServerNodeParts {
  readonly acceptor: ClientAcceptor;
  readonly gate: InboundGate;
  readonly log: Log;
  readonly gossip: GossipTopicInit;
  /** Finds servers on the local network; null: mDNS is off. */
  readonly discovery: LocalDiscovery | null;
}

/**
 * Makes the libp2p node of a server, without starting it.
 * @param host a numeric address to listen on
 */
export async function createServerNode(
  options: CompleteOptions,
  host: string,
  { acceptor, gate, log, gossip, discovery }: ServerNodeParts,
): Promise<Libp2p<{ gossip: GossipTopic }>> {
  const { handshakeMillisMax, stopMillisMax } = options;
  assertMuxerCanBeBounded();
  skipNeedlessWork();
  const guard = new NegotiationGuard({
    reported: (peer, reason) =>
      log.debug({ peer, reason }, 'a connection ended in its negotiation'),
    refused: (refusal) => gate.refused(refusal),
    secret: options.secret,
    lacksSecret: options.lacksSecret,
    admission: options.admission,
  });
  return createLibp2p({
    start: false,
    privateKey: decodePeerKey(options.privateKey),
    addresses: {
      listen: [toMultiaddr(host, options.port).toString()],
      ...(discovery !== null && { announceFilter: discovery.announceFilter }),
    },
    peerDiscovery: discovery === null ? [] : [discovery.service],
    transports: [
      sharePort(
        tcp({
          backlog,
          maxConnections: options.socketsMax + reservedSockets,
          listenOpts,
          dialOpts,
          inboundSocketInactivityTimeout: 0,
          outboundSocketInactivityTimeout: 0,
        }),
        acceptor,
      ),
    ],
    connectionProtector: guard.protector,
    connectionEncrypters: [guard.encrypter(noise)],
    streamMuxers: [guard.muxer(yamux(yamuxInit))],
    services: {
      identify: identify({ runOnConnectionOpen: false, maxInboundStreams: 1 }),
      ...gossipServices(gossip),
    },
    connectionGater: gate.gater,
    connectionMonitor: { enabled: false },
    connectionManager: {
      maxConnections: unlimited,
      // Dials are not queued, because good addresses would wait behind silent ones. The callers
      // limit their dials, and happy-eyeballs.ts limits the sockets of each dial.
      maxParallelDials: unlimited,
      maxDialQueueLength: unlimited,
      inboundConnectionThreshold: unlimited,
      maxIncomingPendingConnections: unlimited,
      inboundUpgradeTimeout: handshakeMillisMax,
      inboundStreamProtocolNegotiationTimeout: handshakeMillisMax,
      outboundStreamProtocolNegotiationTimeout: handshakeMillisMax,
      dialTimeout: options.dialMillisMax,
      addressDialTimeout: options.dialAddressMillisMax,
      connectionCloseTimeout: stopMillisMax,
      reconnectRetries: 0,
      resolvers: {},
    },
    logger: quietLogger,
  });
}

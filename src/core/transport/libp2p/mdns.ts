/**
 * Looks for servers with the same cluster name on the local network. It finds only addresses to
 * try: keys and the log decide who is a member. The service tag contains a hash of the cluster
 * name, so clusters on one network do not find each other.
 *
 * Each announcement has the server's greeting. A server that it shows to have another secret is
 * not dialled.
 *
 * A server is dialled first at the address from which its announcement came, whatever it announces.
 * A peer is reported when it is new or its addresses changed, and otherwise at most every
 * `repeatMillis`. At most `peersMax` peers are remembered. So a flood of false announcements costs
 * little. Without a route for multicast nothing is found (docs/dev/internals.md), so this is
 * tested and logged.
 */

import { hash } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { PeerDiscovery, PeerInfo, Startable } from '@libp2p/interface';
import { type MulticastDNSComponents, mdns } from '@libp2p/mdns';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { BaseDeps } from '../../base/base-deps.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { addressList } from '../../base/encoding/address-list.ts';
import { formatAddress, parseAddress, portOf } from '../../base/encoding/addresses.ts';
import { type Log, silentLog } from '../../base/log.ts';
import { addressesForRemote } from '../../wire/status/remote-view.ts';
import { canConnect, type Greeting } from '../messages/greeting.ts';
import { fromMultiaddr, toMultiaddr } from '../network/addresses.ts';
import { type Greetings, greetingText, parseGreeting } from '../network/greeting.ts';
import type { PeerId } from '../transport.ts';
import { boundDnsDecoder } from './patches/dns-bounds.ts';
import { withOwnSockets } from './patches/own-sockets.ts';
import type { CompleteOptions } from './transport-options.ts';

/** Times of additional queries, milliseconds after the start. The package queries at the start and
 * then every ten seconds by default, but a datagram is easily lost, and a server that finds nobody
 * in its first second creates a cluster. RFC 6762 probes for a name at the same pace (8.1). */
const againMillis: readonly number[] = [250, 500, 750, 1000, 3000];

/** A peer that announces unchanged addresses is reported again after this time, milliseconds. */
const repeatMillis = 5000;

/** Most announced peers that are remembered, so that a flood of false announcements cannot fill the
 * memory. */
const peersMax = 1024;

/** How often a server without a cluster checks whether its greeting has changed, milliseconds. */
const changeMillis = 100;

/** The start of the string of a TXT record that has a greeting. */
const greetingKey = 'quorate=';

/** The multicast group of mDNS (RFC 6762). */
const group = '224.0.0.251';

/** What discovery needs of the transport. */
export interface LocalDiscoveryInit extends BaseDeps {
  readonly options: CompleteOptions;
  readonly self: PeerId;
  /** Returns this server's addresses. It is called anew for every mDNS answer. */
  addresses(): readonly string[];
  discovered(peer: PeerId, addresses: readonly string[]): void;
  /** @default announcements have no greeting, and every announced server is dialled */
  readonly greetings?: Greetings | undefined;
}

/** What discovery adds to the options of `createLibp2p`. */
export interface LocalDiscovery {
  readonly service: (components: MulticastDNSComponents) => PeerDiscovery;
  /** Chooses the addresses that the node announces. */
  readonly announceFilter: (listening: Multiaddr[]) => Multiaddr[];
}

/** The mDNS service name under which the servers of this cluster announce themselves. */
export function serviceTag(clusterName: string): string {
  return `_quorate-${hash('sha256', clusterName, 'hex').slice(0, 16)}._udp.local`;
}

/** Makes the mDNS service for a libp2p node, which sends and answers queries while the node runs.
 * Without multicast it warns once and finds nothing. */
export function localDiscovery(init: LocalDiscoveryInit): LocalDiscovery {
  boundDnsDecoder();
  return {
    service: (components) => discoveryService(components, init),
    announceFilter: (listening) => {
      const own = announced(init.addresses());
      // During the start, our own list is still empty, and libp2p's must be returned: the transport
      // reads its port from this result before it can know its addresses.
      return own.length > 0 ? own.map((one) => one.encapsulate(`/p2p/${init.self}`)) : listening;
    },
  };
}

function discoveryService(
  components: MulticastDNSComponents,
  init: LocalDiscoveryInit,
): PeerDiscovery {
  const { clusterName, mdnsIntervalMillis: interval, mdnsPort: port } = init.options;
  const tag = serviceTag(clusterName);
  const service = mdns({ serviceTag: tag, interval, port })(components);
  const inside = service as unknown as Inside;
  const seen = new Sightings(init);
  const { start } = service as unknown as Startable;
  let sender: string | null = null;
  let greeting: Greeting | null = null;
  const timers: Timer[] = [];
  const log = init.options.needsMdns ? init.log : silentLog;
  service.addEventListener('peer', (event) => {
    // The libp2p node listens to this event too, and would store every announced peer, without a
    // limit.
    event.stopImmediatePropagation();
    seen.saw(event.detail, sender, greeting);
  });
  return Object.assign(service, {
    beforeStart: () => warnWithoutMulticast(log),
    start: () => {
      const started = withOwnSockets(() => start.call(service));
      // @libp2p/mdns tells only its own logger that it has no port.
      inside.mdns.once('error', ({ code }) => {
        const event =
          `mDNS finds nobody: UDP port ${port} is not available; free it, ` +
          'unless PEERS names the other servers';
        log.warn({ code }, event);
      });
      // @libp2p/mdns reports a peer without the address of the sender, and without our record.
      // This listener runs just before, for the same packet, and notes both.
      inside.mdns.prependListener('response', ({ answers }, from) => {
        sender = from.address;
        greeting = greetingIn(answers);
      });
      if (init.greetings !== undefined) addGreeting(inside.mdns, init.greetings);
      return started;
    },
    afterStart: () => {
      const ask = (): void => inside.mdns.query({ questions: [{ name: tag, type: 'PTR' }] });
      timers.push(askAgain(init.clock, ask));
      // A server answers its own query too, so a query announces its new state.
      if (init.greetings !== undefined) timers.push(onChange(init.clock, init.greetings, ask));
    },
    beforeStop: () => {
      for (const timer of timers) timer.cancel();
    },
  } satisfies Partial<Startable>);
}

/** A record of DNS, as far as discovery reads it. The data of a TXT record is a list of strings. */
interface DnsRecord {
  readonly name: string;
  readonly type: string;
  readonly data: unknown;
}

/** Internals of the package's service (docs/dev/internals.md). */
interface Inside {
  /** The package's multicast socket, which exists while the service runs. */
  readonly mdns: {
    query(packet: { questions: readonly { readonly name: string; readonly type: 'PTR' }[] }): void;
    respond(answers: readonly DnsRecord[]): void;
    once(event: 'error', receive: (error: NodeJS.ErrnoException) => void): void;
    prependListener(
      event: 'response',
      receive: (packet: { answers: readonly DnsRecord[] }, from: { address: string }) => void,
    ): void;
  };
}

/** Adds this server's greeting to each of its answers, as one more TXT record. */
function addGreeting(socket: Inside['mdns'], greetings: Greetings): void {
  const { respond } = socket;
  socket.respond = (answers) => {
    const data = greetingKey + greetingText(greetings.own());
    respond([...answers, { ...(answers.at(-1) as DnsRecord), type: 'TXT', data }]);
  };
}

/** The greeting in an announcement; null: it has no valid one. */
export function greetingIn(answers: readonly DnsRecord[]): Greeting | null {
  const strings = answers.flatMap(({ type, data }) => (type === 'TXT' ? (data as Buffer[]) : []));
  const found = strings.map(String).find((text) => text.startsWith(greetingKey));
  return found === undefined ? null : parseGreeting(found.slice(greetingKey.length));
}

/** Calls `changed` after each change of this server's state, until the server is a member. */
function onChange(clock: Clock, greetings: Greetings, changed: () => void): Timer {
  let timer: Timer | null = null;
  const check = (before: Greeting['state']): void => {
    const { state } = greetings.own();
    if (state !== before) changed();
    if (state !== 'member') timer = clock.after(changeMillis, () => check(state));
  };
  check(greetings.own().state);
  return { cancel: () => timer?.cancel() };
}

/** Calls `ask` a few times in the next three seconds, to repeat mDNS queries that may be lost. The
 * returned timer cancels the remaining calls. */
export function askAgain(clock: Clock, ask: () => void): Timer {
  const timers = againMillis.map((millis) => clock.after(millis, ask));
  return {
    cancel: () => {
      for (const timer of timers) timer.cancel();
    },
  };
}

/** Filters mDNS announcements: it reports a peer that is new or has changed, and limits how often
 * it reports the same peer again. */
export class Sightings {
  readonly #init: Pick<LocalDiscoveryInit, 'self' | 'addresses' | 'discovered' | 'greetings'>;
  readonly #reported = new Map<PeerId, { addresses: string; atMillis: number }>();

  constructor(init: Pick<LocalDiscoveryInit, 'self' | 'addresses' | 'discovered' | 'greetings'>) {
    this.#init = init;
  }

  saw(info: PeerInfo, sender: string | null, greeting: Greeting | null = null): void {
    const peer = info.id.toString();
    if (peer === this.#init.self) return;
    const own = Object.values(networkInterfaces()).flatMap((entries) => entries ?? []);
    const isHere = own.some(({ address }) => address === sender);
    // A server that listens only on loopback ignores announcements from other machines. Nothing
    // authenticates them, so it could otherwise join a stranger on the same network.
    if (!isHere && addressesForRemote(this.#init.addresses()).length === 0) return;
    const reported = info.multiaddrs.flatMap((address) => fromMultiaddr(address) ?? []);
    const addresses = sightedAddresses(reported, sender, isHere);
    const [address] = addresses;
    if (address === undefined) return;
    const { greetings } = this.#init;
    if (greetings && greeting) {
      greetings.heard({ address, greeting, isOnThisHost: isHere });
      if (!canConnect(greetings.own(), greeting)) return;
    }
    const joined = addresses.join(' ');
    const atMillis = performance.now();
    const before = this.#reported.get(peer);
    if (before?.addresses === joined && atMillis - before.atMillis < repeatMillis) return;
    this.#reported.delete(peer);
    this.#reported.set(peer, { addresses: joined, atMillis });
    const [oldest = peer] = this.#reported.keys();
    if (this.#reported.size > peersMax) this.#reported.delete(oldest);
    this.#init.discovered(peer, addresses);
  }
}

/** The addresses that this server announces. Loopback addresses are included only if it has no
 * others: then servers on its own machine can find it. */
function announced(addresses: readonly string[]): readonly Multiaddr[] {
  const beyond = addressesForRemote(addresses);
  return (beyond.length > 0 ? beyond : addresses).flatMap((text) => {
    const parsed = parseAddress(text);
    if (!parsed.ok || isIP(parsed.address.host) === 0) return [];
    return [toMultiaddr(parsed.address.host, parsed.address.port)];
  });
}

/**
 * Where an announced server can be dialled: first at the address from which its announcement came,
 * then at the announced ones. Loopback addresses lead to it only if it is on this machine.
 * @param sender the IP address from which the announcement came; null: unknown
 */
export function sightedAddresses(
  reported: readonly string[],
  sender: string | null,
  isHere: boolean,
): readonly string[] {
  const beyond = addressesForRemote(reported);
  if (beyond.length === 0) return isHere ? addressList(reported) : [];
  const port = portOf(beyond[0] as string);
  const first = sender === null ? [] : [formatAddress({ host: sender, port })];
  return addressList([...new Set([...first, ...beyond])]);
}

/** Tests multicast with an empty datagram that stays on this machine. Warns if it fails. */
function warnWithoutMulticast(log: Log): Promise<void> {
  const socket = createSocket('udp4');
  return new Promise((resolve) => {
    const done = (error: Error | null): void => {
      if (error !== null) {
        const { code } = error as NodeJS.ErrnoException;
        log.warn(
          { code: code ?? error.message },
          'mDNS finds nobody: this host has no route for multicast (224.0.0.0/4); add one, ' +
            'unless PEERS names the other servers',
        );
      }
      socket.close();
      resolve();
    };
    socket.once('error', done);
    // Port 9 is the discard service, and a TTL of 0 keeps the datagram on this machine.
    socket.bind(0, () => {
      socket.setMulticastTTL(0);
      socket.send(new Uint8Array(0), 9, group, done);
    });
  });
}

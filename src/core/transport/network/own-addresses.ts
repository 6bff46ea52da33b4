/**
 * The addresses at which this server can be dialled. A machine may have hundreds (networks of
 * Docker, service addresses of Kubernetes). The one that others use may be the last, or missing (a
 * published port of a container). So the order depends on use: first the addresses at which members
 * report that they reached this server, then those that connections have used, then those on the
 * machine's route to the network, then one of each interface. The operator's own list (`advertise`)
 * replaces all of these.
 *
 * The list ends with loopback addresses, which are for this machine alone
 * (wire/status/remote-view.ts).
 */

import { createSocket, type SocketType } from 'node:dgram';
import type { networkInterfaces } from 'node:os';
import { addressesMax } from '../../base/encoding/address-list.ts';
import {
  type Address,
  formatAddress,
  isLoopbackHost,
  isWildcardHost,
} from '../../base/encoding/addresses.ts';

/** Most addresses that are taken from other members' reports of where they reached this server.
 * Wrong reports must leave space in the list for the detected addresses. */
const reachedMax = 2;

/** Most loopback addresses in the list: 127.0.0.1 and ::1. */
const loopbackMax = 2;

/** The network interfaces are read again after this time, milliseconds, because a laptop may change
 * its network. */
const refreshMillis = 5000;

/** The sources from which `OwnAddresses` builds the list of this server's addresses. */
export interface OwnAddressesInit {
  /** Where the server listens: a numeric host, or a wildcard for all interfaces. */
  readonly listener: Address;
  /** Addresses that the operator wants others to dial. Port 0 means the listener's port. */
  readonly advertise: readonly string[];
  readonly interfaces: typeof networkInterfaces;
  /** Finds the IP addresses from which this machine reaches the network, as `routedHosts` does. */
  readonly routed: () => Promise<readonly string[]>;
  readonly monotonicMillis: () => number;
}

export class OwnAddresses {
  readonly #init: OwnAddressesInit;
  readonly #advertised: readonly string[];
  #reached: readonly string[] = [];
  /** This machine's IP addresses that connections have used, in the order of their first use. */
  readonly #used = new Set<string>();
  /** The IP addresses of this machine: the first of each interface, then the second of each, and so
   * on. Addresses of the loopback interface come last. */
  #hosts: readonly string[] = [];
  #routed: readonly string[] = [];
  #refreshedAt = Number.NEGATIVE_INFINITY;

  constructor(init: OwnAddressesInit) {
    this.#init = init;
    const { port } = init.listener;
    this.#advertised = init.advertise.map((address) => address.replace(/:0$/, `:${port}`));
  }

  /** Finds the IP addresses from which this machine reaches the network. Call it once before the
   * first call of `list`. */
  async findRoutes(): Promise<void> {
    if (isWildcardHost(this.#init.listener.host)) this.#routed = await this.#init.routed();
  }

  /** Records that a connection uses this IP address of ours, which moves the address forward in the
   * list. */
  used(host: string): void {
    this.#used.add(host);
  }

  /** Records the addresses at which members have reached this server, the best first.
   * @returns whether the list of own addresses has changed */
  reachedAt(addresses: readonly string[]): boolean {
    const before = this.list().join();
    this.#reached = addresses.slice(0, reachedMax);
    return this.list().join() !== before;
  }

  /** This server's addresses as `host:port`, the best first; at most `addressesMax`. The setting
   * `advertise` replaces the detected ones. */
  list(): readonly string[] {
    return this.#advertised.length > 0 ? this.#advertised : this.found();
  }

  /** The detected addresses of this server as `host:port`, the best first, regardless of the
   * setting `advertise`. */
  found(): readonly string[] {
    const { host, port } = this.#init.listener;
    const hosts = isWildcardHost(host) ? this.#chosenHosts() : [host];
    const addresses = hosts.map((each) => formatAddress({ host: each, port }));
    return [...new Set([...this.#reached, ...addresses])];
  }

  #chosenHosts(): readonly string[] {
    this.#readInterfaces();
    const known = [...this.#used, ...this.#routed].filter((host) => this.#hosts.includes(host));
    const hosts = [...new Set([...known, ...this.#hosts])];
    const far = hosts.filter((host) => !isLoopbackHost(host));
    return [
      ...far.slice(0, addressesMax - reachedMax - loopbackMax),
      ...hosts.filter(isLoopbackHost).slice(0, loopbackMax),
    ];
  }

  #readInterfaces(): void {
    const now = this.#init.monotonicMillis();
    if (now - this.#refreshedAt < refreshMillis) return;
    this.#refreshedAt = now;
    const isIpv4Only = this.#init.listener.host === '0.0.0.0';
    const found = Object.values(this.#init.interfaces()).flatMap((entries) =>
      (entries ?? [])
        // Node listens on both families for '::'. Link-local IPv6 cannot be dialled without a zone.
        .filter(({ family }) => family === 'IPv4' || !isIpv4Only)
        .filter(({ address }) => !address.toLowerCase().startsWith('fe80:'))
        .map(({ address, internal }, position) => ({ address, internal, position })),
    );
    // Addresses of the loopback interface go last, because such an address may be a service address
    // that every machine has.
    found.sort((a, b) => Number(a.internal) - Number(b.internal) || a.position - b.position);
    const hosts = found.map(({ address }) => address);
    const hasChanged = this.#hosts.length > 0 && hosts.join() !== this.#hosts.join();
    this.#hosts = hosts;
    if (hasChanged) void this.findRoutes();
  }
}

/** Destinations for which the system is asked its route: two addresses that nobody uses (RFC 5737
 * and 3849), and the multicast group of mDNS. */
const targets: readonly (readonly [SocketType, string])[] = [
  ['udp4', '198.51.100.1'],
  ['udp6', '2001:db8::1'],
  ['udp4', '224.0.0.251'],
];

/**
 * The addresses from which this machine reaches the network: those of the interfaces with a default
 * route, or with the route for multicast. The system assigns such an address to a datagram socket
 * when it is connected, and nothing is sent.
 * The best address comes first. A wildcard means that a route is missing.
 */
export function routedHosts(): Promise<readonly string[]> {
  return Promise.all(targets.map(([type, target]) => sourceOf(type, target)));
}

function sourceOf(type: SocketType, target: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = createSocket(type);
    const end = (host: string): void => {
      resolve(host);
      socket.close();
    };
    // The socket fails on a machine without IPv6, for instance. The wildcard stands for "no route".
    socket.once('error', () => end('::'));
    socket.connect(9, target, () => end(socket.address().address));
  });
}

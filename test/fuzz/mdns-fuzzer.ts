/**
 * Passes datagrams through all that a server does with mDNS: the parser of DNS, the handlers of
 * libp2p's package, and ours. It uses no socket, so it sends nothing to the network.
 */

import { createRequire } from 'node:module';
import type { PeerInfo } from '@libp2p/interface';
import { mdns } from '@libp2p/mdns';
import { parseAddress } from '../../src/core/base/encoding/addresses.ts';
import { Sightings, serviceTag } from '../../src/core/transport/libp2p/mdns.ts';
import { quietLogger } from '../../src/core/transport/libp2p/patches/quiet-logger.ts';
import { type Chance, joined } from './chance.ts';

/** The parser that the package uses. */
const dns: { encode(packet: object): Buffer; decode(bytes: Buffer): { type: string } } =
  createRequire(import.meta.resolve('@libp2p/mdns'))('dns-packet');

const tag = serviceTag('quorate');
const peer = '12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA';
const hosts = ['ip4/10.0.0.4', 'ip4/127.0.0.1', 'ip4/0.0.0.0', 'ip6/::', 'ip6/fe80::1', 'dns/a'];
const ports = ['tcp/5555', 'tcp/0', 'tcp/65535', 'tcp/65536', 'tcp/-1', 'tcp/1e3', 'udp/1', 'tcp'];

const components = { addressManager: { getAddresses: () => [] }, logger: quietLogger };
const service = mdns({ serviceTag: tag })(components as never);
const handlers = service as unknown as { _onMdnsResponse(packet: object): void };

/** The package would hide an error of our listener in an uncaught exception. */
const found: PeerInfo[] = [];
service.addEventListener('peer', ({ detail }) => found.push(detail));

const sightings = new Sightings({
  self: '',
  addresses: () => ['10.0.0.5:5555'],
  discovered: (_, addresses) => {
    const wrong = addresses.find((address) => !parseAddress(address).ok);
    if (wrong !== undefined) throw new Error(`it would dial ${wrong}`);
  },
});

/** @returns whether the datagram has announced a peer */
export function mdnsDatagram(chance: Chance): boolean {
  const name = `server.${tag}`;
  const texts = chance.some(3, () => {
    const address = `dnsaddr=/${chance.pick(hosts)}/${chance.pick(ports)}/p2p/${peer}`;
    return { name, type: 'TXT', data: chance.damaged(address, 4).subarray(0, 255) };
  });
  const answers = [{ name: tag, type: 'PTR', data: name }, ...texts];
  const datagram = chance.damaged(joined(dns.encode({ type: 'response', answers })), 2);
  let packet: { type: string };
  try {
    packet = dns.decode(datagram.subarray(0, 65_507));
  } catch {
    // The package ignores every error of the parser.
    return false;
  }
  if (packet.type === 'response') handlers._onMdnsResponse(packet);
  const peers = found.splice(0);
  for (const info of peers) sightings.saw(info, chance.pick(['10.0.0.9', '127.0.0.1']));
  return peers.length > 0;
}

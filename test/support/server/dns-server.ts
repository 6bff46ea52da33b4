/**
 * A small DNS server on loopback that answers questions for SRV records and IPv4 addresses. Node
 * takes its name servers from the system, so use-dns-server.mjs leads the resolvers of a process
 * here.
 */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createRequire } from 'node:module';

interface Query {
  readonly id: number;
  readonly questions: readonly [{ readonly name: string; readonly type: string }];
}

/** The parser that mDNS uses. */
const packets: { encode(packet: object): Buffer; decode(bytes: Buffer): Query } = createRequire(
  import.meta.resolve('@libp2p/mdns'),
)('dns-packet');

/** The response code for a name that does not exist (RFC 1035). */
const noSuchName = 3;

/** Loads the redirection, which reads the address from TEST_DNS_SERVER. */
export const redirection = new URL('./use-dns-server.mjs', import.meta.url).href;

/** A running DNS server. */
export class DnsServer {
  /** The records of each name, as `target:port`. */
  readonly records = new Map<string, readonly string[]>();
  /** The IPv4 addresses of each name. */
  readonly addresses = new Map<string, readonly string[]>();
  isSilent = false;
  /** Whether the questions for a name get no answer. */
  ignores = (_name: string): boolean => false;
  readonly socket = createSocket('udp4');

  static async start(ownPort = 0): Promise<DnsServer> {
    const server = new DnsServer();
    server.socket.on('message', (bytes, { port, address }) => {
      const query = packets.decode(bytes);
      if (server.isSilent || server.ignores(query.questions[0].name)) return;
      server.socket.send(server.#answer(query), port, address);
    });
    await once(server.socket.bind(ownPort, '127.0.0.1'), 'listening');
    return server;
  }

  /** The variables with which a process asks this server. */
  get environment(): { readonly NODE_OPTIONS: string; readonly TEST_DNS_SERVER: string } {
    return {
      NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --import ${redirection}`,
      TEST_DNS_SERVER: `127.0.0.1:${this.socket.address().port}`,
    };
  }

  #answer({ id, questions }: Query): Buffer {
    const [{ name, type }] = questions;
    const records = (type === 'SRV' ? this.records : this.addresses).get(name.toLowerCase());
    const answers = (type === 'AAAA' ? [] : (records ?? [])).map((record) => {
      if (type === 'A') return { type, name, data: record };
      const [target, port] = record.split(':');
      return { type: 'SRV', name, data: { target, port: Number(port) } };
    });
    const flags = records === undefined ? noSuchName : 0;
    return packets.encode({ type: 'response', id, flags, questions, answers });
  }
}

/**
 * Malformed datagrams of mDNS, in the decoder that @libp2p/mdns really uses.
 */

import { createRequire } from 'node:module';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  type LocalDiscoveryInit,
  localDiscovery,
} from '../../../../../../src/core/transport/libp2p/mdns.ts';

const socketModule = createRequire(import.meta.resolve('@libp2p/mdns')).resolve('multicast-dns');
const dns: typeof import('dns-packet') = createRequire(socketModule)('dns-packet');
localDiscovery({} as LocalDiscoveryInit);

test('the decoder of mDNS never starts again at the first byte', () => {
  const unknownHash = '00002c00010000000000020109';
  const incompleteText = '000010000100000000ffff';
  for (const record of [unknownHash, incompleteText]) {
    // It announces 100 records, and can itself be read as one.
    const header = '010000000000006400000000';
    assert.throws(() => dns.decode(Buffer.from(header + record, 'hex')));
  }
});

test('records of other types are skipped, and long datagrams are rejected', () => {
  const datagram = dns.encode({
    answers: [
      { name: 'a', type: 'A', data: '10.0.0.1' },
      { name: 'b', type: 'PTR', data: 'pointer' },
      { name: 'c', type: 'TXT', data: 'text' },
    ],
  });
  const data = dns.decode(datagram).answers?.map((one) => 'data' in one && String(one.data));
  assert.equal(data, [false, 'pointer', 'text']);
  assert.throws(() => dns.decode(Buffer.concat([datagram], 9001)), /too long/);
});

test.run();

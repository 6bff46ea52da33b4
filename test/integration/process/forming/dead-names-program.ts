/**
 * The program of dead-names.long.test.ts. It runs in namespaces of its own, where the name server
 * is 127.0.0.1. It is that name server too, and never answers for a name that begins with `dead`.
 *
 *   node dead-names-program.ts DIRECTORY
 */

import { lookup } from 'node:dns/promises';
import { readFileSync } from 'node:fs';
import { askedStatus } from '../../../../src/service/cli/cluster/asked-status.ts';
import { CommandContext } from '../../../../src/service/cli/common/context.ts';
import { connect } from '../../../../src/service/client/connect.ts';
import { DnsServer } from '../../../support/server/dns-server.ts';
import { createTestServer } from '../../../support/server/test-server.ts';

const [directory] = process.argv.slice(2);
const dns = await DnsServer.start(53);
dns.ignores = (name) => name.startsWith('dead');
// Nothing listens at the first address.
dns.addresses.set('servers.corp.test', ['127.0.0.2', '127.0.0.3']);
const dead = ['dead1:7000', 'dead2:7000', 'dead3:7000'];

const first = await createTestServer({
  ...{ id: 'first', listen: '127.0.0.3:7000', data: `${directory}/first`, leader: true },
  ...{ certFile: `${directory}/server.crt`, keyFile: `${directory}/server.key` },
});
await first.ready();
const second = await createTestServer({
  ...{ id: 'second', listen: '127.0.0.4:7000', data: `${directory}/second` },
  peers: [...dead, 'listed:7000'],
});
await second.ready();
console.log(`members: ${second.status().members.map(({ name }) => name)}`);
console.log(`own lookup: ${(await lookup('listed')).address}`);

const tls = { ca: readFileSync(`${directory}/ca.crt`, 'utf8') };
const targets = [...dead, 'servers:7000'];
const client = await connect({ targets, inOrder: true, tls, timeoutMillis: 60_000 });
await client.put('a', 'b');
console.log(`client: ${client.address}`);

// The first address of this name has a server that has not joined.
dns.addresses.set('mixed.corp.test', ['127.0.0.5', '127.0.0.4']);
const waiting = await createTestServer({
  ...{ id: 'waiting', listen: '127.0.0.5:7000', data: `${directory}/waiting` },
  peers: dead,
});
const context = new CommandContext({ targets: ['mixed:7000'] });
console.log(`status of: ${(await askedStatus(context)).self.name}`);

await Promise.all([client.close(), context.close()]);
await Promise.all([first.stop(), second.stop(), waiting.stop()]);
dns.socket.unref();

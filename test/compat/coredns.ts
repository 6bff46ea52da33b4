/**
 * CoreDNS answers from keys, before and after a failover. conda-forge has only version 1.8.4, whose
 * client sends an invalid `:authority` (docs/adr/0023). So the servers need `old-etcd-clients`.
 */

import { Resolver } from 'node:dns/promises';
import { writeFileSync } from 'node:fs';
import { freePort } from '../support/process/free-port.ts';
import type { Check } from './stage.ts';

/** Not 127.0.0.1: there `freePort` holds the UDP port. */
const listenHost = '127.0.0.2';

export const coredns: Check = {
  needs: ['coredns'],
  serverFlags: ['--old-etcd-clients'],
  run: async (stage) => {
    const port = await freePort();
    const endpoints = stage.addresses.map((address) => `http://${address}`).join(' ');
    const plugin = ` etcd {\n endpoint ${endpoints}\n }\n`;
    const zone = `test.:${port} {\n bind ${listenHost}\n${plugin}}\n`;
    writeFileSync(stage.path('Corefile'), zone);
    stage.start('coredns', ['coredns']);
    const client = await stage.servers.client();
    const resolver = new Resolver({ timeout: 1000, tries: 1 });
    resolver.setServers([`${listenHost}:${port}`]);
    const point = async (host: string): Promise<void> => {
      await client.put('/skydns/test/db', JSON.stringify({ host }));
      await stage.until(host, async () => (await resolver.resolve4('db.test')).join() === host);
    };
    await point('10.0.0.1');
    await stage.withoutLeader(() => point('10.0.0.2'));
    return 'a name changed its address after the leader was killed';
  },
};

/**
 * Hosts that are set up in unusual ways: with IPv6 alone, or with a name that means loopback. The
 * servers either form a cluster, or say why they cannot.
 */

// Left to the soak, because it needs hosts of its own for each case.
// time limit: 240 s

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { namespaces, testWith, tool } from '../requirements.ts';
import { ServerProcess } from '../support/process/servers.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { inLab, type Lab } from './lab.ts';
import { assertRecords } from './lab-records.ts';
import { labRequirements } from './lab-requirements.ts';
import { LabServer } from './lab-server.ts';
import { runTool } from './system-tool.ts';

useShortTimeouts();

const test = testWith(...labRequirements);

const ipv6Stack = {
  name: 'IPv6',
  advice: 'use a kernel with IPv6',
  isMet: () => fs.existsSync('/proc/net/if_inet6'),
};
const everywhere = ['--listen', '[::]:5555', '--stabilisation', '300'];

class Ipv6Server extends LabServer {
  override get address(): string {
    return `[fd00:66::${this.host}]:5555`;
  }
}

/** Replaces the IPv4 address of each host, and with it its routes. */
async function useOnlyIpv6({ network, servers }: Lab): Promise<void> {
  for (const host of network.hosts) {
    const lines = [
      'address flush dev eth0 scope global',
      `address add fd00:66::${host}/64 dev eth0 nodad`,
    ];
    await runTool('ip', ['-n', network.namespace(host), '-batch', '-'], `${lines.join('\n')}\n`);
  }
  for (const [at, { name, host, data }] of servers.entries()) {
    servers[at] = new Ipv6Server(name, { network, host, directory: dirname(data) });
  }
}

testWith(...labRequirements, ipv6Stack)(
  'with IPv6 alone, three servers create a cluster by their peers and survive the leader',
  inLab(3, async (lab) => {
    await useOnlyIpv6(lab);
    await lab.found(3, everywhere);
    await lab.append('before');
    await (await lab.leader()).kill();
    await lab.append('after', { millis: 30_000 });
    await assertRecords(lab, ['before', 'after']);
  }),
);

testWith(...labRequirements, ipv6Stack)(
  'with IPv6 alone and no peers, servers say that mDNS finds nobody',
  inLab(3, async (lab) => {
    await useOnlyIpv6(lab);
    const warning =
      'mDNS finds nobody: this host has no route for multicast (224.0.0.0/4); add one, ' +
      'unless PEERS names the other servers';
    for (const server of lab.servers) {
      await server.start({ mdns: true, expect: 3, flags: everywhere });
      assert.is((await server.says(warning))['level'], 40);
    }
  }),
);

/** A server that listens on the name of its host, which its /etc/hosts maps to 127.0.1.1. */
function onDebian(lab: Lab, { name, host, data }: LabServer): ServerProcess {
  const lines = lab.servers.map((other) => {
    return `${other.host === host ? '127.0.1.1' : lab.network.address(other.host)} ${other.name}\n`;
  });
  const file = join(dirname(data), `${name}.hosts`);
  fs.writeFileSync(file, `127.0.0.1 localhost\n${lines.join('')}`);
  const mount = ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"'];
  const words = lab.network.command(host, [...mount, file]);
  return new ServerProcess(name, 5555, data, { ip: name, words });
}

testWith(
  ...labRequirements,
  tool('mount', 'lab'),
  namespaces('--mount'),
)(
  'a server that listens on a host name that means 127.0.1.1 says that nobody can reach it',
  inLab(3, async (lab) => {
    const servers = lab.servers.map((server) => onDebian(lab, server));
    const peers = servers.map(({ address }) => address);
    for (const server of servers) {
      await server.start({ peers, flags: ['--open', '--expect', '3'] });
      const warnings = server.lines.filter(({ level }) => level === 40).map(({ msg }) => msg);
      const reason = `"${server.name}" means 127.0.1.1 on this machine; use --listen 0.0.0.0:5555`;
      assert.match(warnings.join('\n'), /^no other machine can reach this server/m);
      assert.match(warnings.join('\n'), reason);
    }
  }),
);

test.run();

/**
 * Addresses and names as containers have them: behind NAT, very many, new after a restart, or not
 * yet in the DNS. Servers and clients find each other without further settings.
 */

// Left to the soak, because test/unit/core/transport covers the choice of addresses.
// time limit: 600 s

import * as assert from 'uvu/assert';
import type { ClusterStatus } from '../../src/service/proto/client/client-messages.ts';
import { ipv6, testWith, tool } from '../requirements.ts';
import { eventually } from '../support/process/eventually.ts';
import type { LogLine } from '../support/process/servers.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { type Hosts, onHosts } from './hosts.ts';
import { labRequirements } from './lab-requirements.ts';
import { inside } from './namespaces.ts';
import { runTool } from './system-tool.ts';

useShortTimeouts();

const requirements = [...labRequirements, tool('unshare', 'lab'), tool('mount', 'lab')];
const test = testWith(...requirements);

const three = [1, 2, 3];

/** Gives a host a container, as `docker run -p 5555:5555` does. Every container has the same
 * address. @returns the words that run a command in it. */
async function addContainer(hosts: Hosts, host: number): Promise<readonly string[]> {
  const { network } = hosts.lab;
  // With this name, it is removed together with the network.
  const container = `${network.name}-container${host}`;
  await runTool('ip', ['netns', 'add', container]);
  await hosts.ip(network.namespace(host), [
    `link add docker0 type veth peer name eth0 netns ${container}`,
    'address add 172.17.0.1/16 dev docker0',
    'link set docker0 up',
  ]);
  await hosts.ip(container, [
    'link set lo up',
    'link set eth0 up',
    'address add 172.17.0.2/16 dev eth0',
    'route add default via 172.17.0.1',
  ]);
  const script = `echo 1 >/proc/sys/net/ipv4/ip_forward
    iptables -t nat -A PREROUTING -d "$0" -p tcp --dport 5555 -j DNAT --to 172.17.0.2:5555
    iptables -t nat -A POSTROUTING -s 172.17.0.0/16 -o eth0 -j MASQUERADE`;
  const [file, ...words] = network.command(host, ['sh', '-ec', script, network.address(host)]);
  await runTool(file as string, words);
  return inside(container);
}

testWith(...requirements, tool('iptables', 'lab'))(
  'containers behind published ports form a cluster, and clients outside survive the loss of each',
  onHosts(3, async (hosts) => {
    const { lab } = hosts;
    const { addresses } = lab;
    for (const host of three) hosts.place(host, await addContainer(hosts, host));
    await hosts.start(addresses);
    await hosts.quorate(['append', '-c', 'first', '-t', addresses.join()]);
    const { address } = lab.server(1);
    await eventually('three voters are known by the addresses of their hosts', async () => {
      const { members } = await lab.agent().call('status', { address });
      const known = members.filter(({ name, role, addresses }) => {
        return role === 'voter' && addresses.includes(lab.byName(name).address);
      });
      return known.length === 3;
    });
    const writers = [hosts.keyWriter([address], 'knows-one'), hosts.keyWriter(addresses, 'all')];
    const write = (value: string) => Promise.all(writers.map((writer) => writer(value)));
    await write('all run');
    for (const server of hosts.servers) {
      await server.kill();
      await write(`without ${server.name}`);
      await hosts.start(addresses, [server]);
    }
  }),
);

test(
  'a server on all addresses of a machine that has a hundred serves clients at each',
  onHosts(1, async (hosts) => {
    const addresses = Array.from({ length: 100 }, (_, at) => `10.9.${at}.1`);
    const lines = addresses.map((ip, at) => `address add ${ip}/32 dev ${at % 2 ? 'eth0' : 'lo'}`);
    await hosts.ip(hosts.lab.network.namespace(1), lines);
    await hosts.place(1).start({ flags: ['--open', '--leader'] });
    await hosts.quorate(['put', 'colour', 'blue'], 1);
    assert.is(await hosts.quorate(['get', 'colour', '-t', addresses.at(-1) as string], 1), 'blue');
    assert.is(await hosts.quorate(['get', 'colour', '-t', hosts.lab.server(1).address]), 'blue');
  }),
);

const moves = {
  'new addresses': ['10.66.1.11', '10.66.1.12', '10.66.1.13'],
  "each other's addresses": ['10.66.0.2', '10.66.0.3', '10.66.0.1'],
};

for (const [what, moved] of Object.entries(moves)) {
  test(
    `servers that restart with ${what} are found by name, also by a running program`,
    onHosts(3, async (hosts) => {
      const { network, clientHost } = hosts.lab;
      const peers = three.map((host) => `db${host}:5555`);
      hosts.setNames(three.map((host) => `${network.address(host)} db${host}`));
      for (const host of three) hosts.place(host);
      await hosts.start(peers);
      const write = hosts.keyWriter(peers, 'key');
      await write('before');
      await Promise.all(hosts.servers.map((server) => server.stop()));
      for (const [at, address] of moved.entries()) {
        const lines = ['address flush dev eth0', `address add ${address}/16 dev eth0`];
        await hosts.ip(network.namespace(at + 1), lines);
      }
      // Container runtimes announce an address that has moved.
      await hosts.ip(network.namespace(clientHost), ['neighbour flush dev eth0']);
      hosts.setNames(moved.map((address, at) => `${address} db${at + 1}`));
      await Promise.all([write('during the start'), hosts.start(peers)]);
      for (const peer of peers) {
        assert.is(await hosts.quorate(['get', 'key', '-t', peer]), 'during the start');
      }
    }),
  );
}

testWith(...requirements, ipv6)(
  'servers wait for a name that resolves late, and to a dead address first; localhost may be ::1',
  onHosts(3, async (hosts) => {
    for (const host of three) hosts.place(host);
    await hosts.start(['headless:5555']);
    const where = ({ waitingFor }: LogLine) => /"headless" does not resolve/.test(`${waitingFor}`);
    for (const server of hosts.servers) {
      await server.says('not in a cluster yet; still looking', { where, millis: 60_000 });
    }
    const addresses = ['10.66.0.99', ...three.map((host) => hosts.lab.network.address(host))];
    hosts.setNames(['::1 localhost', ...addresses.map((address) => `${address} headless`)]);
    await hosts.quorate(['put', 'colour', 'blue', '-t', 'headless'], 1);
    assert.is(await hosts.quorate(['get', 'colour', '-t', 'localhost:5555'], 2), 'blue');
    const status = await hosts.quorate(['status', '--json', '-t', 'headless']);
    const { members } = JSON.parse(status) as ClusterStatus;
    assert.equal(
      members.map(({ role }) => role),
      ['voter', 'voter', 'voter'],
    );
  }),
);

test.run();

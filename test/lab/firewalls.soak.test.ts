/**
 * Clients that cannot reach the addresses that servers advertise, because a firewall drops their
 * packets. They must be served through the addresses that work, without waiting for the others.
 */

// Left to the soak, because it measures many commands.
// runs alone: it measures their times
// time limit: 300 s

import { fileURLToPath } from 'node:url';
import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { Running } from '../support/process/running.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { Application } from './application.ts';
import { inLab, type Lab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';
import type { LabServer } from './lab-server.ts';
import { hardwareAddress } from './packet-filter.ts';
import { runTool } from './system-tool.ts';

useShortTimeouts();

const test = testWith(...labRequirements);

const balancerProgram = fileURLToPath(new URL('./load-balancer.ts', import.meta.url));
const everywhere = ['--listen', '0.0.0.0:5555', '--stabilisation', '300'];
const applicationHost = 4;

/** Drops all packets between the application and these servers. */
async function hide({ network }: Lab, servers: readonly LabServer[]): Promise<void> {
  for (const { host } of servers) {
    // Otherwise address resolution would fail, and tell the client that the host is unreachable.
    const entry = `neighbour replace ${network.address(host)} lladdr ${hardwareAddress(host)}`;
    const words = `-n ${network.namespace(applicationHost)} ${entry} dev eth0 nud permanent`;
    await runTool('ip', words.split(' '));
    await network.partition([applicationHost], [host]);
  }
}

/** Runs `quorate append` on a host. @returns its duration in milliseconds */
async function timeAppend(lab: Lab, targets: readonly string[], host: number): Promise<number> {
  const begunAt = performance.now();
  const { code, err } = await lab.quorate(['append', 'x', '-t', targets.join()], host);
  assert.is(code, 0, err);
  return Math.round(performance.now() - begunAt);
}

/** How much longer a command takes behind the firewall than on a host that reaches all servers. */
async function extraMillis(lab: Lab, targets: readonly string[]): Promise<number> {
  const all = lab.running.map(({ address }) => address);
  const usualMillis = await timeAppend(lab, all, lab.clientHost);
  return (await timeAppend(lab, targets, applicationHost)) - usualMillis;
}

test(
  'clients that a firewall keeps from the leader are soon served by the other servers',
  inLab(4, async (lab) => {
    await lab.found(3, everywhere);
    const leader = await lab.leader();
    await hide(lab, [leader]);
    const others = lab.running.filter((one) => one !== leader).map(({ address }) => address);
    for (const place of [0, 1, 2, 0, 1, 2]) {
      const millis = await extraMillis(lab, others.toSpliced(place, 0, leader.address));
      assert.ok(millis < 4500, `${millis} ms more with the leader as target ${place + 1}`);
    }
    const options = { targets: [leader.address, ...others] };
    const application = new Application(lab, applicationHost, { options });
    // These take nine seconds, in which the client tries to move to the leader.
    await application.succeeds(36);
    const totalMillis = application.writes.reduce((sum, { millis }) => sum + millis, 0);
    assert.ok(totalMillis < 3000, `the writes took ${totalMillis} ms together`);
    assert.is(await lab.leader(), leader);
  }),
);

test(
  'clients that reach only a load balancer are served at once, and survive the leader',
  inLab(5, async (lab) => {
    await lab.found(3, everywhere);
    await hide(lab, lab.running);
    const { host, address } = lab.server(5);
    const behind = lab.running.map((server) => lab.network.address(server.host));
    const words = [process.execPath, balancerProgram];
    const balancer = new Running(lab.network.command(host, [...words, ...behind]), '.', {});
    await balancer.says('listening');
    const times: number[] = [];
    while (times.length < 9) times.push(await extraMillis(lab, [address]));
    const meanMillis = times.reduce((sum, millis) => sum + millis) / times.length;
    assert.ok(meanMillis < 1000, `the commands took ${times.join(', ')} ms more`);

    // One client for each server, so that one of them loses its connection.
    const order = { options: { targets: [address] }, clients: 3 };
    const application = new Application(lab, applicationHost, order);
    await application.succeeds(48);
    await (await lab.leader()).kill();
    await lab.leader();
    await application.succeeds(8);
  }),
);

test.run();

/**
 * Unrelated clusters on one network, whose servers all listen on 0.0.0.0:5555. `localhost` means
 * another server on each host, and neither servers nor clients may end up in the wrong cluster.
 */

// Left to the soak, because proto/client/beyond-host and client/clusters check these rules without
// a network.
// time limit: 400 s

import { dirname } from 'node:path';
import * as assert from 'uvu/assert';
import type { ClusterStatus } from '../../src/service/proto/client/client-messages.ts';
import { testWith } from '../requirements.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { Application } from './application.ts';
import { inLab, type Lab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';
import { LabServer } from './lab-server.ts';

useShortTimeouts();

const test = testWith(...labRequirements);

const everywhere = ['--listen', '0.0.0.0:5555', '--stabilisation', '300'];
const looking = 'not in a cluster yet; still looking';

/** Starts the second or third server of the README on host 2, where the first does not run. */
async function startFollower(lab: Lab, number: number): Promise<LabServer> {
  const place = { network: lab.network, host: 2, directory: dirname(lab.server(2).data) };
  const server = new LabServer(`follower${number}`, place);
  lab.servers.push(server);
  const flags = [...everywhere, '--listen', `0.0.0.0:${5554 + number}`, '--id', `server${number}`];
  await server.start({ mdns: true, peers: ['localhost:5555'], flags });
  await server.says(looking, { millis: 40_000 });
  return server;
}

function statusAt(lab: Lab, host: number, port = 5555): Promise<ClusterStatus> {
  return lab.agent().call('status', { address: `${lab.network.address(host)}:${port}` });
}

function namesOf({ members }: ClusterStatus): readonly string[] {
  return members.map(({ name }) => name);
}

test(
  "a server whose peer on localhost starts late joins that one, and not a neighbour's",
  inLab(2, async (lab) => {
    const [neighbour, first] = [lab.server(1), lab.server(2)];
    await neighbour.start({ mdns: true, flags: everywhere });
    await lab.append('private', { to: [neighbour] });
    const second = await startFollower(lab, 2);
    await first.start({ mdns: true, flags: [...everywhere, '--id', 'server1'] });
    await second.says('joined the cluster', { millis: 40_000 });
    // So mDNS works between the two hosts.
    await first.says('another cluster has this name');
    const theirs = await statusAt(lab, 1);
    const { clusterId } = await statusAt(lab, 2);
    assert.is.not(clusterId, theirs.clusterId);
    assert.is((await statusAt(lab, 2, 5556)).clusterId, clusterId);
    assert.equal(namesOf(theirs), ['server1']);
  }),
);

test(
  'a cluster of one still writes when a neighbour with two waiting servers leaves the network',
  inLab(2, async (lab) => {
    const own = lab.server(1);
    await own.start({ mdns: true, flags: everywhere });
    await lab.append('before', { to: [own] });
    await Promise.all([startFollower(lab, 2), startFollower(lab, 3)]);
    await lab.network.linkDown(2);
    assert.is(await lab.append('after', { to: [own] }), 2);
    assert.equal(namesOf(await statusAt(lab, 1)), ['server1']);
  }),
);

/** The number of the application's keys in the cluster of a server. */
async function keysAt(lab: Lab, { address }: LabServer): Promise<number> {
  const { code, out, err } = await lab.quorate(['range', 'tick/', '--count', '-t', address]);
  assert.is(code, 0, err);
  return Number.parseInt(out, 10);
}

test(
  'during an outage a program waits, and does not write to a server on its own host',
  inLab(2, async (lab) => {
    const [production, local] = [lab.server(1), lab.server(2)];
    for (const server of [production, local]) {
      await server.start({ flags: everywhere });
      await lab.leader([server]);
    }
    const options = { targets: [production.address] };
    const application = new Application(lab, local.host, { options });
    await application.succeeds(3);
    await production.stop();
    for (const { error } of await application.next(2)) assert.is.not(error, null);
    await production.start({ flags: everywhere });
    await lab.leader([production]);
    await application.succeeds(3);
    assert.equal([await keysAt(lab, production), await keysAt(lab, local)], [1, 0]);
  }),
);

test(
  'during a rolling restart no client moves to a server on its own host',
  inLab(4, async (lab) => {
    const local = lab.server(4);
    const production = lab.without(local);
    const targets = production.map(({ address }) => address);
    const flags = [...everywhere, '--cluster', 'production'];
    await lab.found(3, flags);
    await local.start({ flags: [...everywhere, '--cluster', 'playground'] });
    await lab.leader([local]);
    const options = { targets, timeoutMillis: 30_000 };
    const application = new Application(lab, local.host, { options, clients: 10 });
    await application.succeeds(3);
    for (const server of production) {
      await server.stop();
      await server.start({ peers: targets, expect: 3, flags });
      await lab.until('it is back', ({ self }) => self.waitingFor === null, { among: [server] });
      await application.succeeds(8);
    }
    assert.equal(application.errors, []);
    assert.equal([await keysAt(lab, lab.server(1)), await keysAt(lab, local)], [10, 0]);
  }),
);

test.run();

/**
 * Servers on one network find each other without configured addresses: by mDNS, with real packets.
 */
// time limit: 300 s

import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { soakWith } from '../soak.ts';
import { inLab } from './lab.ts';
import { assertRecords } from './lab-records.ts';
import { labRequirements } from './lab-requirements.ts';

const test = testWith(...labRequirements);

test(
  'with EXPECT alone a server finds the cluster that there is, by mDNS',
  inLab(3, async (lab) => {
    const flags = ['--stabilisation', '300'];
    await lab.server(1).start({ mdns: true, flags });
    for (const host of [2, 3]) {
      await lab.server(host).start({ mdns: true, expect: 3, flags });
    }
    await lab.untilVoters(3);
  }),
);

test(
  'three servers found a cluster together, by make run-server EXPECT=3 OPEN=1 on each',
  inLab(3, async (lab) => {
    const [first] = lab.servers;
    for (const server of lab.servers) {
      server.launch({ byMake: true, mdns: true, expect: 3 });
    }
    const ended = first?.exit(600_000).then(() => first.tail());
    const voting = lab.untilVoters(3).then(() => null);
    const why = await Promise.race([voting, ended]);
    voting.catch(() => {}); // The servers have ended, and said why.
    assert.is(why, null);
  }),
);

test(
  'a replica without peers creates no cluster, and joins the one that mDNS finds later',
  inLab(2, async (lab) => {
    const [replica, first] = [lab.server(1), lab.server(2)];
    await replica.start({ mdns: true, flags: ['--role', 'replica'] });
    await first.start({ mdns: true });
    await first.says('created a new, empty cluster');
    await replica.says('joined the cluster');
  }),
);

test(
  'a first server without its data waits for members that are down, until it gets LEADER',
  inLab(3, async (lab) => {
    const flags = ['--stabilisation', '300'];
    const first = await lab.server(1).start({ flags });
    const others = lab.without(first);
    for (const server of others) await server.start({ peers: [first.address], flags });
    const { clusterId } = await lab.untilVoters(3);
    await lab.append('kept');
    const startEmpty = async (more: readonly string[], event: string) => {
      for (const server of lab.servers) await server.kill();
      first.wipe();
      const from = first.lines.length;
      await first.start({ flags: [...flags, ...more] });
      return first.says(event, { from });
    };
    const line = await startEmpty([], 'not in a cluster yet; still looking');
    assert.match(String(line['waitingFor']), /was in a cluster with other machines.*LEADER=1/);
    for (const server of others) await server.start({ peers: [first.address], flags });
    await first.says('joined the cluster', { millis: 60_000 });
    assert.is((await lab.untilVoters(3)).clusterId, clusterId);
    await assertRecords(lab, ['kept']);
    await startEmpty(['--leader'], 'created a new, empty cluster');
    await first.stop();
    // The new cluster is on one machine, so it has no note.
    await startEmpty([], 'created a new, empty cluster');
  }),
);

soakWith(...labRequirements)(
  'a first server that lost its disk joins its cluster again, with mDNS and without PEERS',
  inLab(3, async (lab) => {
    const options = { mdns: true, flags: ['--stabilisation', '300'] };
    const first = await lab.server(1).start(options);
    await first.says('created a new, empty cluster');
    for (const server of lab.without(first)) await lab.start(server, options);
    const { clusterId } = await lab.untilVoters(3);
    await lab.append('kept');
    await first.kill();
    first.wipe();
    const from = first.lines.length;
    await first.start(options);
    await first.says('joined the cluster', { from, millis: 60_000 });
    assert.not.match(first.reported.join('\n'), 'created a new, empty cluster');
    assert.is((await lab.untilVoters(3)).clusterId, clusterId);
    await lab.append('and on', { to: [first] });
    await assertRecords(lab, ['kept', 'and on']);
  }),
);

test.run();

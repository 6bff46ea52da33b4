/**
 * Servers that are far apart, with the default settings. Large values fill the connections between
 * them, which must neither fail a write nor cause an election.
 */

// Left to the soak, because it sends 80 MB through a slow network.
// runs alone: the writes have the default time limit, and a process delays each packet
// time limit: 400 s

import { existsSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { testWith, tool } from '../requirements.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { Application } from './application.ts';
import { inLab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';

useShortTimeouts();

const test = testWith(...labRequirements, tool('python3', 'lab'), {
  name: '/dev/net/tun',
  advice: 'use Linux, or a privileged container',
  isMet: () => existsSync('/dev/net/tun'),
});

const roundTripMillis = 220;

test(
  'servers that are 220 ms apart take values of 1 MB, and keep their leader',
  inLab(3, async (lab) => {
    const groups = [[1, lab.clientHost], [2], [3]];
    const delays = groups.map((from) => groups.map((to) => (from === to ? 0 : roundTripMillis)));
    await lab.network.delay(groups, delays);
    const measured = await lab.agent().call('roundTrip', { to: lab.network.address(2) });
    assert.ok(measured >= roundTripMillis, `the round trip takes ${measured} ms`);
    await lab.grow(3, ['--stabilisation', '500']);
    const before = await lab.untilVoters(3, 60_000);
    const leader = lab.byName(before.self.name);
    for (const { host, address } of [leader, ...lab.without(leader).slice(0, 1)]) {
      const load = { outstanding: 8, valueBytes: 1_000_000, pauseMillis: 0 };
      const application = new Application(lab, host, { options: { targets: [address] }, ...load });
      await application.succeeds(5, 100_000);
      await application.end();
    }
    const after = await lab.untilVoters(3);
    assert.equal([after.term, after.leader], [before.term, before.leader]);
  }),
);

test.run();

/**
 * Faults of machines and of their network, in a cluster of three real servers. Acknowledged data
 * stays, the majority continues, the minority rejects requests, and all agree after the fault.
 */

import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { sample } from '../soak.ts';
import { messageOf } from '../support/caught-errors.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { inLab } from './lab.ts';
import { assertRecords } from './lab-records.ts';
import { labRequirements } from './lab-requirements.ts';

useShortTimeouts();

const test = testWith(...labRequirements);

const quick = ['--stabilisation', '300'];

test(
  'kill -9, a cut-off leader, one-way loss, a pulled cable, a pause: three servers',
  inLab(3, async (lab) => {
    const { network } = lab;
    await lab.grow(3, quick);
    await lab.untilVoters(3);
    await lab.append('begun');

    const killed = await lab.leader();
    await killed.kill();
    await lab.append('the leader was killed', { to: lab.without(killed) });
    await lab.start(killed);
    await lab.untilVoters(3);

    // The leader with a client on one side, the others with theirs on the other side.
    const lonely = await lab.leader();
    const others = lab.without(lonely);
    await network.partition([lonely.host], [...others.map(({ host }) => host), lab.clientHost]);
    await lab.append('the majority goes on', { to: others });
    const alone = { to: [lonely], from: lonely.host, millis: 3000 };
    // The reason depends on whether the server had stepped down when the client connected.
    const why = /^nothing was written .*(1 of 3 voters reachable|the leader did not answer)/;
    assert.match(await messageOf(lab.append('a minority', alone)), why);
    await network.heal();
    await lab.untilVoters(3);

    // Nothing from the leader reaches the others, but it receives everything.
    const unheard = await lab.leader();
    await network.cut([unheard.host], network.hosts);
    await lab.append('nobody hears the leader', { to: lab.without(unheard) });
    await network.heal();
    await lab.untilVoters(3);

    const unplugged = await lab.leader();
    await network.linkDown(unplugged.host);
    await lab.append('a cable was pulled', { to: lab.without(unplugged) });
    await network.linkUp(unplugged.host);
    await lab.untilVoters(3);

    const paused = await lab.leader();
    await paused.pause();
    const pausedAt = performance.now();
    await lab.append('the leader was paused', { to: lab.without(paused) });
    // Long enough for every server to declare it dead.
    const rest = sample(6000, 20_000) - (performance.now() - pausedAt);
    await new Promise((over) => setTimeout(over, rest));
    await paused.resume();
    await lab.untilVoters(3);
    await assertRecords(lab, [
      'begun',
      'the leader was killed',
      'the majority goes on',
      'nobody hears the leader',
      'a cable was pulled',
      'the leader was paused',
    ]);
  }),
);

test.run();

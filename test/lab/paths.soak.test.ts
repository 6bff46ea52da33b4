/**
 * Bad networks in which a majority can still communicate: five servers continue.
 */

// Left to the soak, because the simulator has such networks too.

import { testWith } from '../requirements.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { inLab } from './lab.ts';
import { assertRecords } from './lab-records.ts';
import { labRequirements } from './lab-requirements.ts';

useShortTimeouts();

const test = testWith(...labRequirements);

const quick = ['--stabilisation', '300'];

test(
  'a bridge, and a lossy network, do not stop five servers',
  inLab(5, async (lab) => {
    const { network } = lab;
    await lab.grow(5, quick);
    await lab.untilVoters(5);
    await lab.append('begun');
    // 1 and 2 reach 4 and 5 only through 3. Every connected majority includes 3.
    await network.partition([1, 2], [4, 5]);
    await lab.append('a bridge');
    await network.heal();
    await network.lose(network.hosts, network.hosts, 0.05);
    await lab.append('one frame of twenty is lost');
    await network.heal();
    await lab.untilVoters(5);
    await assertRecords(lab, ['begun', 'a bridge', 'one frame of twenty is lost']);
  }),
);

test.run();

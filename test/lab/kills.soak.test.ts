/**
 * A short version of `make lab SCENARIO=kills SECONDS=600`.
 */

// Left to the soak, because lab/faults and process/failover/growth-and-kills kill servers too.

import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { runKills } from './kills.ts';
import { inLab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';
import { steadyLoad } from './trial.ts';

useShortTimeouts();

const test = testWith(...labRequirements);

test(
  'servers that are killed every two seconds lose nothing',
  inLab(5, async (lab) => {
    const options = { ...steadyLoad, clients: 3, seconds: 8, seed: 1 };
    const { judgement, faults } = await runKills(lab, options, console.log);
    assert.is(judgement.fault, null);
    assert.ok(judgement.acknowledged > 100, `${judgement.acknowledged} appends`);
    assert.ok(faults >= 2, `${faults} kills`);
  }),
);

test.run();

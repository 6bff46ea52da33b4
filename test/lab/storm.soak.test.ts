/**
 * A short storm, with some of the faults of a long one (`make lab SCENARIO=storm SECONDS=600`).
 */

// Left to the soak, because faults.long.test.ts and powercuts.long.test.ts are its sample.
// runs alone: beside other tests, the share of time with appends measures the machine's load

import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { inLab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';
import { Storm, stormDefaults } from './storm.ts';

useShortTimeouts();

const test = testWith(...labRequirements);

test(
  'a storm of 25 seconds loses nothing, and the cluster serves most of the time',
  inLab(6, async (lab) => {
    const options = { ...stormDefaults, seconds: 25, seed: 1, periodMillis: 6000 };
    const { judgement, availability, faults } = await new Storm(lab, options, console.log).run();
    assert.is(judgement.fault, null);
    assert.ok(judgement.acknowledged > 500, `${judgement.acknowledged} appends`);
    assert.ok(judgement.reads > 20, `${judgement.reads} reads`);
    assert.ok(faults >= 2, `${faults} faults`);
    // Two cores run all servers and clients. The real goal applies to the long storm.
    assert.ok(availability.share > 0.6, `available ${availability.share}`);
  }),
);

test.run();

/**
 * A short version of `make lab SCENARIO=rot SECONDS=600`.
 */

// Left to the soak, because process/disks/log-repair damages a log too.

import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { inLab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';
import { rotDefaults, runRot } from './rot.ts';
import { steadyLoad } from './trial.ts';

useShortTimeouts();

const test = testWith(...labRequirements);

test(
  'servers whose bits turn start over, and nothing is lost or read wrong',
  inLab(5, async (lab) => {
    const load = { ...steadyLoad, clients: 3, seed: 1, seconds: 8, deadAfter: '1s' };
    const options = { ...rotDefaults, ...load, periodMillis: 6000 };
    const { judgement, lines } = await runRot(lab, options, console.log);
    assert.is(judgement.fault, null);
    assert.ok(judgement.acknowledged > 100, `${judgement.acknowledged} appends`);
    assert.ok(
      lines.some((line) => /joins again|is wiped/.test(line)),
      lines.join('\n'),
    );
  }),
);

test.run();

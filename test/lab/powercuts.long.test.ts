/**
 * Short versions of `make lab SCENARIO=powercuts SECONDS=600` and of its control.
 */

// time limit: 180 s
// runs alone: beside other files, a sync on these loop devices takes seconds, and servers time out

import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { soakWith } from '../soak.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { inLab } from './lab.ts';
import { diskRequirements } from './lab-requirements.ts';
import { runPowerCuts } from './powercuts.ts';
import { steadyLoad } from './trial.ts';

useShortTimeouts();

const test = testWith(...diskRequirements);

const load = { ...steadyLoad, clients: 3, seed: 1 };

test(
  'servers that lose their power, one or all at once, lose nothing that they acknowledged',
  inLab(5, async (lab) => {
    const options = { ...load, seconds: 10, allEveryMillis: 4000, syncs: true };
    const { judgement, faults } = await runPowerCuts(lab, options, console.log);
    assert.is(judgement.fault, null);
    assert.ok(judgement.acknowledged > 100, `${judgement.acknowledged} appends`);
    assert.ok(faults >= 2, `${faults} cuts`);
  }),
);

soakWith(...diskRequirements)(
  'the check sees what servers lose that do not sync',
  inLab(5, async (lab) => {
    // After the first cut the servers never sync, so the second one must lose records.
    const options = { ...load, seconds: 8, allEveryMillis: 0, syncs: false };
    const fault = await runPowerCuts(lab, options, console.log).then(
      () => 'nothing was found',
      ({ message }: Error) => message,
    );
    assert.match(fault, /^the history is wrong: /, fault);
  }),
);

test.run();

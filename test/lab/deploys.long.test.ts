/**
 * Ordinary deploys under writes (deploys.ts). The test prints the pauses, but does not judge them,
 * because they depend on the machine.
 */

// runs alone: it starts ten servers, and measures their pauses
// time limit: 400 s

import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { deployServers, deploysText, runDeploys, serverKinds } from './deploys.ts';
import { inLab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';

useShortTimeouts();

const test = testWith(...labRequirements);

for (const kind of serverKinds) {
  test(
    `no write fails or is lost during deploys: ${kind}`,
    inLab(deployServers, async (lab) => {
      const deploys = await runDeploys(lab, kind);
      console.log(`\n${kind}\n${deploysText(deploys)}`);
      for (const { name, writes } of deploys) assert.ok(writes > 0, `no write during ${name}`);
    }),
  );
}

test.run();

/**
 * A cluster grows across hosts, with the command that users enter, and keeps its records.
 */

// Left to the soak, because process/failover/growth-and-kills grows a cluster too.

import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { inLab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';

useShortTimeouts();

const test = testWith(...labRequirements);

test(
  'from one to three to five across hosts, each started by make run-server',
  inLab(5, async (lab) => {
    const first = lab.server(1);
    await first.start({ byMake: true });
    await lab.untilVoters(1);
    const quick = ['policy', 'set', 'stabilisation=300ms', '-t', first.address];
    assert.is((await lab.quorate(quick)).code, 0);
    const client = lab.agent();
    await client.call('append', { targets: [first.address], data: 'one', timeoutMillis: 10_000 });
    for (const host of [2, 3]) {
      await lab.server(host).start({ byMake: true, peers: [first.address] });
    }
    await lab.untilVoters(3);
    // The next servers have only followers as peers, which redirect them to the leader.
    for (const host of [4, 5]) {
      await lab.server(host).start({ byMake: true, peers: [lab.server(host - 2).address] });
    }
    const status = await lab.untilVoters(5);
    assert.is(status.faultTolerance, 2);
    const targets = [lab.server(5).address];
    await client.call('append', { targets, data: 'five', timeoutMillis: 10_000 });
    for (const { address } of lab.servers) {
      const reported = await lab.quorate(['query', '--json', '-t', address], 1);
      const records = reported.out.split('\n').filter(Boolean);
      assert.equal(
        records.map((line) => (JSON.parse(line) as { readonly data: string }).data),
        ['one', 'five'],
      );
    }
  }),
);

test.run();

/**
 * Machines that change their address. The address is not the identity.
 */

// Left to the soak, because process/members/removal-and-transfer moves servers to other ports.

import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { useShortTimeouts } from '../support/server/election-timeouts.ts';
import { inLab } from './lab.ts';
import { assertRecords } from './lab-records.ts';
import { labRequirements } from './lab-requirements.ts';

useShortTimeouts();

const test = testWith(...labRequirements);

const quick = ['--stabilisation', '300'];

test(
  'all servers change their addresses at once',
  inLab(3, async (lab) => {
    await lab.grow(3, quick);
    const before = await lab.untilVoters(3);
    await lab.append('before');
    await Promise.all(lab.servers.map((server) => server.stop()));
    for (const { host } of lab.servers) await lab.network.readdress(host, 1);
    await Promise.all(lab.servers.map((server) => lab.start(server, { flags: quick })));
    const after = await lab.untilVoters(3);
    const ids = ({ members }: typeof after): readonly number[] =>
      members.map(({ memberId }) => memberId).sort((a, b) => a - b);
    assert.equal(ids(after), ids(before), 'the same members');
    await lab.append('after');
    await assertRecords(lab, ['before', 'after']);
  }),
);

test.run();

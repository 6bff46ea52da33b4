/**
 * Servers on several machines that were given no secret, and must not become one cluster by
 * accident, or several.
 */

// time limit: 300 s

import * as assert from 'uvu/assert';
import { testWith } from '../requirements.ts';
import { inLab } from './lab.ts';
import { labRequirements } from './lab-requirements.ts';
import { giveNewSecret, letClientsIn, stepOf } from './letting-in.ts';

const test = testWith(...labRequirements);

const command = { byMake: true, isClosed: true, mdns: true } as const;
const created = 'created a new, empty cluster';

test(
  'servers with EXPECT on three machines name secret new, and create one cluster with its file',
  inLab(3, async (lab) => {
    await Promise.all(lab.servers.map((server) => server.start({ ...command, expect: 3 })));
    await giveNewSecret(lab, lab.servers);
    await letClientsIn(lab, lab.server(1));
    await lab.untilVoters(3);
  }),
);

test(
  'a neighbour waits for a secret, unless its server has the same name',
  inLab(2, async (lab) => {
    const [ann, bob] = [lab.server(1), lab.server(2)];
    await ann.start(command);
    await ann.says(created);
    await bob.start(command);
    assert.match(await stepOf(bob), /quorate secret show.*LEADER=1/);
    await bob.kill();
    assert.not(bob.reported.some((line) => line.includes(created)));
    await bob.start({ ...command, id: ann.name });
    await bob.says(created);
    await bob.says('a cluster with another secret has the name of this one; they stay apart');
    const status = await lab.quorate(['status', '-t', bob.address], bob.host);
    assert.match(status.out, /WARNING +cluster with another secret \(server1 at /);
    const { code, err } = await lab.quorate(['get', 'key', '-t', ann.address], bob.host);
    assert.is(code, 1);
    assert.match(err, "this account lacks the server's secret");
  }),
);

test(
  'an account with a secret uses an open server on another machine only if it is told to',
  inLab(2, async (lab) => {
    const [own, open] = [lab.server(1), lab.server(2)];
    await Promise.all([own.start({ ...command, mdns: false }), open.start()]);
    await Promise.all([own.says(created), open.says(created)]);
    const put = (target: string, ...flags: string[]) =>
      lab.quorate(['put', 'key', 'value', '-t', target, ...flags], own.host);
    assert.is((await put(own.address)).code, 0);
    assert.match((await put(open.address)).err, 'the server names no secret');
    assert.is((await put(open.address, '--open')).code, 0);
    const given = ['--secret-file', `${own.home}/.config/quorate/secrets/quorate.key`];
    assert.match((await put(open.address, '--open', ...given)).err, 'the secret is wrong');
  }),
);

test.run();

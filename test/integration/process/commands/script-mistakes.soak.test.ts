/**
 * Mistakes in shell scripts, with the built command: a wrong file in a pipe, and unset variables.
 */

// Left to the soak, because cli/records and server/settings/config check the same rules without a
// process.

import * as fs from 'node:fs';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { assertLines, quorate } from '../../../support/process/commands.ts';
import { Running } from '../../../support/process/running.ts';
import { recordsAt, Servers, within } from '../../../support/process/servers.ts';

const program = fileURLToPath(new URL('../../../../bin/quorate.js', import.meta.url));

test('600 MB without a line end are rejected, and not read into memory', async () => {
  const servers = await Servers.cluster(1);
  try {
    const { address } = await servers.leader();
    const report = `process.on('exit', () => console.log('peak', process.resourceUsage().maxRSS))`;
    const node = [process.execPath, `--import=data:text/javascript,${encodeURIComponent(report)}`];
    const pipe = ['sh', '-c', 'head -c 600000000 /dev/zero | "$@"', 'sh'];
    const words = [...pipe, ...node, program, 'append', '-c', '-', '-t', address];
    const append = new Running(words, servers.directory, process.env);
    assert.is.not(await within(60_000, 'the end of the command', append.ended), 0);
    assert.match(append.out, /^quorate: line 1.*the line has more than 4194304 bytes/m);
    const peakKibibytes = Number(/^peak (\d+)$/m.exec(append.out)?.[1]);
    assert.ok(peakKibibytes < 400_000, append.out);
    assert.equal(await recordsAt(address), []);
  } finally {
    await servers.stopAll();
  }
});

test('a server whose --peers is only a comma does not start, and creates nothing', async () => {
  const servers = new Servers();
  try {
    const { address, data } = await servers.place('server1');
    const words = ['start', '--listen', address, '--data', data, '--no-mdns', '--peers', ','];
    const { code, err } = await quorate(words);
    assert.is(code, 2, err);
    assertLines(err, [/peers.*it is empty \(is a variable not set\?\)/]);
    assert.not.ok(fs.existsSync(data));
  } finally {
    await servers.stopAll();
  }
});

test.run();

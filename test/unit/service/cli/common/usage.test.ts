/**
 * A usage error may end in a log, so it must not repeat a password that somebody has typed.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runCommandLine } from '../../../../../src/service/cli/common/usage.ts';
import { buildProgram, buildShellProgram } from '../../../../../src/service/cli/program.ts';

const rows: readonly (readonly [string, RegExp])[] = [
  ['user add ann hunter2', /^too many arguments .* but got 2; put text/],
  ['user password ann hunter2:\nhunter2.', /^too many arguments .* but got 2; put text/],
  ['status hunter2', /^too many arguments .* but got 1; see quorate status --help$/],
  ['user add ann --password=hunter2', /^unknown option '--password=…'/],
  ["get k --password=hunter2'\nhunter2", /^unknown option '--password=…'/],
  ['user add ann --password hunter2', /^unknown option '--password'/],
  ['status -Phunter2', /^unknown option '-P…'; see/],
  ['lock backup mysqldump -phunter2', /^"-p…" follows "mysqldump"/],
  ['lock backup mysqldump --password=hunter2', /^"--password=…" follows "mysqldump"/],
  ['lock backup --password hunter2 -- true', /^unknown option '--password'; see/],
  ['lock backup -P hunter2 --ttl 3s', /^unknown option '-P'; see/],
  ['mirror --from http://ann:hunter2@host:2379', /argument 'http:\/\/…@host:2379' is invalid/],
  ['mirror --from ann:hunter2@/hunter2@host', /argument '…@host' is invalid/],
  ['mirror --from a:1,b:2', /argument 'a:1,b:2' is invalid/],
];

for (const [line, expected] of rows) {
  test(`the error for ${JSON.stringify(line)} has no password`, async () => {
    const builds = line.startsWith('user') ? [buildProgram, buildShellProgram] : [buildProgram];
    for (const build of builds) {
      const running = runCommandLine(build({ code: 0 }), line.split(' '));
      const message = await running.then(String, (error: Error) => error.message);
      assert.match(message, expected);
      assert.not.match(message, 'hunter2');
    }
  });
}

test.run();

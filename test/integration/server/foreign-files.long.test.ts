/**
 * A server is started on a directory that has files of its user.
 */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

/** Creates an old file, and checks that a server leaves it. @returns how its start went */
async function startBeside(data: string, name: string): Promise<string> {
  const file = `${data}/${name}`;
  fs.mkdirSync(dirname(file), { recursive: true });
  fs.writeFileSync(file, 'mine');
  fs.utimesSync(file, 0, 0);
  const outcome = await createTestServer({ data }).then(
    (server) => server.stop().then(() => 'started'),
    (error: Error) => error.message,
  );
  assert.is(fs.readFileSync(file, 'utf8'), 'mine');
  return outcome;
}

test('a first start deletes no file of its user, and says what to move', async () => {
  for (const name of ['store', 'snapshots', 'incoming', 'log', 'lock']) {
    await withDirectory(async (data) => {
      assert.match(await startBeside(data, `${name}/notes`), new RegExp(`${name}.*move .*away`));
    });
  }
});

test('the lock follows no symbolic link', () =>
  withDirectory(async (data) => {
    fs.symlinkSync('elsewhere', `${data}/lock`);
    assert.match(await startBeside(data, 'elsewhere/notes'), /lock is not from Quorate/);
  }));

test('a file that is named almost like a claim stays', () =>
  withDirectory(async (data) => assert.is(await startBeside(data, '.lock-build'), 'started')));

test.run();

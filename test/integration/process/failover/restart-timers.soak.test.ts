/**
 * Restarts in which a timer decides: a lock must outlast that of its only server, and a server that
 * was set back to an older copy must not win an election against one that has all records
 * (docs/adr/0005).
 */

// Left to the soak, because it waits for real timeouts.
// runs alone: a server must be back, or must answer, within about two seconds
// time limit: 240 s

import * as fs from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Running } from '../../../support/process/running.ts';
import {
  recordsAt,
  type ServerProcess,
  Servers,
  within,
} from '../../../support/process/servers.ts';
import { useShortTimeouts } from '../../../support/server/election-timeouts.ts';

useShortTimeouts();

const program = fileURLToPath(new URL('../../../../bin/quorate.js', import.meta.url));

/** The default of `quorate lock --ttl`. A lock is renewed after each third of it. */
const ttlMillis = 10_000;

test('a command under a lock outlasts short restarts of the only server', async () => {
  const servers = await Servers.cluster(1);
  const server = servers.byName('server1');
  const job = ['sh', '-c', 'echo started; read line; echo "$line"'];
  const words = [process.execPath, program, 'lock', 'job', '-t', server.address, '--', ...job];
  const lock = new Running(words, servers.directory, process.env);
  try {
    await lock.says('started');
    const startedAt = performance.now();
    // Each restart begins a quarter later between two renewals, so that some renewals fail.
    for (let round = 1; round <= 4; round++) {
      await pause(startedAt + round * 2.25 * (ttlMillis / 3) - performance.now());
      await server.stop();
      await pause(500);
      await server.start();
    }
    // A lock that is no longer renewed has ended after this.
    await pause(ttlMillis);
    lock.type('finished\n');
    assert.is(await within(20_000, 'the end of the command', lock.ended), 0, lock.out);
    assert.match(lock.out, /^finished$/m);
  } finally {
    lock.end('SIGTERM');
    await servers.stopAll();
  }
});

test('a server that was set back makes no majority with one that missed the writes', async () => {
  const servers = await Servers.cluster(3, ['--stabilisation', '300']);
  try {
    await servers.untilVoters(3);
    const [witness, absent, setBack] = servers.all as [ServerProcess, ServerProcess, ServerProcess];
    const client = await servers.client({ only: witness });
    await client.append('old');
    const copy = `${setBack.data}-copy`;
    await setBack.stop();
    fs.cpSync(setBack.data, copy, { recursive: true });
    await servers.start(setBack);
    assert.equal(await recordsAt(setBack.address), ['old']);

    await absent.kill();
    const records = Array.from({ length: 20 }, (_, number) => `record ${number}`);
    await client.appendBatch(records);
    await setBack.kill();
    fs.rmSync(setBack.data, { recursive: true });
    fs.renameSync(copy, setBack.data);
    // Only the witness has the records now, and it must win an election to keep them.
    await servers.until('no leader', ({ leader }) => leader === null);
    await Promise.all([servers.start(absent), servers.start(setBack)]);
    await servers.leader();
    assert.equal(await recordsAt(absent.address), ['old', ...records]);
  } finally {
    await servers.stopAll();
  }
});

test.run();

/**
 * `make stale-read-demo`, one round of it: it ends well, and says what each way of reading gave.
 */

// Left to the soak, because process/failover/garbage-and-freezes freezes a leader too.

// time limit: 180 s

import { spawn } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';

/** The demonstration bounds itself, at less than this. */
const millisMax = 120_000;

test('a round ends with exit code 0, and shows what a paused leader answers', async () => {
  const child = spawn(process.execPath, ['test/demo/stale-read-demo.ts'], {
    env: { ...process.env, ROUNDS: '1', NO_COLOR: '1' },
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: millisMax,
  });
  let out = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    out += text;
  });
  const code = await new Promise<number | null>((done) => child.once('close', done));
  assert.is(code, 0, out);
  assert.match(out, /server\d, which leads, is paused\n/);
  assert.match(out, /^round +written meanwhile +linearizable +at most 200 ms old +stale$/m);
  assert.match(out, /^1 +green 1 +green 1 +green 1 +(?:blue|green) 1$/m);
  assert.match(out, /✓ round 1: a linearizable read saw the write\n/);
  assert.match(out, /All is as it should be/);
});

test.run();

/**
 * Under `node --watch`, Node posts messages of its own from threads and child processes. None of
 * them may be taken for an answer.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Running } from '../../../support/process/running.ts';

/** A file of this repository, as the text of a module's name. */
function moduleAt(path: string): string {
  return JSON.stringify(import.meta.resolve(`../../../../${path}`));
}

/** Runs a program once under `node --watch`, and returns what it has printed. */
async function watched(text: string): Promise<string> {
  const directory = fs.mkdtempSync(join(tmpdir(), 'quorate-watch-'));
  fs.writeFileSync(join(directory, 'main.mjs'), text);
  fs.writeFileSync(join(directory, 'loaded.cjs'), '');
  const running = new Running([process.execPath, '--watch', 'main.mjs'], directory, process.env);
  try {
    // Node says "Completed running" or "Failed running".
    await running.says('ed running');
    return running.out;
  } finally {
    running.end('SIGTERM');
    await running.ended;
    fs.rmSync(directory, { recursive: true });
  }
}

test('a program that embeds a server works', async () => {
  const printed = await watched(`
    import { connect, createServer } from ${moduleAt('dist/program/index.js')};
    await using server = await createServer({ listen: '127.0.0.1:0', mdns: false, data: 'data' });
    await using client = await connect({ server });
    await client.put('colour', 'blue');
    console.log('got ' + Buffer.from((await client.get('colour')).value));`);
  assert.match(printed, 'got blue\n');
  assert.match(printed, 'Completed running');
});

test('the first message of a thread or process is ours, although it loads a file', async () => {
  const printed = await watched(`
    import { once } from 'node:events';
    import { startNode, startThread } from ${moduleAt('src/core/storage/store/start-helper.ts')};
    const load = "require('./loaded.cjs');";
    const thread = startThread(load + "require('worker_threads').parentPort.postMessage('thread')");
    const [fromThread] = await once(thread, 'message');
    const options = { env: process.env, stdio: ['ignore', 'inherit', 'inherit', 'ipc'] };
    const child = startNode(['--eval', load + "process.send('process')"], options);
    const [fromProcess] = await once(child, 'message');
    console.log(JSON.stringify([fromThread, fromProcess]));`);
  assert.match(printed, '["thread","process"]');
});

test.run();

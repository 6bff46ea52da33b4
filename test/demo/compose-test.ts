/**
 * The five servers of compose.yaml in containers of their own. The leader is killed while records
 * are appended; then the next leader is paused, and asked for data that may be stale. Exit code 0
 * only if no acknowledged record was lost, and no read gave what its words exclude.
 *
 * Usage: make build && node --import tsx test/demo/compose-test.ts
 */

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { table } from '../../src/cli/text/table.js';
import type { Client } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { askPaused, ways } from './paused-leader.js';
import { play, type Scene } from './scene.js';
import { counted } from './teller.js';
import { differenceOf, ownRecords } from './witness.js';
import { Writer } from './writer.js';

/** Where compose.yaml publishes each server. */
const addresses: Readonly<Record<string, string>> = {
  server1: '127.0.0.1:5555',
  server2: '127.0.0.1:5556',
  server3: '127.0.0.1:5557',
  server4: '127.0.0.1:5558',
  server5: '127.0.0.1:5559',
};

/** The first start also builds the image. */
const millisMax = 900_000;

await play(millisMax, async (scene) => {
  const { reporter } = scene;
  reporter.title('Quorate: five servers in containers');
  reporter.step('The containers start, and the servers create a cluster');
  scene.atEnd(() => compose('down', '--volumes', '--timeout', '0'));
  await compose('up', '--build', '--wait');
  const client = await connect({ targets: Object.values(addresses), timeoutMillis: 30_000 });
  await client.put('first', 'write');
  reporter.say(`${await leaderOf(client)} leads, and the cluster accepts writes`);
  await killLeader(scene, client);
  await readStale(scene, client);
  await client.close();
  reporter.summary();
});

/** Runs Docker Compose on a project of its own, so that it removes no data but its own. */
async function compose(...words: readonly string[]): Promise<void> {
  const project = ['--project-name', 'quorate-test', '--progress', 'quiet'];
  await promisify(execFile)('docker', ['compose', ...project, ...words]);
}

async function leaderOf(client: Client): Promise<string> {
  const { leader } = await client.status();
  if (leader === null) throw new Error('the cluster has no leader');
  return leader.name;
}

async function killLeader({ reporter }: Scene, client: Client): Promise<void> {
  reporter.step('The leader is killed under load');
  const writer = new Writer(client);
  let termBefore = 0;
  await writer.append(1000, ({ term }) => {
    termBefore = term;
  });
  const killed = await leaderOf(client);
  reporter.say(`${counted(writer.records.length)} records are written; ${killed} is killed`);
  const kill = compose('kill', killed);
  let [term, last, longest] = [termBefore, performance.now(), 0];
  while (term === termBefore) {
    await writer.append(100, (result) => {
      term = result.term;
      const now = performance.now();
      longest = Math.max(longest, now - last);
      last = now;
    });
  }
  await kill;
  reporter.say(
    `${await leaderOf(client)} leads; no write waited longer than ${longest.toFixed()} ms`,
  );
  await compose('up', '--wait');
  const server = { name: killed, address: addresses[killed] as string };
  const difference = differenceOf(await ownRecords(server, writer.index), writer.records);
  const claim = `${killed} came back and has all ${counted(writer.records.length)} records`;
  reporter.say(`${killed} is started again`);
  reporter.check(claim, difference === null, `${difference}`);
}

async function readStale({ reporter }: Scene, client: Client): Promise<void> {
  reporter.step('Stale data is read on purpose');
  const name = await leaderOf(client);
  const targets = [addresses[name] as string];
  const reader = await connect({ targets, preferLeader: false, timeoutMillis: 30_000 });
  const pause = (): Promise<void> => compose('kill', '--signal', 'SIGSTOP', name);
  const resume = (): Promise<void> => compose('kill', '--signal', 'SIGCONT', name);
  const shown = await askPaused(reporter, client, { name, reader, pause, resume }, 1);
  await reader.close();
  reporter.show(await table(['written meanwhile', ...Object.keys(ways)], [shown]));
}

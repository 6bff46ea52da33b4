/**
 * The recipes of docs/reference/client.md and docs/examples, run as they are printed there, by
 * holders that have lost what they held and do not know it yet.
 */

import { readFileSync } from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { QuorateError } from '../../../../src/core/base/errors.ts';
import type { Lease } from '../../../../src/service/client/calls/lease.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import { asJson, asText } from '../../../../src/service/client/values.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { error, world } from '../../../support/client/world.ts';

/** Waits for its turn in the line. */
type Recipe = (client: Client, lease: Lease, me: string) => Promise<void>;

/** The program of the page that has `words` in it, as a function. */
async function recipe(words: string): Promise<Recipe> {
  const page = readFileSync('docs/reference/client.md', 'utf8');
  const programs = [...page.matchAll(/^```js\n(.*?)^```$/gms)].map(([, program = '']) => program);
  const [program, ...others] = programs.filter((each) => each.includes(words));
  assert.ok(program !== undefined && others.length === 0, `one program has "${words}"`);
  return await functionOf('client, lease, me', program);
}

/** A program of docs/examples that finds this client instead of the package. */
async function example(file: string, client: Client): Promise<() => Promise<void>> {
  const program = readFileSync(`docs/examples/${file}`, 'utf8');
  const imports = (program.match(/^import .*\n/gm) ?? []).filter(
    (line) => !line.includes("'quorate'"),
  );
  const body = program.replaceAll(/^import .*\n/gm, '');
  const run = await functionOf('connect, QuorateError, asText, asJson', body, imports.join(''));
  return () => run(async () => client, QuorateError, asText, asJson);
}

async function functionOf(parameters: string, program: string, imports = '') {
  const source = `${imports}export default async function (${parameters}) {\n${program}}\n`;
  return (await import(`data:text/javascript,${encodeURIComponent(source)}`)).default;
}

test('a line of sequential keys: who lost the place while it waited is not first', async () => {
  const { clock, cluster } = world();
  const stand = await recipe('putSequential(');
  const reported: string[] = [];
  const clients = ['first', 'second', 'third'].map((name, at) => {
    return { name, client: cluster.client({}, at + 1) };
  });
  const leases: Lease[] = [];
  const standing: Promise<unknown>[] = [];
  for (const { name, client } of clients) {
    const lease = await clock.until(client.lease({ ttlMillis: 60_000 }));
    leases.push(lease);
    const turn = stand(client, lease, name).then(
      () => reported.push(`${name} has its turn`),
      (error: Error) => reported.push(`${name}: ${error.message}`),
    );
    standing.push(turn);
    await clock.elapse(100);
  }
  assert.equal(reported, ['first has its turn']);
  const [first, second] = leases as [Lease, Lease];
  // By someone else: its holder has not learned of it when the one before it leaves.
  await clock.until((clients[0] as { client: Client }).client.revokeLease(second.id));
  await clock.elapse(100);
  assert.equal(reported, ['first has its turn']);
  await clock.until(first.revoke());
  await clock.until(Promise.all(standing));
  assert.not.ok(second.signal.aborted);
  assert.equal(reported.sort(), [
    'first has its turn',
    'second: my lease has ended, and my place is lost',
    'third has its turn',
  ]);
});

test('a daily job that has lost its lock unawares writes no page of the report', async () => {
  const { clock, cluster } = world();
  const job = await example('daily-job.mjs', cluster.client());
  let isHeldUp = true;
  cluster.fate = ({ op }) => (op === 'append' && isHeldUp ? error('OVERLOADED') : 'done');
  const done = errorOf(job());
  await clock.elapse(100);
  const other = cluster.client({}, 8);
  const [lease = 0] = (await clock.until(other.leases())).leases;
  await clock.until(other.revokeLease(lease));
  isHeldUp = false;
  assert.is((await clock.until(done)).code, 'FENCED');
  assert.equal((await clock.until(other.read({ stream: 'reports' }))).records, []);
});

test.run();

/**
 * Streams with three real servers, by the library and by the command line: readers begin anywhere,
 * also after a restart of all servers.
 */

// time limit: 240 s

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../../../../src/service/client/client.ts';
import type { ReadOptions } from '../../../../src/service/client/types/calls.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { assertLines, quorate } from '../../../support/process/commands.ts';
import { Servers } from '../../../support/process/servers.ts';

let servers: Servers;

test.before(async () => {
  servers = await Servers.cluster(3, ['--stabilisation', '300']);
  await servers.untilVoters(3);
});
test.after(() => servers.stopAll());

/** The text of every record that a read gives. */
async function texts(client: Client, options: ReadOptions): Promise<string[]> {
  const { records } = await client.read({ limit: 10_000, ...options });
  return records.map(({ data }) => Buffer.from(data).toString());
}

test('reading below a trim, from a time, backwards, over a restart of all', async () => {
  const client = await servers.client();
  const batch = (from: number) => Array.from({ length: 50 }, (_, i) => `r${from + i}`);
  await client.appendBatch(batch(1));
  const { timeMillis } = (await client.read({ backwards: true, limit: 1 })).records[0] ?? {
    timeMillis: 0,
  };
  // The next batch has to bear a later time: the clock is all that makes it so.
  while (Date.now() <= timeMillis + 1);
  const { records } = await readAfter(client, timeMillis, batch(51));
  assert.equal(records, batch(51));
  const { state } = await client.trim(31);
  assert.equal([state.firstSeq, state.nextSeq], [31, 101]);
  await Promise.all(servers.all.map((server) => server.kill()));
  await Promise.all(servers.all.map((server) => servers.start(server)));
  await servers.leader();
  const error = await errorOf(client.read({ from: 30 }));
  assert.equal([error.code, error.hints.expected], ['TRIMMED', 31]);
  const all = [...batch(1), ...batch(51)];
  assert.equal(await texts(client, {}), all.slice(30));
  assert.equal(await texts(client, { backwards: true }), all.slice(30).toReversed());
  assert.equal(await texts(client, { from: 40, backwards: true, limit: 3 }), ['r40', 'r39', 'r38']);
  assert.equal(await texts(client, { since: timeMillis + 1 }), batch(51));
  const older = await texts(client, { since: timeMillis + 1, backwards: true, limit: 2 });
  assert.equal(older, ['r50', 'r49']);
  await commandLine();
});

/** Appends a batch; what a read from behind `timeMillis` gives then. */
async function readAfter(
  client: Client,
  timeMillis: number,
  batch: readonly string[],
): Promise<{ readonly records: readonly string[] }> {
  await client.appendBatch(batch);
  return { records: await texts(client, { since: timeMillis + 1 }) };
}

/** The same stream by the command line. */
async function commandLine(): Promise<void> {
  const targets = ['-t', servers.all.map(({ address }) => address).join(',')];
  const run = (...words: string[]) => quorate([...words, ...targets]);
  const trimmed = await run('read', '--from', '2');
  assert.is(trimmed.code, 1);
  assertLines(trimmed.err, [
    /record 2 of the stream "log" was trimmed: the first available one is 31/,
  ]);
  const last = await run('read', '--reverse', '--limit', '2');
  assert.match(last.out, /^100 {2}\S+ {2}r100\n99 {2}\S+ {2}r99\n$/);
  const race = await run('append', '-c', 'x', '--expect-seq', '7');
  assert.is(race.code, 1);
  assertLines(race.err, [/101.*not 7/]);
  assert.is((await run('append', '-c', 'x', '--expect-seq', '101')).out, '101\n');
  assert.match(
    (await run('stream', 'seal', 'log')).out,
    /^view 1 is sealed and ends before 102\n$/,
  );
  const sealed = await run('append', '-c', 'y');
  assert.is(sealed.code, 1);
  assertLines(sealed.err, [/sealed.*102.*open-view/]);
  assert.is((await run('stream', 'open-view', 'log', '--after', '1')).code, 0);
  assert.is((await run('append', '-c', 'y', '--view', '2')).out, '102\n');
  const kept = await run('stream', 'retention', 'log', '--records', '2', '--json');
  const { retention } = JSON.parse(kept.out) as { retention: object };
  assert.equal(retention, { recordsMax: 2, bytesMax: null, ageMillisMax: null });
  assert.is((await run('append', '-c', 'z')).out, '103\n');
  const none = await run('stream', 'info', 'none');
  assert.is(none.code, 1);
  assertLines(none.err, [/stream "none"/]);
  const listed = await run('stream', 'ls', '--json');
  const { name, firstSeq, nextSeq } = JSON.parse(listed.out) as Record<string, unknown>;
  assert.equal([name, firstSeq, nextSeq], ['log', 102, 104]);
}

test.run();

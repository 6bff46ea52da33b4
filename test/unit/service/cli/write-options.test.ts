/**
 * Record keys, idempotency keys, counters and times to live on the command line, against a cluster
 * in memory.
 */

import { Readable } from 'node:stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { appendLines } from '../../../../src/service/cli/streams/append.ts';
import { closeStages } from '../../../support/cli/command-stage.ts';
import { ShellStage } from '../../../support/cli/shell-stage.ts';

test.after(closeStages);

/** Runs lines in one shell. Each must print this, with `|` between lines and without times. */
async function expectLines(
  rows: readonly (readonly [line: string, printed: string | RegExp])[],
  stage = new ShellStage(),
): Promise<void> {
  for (const [line, expected] of rows) {
    const printed = (await stage.line(line)).join('|').replaceAll(/ {2}\S+Z {2}/g, ' ');
    if (typeof expected === 'string') assert.is(printed, expected, line);
    else assert.match(printed, expected, `${line}: ${printed}`);
  }
}

test('records of one key can be appended under a condition, read and followed', () =>
  expectLines([
    ['append a --key ann --expect-last 0', '1'],
    ['append b --key bob --expect-last 0', '2'],
    ['append c --key ann --expect-last 0', /^error: the last record of this key is 1, not 0/],
    ['append c --key ann --expect-last 1', '3'],
    ['append d', '4'],
    ['read --key ann', '1 a|3 c'],
    ['read --key ann --reverse', '3 c|1 a'],
    ['read --key bob --json', /^\{"seq":2,[^|]*"key":"bob","data":"b"\}$/],
    ['follow --key ann --from 2 --limit 1', '3 c'],
    ['append e --expect-last 3', 'error: --expect-last needs --key'],
    ['append - --key ann --expect-last 3', /^error: --expect-last is for one record/],
    ['append e --key ann --expect-last 3 --expect-seq 5', /cannot be used with/],
  ]));

test('follow --prefix names the stream of each record', () =>
  expectLines([
    ['append a -s orders/2', '1'],
    ['append b -s other', '1'],
    ['append c -s orders/1', '1'],
    ['follow --prefix orders/ --limit 2', 'orders/2  1 a|orders/1  1 c'],
    ['follow --prefix orders/ --limit 1 --json', /^\{"stream":"orders\/2","seq":1,/],
    ['follow --prefix orders/ -s other', /cannot be used with/],
  ]));

test('add prints the sum, and txn the results of additions and appends', () =>
  expectLines([
    ['add n 5', '5'],
    ['add n -7 --json', '{"key":"n","value":-2}'],
    ['add n 1.5', /Expected a whole number/],
    [
      `txn '{"do": [{"add": "n", "amount": 3}, {"append": "x", "key": "ann"}]}'`,
      /"results":\[\{"kind":"added","value":1\},\{"kind":"appended","firstSeq":1,"lastSeq":1\}\]/,
    ],
  ]));

test('a write that is repeated with its idempotency key prints the first result', async () => {
  const stage = new ShellStage();
  const txn = `txn '{"do": [{"add": "n", "amount": 1}]}'`;
  for (const write of ['append a', 'put k v', 'put k/ v --sequential', 'add n 1', txn]) {
    const first = await stage.line(`${write} --idempotency-key one`);
    assert.equal(await stage.line(`${write} --idempotency-key one`), first, write);
    assert.not.equal(await stage.line(`${write} --idempotency-key two`), first, write);
  }
});

test('each line has its own idempotency key, so an import can be repeated', async () => {
  const stage = new ShellStage();
  for (const text of ['a\na\n', 'a\na\nb\n']) {
    const input = Readable.from([Buffer.from(text)]);
    await stage.run((context) => appendLines(context, input, { idempotencyKey: 'import' }));
  }
  await expectLines([['read --limit 9', '1 a|2 a|3 b']], stage);
});

test('keys with --ttl are deleted', async () => {
  const stage = new ShellStage();
  await expectLines(
    [
      ['put a 1 --ttl 1s', 'revision 2'],
      ['put b 1 --ttl 1s --sequential', /^b\d+$/],
      ['add c 1 --ttl 1s', '1'],
      ['put a 1 --ttl 1s --lease 7', /cannot be used with/],
    ],
    stage,
  );
  const signal = AbortSignal.timeout(20_000);
  let deleted = 0;
  for await (const { events } of stage.client.watch({ prefix: '', revision: 2, signal })) {
    deleted += events.filter(({ type }) => type === 'delete').length;
    if (deleted === 3) break;
  }
  await expectLines([['range', 'no keys']], stage);
});

test.run();

/**
 * What leaves the program: text without control characters, and results that are complete.
 */

import { spawnSync } from 'node:child_process';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { print, warn } from '../../../../src/service/cli/common/context.ts';
import { describeError } from '../../../../src/service/cli/common/error-text.ts';
import { table } from '../../../../src/service/cli/text/table.ts';
import { CommandStage, closeStages } from '../../../support/cli/command-stage.ts';

test.after(closeStages);

/** Text that erases a line, rings, begins a sequence of C1, and reverses what follows. */
const hostile = 'a\u001b[2K\r\u0007\u007f\u009b31m\u0085\u202e\u2067\u200f\u2028z';
const controls = /[^\n -~]/;

test('no command prints a control character, and JSON keeps its meaning', async () => {
  const stage = new CommandStage();
  await stage.client.put(hostile, hostile);
  await stage.client.append(hostile);
  await stage.client.lock('x', { value: hostile });
  for (const line of ['range', 'read', 'lock x --show']) {
    for (const words of [line, `${line} --json`]) {
      assert.not.match((await stage.command(words)).join(), controls, words);
    }
  }
  for (const line of ['range a --json', 'export a --json']) {
    const [printed = ''] = await stage.command(line);
    assert.not.match(printed, controls, line);
    assert.is(JSON.parse(printed).value, hostile);
  }
  assert.not.match((await stage.run(() => print(hostile))).join(), controls);
  assert.not.match(await table(['A'], [[`${hostile}\n`]]), /[^\n -~]|\n.*\n/);
});

test('the columns of a table are aligned, also after wide characters and empty cells', async () => {
  const rows = [
    ['日本語', '', 'x'],
    ['é', 'long', ''],
  ];
  assert.is(await table(['A', 'B', 'C'], rows), 'A       B     C\n日本語        x\né       long');
});

test('an error is one short line without control characters', () => {
  const { write } = process.stderr;
  let written = '';
  process.stderr.write = (text) => {
    written += text;
    return true;
  };
  try {
    warn(describeError(new Error(`${hostile}\n${'x'.repeat(1_000_000)}: the advice`)));
  } finally {
    process.stderr.write = write;
  }
  assert.match(written, /^quorate: a\\u001b[ -~…]{1,5000}: the advice\n$/);
});

test('no form of the log has a control character', () => {
  const folder = new URL('../../../../src/service/server/process/', import.meta.url);
  const script = `import { createLogger } from '${folder}logger.ts';
    import { stderrLog } from '${folder}stderr-log.ts';
    const text = ${JSON.stringify(hostile)};
    const logOf = (format) => createLogger({ level: 'info', name: 'a', format });
    const logs = ['json', 'text'].map(logOf);
    for (const log of [...logs, stderrLog('a', 'info')]) log.warn({ text }, text);`;
  const words = ['--input-type=module', '-e', script];
  const { stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  const lines = stderr.trimEnd().split('\n');
  assert.is(lines.length, 3, stderr);
  assert.not.match(stderr, controls);
  assert.is(JSON.parse(lines[0] ?? '').text, hostile);
});

test('range lists all keys unless a limit is given, and invents no empty value', async () => {
  const stage = new CommandStage();
  for (const part of 'abc') {
    const puts = Array.from({ length: 400 }, (_, at) => ({ put: `${part}${at}`, value: 'v' }));
    await stage.client.txn({ do: puts });
  }
  assert.is((await stage.command('range --json')).length, 1200);
  assert.is((await stage.command('range')).length, 1 + 1200);
  assert.is((await stage.command('range --json --limit 1100')).length, 1100);
  const [first = ''] = await stage.command('range a0 --json --keys-only');
  assert.equal([JSON.parse(first).key, 'value' in JSON.parse(first)], ['a0', false]);
});

test('a transaction fails if a range is cut, unless its limit has asked for that', async () => {
  const stage = new CommandStage();
  for (const key of 'abcdef') await stage.client.put(key, 'x'.repeat(1_000_000));
  const errorOf = async (limit?: number) => {
    const txn = { do: [{ txn: { do: [{ range: { from: 'a' }, limit }] } }] };
    return (await stage.command(['txn', JSON.stringify(txn)]))[1] ?? '';
  };
  assert.match(await errorOf(), 'error: the transaction is done, but a range did not fit');
  assert.is(await errorOf(2), '');
});

test('a deeply nested transaction is refused before it is parsed', async () => {
  const said = await new CommandStage().command(['txn', '['.repeat(600_000)]);
  assert.match(said.join(), 'more than 500000 fields and items');
});

test.run();

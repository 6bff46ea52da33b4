/**
 * Any bytes on the command line: arguments that Node cannot decode, the notation of keys and data,
 * and that what every command prints can be given back to it.
 */

import { Command } from 'commander';
import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { keyCommands } from '../../../../src/service/cli/keys/key-commands.ts';
import {
  argumentBytes,
  originalArguments,
  textOfBytes,
} from '../../../../src/service/cli/text/argument-bytes.ts';
import { dataOf, keyOf, shownData, shownKey } from '../../../../src/service/cli/text/notation.ts';
import { closeStages, contextWith } from '../../../support/cli/command-stage.ts';
import { ShellStage } from '../../../support/cli/shell-stage.ts';

test.after(closeStages);

const latin = (text: string): Buffer => Buffer.from(text, 'latin1');

test('arguments that are not UTF-8 keep their bytes, or are rejected', () => {
  const typed = [latin('node'), latin('-x'), latin('caf\xe9'), Buffer.from('\ufffd'), latin('')];
  const commandLine = (): Buffer => Buffer.concat(typed.flatMap((word) => [word, latin('\0')]));
  const words = typed.slice(2).map(String);
  const read = originalArguments(words, commandLine);
  assert.equal(
    read.map((word) => Buffer.from(argumentBytes(word))),
    typed.slice(2),
  );
  const rejected =
    /^argument 1 is not UTF-8, .* write a key as base64:…, and pass data on standard/;
  const sources = [
    () => latin('other\0words\0'),
    () => latin(''),
    () => {
      throw new Error('no /proc');
    },
  ];
  for (const source of sources) assert.throws(() => originalArguments(words, source), rejected);
  // Nothing was replaced, so nothing is read.
  assert.equal(originalArguments(['é'], sources[2]), ['é']);
});

test('any bytes survive as text, as a key and as data', async () => {
  const bytesOf = fc.oneof(
    fc.uint8Array({ maxLength: 12 }),
    fc.string({ unit: 'binary', maxLength: 8 }).map((text) => new Uint8Array(Buffer.from(text))),
    fc
      .constantFrom('base64:', 'base64:aGk=', '"', '"a"', ' a', 'a\n', '', '\ufeff', 'a\tb')
      .map((text) => new Uint8Array(Buffer.from(text))),
  );
  await fc.assert(
    fc.property(bytesOf, (bytes) => {
      const isSame = (again: Uint8Array): boolean => Buffer.compare(bytes, again) === 0;
      for (const shown of [shownKey(bytes), shownData(bytes)]) {
        // One line, which no terminal obeys, in one column.
        assert.not.match(shown, /[\p{Cc}\u2028\u2029]|^\s|\s$/u);
      }
      return (
        isSame(argumentBytes(textOfBytes(bytes))) &&
        isSame(keyOf(shownKey(bytes))) &&
        isSame(dataOf(shownData(bytes)))
      );
    }),
    { numRuns: 2000 },
  );
});

test('keys and data as people see them', () => {
  const rows: readonly (readonly [string | Uint8Array, string, string])[] = [
    ['plain täxt 漢字', 'plain täxt 漢字', 'plain täxt 漢字'],
    ['a\nb', 'base64:YQpi', String.raw`"a\nb"`],
    ['\u001b[31m', 'base64:G1szMW0=', String.raw`"\u001b[31m"`],
    ['\u202eevil', 'base64:4oCuZXZpbA==', String.raw`"\u202eevil"`],
    ['', 'base64:', '""'],
    ['"a"', '"a"', String.raw`"\"a\""`],
    [Uint8Array.of(0xff, 0xfe), 'base64://4=', 'base64://4='],
  ];
  for (const [data, key, value] of rows) {
    assert.equal([shownKey(Buffer.from(data)), shownData(Buffer.from(data))], [key, value]);
  }
  assert.throws(
    () => keyOf('base64:abc'),
    /not valid base64; for this text itself, write base64:YmFzZTY0OmFiYw==/,
  );
  assert.throws(() => keyOf('caf\udce9'), /not UTF-8; to use these bytes, write base64:Y2Fm6Q==/);
  assert.throws(() => dataOf('"a'), /begins with a quote but is not a JSON string/);
});

const oddKeys = ['-5', "'a  b'", 'base64:/w==', 'base64:YQpi'];

test('the key that a command prints names the same key for every command', async () => {
  const stage = new ShellStage();
  for (const key of oddKeys) await stage.line(`put ${key} before`);
  // Behind -- each argument is taken as it is, also one that is not UTF-8.
  for (const key of ['base64:aGk=', 'caf\udce9']) await stage.line(`put -- ${key} before`);
  const listed = await stage.line('range --keys-only');
  const keys = listed.slice(1).map((line) => /^(.*?) {2,}\d+ {2,}\d+$/.exec(line)?.[1]);
  assert.equal([...keys].sort(), [
    '-5',
    'a  b',
    'base64:/w==',
    'base64:Y2Fm6Q==',
    'base64:YQpi',
    'base64:YmFzZTY0OmFHaz0=',
  ]);
  for (const key of keys) {
    const word = `'${key}'`;
    assert.match((await stage.line(`put ${word} after`))[0] ?? '', /^revision/, word);
    assert.equal(await stage.line(`get ${word}`), ['after'], word);
    const [change] = await stage.lineUntil(/put/, `watch ${word} --revision 2`);
    assert.is(change, `${/^\d+/.exec(change ?? '')}  put  ${key} = before`);
    assert.match((await stage.line(`range ${word}`))[1] ?? '', /after/, word);
    assert.match((await stage.line(`delete ${word}`))[0] ?? '', /^deleted, revision/, word);
  }
  assert.equal(await stage.line('range'), ['no keys']);
});

test('an empty key means nothing, and never everything', async () => {
  const stage = new ShellStage();
  await stage.line('put a 1');
  for (const line of ["delete ''", "delete '' --prefix", "watch '' --prefix", "range ''"]) {
    const said = (await stage.line(line)).join();
    assert.match(said, /^error: the key is empty: perhaps a variable is not set/, line);
  }
  for (const line of ["delete --from ''", "delete --to ''", "range --from '' --to b"]) {
    assert.match((await stage.line(line)).join(), /It is empty: perhaps a variable is not set/);
  }
  assert.equal(await stage.line('get a'), ['1']);
  assert.equal(await stage.line('delete --all'), ['deleted 1 key, revision 3']);
});

test('a value goes into a file or pipe byte by byte, and nothing more', async () => {
  const stage = new ShellStage();
  const written: (string | Uint8Array)[] = [];
  for (const value of [latin('a\xe9\0\n\n'), latin('\x1b[31m'), latin('')]) {
    await stage.client.put('k', value);
    const { write } = process.stdout;
    process.stdout.write = ((data: string | Uint8Array) => written.push(data) > 0) as typeof write;
    const getting = keyCommands.get.run?.(
      { key: latin('k') },
      contextWith(stage.client),
      new Command(),
    );
    await Promise.resolve(getting).finally(() => {
      process.stdout.write = write;
    });
    assert.equal(Buffer.concat(written.splice(0).map((data) => Buffer.from(data))), value);
  }
});

test('what --json prints of keys and values is taken by a transaction', async () => {
  const stage = new ShellStage();
  await stage.client.put(Uint8Array.of(0xff), Uint8Array.of(0, 0xfe));
  const [row = ''] = await stage.line('range --json');
  const { keyBase64, valueBase64 } = JSON.parse(row) as Record<string, string>;
  const [key, value] = [keyBase64, valueBase64].map((base64) => ({ base64 }));
  const transaction = { if: [{ keys: key, value }], do: [{ put: 'copy', value }] };
  const [done = ''] = await stage.line(`txn '${JSON.stringify(transaction)}'`);
  assert.is((JSON.parse(done) as { succeeded: boolean }).succeeded, true);
  assert.equal((await stage.client.get('copy'))?.value, Uint8Array.of(0, 0xfe));
  const rows: readonly (readonly [string, RegExp])[] = [
    [String.raw`{"do": [{"put": "a", "value": "\ud800"}]}`, /text that is not UTF-8/],
    [
      '{"do": [{"put": {"base64": "a"}, "value": ""}]}',
      /\{"base64":"a"\}, which is not valid base64/,
    ],
    ['{"do": ', /the transaction is not JSON/],
  ];
  for (const [text, said] of rows) assert.match((await stage.line(`txn '${text}'`))[0] ?? '', said);
});

test('data is taken as it is, or with --encoded as it is printed', async () => {
  const stage = new ShellStage();
  const data = ['base64:aGk=', '"quoted"', ' spaces ', ''];
  for (const text of data) await stage.line(`append -- '${text}'`);
  assert.equal(stage.cluster.texts(), data);
  const printed = (await stage.line('read --limit 9')).map((line) =>
    line.replace(/^\d+ {2}\S+ {2}/, ''),
  );
  for (const text of printed) await stage.line(`append --encoded -- '${text}'`);
  assert.equal(stage.cluster.texts(), [...data, ...data]);
  await stage.line("put a '-' --encoded");
  assert.equal(await stage.line('put -- a -'), ['revision 2']);
  assert.equal(await stage.line('get a'), ['-']);
});

test.run();

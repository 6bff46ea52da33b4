/**
 * `quorate export` and `quorate import`, on a cluster in memory.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { recordBytesMaxDefault } from '../../../../src/service/model/limits.ts';
import { CommandStage, closeStages, runWith } from '../../../support/cli/command-stage.ts';

const directory = fs.mkdtempSync(join(tmpdir(), 'quorate-export-'));
test.after(async () => {
  await closeStages();
  fs.rmSync(directory, { recursive: true });
});

let files = 0;
const newPath = (): string => join(directory, `${files++}.jsonl`);

function fileWith(text: string | Uint8Array): string {
  const path = newPath();
  fs.writeFileSync(path, text);
  return path;
}

const line = (key: string, value = 'v'): string => `${JSON.stringify({ key, value })}\n`;

/** All keys, each as `key=value`. */
async function contents({ client }: CommandStage, as: BufferEncoding = 'utf8'): Promise<string[]> {
  const all: string[] = [];
  for await (const { key, value } of client.rangeAll({ prefix: '' })) {
    all.push([key, value].map((bytes) => Buffer.from(bytes).toString(as)).join('='));
  }
  return all;
}

test('all bytes of keys and values reach another cluster, also the largest values', async () => {
  const [from, to, file] = [new CommandStage(), new CommandStage(), newPath()];
  const everyByte = Uint8Array.from({ length: 256 }, (_, byte) => byte);
  await from.client.put(everyByte, everyByte);
  await from.client.put('\ufeffä\n"', '\ufeff\r\n\u2028😀');
  await from.client.put('empty', '');
  for (const byte of [0, 65, 128, 254, 255]) {
    await from.client.put(`large${byte}`, Buffer.alloc(recordBytesMaxDefault, byte));
  }
  assert.equal(await from.command(`export -o ${file}`), ['exported 8 keys of revision 9']);
  assert.is(fs.statSync(file).mode & 0o777, 0o600);
  assert.equal(await to.command(`import ${file}`), ['imported 8 keys']);
  assert.ok((await contents(to, 'hex')).join() === (await contents(from, 'hex')).join());
});

test('a wrong deletion is undone, and what was written since stays', async () => {
  const [stage, file] = [new CommandStage(), newPath()];
  for (const key of ['app/a', 'app/b', 'other']) await stage.client.put(key, 'old');
  const { revision } = await stage.client.delete({ prefix: 'app/' });
  await stage.client.put('app/b', 'new');
  await stage.command(`export app/ --revision ${revision - 1} -o ${file}`);
  assert.is(fs.readFileSync(file, 'utf8'), line('app/a', 'old') + line('app/b', 'old'));
  assert.equal(await stage.command(`import ${file}`), [
    'imported 1 key, skipped 1 existing key (see --overwrite)',
  ]);
  assert.equal(await contents(stage), ['app/a=old', 'app/b=new', 'other=old']);
  assert.equal(await stage.command(`import ${file} --overwrite --json`), [
    '{"imported":2,"existing":0,"leased":0}',
  ]);
  assert.equal(await contents(stage), ['app/a=old', 'app/b=old', 'other=old']);
});

test('a key that had a lease comes back only if the operator says how', async () => {
  const [stage, file] = [new CommandStage(), newPath()];
  const { client } = stage;
  const grant = async () => (await client.grantLease({ ttlMillis: 600_000 })).id;
  const [alive, ended] = [await grant(), await grant()];
  await client.put('alive', '', { lease: alive });
  await client.put('ended', '', { lease: ended });
  await stage.command(`export -o ${file}`);
  await client.revokeLease(ended);
  const rows = [
    ['', 'imported 0 keys, skipped 2 keys with a lease (see --leases)', []],
    ['--leases keep', 'imported 1 key, skipped 1 key with a lease (see --leases)', [alive]],
    ['--leases drop', 'imported 2 keys', [0, 0]],
  ] as const;
  for (const [option, said, leases] of rows) {
    await client.delete({ all: true });
    assert.equal(await stage.command(`import ${file} ${option}`), [said]);
    const { keys } = await client.range({ prefix: '' });
    assert.equal(
      keys.map(({ lease }) => lease),
      leases,
    );
  }
});

test('an export waits for a slow reader, and stays at its revision meanwhile', async () => {
  const stage = new CommandStage();
  const value = 'x'.repeat(recordBytesMaxDefault);
  for (const key of 'abcdef') await stage.client.put(key, value);
  const { stdout } = process;
  const { write } = stdout;
  const waiting: string[] = [];
  let [read, mostWaiting] = ['', 0];
  Object.defineProperty(stdout, 'writableLength', {
    get: () => waiting.length,
    configurable: true,
  });
  stdout.write = ((text: string, done?: () => void) => {
    if (text !== '') mostWaiting = Math.max(mostWaiting, waiting.push(text));
    if (done === undefined) return false;
    void stage.client.put('f', 'changed').then(() => {
      read += waiting.splice(0).join('');
      done();
    });
    return false;
  }) as typeof write;
  try {
    await runWith(stage.client, 'export --json');
  } finally {
    stdout.write = write;
    Reflect.deleteProperty(stdout, 'writableLength');
  }
  assert.is(mostWaiting, 1);
  assert.ok(read === Array.from('abcdef', (key) => line(key, value)).join(''));
});

test('an export replaces a file only on request, and only by a complete one', async () => {
  const [stage, file] = [new CommandStage(), fileWith('before')];
  const names = fs.readdirSync(directory);
  await stage.client.put('a', 'v');
  assert.match((await stage.command(`export -o ${file}`)).join(), /exists: .*--force/);
  const failed = await stage.command(`export -o ${file} --force --revision 99`);
  assert.match(failed.join(), /use an earlier revision/);
  assert.equal([fs.readFileSync(file, 'utf8'), fs.readdirSync(directory)], ['before', names]);
  await stage.command(`export -o ${file} --force`);
  assert.is(fs.readFileSync(file, 'utf8'), line('a'));
});

test('a wrong line ends an import, which says what it has written', async () => {
  const stage = new CommandStage();
  const rows: readonly (readonly [string | Uint8Array, string])[] = [
    ['{"key":"b","value":"cut', 'it is not JSON'],
    ['null', 'it needs either "key" or "keyBase64"'],
    ['{"key":"b"}', 'it needs either "value" or "valueBase64"'],
    ['{"key":"b","value":1}', 'it needs either "value" or "valueBase64"'],
    ['{"key":"b","value":"","valueBase64":""}', 'it needs either "value" or "valueBase64"'],
    ['{"key":"","value":""}', 'the key is empty'],
    ['{"key":"b","valueBase64":"a b"}', '"valueBase64" is not valid base64'],
    ['{"key":"b","value":"\\ud800"}', '"value" is not UTF-8'],
    [Buffer.from('{"key":"b","value":"\xff"}', 'latin1'), 'it is not UTF-8'],
    ['{"key":"Yg==","value":"","mod_revision":2}', 'an export has no field "mod_revision"'],
    ['{"key":"b","value":"","lease":"14"}', '"lease" is not an id'],
    [line('b', 'x'.repeat(recordBytesMaxDefault + 1)), 'a value of 1048577 bytes'],
  ];
  for (const [wrong, error] of rows) {
    const parts = [`${line('a')}\r\n`, wrong, `\n${line('c')}`].map((part) => Buffer.from(part));
    const said = await stage.command(`import ${fileWith(Buffer.concat(parts))} --overwrite`);
    assert.match(said.join(), `error: line 3 (before that: imported 1 key): ${error}`);
    assert.equal(await contents(stage), ['a=v']);
  }
});

test('an import takes many lines, a key twice, and the output of range --json', async () => {
  const stage = new CommandStage();
  const many = Array.from({ length: 1200 }, (_, at) => line(`k${at}`)).join('');
  const file = fileWith(line('a', 'first') + line('a', 'last') + many);
  assert.equal(await stage.command(`import ${file} --overwrite`), ['imported 1202 keys']);
  // One transaction ends at the second "a", and the others at their size.
  assert.is((await stage.client.txn({})).revision, 5);
  const listed = fileWith((await stage.command('range a --json')).join('\n'));
  await stage.client.delete({ all: true });
  await stage.command(`import ${listed}`);
  assert.equal(await contents(stage), ['a=last']);
});

test('an import skips exactly the keys that exist, in whichever batches they are', async () => {
  const stage = new CommandStage();
  const existing = ['k0', 'k499', 'k500', 'k1999', 'k2200'];
  for (const key of existing) await stage.client.put(key, 'mine');
  const file = fileWith(Array.from({ length: 2300 }, (_, at) => line(`k${at}`)).join(''));
  assert.equal(await stage.command(`import ${file}`), [
    'imported 2295 keys, skipped 5 existing keys (see --overwrite)',
  ]);
  const kept = (await contents(stage)).filter((pair) => !pair.endsWith('=v'));
  assert.equal(kept, existing.map((key) => `${key}=mine`).sort());
});

test('an import writes nothing after a refused batch, although it has read on', async () => {
  const stage = new CommandStage();
  const lines = Array.from({ length: 1600 }, (_, at) => line(`k${at}`));
  lines[500] = line('large', 'x'.repeat(recordBytesMaxDefault + 1));
  lines[700] = 'wrong\n';
  const said = await stage.command(`import ${fileWith(lines.join(''))}`);
  assert.match(said.join(), 'error: line 501 (before that: imported 500 keys): a value of');
  assert.is((await contents(stage)).length, 500);
});

test('an import takes the output of etcdctl, and empties no key for a list of keys', async () => {
  const stage = new CommandStage();
  const kvs = Array.from({ length: 600 }, (_, at) => ({ key: btoa(`k${at}`), value: btoa('v') }));
  const whole = fileWith(JSON.stringify({ header: {}, kvs, count: 600 }));
  assert.equal(await stage.command(`import ${whole}`), ['imported 600 keys']);
  const lists = [
    JSON.stringify({ header: {}, kvs: kvs.map(({ key }) => ({ key })) }),
    (await stage.command('range --json --keys-only')).join('\n'),
  ];
  for (const list of lists) {
    const said = await stage.command(`import ${fileWith(list)} --overwrite`);
    assert.match(said.join(), 'error: line 1 (before that: imported 0 keys)');
  }
  assert.ok((await contents(stage)).every((pair) => pair.endsWith('=v')));
});

test('an export does not replace a link to a disk that is not mounted', async () => {
  const file = newPath();
  fs.symlinkSync(join(newPath(), 'keys'), file);
  assert.match(
    (await new CommandStage().command(`export -o ${file}`)).join(),
    'not a regular file',
  );
});

test.run();

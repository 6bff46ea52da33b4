/**
 * The reader of the files that `quorate import` and the console take.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  type KeyFileError,
  readKeyFile,
} from '../../../../../src/service/proto/client/key-file.ts';

/** Each key as `line:key=value@lease`, and then the error, if there is one. */
async function read(parts: Iterable<string | Uint8Array>): Promise<string[]> {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (const part of parts) yield Buffer.from(part);
  }
  const found: string[] = [];
  try {
    for await (const { line, key, value, lease } of readKeyFile(chunks())) {
      found.push(`${line}:${Buffer.from(key)}=${Buffer.from(value)}@${lease}`);
    }
  } catch (error) {
    found.push(`line ${(error as KeyFileError).line}: ${(error as Error).message}`);
  }
  return found;
}

/** What etcdctl 3.4 prints. The second key is empty, and the id of the lease has 63 bits. */
const etcdctl =
  '{"header":{"cluster_id":14841639068965178418,"revision":5,"raft_term":2},"kvs":[' +
  '{"key":"YQ==","create_revision":2,"mod_revision":2,"version":1,"value":"MQ=="},' +
  '{"key":"Yg==","create_revision":3,"mod_revision":3,"version":1},' +
  '{"key":"ZA==","version":1,"value":"NA==","lease":7587900055889182472}],"count":3}\n';

test('the output of etcdctl is read, with empty values and exact leases', async () => {
  const keys = ['a=1@0', 'b=@0', 'd=4@7587900055889182472'];
  const on = (line: number) => keys.map((key) => `${line}:${key}`);
  assert.equal(await read([etcdctl, etcdctl]), [...on(1), ...on(2)]);
  assert.equal(await read(etcdctl), on(1), 'in chunks of one byte');
  const indented = `{\n ${etcdctl.slice(1, -2).replaceAll(',', ',\r\n ')}\r\n}\r\n`;
  assert.equal(await read(['\n', indented]), on(2));
  assert.equal(await read(['{"header":{"revision":5}}']), [], 'no key has matched');
});

test('lines may be indented, and have the marks of Windows', async () => {
  const text = '\ufeff{"key":"a","value":"1"}\r\n\r\n{\n  "key": "b",\n  "value": "}"\n}\n';
  assert.equal(await read([text, '{"key":"c","value":""}']), ['1:a=1@0', '3:b=}@0', '7:c=@0']);
});

test('a file of another kind is refused with the cause, and none of its keys is read', async () => {
  const rows: readonly (readonly [string | Uint8Array, string])[] = [
    [etcdctl.replace(/,"value":"[^"]*"/g, ''), 'without --keys-only'],
    ['{"kvs":[{"key":"YQ==","value":"YQ=="}],"more":true,"count":3}', 'without --limit'],
    ['{"header":{},"count":3}', 'without --count-only'],
    [etcdctl.slice(0, -30), 'is not one JSON object'],
    [etcdctl.replace('NA==', 'four!'), 'the value of entry 3 is not valid base64'],
    [etcdctl.replace('7587900055889182472', '7.5879e18'), 'a tool has rounded it'],
    ['{"header":{},"members":[]}', 'writes no field "members"'],
    ['[{"key":"a","value":"1"}]', 'it is a JSON array'],
    ['[\n  {"key":"a","value":"1"}\n]', 'it is a JSON array'],
    ['{\n"key":"a",\n', 'the file ends within this object'],
    [Buffer.from('\ufeff{"key":"a","value":"1"}', 'utf16le'), 'it is UTF-16'],
  ];
  for (const [text, cause] of rows) {
    const [first = '', ...more] = await read([text]);
    assert.ok(first.startsWith('line 1: ') && first.includes(cause) && more.length === 0, first);
  }
});

test('an object past a limit is refused before it is parsed or read to its end', async () => {
  function* endless(start: string, part: string): Generator<string> {
    for (yield start; ;) yield part;
  }
  const rows: readonly (readonly [Iterable<string>, string])[] = [
    [[`{"key":${'{"a":'.repeat(200)}`], 'nested or too many fields'],
    [[`{"key":[${'0,'.repeat(200)}`], 'nested or too many fields'],
    [[`{"kvs":${'['.repeat(2_000_001)}`], 'too many keys'],
    [endless('', '\0'.repeat(1 << 20)), 'more than 28MiB'],
    [endless('{\n', `${'x'.repeat(1 << 20)}\n`), 'more than 28MiB'],
  ];
  for (const [parts, cause] of rows) assert.match((await read(parts)).join(), cause);
  const brackets = '[{,'.repeat(200);
  assert.equal(await read([`{"key":"\\"","value":"${brackets}"}`]), [`1:"=${brackets}@0`]);
});

test.run();

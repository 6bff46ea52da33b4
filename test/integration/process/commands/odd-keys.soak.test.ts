/**
 * Keys and values as scripts and programs give them, with the built command and a real server:
 * words that look like options, bytes that are not UTF-8, and the limits of ranges.
 */

// Left to the soak, because cli/bytes and client/keys cover this with a cluster in memory.
// time limit: 240 s

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import type { QuorateError } from '../../../../src/core/base/errors.ts';
import { linux, testWith } from '../../../requirements.ts';
import { Servers } from '../../../support/process/servers.ts';

// Only there can the command read arguments that are not UTF-8.
const test = testWith(linux);

const program = fileURLToPath(new URL('../../../../bin/quorate.js', import.meta.url));
let servers: Servers;

test.before(async () => {
  servers = await Servers.cluster(1);
});

test.after(() => servers?.stopAll());

/** Runs a script in which `q` is the command. Node cannot pass arguments that are not UTF-8. */
async function shell(script: string): Promise<string> {
  const { address } = servers.byName('server1');
  const env = { PATH: process.env['PATH'], QUORATE_TARGETS: address };
  const words = ['-ec', `p=$1; q() { "$0" "$p" "$@"; }; ${script}`, process.execPath, program];
  return (await promisify(execFile)('sh', words, { env, timeout: 60_000 })).stdout;
}

function dataIn(json: string): readonly string[] {
  const records = json.trimEnd().split('\n');
  return records.map((line) => JSON.parse(line)).map((one) => one.dataBase64 ?? one.data);
}

test('negative numbers, dashes and bytes that are not UTF-8 are stored as given', async () => {
  assert.is(await shell('q put temp -5 >&2; q get temp'), '-5');
  assert.is(await shell('q put dash -- -x >&2; q get dash'), '-x');
  assert.equal(dataIn(await shell('q append -c -5 >&2; q read --json')), ['-5']);
  const lines = String.raw`printf 'caf\351\nA\000B\n\nlast' | q append -s lines -c - >&2`;
  const read = await shell(`${lines}; q read -s lines --json`);
  assert.equal(dataIn(read), ['Y2Fm6Q==', 'A\0B', '', 'last']);
  const value = String.raw`q put latin "$(printf 'caf\351')" >&2; q get latin --json`;
  assert.is(JSON.parse(await shell(value)).valueBase64, 'Y2Fm6Q==');

  // Node decodes both keys to the same text.
  const [one, two] = [String.raw`"$(printf '\377\001')"`, String.raw`"$(printf '\376\001')"`];
  const rejected = await shell(`q put ${one} one 2>&1 || echo "code $?"`);
  assert.match(rejected, /not UTF-8; to use these bytes, write base64:\/wE=.*code 2\n$/s);
  await shell(`q put -- ${one} one; q put -- ${two} two`);
  const shown = (await shell('q range --keys-only')).match(/base64:\S+/g) ?? [];
  assert.equal(shown, ['base64:/gE=', 'base64:/wE=']);
  assert.is(
    await shell(shown.map((key) => `q get ${key}; q delete ${key} >&2`).join(';')),
    'twoone',
  );
  assert.not.match(await shell('q range --keys-only'), 'base64:');
});

test('the library takes prefixes that end in 0xff, long keys and large ranges', async () => {
  const client = await servers.client();
  const hex = (text: string): Uint8Array => Buffer.from(text, 'hex');
  const keys = ['ffff', 'ffff01', 'fffe', 'feff', 'feffff', 'fe', '00', '0000'];
  for (const key of keys) await client.put(hex(key), 'v');
  for (const prefix of ['ffff', 'feff', '00']) {
    assert.is((await client.range({ prefix: hex(prefix) })).count, 2, prefix);
  }
  await client.put('x'.repeat(4096), 'long');
  assert.ok(await client.get('x'.repeat(4096)));
  // Wrong arguments may also be thrown at once.
  const put = async (key: string) => await client.put(key, 'v');
  const codes = ['', 'x'.repeat(5 * 1024 * 1024)].map((key) => {
    return put(key).catch(({ code }: QuorateError) => code);
  });
  assert.equal(await Promise.all(codes), ['BAD_REQUEST', 'TOO_LARGE']);

  const many = { prefix: 'many/' };
  for (let first = 0; first < 12_000; first += 100) {
    const puts = Array.from({ length: 100 }, (_, at) => ({
      put: `many/${first + at}`,
      value: 'v',
    }));
    await client.txn({ do: puts });
  }
  const listed = new Set<string>();
  for await (const { key } of client.rangeAll(many)) listed.add(Buffer.from(key).toString());
  assert.is(listed.size, 12_000);
  const page = await client.range(many);
  assert.equal([page.keys.length, page.more, page.count], [10_000, true, 12_000]);
  assert.is((await client.delete(many)).count, 12_000);
  assert.is((await client.range(many)).count, 0);
});

test.run();

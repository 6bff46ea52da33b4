/**
 * `append -c -` and `query` against a cluster in memory: how input is cut into records, what is
 * printed, and where reading stops.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { nodeClock } from '../../../../src/core/base/node-clock.ts';
import type { CommandContext } from '../../../../src/service/cli/common/context.ts';
import { appendLines } from '../../../../src/service/cli/streams/append.ts';
import type { Client } from '../../../../src/service/client/client.ts';
import { contextWith, runWith } from '../../../support/cli/command-stage.ts';
import { MemoryCluster } from '../../../support/client/memory-cluster.ts';

/** Runs `command` on a fresh cluster; gives what it printed and what it threw. */
async function run(
  command: (context: CommandContext, client: Client) => Promise<unknown>,
  json = false,
) {
  const cluster = new MemoryCluster(nodeClock, ['a:1'], { recordBytesMax: 10_000 });
  const client = cluster.client();
  const context = contextWith(client, json);
  let out = '';
  let error: unknown = null;
  const { write } = process.stdout;
  process.stdout.write = ((text: string) => {
    out += text;
    return true;
  }) as typeof write;
  try {
    await command(context, client);
  } catch (thrown) {
    error = thrown;
  } finally {
    process.stdout.write = write;
    await client.close();
  }
  return { out, error, cluster };
}

async function* chunks(...texts: readonly (string | Uint8Array)[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) yield typeof text === 'string' ? Buffer.from(text) : text;
}

const inputs: readonly (readonly [readonly string[], readonly string[]])[] = [
  [[], []],
  [['a\nb\n'], ['a', 'b']],
  [['a\nb'], ['a', 'b']],
  [
    ['a', 'b', '\nc', '\n'],
    ['ab', 'c'],
  ],
  [['\n\na\n'], ['', '', 'a']],
  [['a\r\nb\n'], ['a\r', 'b']],
  [['é'], ['é']],
];

for (const [input, wanted] of inputs) {
  test(`input ${JSON.stringify(input)} makes ${wanted.length} records`, async () => {
    const { error, out, cluster } = await run((context) =>
      appendLines(context, chunks(...input), {}),
    );
    assert.is(error, null);
    assert.equal(cluster.texts(), wanted);
    if (wanted.length === 0) assert.is(out, '');
    else assert.match(out, new RegExp(`^${wanted.length} records? appended, sequence 1 to `));
  });
}

test('bytes that are no text stay as they are', async () => {
  const bytes = Uint8Array.of(0xff, 0x00, 0x0a, 0xfe);
  const { cluster } = await run((context) => appendLines(context, chunks(bytes), {}));
  assert.equal(
    cluster.records.map((record) => [...record.data]),
    [[0xff, 0x00], [0xfe]],
  );
});

test('many lines arrive all, once, in order', async () => {
  const lines = Array.from({ length: 30_000 }, (_, i) => `line ${i}`);
  const text = lines.join('\n');
  const parts = text.match(/[\s\S]{1,65536}/g) ?? [];
  const { cluster, error } = await run((context) => appendLines(context, chunks(...parts), {}));
  assert.is(error, null);
  assert.equal(cluster.texts(), lines);
});

test('a rejected line is named, and those that are in are counted', async () => {
  const { error, cluster } = await run((context) =>
    appendLines(context, chunks(`a\nb\n${'x'.repeat(20_000)}\n`), {}),
  );
  assert.match((error as Error).message, /^line 3 \(2 other lines were appended\): a record of/);
  assert.equal(cluster.texts(), ['a', 'b']);
});

test('input without an end is rejected before it fills the memory', async () => {
  let bytes = 0;
  async function* endless(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('a\n');
    for (const chunk = Buffer.alloc(65_536); bytes < 2e7; bytes += chunk.length) yield chunk;
  }
  const { error, cluster } = await run((context) => appendLines(context, endless(), {}));
  const said = /^line 2 \(1 other lines were appended\): the line has more than 4194304 bytes, /;
  assert.match((error as Error).message, said);
  assert.ok(bytes < 5e6, `${bytes} bytes were read`);
  assert.equal(cluster.texts(), ['a']);
  const tooMuch = /^\/dev\/zero has more than 4194304 bytes, .*; split it$/;
  const rejected = await run((_, client) => runWith(client, 'append --file /dev/zero'));
  assert.match((rejected.error as Error).message, tooMuch);
});

test('append prints the sequence number; as JSON one object a line', async () => {
  const one = await run((_, client) => runWith(client, 'append x'));
  assert.is(one.out, '1\n');
  const json = await run((_, client) => runWith(client, 'append x --json'));
  assert.is(json.out, '{"seq":1,"index":3,"term":1}\n');
  const lines = await run((context) => appendLines(context, chunks('a\nb'), {}), true);
  assert.is(lines.out, '{"seq":1,"index":3,"term":1}\n{"seq":2,"index":3,"term":1}\n');
});

async function filled(client: Client, count: number): Promise<void> {
  const records = Array.from({ length: count }, (_, i) => `r${i + 1}`);
  if (count > 0) await client.appendBatch(records);
}

const listings: readonly (readonly [number, number, number | null, readonly string[]])[] = [
  [0, 1, null, []],
  [3, 1, null, ['r1', 'r2', 'r3']],
  [3, 2, null, ['r2', 'r3']],
  [3, 4, null, []],
  [3, 1, 2, ['r1', 'r2']],
  [3, 1, 0, []],
];

for (const [count, from, limit, wanted] of listings) {
  test(`query of ${count} records from ${from}, limit ${limit}`, async () => {
    const { out } = await run(async (_, client) => {
      await filled(client, count);
      await runWith(client, `query --from ${from} ${limit === null ? '' : `--limit ${limit}`}`);
    });
    const [head, ...lines] = out.trimEnd().split('\n');
    assert.is(head, `Log entries (${count} total):`);
    assert.equal(
      lines.map((line) => line.replace(/^ {2}(\d+) {2}term 1 {2}/, '')),
      wanted,
    );
  });
}

test('query reads page by page, and as JSON has no head line', async () => {
  const { out } = await run(async (_, client) => {
    await filled(client, 2500);
    await runWith(client, 'query --from 1 --json');
  });
  const rows = out
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, unknown>);
  assert.equal(
    rows.map((row) => row['seq']),
    rows.map((_, i) => i + 1),
  );
  assert.is(rows.length, 2500);
  assert.equal(Object.keys(rows[0] ?? {}), ['seq', 'index', 'term', 'time', 'data']);
});

test('query --follow goes on with what comes, up to its limit', async () => {
  const { out } = await run(async (_, client) => {
    await filled(client, 2);
    const listed = runWith(client, 'query --from 1 --limit 4 --follow');
    await client.appendBatch(['r3', 'r4', 'r5']);
    await listed;
  });
  assert.equal(out.match(/r\d/g), ['r1', 'r2', 'r3', 'r4']);
});

test('the error is that of the first line that failed, even if it came last', async () => {
  const { error } = await run((context, client) => {
    client.append = () => new Promise((_, reject) => setImmediate(reject, new Error('in doubt')));
    return appendLines(context, chunks('a\n', Buffer.alloc(5_000_000)), {});
  });
  assert.match((error as Error).message, /^line 1 .*: in doubt$/);
});

test.run();

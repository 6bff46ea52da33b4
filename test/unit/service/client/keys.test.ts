/**
 * The client's calls about keys: what callers say becomes the operations that are meant, wrong
 * words are rejected before anything is sent, and a long range is read page by page at one moment.
 */

import * as fc from 'fast-check';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../../../../src/service/client/client.ts';
import type {
  KeyAction,
  KeyCondition,
  Keys,
  Transaction,
} from '../../../../src/service/client/types/key-shapes.ts';
import { keyBytesMax, keysAnsweredMax, txnOpsMax } from '../../../../src/service/model/limits.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import {
  keysOf,
  questionOf,
  rangeWordsOf,
  transactionOf,
  txnOf,
} from '../../../support/client/transaction-words.ts';
import { world } from '../../../support/client/world.ts';
import { etcdQuestion } from '../../../support/codecs/key-arbitraries.ts';

const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();

test('every operation can be said, and is what was said', async () => {
  await fc.assert(
    fc.property(etcdQuestion, (op) => {
      fc.pre(hasKeys(op));
      const again =
        op.op === 'txn' ? txnOf(transactionOf(op)) : questionOf(keysOf(op), rangeWordsOf(op));
      // Without the prototypes that the generator makes.
      assert.equal(again, structuredClone(op));
    }),
    { numRuns: 500 },
  );
});

/** Whether all its keys can be named: none is empty, but at the beginning of a range. */
function hasKeys(thing: unknown): boolean {
  if (typeof thing !== 'object' || thing === null || thing instanceof Uint8Array) return true;
  const { key, end = null } = thing as { key?: Uint8Array; end?: Uint8Array | null };
  if (key?.length === 0 && end === null) return false;
  return Object.values(thing).every(hasKeys);
}

const said: [Keys, string, string | null][] = [
  ['a', 'a', null],
  [{ prefix: 'a/' }, 'a/', 'a0'],
  [{ prefix: '' }, '', ''],
  [{ prefix: Buffer.from('a/') }, 'a/', 'a0'],
  [{ prefix: Uint8Array.of(0x61, 0xff) }, 'a\u00ff', 'b'],
  [{ prefix: Uint8Array.of(0xff) }, '\u00ff', ''],
  [{ from: 'a', to: 'c' }, 'a', 'c'],
  [{ from: 'a' }, 'a', ''],
  [{ from: '' }, '', ''],
  [{ all: true }, '', ''],
];

for (const [keys, key, end] of said) {
  test(`keys ${JSON.stringify(keys)}`, () => {
    const op = questionOf(keys, {});
    assert.is(Buffer.from(op.key).toString('latin1'), key);
    assert.is(op.end === null ? null : Buffer.from(op.end).toString('latin1'), end);
  });
}

test('only the word all deletes all keys, and nothing that is empty does', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.put('a', '1'));
  for (const keys of [{ prefix: '' }, { prefix: new Uint8Array(0) }, { from: '' }]) {
    const deletions = [
      () => client.delete(keys),
      () => client.txn({ do: [{ delete: keys }] }),
      () => client.txn({ else: [{ txn: { do: [{ delete: keys }] } }] }),
    ];
    for (const deletion of deletions) {
      const { message } = await errorOf(clock.until<unknown>(deletion()));
      assert.match(message, /(prefix|from) is empty.*\{ all: true \}/);
    }
  }
  for (const keys of [{ all: false }, { all: true, prefix: 'b' }, { all: true, to: 'b' }]) {
    assert.is((await errorOf(clock.until(client.delete(keys as Keys)))).code, 'BAD_REQUEST');
  }
  assert.is((await clock.until(client.delete({ from: '', to: 'a' }))).count, 0);
  assert.is((await clock.until(client.delete({ all: true }))).count, 1);
});

test('a condition asks for a value, or not, above or below one', () => {
  const words: KeyCondition = {
    keys: 'a',
    value: { not: 'x' },
    version: 1,
    createRevision: { above: 2 },
    modRevision: { below: 3 },
    lease: 0,
  };
  const { compares } = txnOf({ if: [words] });
  assert.equal(
    compares.map(({ relation, target }) => `${target.of} ${relation}`),
    ['version =', 'create >', 'mod <', 'lease =', 'value !='],
  );
});

const wrong: [string, (client: Client) => Promise<unknown>, RegExp][] = [
  ['an empty key', (client) => client.get(''), /1 to 2097152 bytes/],
  ['a key too long', (client) => client.put('x'.repeat(keyBytesMax + 1), ''), /1 to 2097152 bytes/],
  [
    'a prefix too long',
    (client) => client.delete({ prefix: 'x'.repeat(3e6) }),
    /0 to 2097152 bytes/,
  ],
  ['a key of another kind', (client) => client.get(7 as unknown as string), /text or a Uint8Array/],
  [
    'no key',
    (client) => client.range(null as unknown as string),
    /keys must be a key, \{ prefix \}, \{ from, to \} or \{ all: true \}, not null/,
  ],
  [
    'a value of another kind',
    (client) => client.put('a', {} as unknown as string),
    /JSON.stringify/,
  ],
  ['a word of no range', (client) => client.range({ prefx: 'a' } as unknown as Keys), /"prefx"/],
  [
    'a revision below 0',
    (client) => client.range('a', { revision: -1 }),
    /^revision must be a whole/,
  ],
  ['half a limit', (client) => client.range('a', { limit: 0.5 }), /^limit must be a whole/],
  [
    'half a lease',
    (client) => client.put('a', '', { lease: 1.5 }),
    /^lease must be a lease or its number/,
  ],
  [
    'an age below 0',
    (client) => client.get('a', { consistency: { maxStalenessMillis: -1 } }),
    /-1/,
  ],
  [
    'a sort by colour',
    (client) => client.range('a', { sortBy: 'colour' as 'key' }),
    /^sortBy must be one of 'key', /,
  ],
  [
    'a condition for a range',
    (client) => client.delete({ prefix: 'a' }, { expectedModRevision: 1 }),
    /for a single key/,
  ],
  ['a word of no transaction', (client) => client.txn({ unless: [] } as Transaction), /"unless"/],
  [
    'a list that is none',
    (client) => client.txn({ do: {} } as unknown as Transaction),
    /do must be an array, not an object/,
  ],
  [
    'an operation of no kind',
    act({ get: 'a' }),
    /do\[0\] must be an object with put, delete, range, add, append, txn/,
  ],
  [
    'a word of no operation',
    act({ put: 'a', value: '', ttl: 5 }),
    /do\[0\]: there is no option "ttl"/,
  ],
  ['a put without a value', act({ put: 'a' }), /do\[0\]\.value is missing/],
  ['a condition for nothing', when({ keys: 'a' }), /if\[0\] has no condition/],
  [
    'a condition without a word',
    when({ keys: 'a', version: {} }),
    /\{ not \}, \{ above \} or \{ below \}/,
  ],
  ['a condition with another', when({ keys: 'a', version: { equals: 1 } }), /version must be/],
  ['a transaction too deep', (client) => client.txn(nested(200)), /nested too deep/],
  ['a compaction at half a revision', (client) => client.compact(0.5), /^revision must be a whole/],
];

function act(action: unknown): (client: Client) => Promise<unknown> {
  return (client) => client.txn({ do: [action as KeyAction] });
}

function when(condition: unknown): (client: Client) => Promise<unknown> {
  return (client) => client.txn({ if: [condition as KeyCondition] });
}

function nested(depth: number): Transaction {
  return depth === 0 ? {} : { do: [{ txn: nested(depth - 1) }] };
}

for (const [name, call, expected] of wrong) {
  test(`rejected here: ${name}`, async () => {
    const { clock, cluster } = world();
    const client = cluster.client();
    const { code, message } = await clock.until(errorOf(call(client)));
    assert.is(code, 'BAD_REQUEST', message);
    assert.match(message, expected);
    assert.is(cluster.machine.revision, 1);
  });
}

test('a transaction is done, tells what it did, and needs the log only to write', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.put('stock', '5'));
  const order: Transaction = {
    if: [{ keys: 'stock', value: '5' }],
    do: [
      { put: 'stock', value: '4', prevKv: true },
      { put: 'order/1', value: 'apples' },
    ],
    else: [{ range: 'stock' }],
  };
  const first = await clock.until(client.txn(order));
  assert.equal([first.succeeded, first.revision], [true, 3]);
  const [sold] = first.results;
  assert.is(sold?.kind === 'put' && text(sold.prevKv?.value), '5');
  const second = await clock.until(client.txn(order));
  assert.is(second.succeeded, false);
  const [stock] = second.results;
  assert.is(stock?.kind === 'range' && text(stock.keys[0]?.value), '4');
  const { appliedIndex } = cluster.machine;
  const read = await clock.until(client.txn({ do: [{ range: 'stock' }, { range: 'order/1' }] }));
  assert.equal([read.succeeded, read.revision, read.results.length], [true, 3, 2]);
  assert.is(cluster.machine.appliedIndex, appliedIndex, 'a question leaves no entry');
});

const puts = (count: number): KeyAction[] =>
  Array.from({ length: count }, (_, i) => ({ put: `key ${i}`, value: `${i}` }));

test('a transaction may have many operations, and a fence protects all', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const { revision: token } = await clock.until(client.put('held', ''));
  const options = { fence: { key: 'held', token } };
  const tooMany = await clock.until(errorOf(client.txn({ do: puts(txnOpsMax + 1) })));
  assert.equal([tooMany.code, tooMany.hints.expected], ['TOO_MANY_OPS', txnOpsMax]);
  assert.is((await clock.until(client.txn({ do: puts(200) }, options))).results.length, 200);
  await clock.until(client.delete('held'));
  assert.is((await clock.until(errorOf(client.txn({ do: puts(300) }, options)))).code, 'FENCED');
  assert.is(cluster.machine.keyCount, 200);
});

test('a condition that does not hold says what would', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  await clock.until(client.put('a', '1', { expectedModRevision: 0 }));
  const taken = await clock.until(errorOf(client.put('a', '2', { expectedModRevision: 0 })));
  assert.equal([taken.code, taken.hints.expected], ['CONFLICT', 2]);
  const second = await clock.until(client.put('a', '2', { expectedModRevision: 2, prevKv: true }));
  assert.equal([second.version, text(second.prevKv?.value)], [2, '1']);
  const none = await clock.until(errorOf(client.delete('b', { expectedModRevision: 2 })));
  assert.equal([none.code, none.hints.expected], ['CONFLICT', 0]);
  const gone = await clock.until(client.delete('a', { expectedModRevision: 3, prevKv: true }));
  assert.equal([gone.count, text(gone.prevKvs[0]?.value)], [1, '2']);
});

test('a long range is read page by page, as it stood when it was begun', async () => {
  const { clock, cluster } = world();
  const client = cluster.client();
  const count = 2 * keysAnsweredMax + 5;
  const longest = Buffer.alloc(keyBytesMax, 'k');
  for (let i = 0; i < count; i += 100) {
    const put = Array.from({ length: Math.min(100, count - i) }, (_, j) => {
      const key = i + j === keysAnsweredMax - 1 ? longest : `${100_000 + i + j}`;
      return { put: key, value: '' };
    });
    await clock.until(client.txn({ do: put }));
  }
  for (const descending of [false, true]) {
    const read = async (limit?: number): Promise<string[]> => {
      const keys: string[] = [];
      const words = { descending, ...(limit === undefined ? {} : { limit }) };
      for await (const { key } of client.rangeAll({ prefix: '' }, words)) {
        // What is written meanwhile is not seen.
        if (keys.length === 0) await client.delete({ from: '100500', to: '100600' });
        keys.push(text(key));
      }
      return keys;
    };
    const keys = await clock.until(read());
    assert.is(keys.length, descending ? count - 100 : count);
    assert.is(new Set(keys).size, keys.length);
    const sorted = [...keys].sort();
    assert.equal(keys, descending ? sorted.reverse() : sorted);
    assert.is((await clock.until(read(keysAnsweredMax + 7))).length, keysAnsweredMax + 7);
  }
  const unsorted = async (): Promise<void> => {
    for await (const _ of client.rangeAll({ prefix: '' }, { sortBy: 'mod' }));
  };
  assert.is((await clock.until(errorOf(unsorted()))).code, 'TOO_LARGE');
});

test.run();

/**
 * A range that is encoded during its scan has the same answer as one that is read as objects and
 * encoded by the generated codecs. The rows are in LMDB, whose next read overwrites a borrowed row,
 * in batches that are being written, and in memory. `SEED=n` runs the seed of a failure alone.
 */

import { deepStrictEqual } from 'node:assert';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import * as etcd from '../../../../../src/addons/etcd/front/key-requests.ts';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { Store } from '../../../../../src/core/base/store.ts';
import { textBytes } from '../../../../../src/core/base/text/byte-text.ts';
import type { RowBatch } from '../../../../../src/core/machine/state-machine.ts';
import { openStore } from '../../../../../src/core/storage/store/lmdb-store.ts';
import { decode, encode, withEncoded } from '../../../../../src/core/wire/protobuf.ts';
import { RangeResponse } from '../../../../../src/proto/generated/etcdserverpb/kv.ts';
import { GetResponse } from '../../../../../src/proto/generated/quorate/v1/quorate.ts';
import { keyFields } from '../../../../../src/service/api/quorate/methods/key-methods.ts';
import { keyValueOf } from '../../../../../src/service/api/quorate/methods/operations.ts';
import type { RangeResult } from '../../../../../src/service/model/data.ts';
import type { LeaseId } from '../../../../../src/service/model/lease-id.ts';
import { restOf } from '../../../../../src/service/state/commands/built-commands.ts';
import type {
  DeleteRangeOp,
  PutOp,
  RangeOp,
} from '../../../../../src/service/state/commands/key-commands.ts';
import { KeyScan } from '../../../../../src/service/state/keys/key-scan.ts';
import {
  KeyTransactions,
  type TransactionParts,
} from '../../../../../src/service/state/keys/key-transaction.ts';
import { KeyValues } from '../../../../../src/service/state/keys/key-values.ts';
import { Rows } from '../../../../../src/service/state/rows/rows.ts';
import { sample } from '../../../../soak.ts';
import { KeyWorld } from '../../../../support/state/key-world.ts';
import {
  close,
  newDirectory,
  testValue,
  write,
} from '../../../../support/storage/store-fixture.ts';

/** Each number is at a border: of a varint, an inline value, a record, or the encoder's buffer. */
const valueLengths = [0, 1, 20, 127, 128, 300, 512, 513, 4001, 16_384, 70_000];
const leaseIds: readonly LeaseId[] = [1, 300, -1, 2 ** 53 - 1, 2n ** 63n - 1n, -(2n ** 63n)];

/** Short keys, and keys around the length at which the store cuts a key into segments. */
const names = ['a', 'b\xff', 'c'.repeat(130), 'd'.repeat(997), 'e'.repeat(2100)].flatMap((head) =>
  ['', '\0', '1', '2', '22', '3', '4', '\xff'].map((tail) => textBytes(head + tail)),
);

const meta = { index: 1, term: 1, timeMillis: 0 };
const leases = { exists: () => true, dropUnused() {}, detached() {}, detachedMany() {} };

/** A random history of keys, on a real store. */
class History {
  readonly keys: KeyValues;
  readonly #rng: Rng;
  readonly #store: Store;
  readonly #rows: Rows;
  readonly #transactions: KeyTransactions;
  readonly #batches: RowBatch[] = [];

  constructor(rng: Rng, store: Store) {
    this.#rng = rng;
    this.#store = store;
    this.#rows = new Rows(store);
    const sizes = {
      sectionKeys: rng.between(4, 60),
      blockBytes: 300,
      commandKeys: 2,
      deletionKeys: 2,
    };
    this.keys = new KeyValues({ rows: this.#rows, leases, policy: { historyMib: 512 } }, sizes);
    this.#transactions = new KeyTransactions(this.keys, { leases } as unknown as TransactionParts);
    // Revisions of every length, up to more than 32 bits.
    this.#apply({ op: 'skipRevisions', revision: 2 ** (7 * rng.between(1, 6)) - 20, tag: null });
  }

  /** Changes some keys, or moves rows one step towards the store. */
  async step(): Promise<void> {
    const [rng, { keys }] = [this.#rng, this];
    const kind = rng.below(40);
    if (kind === 0) keys.deleteLeaseKeys(this.#of(leaseIds));
    else if (kind === 1) this.#write({ op: 'deleteRange', ...this.#range(), prevKv: false });
    else if (kind === 2) {
      this.#apply({ op: 'compactKeys', revision: keys.revision - rng.below(40), tag: null });
      while (keys.sweep());
    } else if (kind < 5) {
      keys.flush();
      this.#batches.push(this.#rows.takeBatch());
    } else if (kind < 8) {
      const batch = this.#batches.shift();
      if (batch !== undefined) await write(this.#store, [...batch.changes]);
      batch?.written();
    } else if (kind < 10) {
      this.#write({ op: 'deleteRange', key: this.#of(names), end: null, prevKv: false });
    } else {
      const value = testValue(keys.revision, this.#of(valueLengths));
      const lease = rng.below(2) === 0 ? 0 : this.#of(leaseIds);
      this.#write({ op: 'put', key: this.#of(names), value, lease, prevKv: false });
    }
  }

  /** A random read of a range. Most are sorted by key, as only those borrow rows. */
  question(): RangeOp {
    const rng = this.#rng;
    const op = Object.assign(new KeyWorld(rng), { revision: 60 }).question();
    const recent = (wanted: number) => wanted && Math.max(1, this.keys.revision - rng.below(60));
    return {
      ...op,
      ...(rng.below(2) === 0 ? this.#range() : { key: textBytes('a'), end: textBytes('') }),
      revision: recent(op.revision),
      limit: op.limit * rng.between(1, 8),
      sortBy: rng.below(4) === 0 ? op.sortBy : 'key',
      minModRevision: recent(op.minModRevision),
      maxModRevision: recent(op.maxModRevision),
      minCreateRevision: recent(op.minCreateRevision),
      maxCreateRevision: recent(op.maxCreateRevision),
      ...(rng.below(2) === 0 && { page: 'first' }),
    };
  }

  #range() {
    const at = this.#rng.below(names.length);
    return { key: names[at] as Uint8Array, end: names[at + this.#rng.below(20)] ?? textBytes('') };
  }

  #write(op: PutOp | DeleteRangeOp): void {
    this.#transactions.write(meta, op);
  }

  #apply(command: Parameters<KeyTransactions['apply']>[1]): void {
    this.#transactions.apply(meta, command);
  }

  #of<T>(list: readonly T[]): T {
    return list[this.#rng.below(list.length)] as T;
  }
}

/** The response of each protocol, as its clients decode it. */
const protocols = [
  {
    fields: etcd.keyFields,
    responseOf: (result: RangeResult) =>
      decode(RangeResponse, encode(RangeResponse, etcd.rangeResponse({}, result))),
  },
  {
    fields: keyFields,
    responseOf: ({ keys, encoded, more, count }: RangeResult) => {
      const response = withEncoded({ keys: keys.map(keyValueOf), more, count }, encoded?.parts);
      return decode(GetResponse, encode(GetResponse, response));
    },
  },
] as const;

/** Asks one question in both ways. The encoding scan pauses, and the keys change meanwhile.
 * @returns what the answer has met */
async function compare(history: History, rng: Rng, seed: number): Promise<readonly string[]> {
  const op = history.question();
  const { fields, responseOf } = protocols[rng.below(2)] ?? protocols[0];
  const bytesMax = rng.below(3) === 0 ? rng.below(100_000) : 4_000_000;
  const expected = new KeyScan(history.keys, op, bytesMax).step(Number.POSITIVE_INFINITY);
  const scan = new KeyScan(history.keys, { ...op, encodeAs: fields }, bytesMax, 'sent');
  const keysMax = rng.below(2) === 0 ? 1000 : rng.between(1, 20);
  let actual = scan.step(keysMax);
  const met = actual === null ? ['a pause'] : [];
  for (; actual === null; actual = scan.step(keysMax)) await history.step();
  if (expected === null || 'code' in expected || 'code' in actual) {
    assert.equal(actual, expected, `seed ${seed}`);
    return ['an error'];
  }
  assert.equal([actual.keys, actual.encoded?.count], [[], expected.keys.length], `seed ${seed}`);
  deepStrictEqual(responseOf(actual), responseOf(expected), `seed ${seed}: another response`);
  if (op.sortBy === 'key') assert.equal(restOf(op, actual), restOf(op, expected), `seed ${seed}`);
  if (op.countOnly && expected.count > 0) met.push('a count');
  if (expected.keys.length === 0) return met;
  if (op.revision > 0) met.push('an old revision');
  if (op.keysOnly) met.push('keys only');
  if (expected.more) met.push(expected.keys.length === op.limit ? 'the limit' : 'too many bytes');
  if (expected.keys.some(({ lease }) => typeof lease === 'bigint')) met.push('a long lease');
  if (expected.keys.some(({ value }) => value.length > 4000)) met.push('a long value');
  return met;
}

test('an encoded range has the same answer as a range that is read as objects', async () => {
  const only = process.env['SEED'];
  const seeds = only ? [Number(only)] : Array.from({ length: sample(6, 200) }, (_, at) => at + 1);
  const met = new Set<string>();
  for (const seed of seeds) {
    const [rng, store] = [new Rng(seed), await openStore(newDirectory())];
    try {
      const history = new History(rng, store);
      for (let round = 0; round < 300; round++) {
        await history.step();
        for (const what of await compare(history, rng, seed)) met.add(what);
      }
    } finally {
      await close(store);
    }
  }
  assert.is(met.size, 9, `the ranges have met only: ${[...met].join(', ')}`);
});

test.run();

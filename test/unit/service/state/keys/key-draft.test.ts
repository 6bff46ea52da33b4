/**
 * The draft of a transaction lists the keys that the store will have, and a range with a limit
 * reads few keys of it, however many keys the transaction changes.
 */

import sortedBTree from 'sorted-btree';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { KeyOp } from '../../../../../src/service/state/commands/key-commands.ts';
import { KeyDraft } from '../../../../../src/service/state/keys/key-draft.ts';
import { isWithin, type KeySpan } from '../../../../../src/service/state/keys/key-span.ts';
import type { KeyVersion } from '../../../../../src/service/state/keys/key-version.ts';
import { sample } from '../../../../soak.ts';
import { put, range, remove, txn } from '../../../../support/state/key-ops.ts';
import { Store } from '../key-store.ts';

const keyOf = (number: number): string => `k${String(number).padStart(4, '0')}`;

/** A draft on a random store, and a plain map of its keys to their revisions. */
class Twins {
  readonly #rng: Rng;
  readonly #draft: KeyDraft;
  readonly #plain: Map<string, number>;
  readonly #deleted: KeySpan[] = [];

  constructor(rng: Rng, store: Store) {
    this.#rng = rng;
    for (let step = 0; step < 150; step++) {
      store.perform(rng.below(5) === 0 ? remove(this.#anyKey()) : put(this.#anyKey(), ''));
    }
    const { reader, history } = store.keys;
    const stored = reader.list({ from: '', end: null }).filter((version) => version !== null);
    this.#draft = new KeyDraft(reader, history.end);
    this.#plain = new Map(stored.map(({ key, modRevision }) => [key, modRevision]));
  }

  put(): void {
    const key = this.#anyKey();
    if (this.#deleted.some((span) => isWithin(key, span))) return;
    this.#draft.put({ key, modRevision: -1 } as KeyVersion);
    this.#plain.set(key, -1);
  }

  delete(): void {
    const first = this.#rng.below(120);
    const isRange = this.#rng.below(10) === 0;
    const from = keyOf(first);
    const span = { from, end: isRange ? keyOf(first + this.#rng.below(15)) : `${from}\0` };
    this.#draft.delete(span);
    this.#deleted.push(span);
    for (const key of this.#plain.keys()) if (isWithin(key, span)) this.#plain.delete(key);
  }

  compare(where: string): void {
    const rng = this.#rng;
    const from = rng.below(2) === 0 ? this.#anyKey() : '';
    const span = { from, end: rng.below(2) === 0 ? this.#anyKey() : null };
    const direction = rng.below(2) === 0 ? 'ascending' : 'descending';
    const limit = 1 + rng.below(60);
    const expected = [...this.#plain.keys()].filter((key) => isWithin(key, span)).sort();
    if (direction === 'descending') expected.reverse();
    const listed = this.#draft.list(span, direction).take(limit);
    assert.equal(
      listed.map(({ key, modRevision }) => [key, modRevision]).toArray(),
      expected.slice(0, limit).map((key) => [key, this.#plain.get(key)]),
      where,
    );
  }

  #anyKey(): string {
    return keyOf(this.#rng.below(120));
  }
}

test('after random changes, each range has the keys of a plain map', () => {
  for (let seed = 1; seed <= sample(30, 2000); seed++) {
    const rng = new Rng(seed);
    const twins = new Twins(rng, new Store(seed % 2 === 0 ? 'tiny' : 'usual'));
    for (let step = 0; step < 400; step++) {
      const kind = rng.below(20);
      if (kind < 3) twins.put();
      else if (kind < 12) twins.delete();
      else twins.compare(`seed ${seed}, step ${step}`);
    }
  }
});

const numbers = Array.from({ length: 1000 }, (_, at) => at);
const puts = (suffix = '') => numbers.map((at) => put(keyOf(at) + suffix, 'new'));
const deletions = (suffix = '') => numbers.map((at) => remove(keyOf(at) + suffix));

/** Checks a transaction, and counts the keys that are read, of the store and of the draft. */
function keysRead(store: Store, ops: readonly KeyOp[]): number {
  const { reader } = store.keys;
  const tree = sortedBTree.default.prototype;
  const { list } = reader;
  const { getRange, nextHigherPair, nextLowerPair } = tree;
  let count = 0;
  const counted = (method: (...args: never[]) => unknown, keysIn = (_result: unknown) => 1) =>
    function (this: unknown, ...args: never[]) {
      const result = method.apply(this, args);
      count += keysIn(result);
      return result;
    };
  reader.list = function* (...args) {
    for (const version of list.apply(reader, args)) {
      count += 1;
      yield version;
    }
  };
  Object.assign(tree, {
    getRange: counted(getRange, (pairs) => (pairs as unknown[]).length),
    nextHigherPair: counted(nextHigherPair),
    nextLowerPair: counted(nextLowerPair),
  });
  try {
    assert.is(store.check(txn([], ops)), null);
    return count;
  } finally {
    reader.list = list;
    Object.assign(tree, { getRange, nextHigherPair, nextLowerPair });
  }
}

const changes: Readonly<Record<string, readonly KeyOp[]>> = {
  'replaced keys': puts(),
  'new keys': puts('+'),
  'keys that are deleted one by one': deletions(),
  'many deleted ranges': numbers
    .filter((at) => at % 4 === 0)
    .map((at) => remove(`${keyOf(at)}..${keyOf(at + 3)}+`)),
  'deleted keys between new ones': [...deletions(), ...puts('+')],
  'keys that are put and then deleted': [txn([], puts('+')), txn([], [remove('k..l')])],
};

for (const [what, ops] of Object.entries(changes)) {
  test(`after ${what}, each further range with a limit reads only a few keys`, () => {
    const store = new Store();
    store.perform(txn([], puts()));
    for (const descending of [false, true]) {
      const read = (ranges: number): number =>
        keysRead(store, [...ops, ...Array(ranges).fill(range('k..l', { limit: 1, descending }))]);
      const each = (read(101) - read(1)) / 100;
      assert.ok(each > 0 && each < 30, `${each} keys for each range`);
    }
  });
}

test.run();

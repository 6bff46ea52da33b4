/**
 * The index of watches beside a plain list: the same are found for every key, whatever came and
 * went, and nobody costs the others time.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import {
  behindAllKeys,
  type Watcher,
  WatchIndex,
} from '../../../../../src/service/serving/watches/watch-index.ts';

interface Named extends Watcher {
  readonly name: number;
}

const letters = ['', 'a', 'aa', 'ab', 'b', 'b\u00ff', 'c', 'd'];

function found(index: WatchIndex<Named>, key: string): number[] {
  const names: number[] = [];
  index.find(key, ({ name }) => names.push(name));
  return names.sort((a, b) => a - b);
}

function expected(list: readonly Named[], key: string): number[] {
  const has = ({ from, end }: Named) => (end === null ? key === from : key >= from && key < end);
  return list.filter(has).map(({ name }) => name);
}

const table: readonly [string, string | null, readonly string[]][] = [
  ['a', null, ['a']],
  ['a', 'b', ['a', 'aa', 'ab']],
  ['a', 'a\u0000', ['a']],
  ['', behindAllKeys, letters],
  ['b', behindAllKeys, ['b', 'b\u00ff', 'c', 'd']],
  ['c', 'b', []],
];

for (const [from, end, keys] of table) {
  test(`who watches ${JSON.stringify([from, end])} learns of ${keys.length} keys`, () => {
    const index = new WatchIndex<Named>();
    index.add({ from, end, name: 1 });
    assert.equal(
      letters.filter((key) => found(index, key).length > 0),
      keys,
    );
  });
}

test('it finds what a plain list finds', () => {
  for (let seed = 1; seed <= 300; seed++) {
    const rng = new Rng(seed);
    const pick = (): string => letters[rng.below(letters.length)] as string;
    const index = new WatchIndex<Named>();
    const list: Named[] = [];
    for (let name = 0; name < 80; name++) {
      if (rng.below(3) === 0 && list.length > 0) {
        const [gone] = list.splice(rng.below(list.length), 1);
        index.remove(gone as Named);
      } else {
        const end = rng.below(2) === 0 ? null : rng.below(4) === 0 ? behindAllKeys : pick();
        const who = { from: pick(), end, name };
        index.add(who);
        list.push(who);
      }
      const key = pick();
      assert.equal(found(index, key), expected(list, key), `seed ${seed}: ${JSON.stringify(key)}`);
    }
    assert.is(index.size, list.length);
    const all = index.all().map(({ name }) => name);
    assert.equal(
      all.sort((a, b) => a - b),
      list.map(({ name }) => name),
    );
  }
});

test('ranges that begin one behind the other make no deep tree', () => {
  const index = new WatchIndex<Named>();
  const count = 50_000;
  const keyOf = (name: number): string => `${1_000_000 + name}/`;
  for (let name = 0; name < count; name++) {
    index.add({ from: keyOf(name), end: `${1_000_000 + name}0`, name });
  }
  for (let name = 0; name < count; name += 97) assert.equal(found(index, keyOf(name)), [name]);
  for (const who of index.all()) index.remove(who);
  assert.is(index.size, 0);
  assert.equal(found(index, keyOf(7)), []);
});

test('keys that V8 does not hash are found like others', () => {
  const index = new WatchIndex<Named>();
  const keyOf = (name: number): string => `${'k'.repeat(20_000)}${name}`;
  for (const name of [1, 2, 10]) index.add({ from: keyOf(name), end: null, name });
  assert.equal([found(index, keyOf(1)), found(index, `${keyOf(1)}\0`)], [[1], []]);
  for (const who of index.all()) index.remove(who);
  assert.equal([index.size, found(index, keyOf(1))], [0, []]);
});

test.run();

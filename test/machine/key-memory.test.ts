/**
 * What the key-value store does with memory, and that nobody sees it: holes that replaced values
 * leave are closed, what is compacted away goes, and history has a bound.
 */

// long: it builds large stores

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../src/base/rng.js';
import { retainedVersions } from '../../src/machine/keys/key-rows.js';
import { keyValueOf } from '../../src/machine/keys/key-version.js';
import { MachineParts } from '../../src/machine/machine.js';

const mebibyte = 1024 * 1024;

/** Writes random values over each other, and remembers them. */
class Writer {
  readonly keys = new MachineParts().store;
  readonly written = new Map<string, Uint8Array>();
  readonly #rng: Rng;

  constructor(seed: number) {
    this.#rng = new Rng(seed);
  }

  write(key: string, valueBytes: number): void {
    const value = new Uint8Array(valueBytes).fill(this.#rng.below(256));
    this.keys.put(key, value, 0);
    this.keys.commit();
    this.written.set(key, value);
  }

  check(): void {
    assert.is(this.keys.tree.live, this.written.size);
    for (const [key, value] of this.written) {
      const version = this.keys.get(key);
      assert.ok(version !== null && Buffer.compare(keyValueOf(version).value, value) === 0, key);
    }
  }
}

test('holes that replaced values leave are closed, and a frozen state keeps its values', () => {
  const writer = new Writer(1);
  const rng = new Rng(2);
  for (let i = 0; i < 30_000; i++) writer.write(`key ${i}`, 1000);
  const frozen = writer.keys.freeze();
  const before = new Map(writer.written);
  for (let i = 0; i < 80_000; i++) {
    writer.write(`key ${rng.below(30_000)}`, 500 + rng.below(1000));
    if (i % 100 === 0) writer.keys.compact(writer.keys.revision);
  }
  const { live, held } = writer.keys.valueMemory;
  assert.ok(live < 32 * mebibyte, `${live} bytes of values`);
  assert.ok(held < live * 1.5 + 8 * mebibyte, `${held} bytes held for ${live}`);
  writer.check();
  let count = 0;
  for (const version of retainedVersions(frozen)) {
    const value = before.get(version.key) as Uint8Array;
    assert.ok(Buffer.compare(keyValueOf(version).value, value) === 0, version.key);
    count += 1;
  }
  assert.is(count, 30_000);
});

test('values take the rooms of those that are gone, but for what someone reads', () => {
  const writer = new Writer(5);
  const keys = 30_000;
  const round = (): void => {
    for (let i = 0; i < keys; i++) {
      writer.write(`key ${(i * 7) % keys}`, 1000);
      if (i % 100 === 0) writer.keys.compact(writer.keys.revision);
    }
  };
  round();
  round();
  writer.keys.compact(writer.keys.revision);
  const frozen = writer.keys.freeze();
  const before = new Map(writer.written);
  round();
  for (const version of retainedVersions(frozen)) {
    const value = before.get(version.key) as Uint8Array;
    assert.ok(Buffer.compare(keyValueOf(version).value, value) === 0, version.key);
  }
  frozen.done();
  for (let i = 0; i < 4; i++) round();
  const { live, held } = writer.keys.valueMemory;
  assert.ok(held < live * 1.15 + 4 * mebibyte, `${held} bytes held for ${live}`);
  writer.check();
});

test('a store does not grow while one reader follows the other', () => {
  const writer = new Writer(3);
  const { keys } = writer;
  const rng = new Rng(4);
  for (let i = 0; i < 40_000; i++) writer.write(`key ${i}`, 1000);
  let done = keys.read();
  let most = 0;
  for (let i = 1; i <= 60_000; i++) {
    writer.write(`key ${rng.below(40_000)}`, 1000);
    if (i % 100 === 0) keys.compact(keys.revision);
    most = Math.max(most, keys.valueMemory.held);
    if (i % 1000 > 0) continue;
    const next = keys.read();
    done();
    done = next;
  }
  assert.ok(most < 46 * mebibyte, `${most} bytes held`);
  writer.check();
});

test('where nothing is compacted, no key is looked at before the first version comes', () => {
  const writer = new Writer(6);
  for (let i = 0; i < 1000; i++) writer.write(`key ${i}`, 1);
  const frozen = writer.keys.freeze();
  let looked = 0;
  const { tree } = frozen;
  const leaves = tree.leaves.bind(tree);
  tree.leaves = function* () {
    for (const entries of leaves()) {
      looked += entries.length;
      yield entries;
    }
  };
  const [first] = retainedVersions(frozen);
  assert.equal([first?.key, looked], ['key 0', 0]);
});

test('a change takes as much of the history as docs/client.md says', () => {
  const writer = new Writer(7);
  const taken = (write: () => void): number => {
    const before = writer.keys.historyBytes;
    write();
    return writer.keys.historyBytes - before;
  };
  const bytes = [
    taken(() => writer.write('key', 256)),
    taken(() => writer.write('key', 1000)),
    taken(() => writer.keys.delete('key')),
  ];
  assert.equal([bytes, writer.keys.historyBytesMax], [[24, 128 + 256, 131 + 1000], 64 * mebibyte]);
});

test('history that takes too much is compacted away, no more of it than must', () => {
  const writer = new Writer(3);
  const valueBytes = 100_000;
  const kept = Math.floor(writer.keys.historyBytesMax / valueBytes);
  for (let i = 0; i < 2 * kept; i++) writer.write(`key ${i % 3}`, valueBytes);
  const { compactedRevision, revision } = writer.keys;
  const readable = revision - compactedRevision;
  assert.ok(readable <= kept && readable > kept * 0.99, `${readable} of ${kept}`);
  assert.ok(writer.keys.valueMemory.held < writer.keys.historyBytesMax * 1.1);
  writer.check();
});

test('values of every size find their space', () => {
  const writer = new Writer(4);
  const sizes = [0, 1, 4095, 4096, 4097, mebibyte / 8, mebibyte / 8 + 1, mebibyte, 3 * mebibyte];
  for (const [i, size] of [...sizes, ...sizes.toReversed()].entries()) writer.write(`${i}`, size);
  writer.check();
  for (const key of writer.written.keys()) writer.keys.delete(key);
  writer.keys.commit();
  writer.keys.compact(writer.keys.revision);
  writer.keys.put('last', new Uint8Array(1), 0);
  writer.keys.commit();
  writer.keys.compact(writer.keys.revision);
  assert.ok(writer.keys.valueMemory.held <= 2 * mebibyte, 'what was deleted is given back');
});

test.run();

/**
 * The tree of keys beside a sorted array, with enough keys that nodes are split and joined, and
 * with views that were taken before.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../src/base/rng.js';
import { KeyTree, type TreeView } from '../../src/machine/keys/key-tree.js';
import { KeyVersion, versionAt } from '../../src/machine/keys/key-version.js';

function versionOf(
  key: string,
  modRevision: number,
  isLive: boolean,
  previous: KeyVersion | null = null,
): KeyVersion {
  const version = isLive ? 1 : 0;
  const numbers = { createRevision: 1, modRevision, version, lease: 0, subRevision: 0 };
  return new KeyVersion(key, numbers, previous);
}

/** The twin: entries by rising key. */
type Entries = readonly KeyVersion[];

function check(tree: TreeView, entries: Entries, rng: Rng, what: string): void {
  const some = (): string => `${rng.below(4000)}`;
  const rising: KeyVersion[] = [];
  for (const leaf of tree.leaves()) rising.push(...leaf);
  assert.ok(same(rising, entries), `${what}: its entries`);
  assert.is(tree.live, entries.filter((entry) => entry.isLive).length, `${what}: live keys`);
  for (let i = 0; i < 20; i++) {
    const [from, end] = [some(), some()];
    const within = entries.filter(({ key }) => key >= from && key < end);
    const live = within.filter((entry) => entry.isLive).length;
    assert.is(tree.count(from, end), live, `${what}: from ${from} to ${end}`);
    const found = tree.find(from);
    assert.is(
      found,
      entries.find(({ key }) => key === from),
      `${what}: ${from}`,
    );
  }
  const limit = 1 + rng.below(200);
  const [from, below] = [some(), some()];
  const up = entries.filter(({ key }) => key >= from).slice(0, limit);
  assert.ok(
    same(
      taken(limit, (take) => tree.ascend(from, take)),
      up,
    ),
    `${what}: up from ${from}`,
  );
  const down = entries.filter(({ key }) => key < below).toReversed();
  const fallen = taken(limit, (take) => tree.descend(below, take));
  assert.ok(same(fallen, down.slice(0, limit)), `${what}: down from ${below}`);
  const all = taken(Number.POSITIVE_INFINITY, (take) => tree.descend(null, take));
  assert.ok(same(all, entries.toReversed()), `${what}: down from the end`);
}

function taken(
  limit: number,
  walk: (take: (version: KeyVersion) => boolean) => boolean,
): readonly KeyVersion[] {
  const versions: KeyVersion[] = [];
  walk((version) => versions.push(version) < limit);
  return versions;
}

/** `assert.equal` would compare what the versions hold, for minutes. */
function same(a: Entries, b: Entries): boolean {
  return a.length === b.length && a.every((entry, i) => entry === b[i]);
}

/** A tree and its twin. */
class Growth {
  readonly tree = new KeyTree();
  readonly views: { readonly view: TreeView; readonly entries: Entries }[] = [];
  readonly #twin = new Map<string, KeyVersion>();
  readonly #rng: Rng;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  entries(): Entries {
    return [...this.#twin.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  set(key: string): void {
    const version = versionOf(key, this.#twin.size, this.#rng.below(5) > 0);
    this.tree.set(version);
    this.#twin.set(key, version);
    if (this.#rng.below(1500) > 0) return;
    this.views.push({ view: this.tree.freeze(), entries: this.entries() });
  }

  remove(key: string): void {
    this.tree.remove(key);
    this.#twin.delete(key);
  }

  /** Takes out whichever is the oldest. */
  shrink(): void {
    for (const key of this.#twin.keys()) return this.remove(key);
  }
}

test('the tree holds what a sorted array does, and views stay as they were', () => {
  for (let seed = 1; seed <= 30; seed++) {
    const rng = new Rng(seed);
    const growth = new Growth(rng);
    const any = (): string => `${rng.below(4000)}`;
    const checked = (): void => check(growth.tree, growth.entries(), rng, `seed ${seed}`);
    for (let i = 0; i < 3000; i++) growth.set(seed % 3 === 0 ? `${1000 + i}` : any());
    checked();
    for (let i = 0; i < 3000; i++) rng.below(2) === 0 ? growth.remove(any()) : growth.set(any());
    checked();
    for (let i = growth.entries().length - rng.below(3); i > 0; i--) growth.shrink();
    checked();
    for (let i = 0; i < 500; i++) growth.set(any());
    checked();
    for (const { view, entries } of growth.views) check(view, entries, rng, `view, seed ${seed}`);
  }
});

test('a key is found where it was put, though nodes were parted and joined around it', () => {
  const tree = new KeyTree();
  const key = (place: number): string => `${100_000 + place}`;
  const set = (place: number): void => tree.set(versionOf(key(place), 1, true));
  // 64 full leaves below one branch, then none has the key that it began with.
  for (let place = 0; place < 4096; place++) set(10 * place);
  for (let leaf = 0; leaf < 64; leaf++) tree.remove(key(640 * leaf));
  // One more leaf parts the branch; the keys come back, each to the end of the leaf before.
  for (let i = 1; i < 10; i++) set(640 + 10 + i);
  for (let leaf = 0; leaf < 64; leaf++) set(640 * leaf);
  // They become so few that the branches are joined, sooner or later.
  for (let place = 0; place < 4096; place++) {
    if (place % 64 === 0) continue;
    tree.remove(key(10 * place));
    for (let leaf = 0; leaf < 64; leaf++) {
      assert.is(tree.find(key(640 * leaf))?.key, key(640 * leaf), `leaf ${leaf}, ${place} gone`);
    }
  }
});

test('a walk for a revision misses no key that stood then, and looks at few others', () => {
  const tree = new KeyTree();
  const count = 20_000;
  let revision = 1;
  const write = (place: number, isLive: boolean): void => {
    revision += 1;
    const key = `${100_000 + place}`;
    tree.set(versionOf(key, revision, isLive, tree.find(key) ?? null));
  };
  // As in a line: who comes first is gone first. Each thousandth stays.
  for (let place = 0; place < count; place++) write(place, true);
  for (let place = 0; place < count; place++) if (place % 1000 !== 0) write(place, false);
  for (const at of [2, count / 2, count + 1, count * 1.5, revision - 1, revision]) {
    const all = taken(Number.POSITIVE_INFINITY, (take) => tree.ascend('', take));
    assert.is(all.length, count);
    const stood = all.filter((version) => versionAt(version, at) !== null);
    const up = taken(Number.POSITIVE_INFINITY, (take) => tree.ascend('', take, at));
    const down = taken(Number.POSITIVE_INFINITY, (take) => tree.descend(null, take, at));
    for (const seen of [up, down.toReversed()]) {
      const found = seen.filter((version) => versionAt(version, at) !== null);
      assert.ok(same(found, stood), `at ${at}`);
      // Those that were not there yet at an early revision are looked at: nothing tells them apart.
      if (at <= count) continue;
      const most = stood.length + 64 * (count / 1000 + 1);
      assert.ok(seen.length <= most, `${seen.length} looked at for ${stood.length}, at ${at}`);
    }
  }
});

test('a walk for a revision misses no key of nodes that were joined', () => {
  const tree = new KeyTree();
  const count = 5000;
  const keys = Array.from({ length: count }, (_, place) => `${100_000 + place}`);
  for (const [i, key] of keys.entries()) tree.set(versionOf(key, 2 + i, true));
  for (const [i, key] of keys.entries()) {
    tree.set(versionOf(key, 2 + count + i, false, tree.find(key)));
  }
  for (const [i, key] of keys.entries()) if (i % 5 !== 0) tree.remove(key);
  for (let gone = 0; gone <= count; gone += 5) {
    const at = 1 + count + gone;
    const seen = taken(Number.POSITIVE_INFINITY, (take) => tree.ascend('', take, at));
    const found = seen.filter((version) => versionAt(version, at) !== null);
    assert.is(found.length, (count - gone) / 5, `at ${at}`);
  }
});

test('keys that come in their order fill the leaves', () => {
  const tree = new KeyTree();
  for (let i = 0; i < 10_000; i++) tree.set(versionOf(`${100_000 + i}`, 1, true));
  let leaves = 0;
  for (const leaf of tree.leaves()) leaves += leaf.length > 0 ? 1 : 0;
  assert.ok(leaves <= 10_000 / 64 + 1, `${leaves} leaves`);
});

test.run();

/**
 * The rows of znodes against a plain map. One tree stays in memory. The other is written to a store
 * at random moments, and opened again without its caches.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import { rowsIn } from '../../../../../src/core/base/store-keys.ts';
import { utf8Text } from '../../../../../src/core/base/text/byte-text.ts';
import { Rows } from '../../../../../src/service/state/rows/rows.ts';
import { allTables } from '../../../../../src/service/state/rows/tables.ts';
import {
  aclOf,
  newZnode,
  totalsOf,
  type Znode,
} from '../../../../../src/service/state/zookeeper/znode.ts';
import { parentOf } from '../../../../../src/service/state/zookeeper/znode-path.ts';
import { ZnodeTree } from '../../../../../src/service/state/zookeeper/znode-tree.ts';
import { MemoryStore } from '../../../../sim/env/memory-store.ts';
import { sample } from '../../../../soak.ts';
import { namesIn } from './listed-names.ts';

const times = { czxid: 1, mzxid: 2, pzxid: 3, ctime: 4, mtime: 5, ttlMillis: 0 };
const fields = { ...times, version: -1, aversion: 6, creates: 7, owner: 0, isContainer: false };
const aclWith = (chars: number) =>
  aclOf([{ permissions: 1, scheme: 'sasl', id: 'a'.repeat(chars) }]);

/** Adds a node, changes it or deletes it. @param data undefined: deletes it */
function change(tree: ZnodeTree, path: string, data: Uint8Array | undefined): void {
  const node = tree.find(path);
  const step = Number(data !== undefined) - Number(node !== undefined);
  const parent = tree.find(parentOf(path)) as Znode;
  tree.put(parent, { ...parent, children: parent.children + step });
  if (data === undefined) return tree.remove(node as Znode);
  const acl = aclWith(data.length % 400);
  tree.put(
    node,
    node ? { ...node, acl } : newZnode(path, { ...fields, owner: data.length % 3 }, acl),
    data,
  );
}

function compare(tree: ZnodeTree, model: ReadonlyMap<string, Uint8Array>, rng: Rng): void {
  const paths = [...model.keys()].sort();
  const pick = () => paths[rng.below(paths.length)] as string;
  const path = parentOf(pick());
  const node = tree.find(path) as Znode;
  const prefix = path.replace(/\/?$/, '/');
  const below = paths.filter((one) => one !== '/' && one.startsWith(prefix));
  const names = below.map((one) => one.slice(prefix.length)).filter((rest) => !rest.includes('/'));
  const listing = tree.listChildren(node);
  assert.equal(namesIn(listing.pieces), names);
  listing.release();
  assert.equal(tree.childrenOf(node) ?? names, names);
  assert.is(tree.nameBytesBelow(node), Buffer.byteLength(names.join('')));
  assert.equal([tree.totalsBelow(node).count, tree.totals.count], [below.length, paths.length]);
  assert.equal(tree.dataOf(node), model.get(path));
  const from =
    utf8Text(pick()).slice(0, 1 + rng.below(12)) +
    (['', '/', '\u0001a', '!'][rng.below(4)] as string);
  // The start of a path decides the comparison, and encoding all of it is slow.
  const after = paths.filter((one) => utf8Text(one.slice(0, from.length)) >= from);
  const bytes = after.reduce((sum, one) => sum + totalsOf(tree.find(one) as Znode).bytes, 0);
  assert.is(tree.bytesIn({ from, end: null }), bytes, JSON.stringify(from));
}

function run(seed: number): void {
  const rng = new Rng(seed);
  const store = new MemoryStore();
  const [inMemory, stored] = [new Rows(), new Rows(store)];
  const trees = [new ZnodeTree(inMemory), new ZnodeTree(stored)] as [ZnodeTree, ZnodeTree];
  const model = new Map<string, Uint8Array>([['/', new Uint8Array(0)]]);
  for (const tree of trees) tree.put(undefined, newZnode('/', fields, aclWith(1)), model.get('/'));
  const parents = ['/a', '/a!', '/a/b', '/a/b.', '/a/b/é', '/aa'];
  const leaves: string[] = [];
  let mostHeapBytes = 0;
  const apply = (path: string, data: Uint8Array | undefined): void => {
    for (const tree of trees) change(tree, path, data);
    if (data === undefined) model.delete(path);
    else model.set(path, data);
  };
  const someData = () =>
    new Uint8Array([9, 600, 5000][rng.below(3)] as number)
      .subarray(rng.below(9))
      .fill(rng.below(256));
  for (const path of parents) apply(path, someData());
  for (let step = 0; step < 1200 || leaves.length > 0; step++) {
    if (step < 1200 && rng.below(4) > 0) {
      // Long paths fill the sections soon, so that there are many.
      const parent = rng.below(parents.length);
      const path = `${parents[parent]}/${rng.below(2000)}`.padEnd(
        parent % 3 === 0 ? 0 : 15_000,
        '-',
      );
      if (!model.has(path)) leaves.push(path);
      apply(path, someData());
    } else if (leaves.length > 0) {
      apply(leaves.splice(rng.below(leaves.length), 1)[0] as string, undefined);
    }
    if (rng.below(50) > 0) continue;
    mostHeapBytes = Math.max(mostHeapBytes, trees[1].heapBytes);
    trees[1].flush();
    const batch = stored.takeBatch();
    store.write(batch.changes, batch.written);
    if (rng.below(2) === 0) trees[1] = new ZnodeTree(stored);
    for (const tree of trees) compare(tree, model, rng);
  }
  for (const tree of trees) tree.flush();
  const rows = [...rowsIn(stored, allTables)];
  assert.equal(rows, [...rowsIn(inMemory, allTables)]);
  assert.ok(rows.length < 50, `${rows.length} rows are left`);
  assert.ok(mostHeapBytes > 40 * 200, 'there were many sections');
  assert.is(trees[1].heapBytes, 0);
  assert.is(store.openViews, 0);
}

test('no result depends on when rows are written, or on what is cached', () => {
  for (let seed = 1; seed <= sample(1, 20); seed++) run(seed);
});

test('that a list of children is too long is found out once, until one is deleted', () => {
  const rows = new Rows();
  const tree = new ZnodeTree(rows);
  tree.put(undefined, newZnode('/', fields, aclWith(1)), null);
  const pathOf = (n: number): string => `/${n}`.padEnd(10_000, 'p');
  const children = () => tree.childrenOf(tree.find('/') as Znode)?.length;
  for (let n = 0; n < 105; n++) change(tree, pathOf(n), new Uint8Array(0));
  assert.is(children(), undefined);
  const { scan } = rows;
  rows.scan = () => assert.unreachable('it scans again');
  assert.is(children(), undefined);
  rows.scan = scan;
  change(tree, pathOf(0), undefined);
  assert.is(children(), 104);
});

test.run();

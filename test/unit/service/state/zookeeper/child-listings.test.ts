/**
 * Long lists of children: what they show while the tree changes, and how many rows they read.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Rng } from '../../../../../src/core/base/rng.ts';
import type { StoreView } from '../../../../../src/core/base/store.ts';
import { Rows } from '../../../../../src/service/state/rows/rows.ts';
import { aclOf, newZnode } from '../../../../../src/service/state/zookeeper/znode.ts';
import { ZnodeTree } from '../../../../../src/service/state/zookeeper/znode-tree.ts';
import { namesIn } from './listed-names.ts';

const times = { czxid: 1, mzxid: 2, pzxid: 3, ctime: 4, mtime: 5, ttlMillis: 0 };
const fields = { ...times, version: 0, aversion: 0, creates: 0, owner: 0, isContainer: false };
const nodeAt = (path: string) => newZnode(path, fields, aclOf([]));

/** Rows that count how many of them are read through views. */
class CountedRows extends Rows {
  reads = 0;

  override view(): StoreView {
    const view = super.view();
    const scan: StoreView['scan'] = (span, direction, take, use) => {
      const counted = (key: string, value: Uint8Array): boolean => {
        this.reads += 1;
        return take(key, value);
      };
      view.scan(span, direction, counted, use);
    };
    return { ...view, scan };
  }
}

function toggle(tree: ZnodeTree, path: string): void {
  const node = tree.find(path);
  if (node === undefined) tree.put(undefined, nodeAt(path), null);
  else tree.remove(node);
}

test('a listing reads only the rows near the children that were created or deleted', () => {
  const rows = new CountedRows();
  const tree = new ZnodeTree(rows);
  const readsToList = (count: number): number => {
    rows.reads = 0;
    assert.is(namesIn(tree.listChildren(nodeAt('/a')).pieces).length, count);
    return rows.reads;
  };
  for (let n = 0; n < 5000; n++) toggle(tree, `/a/${n}`);
  assert.equal([readsToList(5000), readsToList(5000)], [5000, 0]);
  tree.put(tree.find('/a/7'), nodeAt('/a/7'), Uint8Array.of(1));
  assert.is(readsToList(5000), 0);
  toggle(tree, '/a/7');
  assert.ok(readsToList(4999) <= 512, `${rows.reads} rows were read`);
});

test('listings show the children at their beginning, while sections split and merge', () => {
  const rng = new Rng(1);
  const tree = new ZnodeTree(new Rows());
  const names = new Set<string>();
  const open: { expected: string[]; pieces: Iterator<Uint8Array>; read: Uint8Array[] }[] = [];
  let compared = 0;
  for (let step = 0; step < 4000; step++) {
    // A section has about 16 names of this length. The list grows and shrinks in turn.
    const name = `${rng.below(150)}é`.padEnd(8000, '-');
    const isGrowing = step % 1000 < 500;
    if (names.has(name) !== isGrowing) {
      toggle(tree, `/a/${name}`);
      if (!names.delete(name)) names.add(name);
    }
    if (open.length < 4) {
      const { pieces } = tree.listChildren(nodeAt('/a'));
      open.push({ expected: [...names].sort(), pieces, read: [] });
    }
    const [listing] = open.splice(rng.below(open.length), 1);
    assert.ok(listing);
    const { done, value } = listing.pieces.next();
    if (done) {
      assert.ok(namesIn(listing.read).join() === listing.expected.join(), `step ${step}`);
      compared += 1;
    } else open.push({ ...listing, read: [...listing.read, value] });
  }
  assert.ok(compared > 50, `${compared} listings were compared`);
});

test('a child whose creation splits its section is listed', () => {
  const tree = new ZnodeTree(new Rows());
  for (let count = 1; count < 600; count++) {
    toggle(tree, `/a/${1000 + count}`);
    assert.is(namesIn(tree.listChildren(nodeAt('/a')).pieces).length, count);
  }
});

test.run();

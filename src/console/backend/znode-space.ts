/**
 * Shows ZooKeeper's tree in the console, like the keys. A znode has no history.
 *
 * Invariant: a user who is not signed in sees only what the ACLs show to `world:anyone`. A
 * search finds only the names that they could list.
 */

import { QuorateError } from '../../base/errors.js';
import { allows, permission } from '../../machine/znodes/acl.js';
import { childrenSpan, deeperSpan, stemOf, type Znode } from '../../machine/znodes/znode.js';
import { parentOf } from '../../machine/znodes/znode-path.js';
import { type Context, charsOf } from './context.js';
import { type Browsable, rowsMax } from './key-queries.js';
import { leaseRow } from './lease-queries.js';
import type { DirectoryRow } from './messages.js';

const noData = new Uint8Array(0);

/** ZooKeeper's letters for the bits of a permission. */
const letters = [...'rwcda'];

/** The znodes, for the console's browser. Its keys are the UTF-8 bytes of paths. */
export const znodeSpace: Browsable = {
  directory: (context, prefix, from) => {
    const parent = find(context, prefix.slice(0, -1) || '/');
    const rows: DirectoryRow[] = [];
    let next: string | null = null;
    if (parent === undefined) return { rows, next };
    const { tree } = context.replica.znodes ?? {};
    const first = childrenSpan(stemOf(parent.path)).from;
    tree?.ascend(from || first, (node) => {
      if (!node.key.startsWith(first)) return false;
      const key = bytesOf(node.path);
      const isShown = mayRead(context, node);
      const [count, bytes] = isShown ? [node.children, node.dataBytes] : [0, 0];
      if (rows.length === rowsMax) next = node.key;
      else rows.push({ key, prefix: count > 0 ? `${key}/` : null, count, bytes });
      return next === null;
    });
    return { rows, next };
  },

  key: (context, key) => {
    const node = find(context, key);
    if (node === undefined) return { versions: [], hasOlder: false, lease: null, facts: [] };
    const acl = node.acl.entries.slice(0, 10).map(({ scheme, id, permissions }) => {
      // The hash of a password is for nobody to see.
      const who = scheme === 'digest' ? id.split(':', 1)[0] : id;
      return `${scheme}:${who}:${letters.filter((_, bit) => permissions & (1 << bit)).join('')}`;
    });
    const lasting = node.ttlMillis > 0 ? 'with a time to live' : 'persistent';
    const facts = [
      ['Kind', node.owner !== 0 ? 'ephemeral' : node.isContainer ? 'container' : lasting],
      ['Version', String(node.version)],
      ['Zxid', `0x${node.mzxid.toString(16)}`],
      ['Children', String(node.children)],
      ['ACL', acl.join(', ')],
    ] as const;
    const written = { time: node.mtime, isBefore: false };
    const versions = [{ revision: node.mzxid, bytes: node.dataBytes, written }];
    return { versions, hasOlder: false, lease: leaseRow(context, node.owner), facts };
  },

  value: (context, key) => {
    const node = find(context, key);
    return node === undefined ? null : dataOf(context, node);
  },

  pair: (context, key) => {
    const node = find(context, key);
    if (node === undefined) return null;
    return { key, value: charsOf(dataOf(context, node)), revision: node.mzxid };
  },

  placesOf: (prefix) => {
    const top = prefix.slice(0, -1);
    return { from: childrenSpan(top).from, end: deeperSpan(top).end as string, top };
  },

  walk: (context, from, take) => {
    const { tree } = context.replica.znodes ?? {};
    const known = new Map<string, boolean>();
    /** Whether the user could get to the children of a node by listing, from the root on. */
    const mayList = (path: string): boolean => {
      const unknown: string[] = [];
      let at = path;
      for (; !known.has(at) && unknown.at(-1) !== '/'; at = parentOf(at)) unknown.push(at);
      let isOpen = known.get(at) ?? true;
      for (const one of unknown.reverse()) {
        isOpen &&= mayRead(context, tree?.find(one) as Znode);
        known.set(one, isOpen);
      }
      return isOpen;
    };
    tree?.ascend(from, (node) => {
      const isListed = context.isSignedIn || mayList(parentOf(node.path));
      // The others are passed too, without anything to find, so that the search can pause.
      if (!isListed || !mayRead(context, node)) return take(node.key, '', noData, 0);
      return take(node.key, bytesOf(node.path), dataOf(context, node), node.mzxid);
    });
  },
};

/** @throws QuorateError PERMISSION_DENIED */
function find(context: Context, key: string): Znode | undefined {
  const node = context.replica.znodes?.tree.find(pathOf(key));
  if (node === undefined || mayRead(context, node)) return node;
  const message = 'the ACL of this znode hides it: only a signed-in operator can see it';
  throw new QuorateError('PERMISSION_DENIED', message);
}

function dataOf({ replica }: Context, node: Znode): Uint8Array {
  return replica.znodes?.tree.dataOf(node) ?? noData;
}

function mayRead({ isSignedIn }: Context, { acl }: Znode): boolean {
  return isSignedIn || allows(acl.entries, permission.read, []);
}

function pathOf(key: string): string {
  return Buffer.from(key, 'latin1').toString();
}

function bytesOf(path: string): string {
  return Buffer.from(path).toString('latin1');
}

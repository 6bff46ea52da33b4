/**
 * The methods that list and search keys and znodes as trees, from the index of this server.
 *
 * Invariant: the work for one response does not depend on the number of keys.
 */

import { type ByteText, byteText } from '../../../../core/base/text/byte-text.ts';
import { excerpt, finderOf } from '../../../../core/base/text/excerpts.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import { type Need, toRead } from '../../../state/commands/auth-commands.ts';
import { prefixEnd } from '../../../state/commands/built-commands.ts';
import { badRequest, type Methods } from '../calls.ts';
import { type BrowsingDeps, browsing, nameOf, rowsMax, type View } from './browsing.ts';
import { Slices } from './slices.ts';
import { type TreeNode, type Walk, znodeDirectory, znodeWalk } from './znode-methods.ts';

/** After this time a search answers with the hits that it has so far, milliseconds. */
const scanMillis = 100;

/** The most hits in one page of a search with values, and the most bytes of hits in any page. The
 * last hit may exceed the bytes. */
const valuesMax = 1000;
const hitsBytesMax = 256 * 1024;

/** The longest text that Search looks for, bytes. */
const textBytesMax = 256;

/** The handlers of ListDirectory and Search. */
export function treeMethods(deps: BrowsingDeps) {
  const rule = ({ znodes, prefix }: v1.DirectoryRequest): Need =>
    znodes ? 'root' : [toRead({ key: prefix, end: prefixEnd(prefix) })];
  return {
    listDirectory: browsing(deps, rule, ({ znodes, prefix, from }, view) =>
      (znodes ? znodeDirectory : keyDirectory)(view, nameOf(prefix), nameOf(from)),
    ),
    search: browsing(deps, rule, search),
  } satisfies Partial<Methods>;
}

function* keysFrom(view: View, from: ByteText) {
  const { reader } = view.state.keyChanges;
  for (const version of reader.list({ from, end: null })) if (version !== null) yield version;
}

function keyDirectory(view: View, prefix: ByteText, from: ByteText) {
  const entries: Partial<v1.DirectoryResponse_Entry>[] = [];
  // The listing never begins before the prefix. An earlier position would reveal whether there are
  // keys that the caller may not read.
  let next = from > prefix ? from : prefix;
  for (;;) {
    const [first] = keysFrom(view, next);
    if (first === undefined || !first.key.startsWith(prefix)) return { entries };
    if (entries.length === rowsMax) return { entries, next: view.copy(next) };
    const { key, valueBytes } = first;
    const slash = key.indexOf('/', prefix.length);
    // The character after `/` is `0`, so continuing at `a0` skips all keys below `a/`.
    next = slash === -1 ? `${key}\0` : `${key.slice(0, slash)}0`;
    const below = key.slice(0, slash + 1);
    if (slash === -1) entries.push({ key: view.copy(key), valueBytes });
    else {
      const { count } = view.state.keyChanges.measure({ from: below, end: next });
      entries.push({ prefix: view.copy(below), count });
    }
  }
}

function keyWalk(view: View, prefix: ByteText): Walk {
  return {
    top: null,
    visit: (from, take) => {
      const { reader } = view.state.keyChanges;
      for (const version of keysFrom(view, from > prefix ? from : prefix)) {
        const { key, modRevision: revision, lease } = version;
        if (!key.startsWith(prefix)) return;
        if (!take(key, { key, value: reader.valueOf(version), revision, lease })) return;
      }
    },
  };
}

async function search(request: v1.SearchRequest, view: View) {
  const { znodes, text, withValues } = request;
  if (text.length > textBytesMax) throw badRequest(`text has at most ${textBytesMax} bytes`);
  const [find, from] = [finderOf(byteText(text)), nameOf(request.from)];
  const hits: Partial<v1.SearchResponse_Hit>[] = [];
  let [scanned, bytes] = [0, 0];
  /** Adds a node to the hits if it matches. @returns whether the response has room for more hits */
  const take = (node: TreeNode): boolean => {
    scanned += 1;
    const match = matchIn(node, find, text.length);
    if (match === undefined) return true;
    const [key, value] = [view.copy(node.key), view.copy(withValues ? node.value : '')];
    const written = { revision: node.revision, lease: String(node.lease) };
    hits.push({ key, value, excerpt: match === null ? null : view.copy(match), ...written });
    bytes += key.length + value.length;
    return hits.length < (withValues ? valuesMax : rowsMax) && bytes < hitsBytesMax;
  };
  const { top, visit } = (znodes ? znodeWalk : keyWalk)(view, nameOf(request.prefix));
  if (from === '' && top !== null) take(top);
  const next = await scan(new Slices(view.clock), visit, from, take);
  return { hits, scanned, next: next === null ? null : view.copy(next) };
}

/**
 * Passes the nodes that the caller may see to `take`, until it returns false or the time is up.
 * @returns the position at which to go on; null: all nodes were visited
 */
export async function scan(
  slices: Slices,
  visit: Walk['visit'],
  from: ByteText,
  take: (node: TreeNode) => boolean,
): Promise<ByteText | null> {
  let next: ByteText | null = from;
  let isEnough = false;
  while (next !== null && !isEnough) {
    await slices.pause();
    const start: ByteText = next;
    const isLate = slices.elapsedMillis >= scanMillis;
    next = null;
    visit(start, (position, node) => {
      // Only a node that the caller may see ends a page. Otherwise `next` would reveal a hidden
      // path.
      if (node !== null) isEnough = !take(node) || isLate;
      if (slices.did(node?.value.length) || isEnough) next = `${position}\0`;
      return next === null;
    });
  }
  return next;
}

/** The part of the value around the first match, which has `length` bytes. Null: the key itself
 * matches. Undefined: neither key nor value matches. */
function matchIn({ key, value }: TreeNode, find: (text: ByteText) => number, length: number) {
  if (find(key) !== -1) return null;
  const text = byteText(value);
  const at = find(text);
  return at === -1 ? undefined : excerpt(text, at - 20, at + length + 40);
}

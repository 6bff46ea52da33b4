/**
 * Answers the console's questions about keys, from the index of this server. Its answers may be a
 * moment older than the leader's. Writes of the console say which revision they expect.
 *
 * Invariant: the work for one answer does not depend on the number of keys.
 */

import { QuorateError } from '../../base/errors.js';
import type { KeyVersion } from '../../machine/keys/key-version.js';
import { storedValue } from '../../machine/keys/value-blocks.js';
import type { Args } from './args.js';
import { type Answers, type Context, charsOf, storedOf } from './context.js';
import { leaseRow } from './lease-questions.js';
import type { FolderRow, Hit, KeyView, Pair, Part } from './messages.js';
import { Slices } from './slices.js';

/** Most rows in one part of a folder or of a search, and most versions of a key. */
export const rowsMax = 200;

/** A search answers after this time with what it has, milliseconds. */
const searchMillis = 100;

/** Limits of one part of `pairs`. The bytes may be exceeded by one value. */
const pairsMax = 1000;
const pairsBytesMax = 256 * 1024;

/** A tree that the console can show. */
export interface Browsable {
  folder(context: Context, prefix: string, from: string): Part<FolderRow>;
  key(context: Context, key: string): KeyView;
  /** Null: it does not exist, or not any more. */
  value(context: Context, key: string, revision: number): Uint8Array | null;
  /** Visits the keys from a place on, until `take` returns false. A hidden key is empty. */
  walk(
    context: Context,
    from: string,
    take: (place: string, key: string, value: Uint8Array) => boolean,
  ): void;
}

/** The key-value store. */
const keySpace: Browsable = {
  folder: (context, prefix, from) => {
    const { tree, revision } = storedOf(context).keyChanges;
    const rows: FolderRow[] = [];
    let next = from || prefix;
    for (;;) {
      let first: KeyVersion | undefined;
      const take = (version: KeyVersion): boolean => {
        if (version.isLive) first = version;
        return !version.isLive;
      };
      tree.ascend(next, take, revision);
      if (first === undefined || !first.key.startsWith(prefix)) return { rows, next: null };
      if (rows.length === rowsMax) return { rows, next };
      const { key, valueBytes } = first;
      const slash = key.indexOf('/', prefix.length);
      // The digit 0 is the character after the slash.
      next = slash === -1 ? `${key}\0` : `${key.slice(0, slash)}0`;
      const below = key.slice(0, slash + 1);
      if (slash === -1) rows.push({ key, prefix: null, count: 0, bytes: valueBytes });
      else rows.push({ key: null, prefix: below, count: tree.count(below, next), bytes: 0 });
    }
  },

  key: (context, key) => {
    const all = versionsOf(context, key);
    const now = context.clock.wallMillis();
    const versions = all.map(({ modRevision: revision, isLive, valueBytes }) => {
      const written = context.load.timeOf(revision, now);
      return { revision, bytes: isLive ? valueBytes : null, written };
    });
    const [newest, oldest] = [all[0], all.at(-1)];
    const hasOlder = oldest !== undefined && oldest.version !== 1;
    if (newest?.isLive !== true) return { versions, hasOlder, lease: null, facts: [] };
    const facts = [
      ['Revision', String(newest.modRevision)],
      ['Created in revision', String(newest.createRevision)],
      ['Writes', String(newest.version)],
    ] as const;
    return { versions, hasOlder, lease: leaseRow(context, newest.lease), facts };
  },

  value: (context, key, revision) => {
    const version = versionsOf(context, key).find(({ modRevision }) => modRevision === revision);
    return version?.isLive === true ? storedValue(version) : null;
  },

  walk: (context, from, take) => {
    const { tree, revision } = storedOf(context).keyChanges;
    tree.ascend(from, (one) => !one.isLive || take(one.key, one.key, storedValue(one)), revision);
  },
};

/** The versions of a key that are not compacted, the newest first. */
function versionsOf(context: Context, key: string): readonly KeyVersion[] {
  const { tree, compactedRevision } = storedOf(context).keyChanges;
  const versions: KeyVersion[] = [];
  for (
    let at = tree.find(key) ?? null;
    at !== null && versions.length < rowsMax;
    at = at.previous
  ) {
    const isLast = at.modRevision <= compactedRevision;
    if (at.isLive || !isLast) versions.push(at);
    if (isLast) break;
  }
  return versions;
}

/** The questions about keys and znodes, by their names. */
export function keyQuestions(
  znodeSpace: Browsable,
): Answers<'folder' | 'key' | 'value' | 'search' | 'pairs'> {
  const spaceOf = (args: Args): Browsable =>
    args.text('space') === 'znodes' ? znodeSpace : keySpace;
  return {
    folder: {
      stamp: ({ replica }) => replica.appliedIndex,
      answer: (args, context) => spaceOf(args).folder(context, args.bytes('prefix'), placeOf(args)),
    },
    key: { answer: (args, context) => spaceOf(args).key(context, args.bytes('key')) },
    value: {
      answer: (args, context) => {
        const value = spaceOf(args).value(context, args.bytes('key'), args.whole('revision'));
        if (value !== null) return charsOf(value);
        throw new QuorateError('NOT_FOUND', 'this version is not kept any more');
      },
    },
    search: {
      answer: (args, context) =>
        search(spaceOf(args), context, args.bytes('text', 256), placeOf(args)),
    },
    pairs: { answer: pairs },
  };
}

/** The longest place is the key after the longest path of a znode. */
function placeOf(args: Args): string {
  return args.text('from', 65_537);
}

/** Looks for a text in keys and values. Capital letters of ASCII match small ones. */
async function search(space: Browsable, context: Context, text: string, from: string) {
  const wanted = text.toLowerCase();
  const slices = new Slices(context.clock);
  const rows: Hit[] = [];
  let scanned = 0;
  let next: string | null = from;
  // A hit, a count or `next` would tell a visitor the path of a hidden znode.
  let isHidden = false;
  const isEnough = (): boolean => rows.length === rowsMax || slices.elapsedMillis >= searchMillis;
  while (next !== null && (isHidden || !isEnough())) {
    await slices.pause();
    const start: string = next;
    const isLate = isEnough();
    next = null;
    space.walk(context, start, (place, key, value) => {
      isHidden = key === '';
      if (!isHidden) scanned += 1;
      const hit = isHidden ? null : hitOf(key, value, wanted);
      if (hit !== null) rows.push(hit);
      // After the time is up, the first key that the visitor may see ends this part.
      const isLast = !isHidden && (isLate || rows.length === rowsMax);
      if (slices.did(value.length) || isLast) next = `${place}\0`;
      return next === null;
    });
  }
  return { rows, next, scanned };
}

function hitOf(key: string, value: Uint8Array, wanted: string): Hit | null {
  if (key.toLowerCase().includes(wanted)) return { key, excerpt: null };
  if (value.length < wanted.length) return null;
  const at = charsOf(value).toLowerCase().indexOf(wanted);
  if (at === -1) return null;
  return { key, excerpt: charsOf(value.subarray(Math.max(0, at - 20), at + wanted.length + 40)) };
}

function pairs(args: Args, context: Context): Part<Pair> {
  const { tree, revision } = storedOf(context).keyChanges;
  const from = args.bytes('from');
  const rows: Pair[] = [];
  let next: string | null = null;
  let bytes = 0;
  const take = (version: KeyVersion | undefined): boolean => {
    if (version?.isLive !== true) return true;
    const { key, modRevision } = version;
    if (rows.length === pairsMax || bytes >= pairsBytesMax) next = key;
    else rows.push({ key, value: charsOf(storedValue(version)), revision: modRevision });
    bytes += key.length + version.valueBytes;
    return next === null;
  };
  if (args.isNull('prefix')) {
    const keys = args.list('keys', pairsMax).map(String).sort();
    keys.every((key) => key < from || take(tree.find(key)));
  } else {
    const prefix = args.bytes('prefix');
    tree.ascend(from || prefix, (one) => one.key.startsWith(prefix) && take(one), revision);
  }
  return { rows, next };
}

/**
 * Answers the console's queries about keys, from the index of this server. Its answers may be a
 * moment older than the leader's. Writes of the console say which revision they expect.
 *
 * Invariant: the work for one answer does not depend on the number of keys.
 */

import { QuorateError } from '../../base/errors.js';
import { keyBytesMax } from '../../base/limits.js';
import type { KeyReader } from '../../machine/keys/key-reader.js';
import { isLive, type KeyVersion } from '../../machine/keys/key-version.js';
import type { Args } from './args.js';
import { type Answers, type Context, charsOf, storedOf } from './context.js';
import { leaseRow } from './lease-queries.js';
import type { DirectoryRow, Hit, KeyView, Pair, Part } from './messages.js';
import { Slices } from './slices.js';

/** Most rows in one part of a directory or of a search, and most versions of a key. */
export const rowsMax = 200;

/** A scan answers after this time with what it has, milliseconds. */
const scanMillis = 100;

/** Limits of one part of `pairs`. The bytes may be exceeded by one value. */
const pairsMax = 1000;
const pairsBytesMax = 256 * 1024;

/** A tree that the console can show. */
export interface Browsable {
  directory(context: Context, prefix: string, from: string): Part<DirectoryRow>;
  key(context: Context, key: string): KeyView;
  /** Null: it does not exist, or not any more. */
  value(context: Context, key: string, revision: number): Uint8Array | null;
  /** Null: it does not exist. */
  pair(context: Context, key: string): Pair | null;
  /** The range of the keys with this prefix. `top` is the znode above them. */
  placesOf(prefix: string): Places & { readonly top: string | null };
  /** Visits the keys from a place on, until `take` returns false. A hidden key is empty. */
  walk(
    context: Context,
    from: string,
    take: (place: string, key: string, value: Uint8Array, revision: number) => boolean,
  ): void;
}

/** A part of the order in which `walk` visits keys. */
interface Places {
  readonly from: string;
  /** Excluded. */
  readonly end: string;
}

/** It is above every character of a key or a path. */
const lastChar = '\uffff';

/** The key-value store. */
const keySpace: Browsable = {
  directory: (context, prefix, from) => {
    const keys = storedOf(context).keyChanges;
    const rows: DirectoryRow[] = [];
    let next = from || prefix;
    for (;;) {
      const [first] = keysFrom(keys.reader, next);
      if (first === undefined || !first.key.startsWith(prefix)) return { rows, next: null };
      if (rows.length === rowsMax) return { rows, next };
      const { key, valueBytes } = first;
      const slash = key.indexOf('/', prefix.length);
      // The digit 0 is the character after the slash.
      next = slash === -1 ? `${key}\0` : `${key.slice(0, slash)}0`;
      const below = key.slice(0, slash + 1);
      if (slash === -1) rows.push({ key, prefix: null, count: 0, bytes: valueBytes });
      else {
        const { count } = keys.measure({ from: below, end: next });
        rows.push({ key: null, prefix: below, count, bytes: 0 });
      }
    }
  },

  key: (context, key) => {
    const all = versionsOf(context, key);
    const now = context.clock.wallMillis();
    const versions = all.map(({ modRevision: revision, version, valueBytes }) => {
      const written = context.load.timeOf(revision, now);
      return { revision, bytes: version > 0 ? valueBytes : null, written };
    });
    const [newest, oldest] = [all[0], all.at(-1)];
    const hasOlder = oldest !== undefined && oldest.version !== 1;
    if (newest === undefined || newest.version === 0)
      return { versions, hasOlder, lease: null, facts: [] };
    const facts = [
      ['Revision', String(newest.modRevision)],
      ['Created in revision', String(newest.createRevision)],
      ['Writes', String(newest.version)],
    ] as const;
    return { versions, hasOlder, lease: leaseRow(context, newest.lease), facts };
  },

  value: (context, key, revision) => {
    const version = versionsOf(context, key).find(({ modRevision }) => modRevision === revision);
    const { reader } = storedOf(context).keyChanges;
    return version !== undefined && isLive(version) ? reader.valueOf(version) : null;
  },

  pair: (context, key) => {
    const { reader } = storedOf(context).keyChanges;
    const version = reader.get(key);
    if (version === null) return null;
    return { key, value: charsOf(reader.valueOf(version)), revision: version.modRevision };
  },

  placesOf: (prefix) => ({ from: prefix, end: prefix + lastChar, top: null }),

  walk: (context, from, take) => {
    const { reader } = storedOf(context).keyChanges;
    for (const one of keysFrom(reader, from)) {
      if (!take(one.key, one.key, reader.valueOf(one), one.modRevision)) return;
    }
  },
};

function* keysFrom(reader: KeyReader, from: string): Generator<KeyVersion> {
  for (const version of reader.list({ from, end: null })) if (version !== null) yield version;
}

/** The versions of a key that are not compacted, the newest first. */
function versionsOf(context: Context, key: string): readonly KeyVersion[] {
  const { reader, history, compactedRevision } = storedOf(context).keyChanges;
  const versions: KeyVersion[] = [];
  for (const version of reader.versionsOf(key, history.positionOf(compactedRevision + 1))) {
    const isKept = version.version > 0 || version.modRevision > compactedRevision;
    if (isKept && versions.push(version) === rowsMax) break;
  }
  return versions;
}

/** The queries about keys and znodes, by their names. */
export function keyQueries(
  znodeSpace: Browsable,
): Answers<'directory' | 'key' | 'value' | 'search' | 'pairs'> {
  const spaceOf = (args: Args): Browsable =>
    args.text('space') === 'znodes' ? znodeSpace : keySpace;
  return {
    directory: {
      stamp: ({ replica }) => replica.appliedIndex,
      answer: (args, context) =>
        spaceOf(args).directory(context, args.bytes('prefix'), placeOf(args)),
    },
    key: { answer: (args, context) => spaceOf(args).key(context, args.bytes('key')) },
    value: {
      answer: (args, context) => {
        const value = spaceOf(args).value(context, args.bytes('key'), args.whole('revision'));
        if (value !== null) return charsOf(value);
        throw new QuorateError('NOT_FOUND', 'this version is not kept any more');
      },
    },
    search: { answer: (args, context) => search(spaceOf(args), context, args) },
    pairs: { answer: (args, context) => pairs(spaceOf(args), context, args) },
  };
}

function placeOf(args: Args): string {
  return args.text('from', keyBytesMax + 1);
}

/** Looks for a text in keys and values. Capital letters of ASCII match small ones. */
async function search(space: Browsable, context: Context, args: Args) {
  const wanted = args.bytes('text', 256).toLowerCase();
  const rows: Hit[] = [];
  let scanned = 0;
  const next = await scan(space, context, { from: placeOf(args), end: lastChar }, (key, value) => {
    scanned += 1;
    const hit = hitOf(key, value, wanted);
    return hit === null || rows.push(hit) < rowsMax;
  });
  return { rows, next, scanned };
}

/**
 * Passes the keys that the user may see to `take`, until it returns false or the time is up.
 * @returns the place at which to go on; null: that was all
 */
async function scan(
  space: Browsable,
  context: Context,
  { from, end }: Places,
  take: (key: string, value: Uint8Array, revision: number) => boolean,
): Promise<string | null> {
  const slices = new Slices(context.clock);
  let next: string | null = from;
  let isEnough = false;
  while (next !== null && !isEnough) {
    await slices.pause();
    const start: string = next;
    const isLate = slices.elapsedMillis >= scanMillis;
    next = null;
    space.walk(context, start, (place, key, value, revision) => {
      if (place >= end) return false;
      // Only a key that the user may see ends a part: `next` would tell them a hidden path.
      if (key !== '') isEnough = !take(key, value, revision) || isLate;
      if (slices.did(value.length) || isEnough) next = `${place}\0`;
      return next === null;
    });
  }
  return next;
}

function hitOf(key: string, value: Uint8Array, wanted: string): Hit | null {
  if (key.toLowerCase().includes(wanted)) return { key, excerpt: null };
  if (value.length < wanted.length) return null;
  const at = charsOf(value).toLowerCase().indexOf(wanted);
  if (at === -1) return null;
  return { key, excerpt: charsOf(value.subarray(Math.max(0, at - 20), at + wanted.length + 40)) };
}

async function pairs(space: Browsable, context: Context, args: Args): Promise<Part<Pair>> {
  const from = placeOf(args);
  const rows: Pair[] = [];
  let bytes = 0;
  /** @returns whether more fit */
  const add = (pair: Pair | null): boolean => {
    if (pair === null) return true;
    bytes += pair.key.length + pair.value.length;
    return rows.push(pair) < pairsMax && bytes < pairsBytesMax;
  };
  if (args.isNull('prefix')) {
    const keys = args.list('keys', pairsMax).map(String).sort();
    const last = keys.find((key) => key >= from && !add(space.pair(context, key)));
    return { rows, next: last === undefined ? null : `${last}\0` };
  }
  const prefix = args.bytes('prefix');
  const { top, ...all } = space.placesOf(prefix);
  if (from === '' && top !== null) add(space.pair(context, top));
  const take = (key: string, value: Uint8Array, revision: number): boolean =>
    !key.startsWith(prefix) || add({ key, value: charsOf(value), revision });
  return { rows, next: await scan(space, context, { ...all, from: from || all.from }, take) };
}

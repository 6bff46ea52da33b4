/**
 * Finds the prefixes with the most bytes. Keys and znodes are not scanned: a sample of names at
 * equal distances in bytes shows which prefixes are large, and the sums that the store keeps for
 * its sections then give their exact sizes. Source: docs/adr/0033.
 *
 * Invariant: the search pauses after each step, and takes at most 2 % of a server's time.
 */

import type { Clock } from '../../../../core/base/clock.ts';
import { waitAtMost } from '../../../../core/base/node-clock.ts';
import { type ByteText, textBytes, utf8Text } from '../../../../core/base/text/byte-text.ts';
import { decodeUtf8 } from '../../../../core/base/text/utf8.ts';
import type { TopResponse_LargePrefix } from '../../../../proto/generated/quorate/v1/quorate.ts';
import type { Outcome, ReplicaApi, StreamsListed } from '../../../serving/api.ts';
import { totalsOf } from '../../../state/zookeeper/znode.ts';
import { heaviest, isDirectory, prefixesOf } from './prefixes.ts';
import { Slices } from './slices.ts';

/** How many names are sampled, at equal distances in bytes. A prefix with less than 1 % of the
 * bytes may be missed. */
const probes = 100;

/** The most prefixes whose exact size is measured, each for keys, znodes and streams. */
const candidatesMax = 50;

/** How many streams are added up between two pauses of the search. */
const streamsAtOnce = 200;

/** The result of a search is cached this many times as long as the search took, up to
 * `cacheMillisMax`. */
const cacheFactor = 50;
const cacheMillisMax = 60_000;

/** How long a caller waits for a running search, milliseconds. After that it gets the previous
 * result. */
const waitMillisMax = 1500;

interface Size {
  readonly count: number;
  readonly bytes: number;
}

const nothing: Size = { count: 0, bytes: 0 };

/** All keys or all znodes. Each method reads the newest state, because a snapshot may replace the
 * state between two calls. */
interface NameSpace {
  readonly space: 'keys' | 'znodes';
  /** The name below which this share of all bytes lies; undefined: there are no names.
   * @param share from 0 to below 1 */
  nameAt(share: number): ByteText | undefined;
  measure(prefix: ByteText): Size;
}

/** Finds and caches the prefixes that hold the most bytes at this server. */
export class LargestPrefixes {
  readonly #replica: ReplicaApi;
  readonly #clock: Clock;
  #found: readonly TopResponse_LargePrefix[] | null = null;
  #search: Promise<void> | null = null;
  /** Until when the last result is used without a new search, monotonic milliseconds. */
  #cachedUntil = 0;

  constructor(replica: ReplicaApi, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  /** Returns the largest prefixes, after a new search if the cached result is too old. Null: the
   * first search has not ended yet. */
  async get(): Promise<readonly TopResponse_LargePrefix[] | null> {
    if (this.#clock.monotonicMillis() < this.#cachedUntil) return this.#found;
    this.#search ??= this.#find().finally(() => {
      this.#search = null;
    });
    await waitAtMost(this.#clock, waitMillisMax, this.#search);
    return this.#found;
  }

  async #find(): Promise<void> {
    const [replica, slices] = [this.#replica, new Slices(this.#clock)];
    this.#found = [
      ...rowsOf('keys', await probed(keysOf(replica), slices)),
      ...rowsOf('znodes', await probed(znodesOf(replica), slices)),
      ...rowsOf('streams', await streamSizes(replica, slices)),
    ];
    const cacheMillis = Math.min(slices.elapsedMillis * cacheFactor, cacheMillisMax);
    this.#cachedUntil = this.#clock.monotonicMillis() + cacheMillis;
  }
}

function rowsOf(
  space: string,
  sizes: ReadonlyMap<ByteText, Size>,
): readonly TopResponse_LargePrefix[] {
  return heaviest(sizes, ([, { bytes }]) => bytes, candidatesMax)
    .filter(([, { count }]) => count > 0)
    .map(([prefix, { count, bytes }]) => ({ space, prefix: textBytes(prefix), count, bytes }));
}

async function probed(stored: NameSpace, slices: Slices): Promise<ReadonlyMap<ByteText, Size>> {
  const hits = new Map<ByteText, number>();
  for (let probe = 0; probe < probes; probe++) {
    if (slices.did(Number.POSITIVE_INFINITY)) await slices.pause();
    const name = stored.nameAt((probe + 0.5) / probes);
    if (name === undefined) break;
    for (const prefix of prefixesOf(name, stored.space))
      hits.set(prefix, (hits.get(prefix) ?? 0) + 1);
  }
  const sizes = new Map<ByteText, Size>();
  // With equal hits, a directory ranks first, because it is at least as large as any name in it.
  const rank = ([prefix, count]: [ByteText, number]) =>
    count + (isDirectory(prefix, stored.space) ? 0.5 : 0);
  for (const [prefix] of heaviest(hits, rank, candidatesMax)) {
    if (slices.did(Number.POSITIVE_INFINITY)) await slices.pause();
    sizes.set(prefix, stored.measure(prefix));
  }
  return sizes;
}

function keysOf(replica: ReplicaApi): NameSpace {
  // `znodes` is null while the store is closed, which `state` does not show. Keys cannot be read
  // then.
  const keys = () => (replica.znodes === null ? undefined : replica.state?.keyChanges);
  return {
    space: 'keys',
    nameAt: (share) => keys()?.keyAt(share),
    measure: (from) => {
      // The character after `/` is `0`, so all keys below `a/` come before `a0`.
      const after = String.fromCharCode(from.charCodeAt(from.length - 1) + 1);
      const end = isDirectory(from, 'keys') ? from.slice(0, -1) + after : `${from}\0`;
      return keys()?.measure({ from, end: from === '' ? null : end }) ?? nothing;
    },
  };
}

function znodesOf(replica: ReplicaApi): NameSpace {
  return {
    space: 'znodes',
    nameAt: (share) => {
      // Until a ZooKeeper client has come, the tree has only its built-in nodes, which are not
      // reported.
      const node = replica.znodes?.zxid ? replica.znodes.tree.nodeAt(share) : undefined;
      return node && utf8Text(node.path);
    },
    measure: (prefix) => {
      const path = decodeUtf8(textBytes(prefix.replace(/\/$/, ''))) || '/';
      const tree = replica.znodes?.tree;
      const node = tree?.find(path);
      if (tree === undefined || node === undefined) return nothing;
      const totals = isDirectory(prefix, 'znodes') ? tree.totalsBelow(node) : totalsOf(node);
      return { count: totals.count, bytes: totals.pathBytes + totals.dataBytes };
    },
  };
}

/** Adds up the sizes of streams by prefix. Streams are in memory, so no sampling is needed. */
async function streamSizes(replica: ReplicaApi, slices: Slices) {
  let sizes = new Map<ByteText, Size>();
  for (let after = ''; ; await slices.pause()) {
    const page = await new Promise<Outcome<StreamsListed>>((done) => {
      replica.streams({ prefix: '', after, limit: streamsAtOnce }, 'stale', done);
    });
    if (!page.ok) return sizes;
    for (const { name, state } of page.value.streams) {
      after = name;
      for (const prefix of prefixesOf(utf8Text(name), 'streams')) {
        const sum = sizes.get(prefix) ?? nothing;
        sizes.set(prefix, { count: sum.count + 1, bytes: sum.bytes + state.bytes });
      }
    }
    if (!page.value.more) return sizes;
    // The names come sorted, so only the prefixes of the last name can still grow. Of all other
    // prefixes only the largest are kept, which bounds the memory.
    const growing = [...sizes].filter(([prefix]) => utf8Text(after).startsWith(prefix));
    sizes = new Map([...heaviest(sizes, ([, { bytes }]) => bytes, candidatesMax), ...growing]);
  }
}

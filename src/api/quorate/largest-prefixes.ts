/**
 * Finds the prefixes with the most bytes. Keys and znodes are not scanned: the names at equal
 * distances in bytes show which prefixes are large, and the sections of the store then give their
 * exact sizes. Source: docs/adr/0033.
 *
 * Invariant: the search pauses after each step, and takes at most 2 % of a server's time.
 */

import type { Clock } from '../../base/clock.js';
import { type ByteText, textBytes, utf8Text } from '../../base/text/byte-text.js';
import { decodeUtf8 } from '../../base/text/utf8.js';
import type { TopResponse_LargePrefix as LargePrefix } from '../../proto/generated/quorate/v1/quorate.js';
import type { Outcome, ReplicaApi, StreamsListed } from '../../replica/api.js';
import { totalsOf } from '../../state/zookeeper/znode.js';
import { heaviest, isDirectory, prefixesOf } from './prefixes.js';
import { Slices } from './slices.js';

/** The number of those names. A prefix with less than 1 % of the bytes may be missed. */
const probes = 100;

/** Most prefixes of each space that are measured. */
const candidatesMax = 50;

/** Streams in one step. */
const streamsAtOnce = 200;

/** After a search, its result is used this many times as long as it took, up to a limit. */
const cacheFactor = 50;
const cacheMillisMax = 60_000;

/** A caller waits this long for a search, milliseconds. */
const waitMillisMax = 1500;

interface Size {
  readonly count: number;
  readonly bytes: number;
}

const nothing: Size = { count: 0, bytes: 0 };

/** Keys or znodes. Each call looks at the newest state, because a snapshot may replace it. */
interface NameSpace {
  /** The name at this share of all bytes, from 0 to below 1. */
  nameAt(share: number): ByteText | undefined;
  measure(prefix: ByteText): Size;
}

/** The largest prefixes at one server. */
export class LargestPrefixes {
  readonly #replica: ReplicaApi;
  readonly #clock: Clock;
  #found: readonly LargePrefix[] | null = null;
  #search: Promise<void> | null = null;
  /** Monotonic milliseconds. */
  #cachedUntil = 0;

  constructor(replica: ReplicaApi, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  /** The newest result; null: the first search has not ended yet. */
  async get(): Promise<readonly LargePrefix[] | null> {
    if (this.#clock.monotonicMillis() < this.#cachedUntil) return this.#found;
    this.#search ??= this.#find().finally(() => {
      this.#search = null;
    });
    const search = this.#search;
    await new Promise<void>((done, fail) => {
      const late = this.#clock.after(waitMillisMax, done);
      void search.then(done, fail).finally(() => late.cancel());
    });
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

function rowsOf(space: string, sizes: ReadonlyMap<ByteText, Size>): readonly LargePrefix[] {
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
    for (const prefix of prefixesOf(name)) hits.set(prefix, (hits.get(prefix) ?? 0) + 1);
  }
  const sizes = new Map<ByteText, Size>();
  // With equal hits, a directory is at least as large as a name in it.
  const rank = ([prefix, count]: [ByteText, number]) => count + (isDirectory(prefix) ? 0.5 : 0);
  for (const [prefix] of heaviest(hits, rank, candidatesMax)) {
    if (slices.did(Number.POSITIVE_INFINITY)) await slices.pause();
    sizes.set(prefix, stored.measure(prefix));
  }
  return sizes;
}

function keysOf(replica: ReplicaApi): NameSpace {
  // Unlike `state`, `znodes` shows that the store is closed.
  const keys = () => (replica.znodes === null ? undefined : replica.state?.keyChanges);
  return {
    nameAt: (share) => keys()?.keyAt(share),
    measure: (from) => {
      // The digit 0 is the character after the slash.
      const end = isDirectory(from) ? `${from.slice(0, -1)}0` : `${from}\0`;
      return keys()?.measure({ from, end: from === '' ? null : end }) ?? nothing;
    },
  };
}

function znodesOf(replica: ReplicaApi): NameSpace {
  return {
    nameAt: (share) => {
      // Until a client of ZooKeeper has come, there are only the nodes of an empty tree.
      const node = replica.znodes?.zxid ? replica.znodes.tree.nodeAt(share) : undefined;
      return node && utf8Text(node.path);
    },
    measure: (prefix) => {
      const path = decodeUtf8(textBytes(prefix.replace(/\/$/, ''))) || '/';
      const tree = replica.znodes?.tree;
      const node = tree?.find(path);
      if (tree === undefined || node === undefined) return nothing;
      const totals = isDirectory(prefix) ? tree.totalsBelow(node) : totalsOf(node);
      return { count: totals.count, bytes: totals.pathBytes + totals.dataBytes };
    },
  };
}

/** Streams are in memory, so all are added up. */
async function streamSizes(replica: ReplicaApi, slices: Slices) {
  let sizes = new Map<ByteText, Size>();
  for (let after = ''; ; await slices.pause()) {
    const page = await new Promise<Outcome<StreamsListed>>((done) => {
      replica.streams({ prefix: '', after, limit: streamsAtOnce }, 'stale', done);
    });
    if (!page.ok) return sizes;
    for (const { name, state } of page.value.streams) {
      after = name;
      for (const prefix of prefixesOf(utf8Text(name))) {
        const sum = sizes.get(prefix) ?? nothing;
        sizes.set(prefix, { count: sum.count + 1, bytes: sum.bytes + state.bytes });
      }
    }
    if (!page.value.more) return sizes;
    // The names are sorted, so only the prefixes of the last one can still grow.
    const growing = [...sizes].filter(([prefix]) => utf8Text(after).startsWith(prefix));
    sizes = new Map([...heaviest(sizes, ([, { bytes }]) => bytes, candidatesMax), ...growing]);
  }
}

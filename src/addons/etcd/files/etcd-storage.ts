/**
 * Presents the replicated state as etcd would store it (etcd-file.ts): as a snapshot file, and as
 * the hash of the keys. Both are computed in small steps from a frozen state, so the server keeps
 * serving meanwhile. Memory: at most 32 MiB, and 8 bytes for each lease.
 */

import { createHash } from 'node:crypto';
import { joinBytes } from '../../../core/base/encoding/join-bytes.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import { textBytes } from '../../../core/base/text/byte-text.ts';
import { encode } from '../../../core/wire/protobuf.ts';
import { KeyValue } from '../../../proto/generated/etcdserverpb/kv.ts';
import { StoredLease } from '../../../proto/generated/etcdstoragepb/storage.ts';
import type { LeaseId } from '../../../service/model/lease-id.ts';
import type { StateView } from '../../../service/serving/api.ts';
import type { FrozenKeys } from '../../../service/state/keys/frozen-keys.ts';
import { KeyEncoder } from '../../../service/state/keys/key-encoder.ts';
import type { KeyVersion } from '../../../service/state/keys/key-version.ts';
import type { StateRow } from '../../../service/state/snapshots/state-rows.ts';
import type { EtcdStorage, Steps } from '../front/etcd-context.ts';
import { keyFields } from '../front/key-requests.ts';
import type { BoltEntry } from './bolt-format.ts';
import { type Buckets, boltPages, type FilePart, type SizedEntry } from './bolt-writer.ts';
import { compactionNames, positionBytes, positionOf } from './etcd-file.ts';
import { authBuckets } from './etcd-users.ts';

/** The buckets that a snapshot file of etcd has, but that Quorate leaves empty. */
const emptyBuckets = 'alarm cluster members members_removed'.split(' ');

/** The size of the parts in which a snapshot is sent, bytes. etcd uses the same size. */
const partBytes = 32 * 1024;

/** Computes etcd's snapshot file and hash of keys from a frozen state. */
export const etcdStorage: EtcdStorage = {
  snapshot: (state) => withFrozenKeys(state, (keys) => snapshot(state, keys)),
  hash: (state, revision) => withFrozenKeys(state, (keys) => hash(keys, revision)),
};

/** Freezes the keys of the state, runs `steps` on them, and releases them at the end.
 * @throws QuorateError COMPACTED if the server stops holding the keys between two steps. */
function* withFrozenKeys<T>(state: StateView, steps: (keys: FrozenKeys) => Steps<T>): Steps<T> {
  const keys = state.freezeKeys();
  try {
    for (const step of steps(keys)) {
      yield step;
      if (keys.isLost) throw new QuorateError('COMPACTED', 'its revision is compacted: try again');
    }
  } finally {
    keys.done();
  }
}

function* snapshot(state: StateView, keys: FrozenKeys): Steps<FilePart> {
  const buckets = yield* bucketsOf(state, keys);
  const entries = new KeyEntries(keys);
  const sha256 = createHash('sha256');
  const all = boltPages({ ...buckets, key: entries.all() }, { ...buckets, key: entries.sizes() });
  let pages: Uint8Array[] = [];
  let length = 0;
  for (const page of all) {
    if (page !== null) pages.push(page.bytes);
    length += page?.bytes.length ?? 0;
    if (page === null || (length < partBytes && page.remaining > 0)) yield null;
    else {
      const joined = joinBytes(pages);
      for (let at = 0; at < length; at += partBytes) {
        const bytes = joined.subarray(at, at + partBytes);
        sha256.update(bytes);
        yield { bytes, remaining: page.remaining + length - at - bytes.length };
      }
      [pages, length] = [[], 0];
    }
  }
  yield { bytes: sha256.digest(), remaining: 0 };
}

/** Builds the buckets of a snapshot file, except `key`. `state` is read only before the first
 * `yield`, because the server changes it afterwards. */
function* bucketsOf(state: StateView, keys: FrozenKeys): Generator<null, Buckets> {
  const value = positionOf(keys.historyFrom, 0, false);
  const compactions = keys.historyFrom === 0 ? [] : compactionNames;
  const small = {
    ...Object.fromEntries(emptyBuckets.map((name) => [name, []])),
    ...authBuckets(state.auth.state),
    meta: compactions.map((name) => ({ key: Buffer.from(name), value })),
  };
  return { ...small, lease: yield* leaseEntries(state.leases.freeze().rows) };
}

/** Makes the entries of etcd's bucket `key`: all versions of keys that may still be read or
 * watched, oldest first. A null item lets the caller pause. */
class KeyEntries {
  readonly #keys: FrozenKeys;
  readonly #encoder = new KeyEncoder(keyFields);

  constructor(keys: FrozenKeys) {
    this.#keys = keys;
  }

  *all(): Generator<BoltEntry | null> {
    const { historyFrom } = this.#keys;
    for (const version of this.#keys.byAge({ revision: historyFrom, before: historyFrom })) {
      yield version && this.of(version);
    }
    yield* this.#changes((version) => this.of(version));
  }

  /** The lengths of the same entries. No value is read for them. */
  *sizes(): Generator<SizedEntry | null> {
    const { historyFrom } = this.#keys;
    const measure = (live: KeyVersion): number => this.#encoder.lengthOf(live, live.valueBytes);
    const sized = (length: number) => ({ key: { length: positionBytes }, value: { length } });
    const old = { revision: historyFrom, before: historyFrom };
    for (const length of this.#keys.measuredByAge(old, measure)) {
      yield length === null ? null : sized(length);
    }
    yield* this.#changes((one) => (one.version > 0 ? sized(measure(one)) : this.of(one)));
  }

  of(stored: KeyVersion): BoltEntry {
    const isDeletion = stored.version === 0;
    return {
      key: positionOf(stored.modRevision, stored.subRevision, isDeletion),
      value: isDeletion
        ? encode(KeyValue, { key: textBytes(stored.key) })
        : this.#encoder.alone(stored, this.#keys.reader.valueOf(stored)),
    };
  }

  *#changes<Entry>(entryOf: (version: KeyVersion) => Entry): Generator<Entry | BoltEntry> {
    const { revision, historyFrom } = this.#keys;
    let last = Math.max(1, historyFrom);
    for (const { now } of this.#keys.changes(historyFrom, revision)) {
      last = now.modRevision;
      yield entryOf(now);
    }
    // A restored etcd continues at the revision of its last change or compaction, which may be too
    // low. A deletion without a key raises that revision to the current value.
    if (revision > last) yield { key: positionOf(revision, 0, true), value: new Uint8Array(0) };
  }
}

/** Collects the leases in steps, and returns the entries of etcd's bucket `lease`.
 * @param rows sorted by ascending id. In the file, negative ids come last. */
function* leaseEntries(rows: Iterable<StateRow>): Generator<null, Iterable<BoltEntry>> {
  type Lease = { readonly id: LeaseId; readonly ttlMillis: number };
  const [positive, negative]: [Lease[], Lease[]] = [[], []];
  for (const row of rows) {
    if (row.kind === 'lease' || row.kind === 'keyLease')
      (row.id > 0 ? positive : negative).push(row);
    yield null;
  }
  return {
    *[Symbol.iterator]() {
      for (const { id: ID, ttlMillis } of positive.concat(negative)) {
        const key = Buffer.alloc(8);
        key.writeBigInt64BE(BigInt(ID));
        yield { key, value: encode(StoredLease, { ID, TTL: Math.ceil(ttlMillis / 1000) }) };
      }
    },
  };
}

/**
 * Computes etcd's hash of the keys. etcd hashes the name of the bucket `key`, and the entries up to
 * `revision`. Of the entries up to the last compaction, it takes only the versions that are still
 * live at `revision`. If no key is live at `revision`, it takes the versions that were live at the
 * compaction. Source: etcd's file `mvcc/hash.go`.
 */
function* hash(keys: FrozenKeys, revision: number): Steps<number> {
  const { compactedRevision } = keys;
  let liveAt = compactedRevision;
  for (const version of keys.keysAt(revision)) {
    if (version !== null) liveAt = revision;
    if (version !== null) break;
    yield null;
  }
  let crc = crc32c(Buffer.from('key'), 0);
  const entries = new KeyEntries(keys);
  const add = (version: KeyVersion | null): null => {
    const entry = version && entries.of(version);
    if (entry !== null) crc = crc32c(entry.value, crc32c(entry.key, crc));
    return null;
  };
  const old = { revision: liveAt, before: compactedRevision + 1 };
  for (const version of keys.byAge(old)) yield add(version);
  for (const { now } of keys.changes(compactedRevision + 1, revision)) yield add(now);
  yield crc;
}

const crcTable = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f6_3b78 : 0);
  return crc;
});

/** Continues a CRC with Castagnoli's polynomial, which Node lacks. Source: RFC 3720, B.4. */
function crc32c(bytes: Uint8Array, before: number): number {
  let crc = ~before;
  for (let at = 0; at < bytes.length; at++) {
    crc = (crc >>> 8) ^ (crcTable[(crc ^ (bytes[at] as number)) & 0xff] as number);
  }
  return ~crc >>> 0;
}

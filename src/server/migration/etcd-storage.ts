/**
 * Shows a state as etcd would store it (etcd-file.ts): as a snapshot file, and as the hash of its
 * keys. Both are made in small steps from a frozen state, so a server can go on meanwhile. Memory:
 * about 20 bytes for each key and lease.
 */

import { createHash } from 'node:crypto';
import sortedBTree from 'sorted-btree';
import type { LeaseId } from '../../base/lease-id.js';
import type { EtcdStorage, Steps } from '../../front/etcd/etcd-context.js';
import { KeyValue } from '../../front/etcd/etcd-messages.js';
import { ProtobufWriter } from '../../grpc/protobuf.js';
import { textBytes } from '../../machine/commands/byte-text.js';
import { type RetainedKeys, retainedVersions } from '../../machine/keys/key-rows.js';
import type { KeyVersion } from '../../machine/keys/key-version.js';
import { storedValue } from '../../machine/keys/value-blocks.js';
import type { StateRow } from '../../machine/snapshot/state-rows.js';
import type { StateView } from '../../replica/api.js';
import type { BoltEntry } from './bolt-format.js';
import { type Buckets, boltPages, type FilePart } from './bolt-writer.js';
import { compactionNames, positionOf, StoredLease } from './etcd-file.js';
import { authBuckets } from './etcd-users.js';

/** The buckets of etcd that stay empty. */
const emptyBuckets = 'alarm cluster members members_removed'.split(' ');

/** The size of the parts of a snapshot, bytes. It is etcd's. */
const partBytes = 32 * 1024;

/** See the head of the file. */
export const etcdStorage: EtcdStorage = { snapshot, hash };

function* snapshot(state: StateView): Steps<FilePart> {
  const keys = state.freezeKeys();
  try {
    const buckets = yield* bucketsOf(state, keys);
    const sha256 = createHash('sha256');
    let pages: Uint8Array[] = [];
    for (const page of boltPages(buckets)) {
      if (page !== null) pages.push(page.bytes);
      const length = pages.reduce((sum, { length }) => sum + length, 0);
      if (page === null || (length < partBytes && page.remaining > 0)) yield null;
      else {
        const all = Buffer.concat(pages);
        pages = [];
        for (let at = 0; at < length; at += partBytes) {
          const bytes = all.subarray(at, at + partBytes);
          sha256.update(bytes);
          yield { bytes, remaining: page.remaining + length - at - bytes.length };
        }
      }
    }
    yield { bytes: sha256.digest(), remaining: 0 };
  } finally {
    keys.done();
  }
}

/** It reads `state` only before its first step ends, because the state changes afterwards. */
function* bucketsOf(state: StateView, keys: RetainedKeys): Generator<null, Buckets> {
  const value = positionOf(keys.compactedRevision, 0, false);
  const compactions = keys.compactedRevision === 0 ? [] : compactionNames;
  const small = {
    ...Object.fromEntries(emptyBuckets.map((name) => [name, []])),
    ...authBuckets(state.auth.state),
    meta: compactions.map((name) => ({ key: Buffer.from(name), value })),
  };
  const lease = yield* leaseEntries(state.leases.freeze().rows);
  const versions = yield* byAge(keys);
  return { ...small, lease, key: { [Symbol.iterator]: () => keyEntries(keys, versions) } };
}

/** Sorts all versions by their positions. The result can be read more than once. */
function* byAge(keys: RetainedKeys): Generator<null, Iterable<KeyVersion>> {
  const { compactedRevision, history } = keys;
  const old = new sortedBTree.default<KeyVersion, undefined>(undefined, (a, b) => {
    return a.modRevision - b.modRevision || a.subRevision - b.subRevision;
  });
  for (const version of retainedVersions(keys)) {
    if (version.modRevision < compactedRevision) old.set(version, undefined);
    yield null;
  }
  return {
    *[Symbol.iterator]() {
      yield* old.keys();
      for (let at = history.placeOf(compactedRevision); at < history.length; at++) {
        yield history.at(at).now;
      }
    },
  };
}

function* keyEntries(keys: RetainedKeys, versions: Iterable<KeyVersion>): Generator<BoltEntry> {
  const writer = new ProtobufWriter();
  let revision = 1;
  for (const version of versions) {
    revision = version.modRevision;
    yield entryOf(version, writer);
  }
  // etcd continues after its last change or compaction. The deletion of no key moves it further.
  if (keys.revision > Math.max(revision, keys.compactedRevision)) {
    yield { key: positionOf(keys.revision, 0, true), value: new Uint8Array(0) };
  }
}

function entryOf(stored: KeyVersion, writer: ProtobufWriter): BoltEntry {
  const { createRevision: create_revision, modRevision: mod_revision, version, lease } = stored;
  const key = textBytes(stored.key);
  const pair = { key, create_revision, mod_revision, version, value: storedValue(stored), lease };
  return {
    key: positionOf(mod_revision, stored.subRevision, !stored.isLive),
    value: writer.encode(KeyValue, stored.isLive ? pair : { key }),
  };
}

/** @param rows by ascending id. In the file, negative ids come last. */
function* leaseEntries(rows: Iterable<StateRow>): Generator<null, Iterable<BoltEntry>> {
  type Lease = { readonly id: LeaseId; readonly ttlMillis: number };
  const [positive, negative]: [Lease[], Lease[]] = [[], []];
  for (const row of rows) {
    if (row.kind === 'lease' || row.kind === 'keyLease')
      (row.id > 0 ? positive : negative).push(row);
    yield null;
  }
  const writer = new ProtobufWriter();
  return {
    *[Symbol.iterator]() {
      for (const { id: ID, ttlMillis } of positive.concat(negative)) {
        const key = Buffer.alloc(8);
        key.writeBigInt64BE(BigInt(ID));
        yield { key, value: writer.encode(StoredLease, { ID, TTL: Math.ceil(ttlMillis / 1000) }) };
      }
    },
  };
}

/**
 * etcd hashes the name of its bucket, and the entries up to the revision. Of those up to the last
 * compaction it takes only the ones that are still live at the revision. If no key is live then, it
 * takes those that were live at the compaction. Source: etcd's file `mvcc/hash.go`.
 */
function* hash(state: StateView, revision: number): Steps<number> {
  const keys = state.freezeKeys();
  try {
    const { compactedRevision, history } = keys;
    const end = history.placeOf(revision + 1);
    let live = keys.tree.live;
    for (let at = end; at < history.length; at++) {
      const { now, before } = history.at(at);
      live += Number(before?.isLive === true) - Number(now.isLive);
      yield null;
    }
    const replaced = new Set<KeyVersion>();
    const replacedUntil = live > 0 ? end : history.placeOf(compactedRevision + 1);
    for (let at = history.placeOf(compactedRevision); at < replacedUntil; at++) {
      const { before } = history.at(at);
      if (before !== null && before.modRevision <= compactedRevision) replaced.add(before);
      yield null;
    }
    const writer = new ProtobufWriter();
    let crc = crc32c(Buffer.from('key'), 0);
    for (const version of yield* byAge(keys)) {
      if (version.modRevision > revision) break;
      if (version.modRevision > compactedRevision || (version.isLive && !replaced.has(version))) {
        const { key, value } = entryOf(version, writer);
        crc = crc32c(value, crc32c(key, crc));
      }
      yield null;
    }
    yield crc;
  } finally {
    keys.done();
  }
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

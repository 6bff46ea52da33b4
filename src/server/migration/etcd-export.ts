/**
 * Writes the keys, their history and the leases of a cluster as a snapshot file of etcd
 * (etcd-file.ts). It takes a backup first, and converts it.
 *
 * Invariant: the file gets its name only when it is complete and on disk.
 */

import * as fs from 'node:fs';
import * as path from 'node:path';
import { QuorateError } from '../../base/errors.js';
import { leasesMax } from '../../base/limits.js';
import { KeyValue } from '../../front/etcd/etcd-messages.js';
import { ProtobufWriter } from '../../grpc/protobuf.js';
import { textBytes } from '../../machine/commands/byte-text.js';
import { type RetainedKeys, retainedVersions } from '../../machine/keys/key-rows.js';
import { storedValue } from '../../machine/keys/value-blocks.js';
import type { LeaseBook } from '../../machine/leases/leases.js';
import type { Machine } from '../../machine/machine.js';
import { NodeDisk } from '../../storage/disk/node-disk.js';
import { type Reported, readWhole, wait } from '../offline/backup.js';
import type { BoltEntry } from './bolt-format.js';
import { type Buckets, writeBolt } from './bolt-writer.js';
import {
  compactionNames,
  type EtcdSummary,
  etcdSummary,
  hashOf,
  positionOf,
  StoredLease,
} from './etcd-file.js';

/** The buckets of etcd that stay empty. */
const emptyBuckets = 'alarm auth authRoles authUsers cluster members members_removed'.split(' ');

/** A file that was written, and the number of streams, which are not in it. */
export interface Exported extends EtcdSummary {
  readonly streams: number;
}

/**
 * Writes a snapshot file of etcd.
 * @param save writes a backup of the cluster to the given file
 * @throws QuorateError when the disk fails; errors of `save`.
 */
export async function exportEtcd(
  file: string,
  save: (backup: string) => Promise<unknown>,
  reported: Reported,
): Promise<Exported> {
  const temporary = `${file}.${process.pid}.tmp`;
  // Ctrl-C ends the process at once.
  const remove = (): void => fs.rmSync(temporary, { force: true });
  process.once('exit', remove);
  try {
    await save(temporary);
    const { machine } = await readWhole(temporary, reported);
    const length = await writeBolt(temporary, bucketsOf(machine));
    const hash = await hashOf(temporary, length, reported);
    await fs.promises.appendFile(temporary, hash, { flush: true });
    await fs.promises.rename(temporary, file);
    await wait((done) => new NodeDisk().syncDirectory(path.dirname(path.resolve(file)), done));
    const { revision, streamCount: streams } = machine;
    const about = { file, bytes: length + hash.length, sha256: hash.toString('hex'), revision };
    return { ...etcdSummary(about, machine), streams };
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error;
    const message = `cannot write ${file}: ${error.message}; choose another disk`;
    throw new QuorateError('DISK_FAILED', message);
  } finally {
    process.off('exit', remove);
    remove();
  }
}

function bucketsOf(machine: Machine): Buckets {
  const keys = machine.retainedKeys;
  const value = positionOf(keys.compactedRevision, 0, false);
  const compactions = keys.compactedRevision === 0 ? [] : compactionNames;
  return {
    ...Object.fromEntries(emptyBuckets.map((name) => [name, []])),
    key: keyEntries(keys),
    lease: leaseEntries(machine.leases),
    meta: compactions.map((name) => ({ key: Buffer.from(name), value })),
  };
}

function* keyEntries(keys: RetainedKeys): Generator<BoltEntry> {
  const writer = new ProtobufWriter();
  // The sort is stable, so the changes of one revision keep their order.
  const versions = [...retainedVersions(keys)].sort((a, b) => a.modRevision - b.modRevision);
  let revision = 1;
  let number = 0;
  for (const stored of versions) {
    const { createRevision: create_revision, modRevision, version, lease, isLive } = stored;
    number = modRevision === revision ? number + 1 : 0;
    revision = modRevision;
    const key = textBytes(stored.key);
    const value = storedValue(stored);
    const pair = { key, create_revision, mod_revision: revision, version, value, lease };
    yield {
      key: positionOf(revision, number, !isLive),
      value: writer.encode(KeyValue, isLive ? pair : { key }),
    };
  }
  // etcd continues after its last change or compaction. The deletion of no key moves it further.
  if (keys.revision > Math.max(revision, keys.compactedRevision)) {
    yield { key: positionOf(keys.revision, 0, true), value: new Uint8Array(0) };
  }
}

function leaseEntries(leases: LeaseBook): readonly BoltEntry[] {
  const writer = new ProtobufWriter();
  const entries = leases.list(0, leasesMax).map((ID) => {
    const key = Buffer.alloc(8);
    key.writeBigInt64BE(BigInt(ID));
    const TTL = Math.ceil((leases.state(ID)?.ttlMillis ?? 0) / 1000);
    return { key, value: writer.encode(StoredLease, { ID, TTL }) };
  });
  return entries.sort((a, b) => a.key.compare(b.key));
}

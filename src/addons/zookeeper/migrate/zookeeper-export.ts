/**
 * Exports the znodes and sessions of a cluster as a data directory of ZooKeeper with one snapshot
 * (zookeeper-files.ts). The export takes a backup first, and converts the backup.
 *
 * Invariant: the snapshot gets its name only when it is complete and on disk.
 */

import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { invalidInput, QuorateError } from '../../../core/base/errors.ts';
import { promised } from '../../../core/storage/disk/disk-errors.ts';
import { NodeDisk } from '../../../core/storage/disk/node-disk.ts';
import { giveName } from '../../../core/storage/segments/segment-files.ts';
import type { Machine } from '../../../service/state/machine.ts';
import { floorAt, numbersBehind } from '../../../service/state/new-cluster.ts';
import type { Znode } from '../../../service/state/zookeeper/znode.ts';
import { configPath } from '../../../service/state/zookeeper/znode-path.ts';
import type { ReadableTree } from '../../../service/state/zookeeper/znodes.ts';
import { type Reported, withSavedState } from '../../../service/tools/backup/backup.ts';
import { saveFile } from '../../../service/tools/backup/save-file.ts';
import { temporaryPath } from '../../../service/tools/temporary-path.ts';
import { JuteWriter } from '../front/jute.ts';
import { writeAcl } from '../front/replies.ts';
import {
  adler32,
  fileHeader,
  specialOwner,
  versionDirectory,
  type ZooKeeperSummary,
  zxidsPerEpoch,
} from './zookeeper-files.ts';

/** The file is written in parts of about this size, bytes. */
const partBytes = 1024 * 1024;

/** The maximum number of distinct ACLs that the export remembers, to write equal ACLs only once. So
 * many take about 10 MB. */
const knownAclsMax = 100_000;

/** The summary of an exported ZooKeeper directory. If `hasTtlNodes` is true, ZooKeeper needs a
 * setting that enables nodes with a time to live. */
export interface ExportedZnodes extends ZooKeeperSummary {
  readonly hasTtlNodes: boolean;
}

/**
 * Exports the znodes and sessions of a cluster as a ZooKeeper snapshot, in the subdirectory
 * `version-2` of `directory`.
 * @param save writes a backup of the cluster to the given file
 * @throws QuorateError when the directory has data or the disk fails; errors of `save`.
 */
export async function exportZooKeeper(
  directory: string,
  save: (backup: string) => Promise<unknown>,
  reported: Reported,
): Promise<ExportedZnodes> {
  const below = join(directory, versionDirectory);
  try {
    fs.mkdirSync(directory, { recursive: true });
    if (fs.existsSync(below) && fs.readdirSync(below).length > 0) {
      throw invalidInput(`${below} is not empty: name another directory`);
    }
    return await withSavedState(directory, save, reported, async (machine) => {
      const { tree, sessions } = machine.znodes;
      const { acls, hasTtlNodes } = surveyOf(tree);
      using file = temporaryPath(join(directory, `export.${process.pid}`));
      await saveFile(file.path, { parts: withChecksum(partsOf(machine, acls)), check: () => {} });
      // Clients may have seen later zxids than the backup has, so the snapshot gets a higher zxid.
      // It is rounded up to the start of an epoch, for a ZooKeeper ensemble.
      const unused = numbersBehind(machine.znodes.zxid, floorAt(Date.now()));
      const zxid = Math.ceil(unused / zxidsPerEpoch) * zxidsPerEpoch;
      fs.mkdirSync(below, { recursive: true });
      const name = { directory: below, name: `snapshot.${zxid.toString(16)}` };
      await promised((done) => giveName(new NodeDisk(), file.path, name, done));
      const { count: znodes, ephemerals } = tree.totals;
      return { directory, zxid, znodes, ephemerals, sessions: sessions.size, hasTtlNodes };
    });
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error;
    const message = `cannot write ${directory}: ${error.message}; choose another directory`;
    throw new QuorateError('DISK_FAILED', message);
  }
}

/** Yields all nodes, parents first, each with the number of its ACL. The numbers count from 1.
 * Equal ACLs have the same number, unless more than `knownAclsMax` distinct ACLs made the export
 * forget the first. */
function* nodesOf(tree: ReadableTree): Generator<readonly [Znode, number]> {
  const numbers = new Map<string, number>();
  let last = 0;
  for (const node of tree.all()) {
    const digest = hash('sha256', node.acl.load(), 'base64');
    yield [node, numbers.getOrInsertComputed(digest, () => ++last)];
    if (numbers.size === knownAclsMax) numbers.clear();
  }
}

/** The number of ACLs, and whether any node has a time to live. */
function surveyOf(tree: ReadableTree): { readonly acls: number; readonly hasTtlNodes: boolean } {
  const survey = { acls: 0, hasTtlNodes: false };
  for (const [{ ttlMillis }, acl] of nodesOf(tree)) {
    survey.acls = Math.max(survey.acls, acl);
    survey.hasTtlNodes ||= ttlMillis > 0;
  }
  return survey;
}

function* partsOf({ znodes, leases }: Machine, acls: number): Generator<Uint8Array> {
  const out = new JuteWriter(Number.POSITIVE_INFINITY);
  const noDatabaseId = -1;
  out.int(fileHeader.snapshot);
  out.int(fileHeader.version);
  out.long(noDatabaseId);
  out.int(znodes.sessions.size);
  for (const id of znodes.sessions.keys()) {
    out.long(id);
    out.int(leases.state(id)?.ttlMillis ?? 0);
  }
  out.int(acls);
  let written = 0;
  for (const [{ acl }, number] of nodesOf(znodes.tree)) {
    if (number > written) {
      out.long(++written);
      writeAcl(out, acl.entries);
    }
    if (out.length >= partBytes) yield out.take();
  }
  for (const [node, acl] of nodesOf(znodes.tree)) {
    writeNode(out, node, znodes.tree.dataOf(node), acl);
    if (out.length >= partBytes) yield out.take();
  }
  out.string('/');
  yield out.take();
}

function writeNode(out: JuteWriter, node: Znode, data: Uint8Array | null, acl: number): void {
  const { path, ttlMillis } = node;
  out.string(path === '/' ? '' : path);
  // `/zookeeper/config` is exported empty, because it lists Quorate's members and not ZooKeeper's.
  out.buffer(path === configPath ? new Uint8Array(0) : data);
  for (const long of [acl, node.czxid, node.mzxid, node.ctime, node.mtime]) out.long(long);
  for (const int of [node.version, node.creates, node.aversion]) out.int(int);
  if (node.isContainer) out.long(specialOwner.container);
  else out.long(ttlMillis > 0 ? specialOwner.ttl + BigInt(ttlMillis) : node.owner);
  out.long(node.pzxid);
}

/** Yields the parts of a snapshot, and then their Adler-32 checksum and the end mark. */
function* withChecksum(parts: Iterable<Uint8Array>): Generator<Uint8Array> {
  let sum = 1;
  for (const part of parts) {
    sum = adler32(part, sum);
    yield part;
  }
  const out = new JuteWriter(partBytes);
  out.long(sum);
  out.string('/');
  yield out.take();
}

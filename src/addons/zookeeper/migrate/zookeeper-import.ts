/**
 * Reads the data directory of a ZooKeeper server into a state machine: the newest complete
 * snapshot, if it has one, and the log after it. Nodes keep their zxids, versions and ACLs, and
 * sessions keep their ids and passwords. Source: docs/adr/0026.
 *
 * Invariant: a directory that visibly lacks a transaction is rejected.
 */

import { existsSync } from 'node:fs';
import { WireError } from '../../../core/base/encoding/wire-error.ts';
import { hasCode, invalidInput, QuorateError } from '../../../core/base/errors.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import { StateRowError } from '../../../core/machine/row-chunks.ts';
import type { LeaseId } from '../../../service/model/lease-id.ts';
import { MachineImporting } from '../../../service/state/importing.ts';
import type { Machine } from '../../../service/state/machine.ts';
import { floorAt, numbersBehind } from '../../../service/state/new-cluster.ts';
import { permission } from '../../../service/state/zookeeper/acl.ts';
import type { ImportedZnode } from '../../../service/state/zookeeper/znode-importing.ts';
import { ttlMillisMax } from '../../../service/state/zookeeper/znode-ops.ts';
import { configPath } from '../../../service/state/zookeeper/znode-path.ts';
import { passwordBytes } from '../../../service/state/zookeeper/znodes.ts';
import { ImportRows } from '../../../service/tools/import-rows.ts';
import {
  filesOf,
  type NumberedFile,
  openAcl,
  readLog,
  readSnapshot,
  type StoredState,
  specialOwner,
  type ZooKeeperSummary,
  zxidsPerEpoch,
} from './zookeeper-files.ts';
import { type StoredNode, StoredNodes } from './zookeeper-nodes.ts';
import { Replay, readHeader } from './zookeeper-replay.ts';

/** Where the files of the ZooKeeper server are. */
export interface ZooKeeperDirectories {
  /** ZooKeeper's `dataDir`. */
  readonly directory: string;
  /** ZooKeeper's `dataLogDir`. @default `directory` */
  readonly logDir?: string;
  /** If true, a snapshot without any transaction log is accepted, although the last writes may be
   * missing. */
  readonly withoutLog?: boolean;
  /** If true, the log of an ensemble's server is accepted without a snapshot. */
  readonly withoutSnapshot?: boolean;
}

/** Fields of the nodes that ZooKeeper creates by itself. */
const zeros = { czxid: 0, pzxid: 0, ctime: 0, mtime: 0, version: 0, creates: 0, owner: 0 };

const otherServer = 'use the directory of another server';

/** Reads the files of a ZooKeeper server into a new state machine.
 * @throws QuorateError when files are missing or damaged, or their contents exceed the limits. */
export async function importZooKeeper(
  {
    directory,
    logDir = directory,
    withoutLog = false,
    withoutSnapshot = false,
  }: ZooKeeperDirectories,
  rows = new ImportRows(),
): Promise<{ readonly summary: ZooKeeperSummary; readonly machine: Machine }> {
  if (!existsSync(directory))
    throw invalidInput(`${directory} does not exist: name ZooKeeper's dataDir`);
  if (!existsSync(logDir))
    throw invalidInput(`${logDir} does not exist: name ZooKeeper's dataLogDir`);
  const snapshots = await reading(directory, () => filesOf(directory, 'snapshot'));
  const logs = await reading(logDir, () => filesOf(logDir, 'log'));
  if (snapshots.length === 0) validateWholeLog(directory, logs, withoutSnapshot);
  if (logs.length === 0 && !withoutLog) {
    const advice = "name ZooKeeper's dataLogDir with --log-dir, or accept that with --without-log";
    throw invalidInput(`${logDir} has no log, so the last writes may be missing: ${advice}`);
  }
  const start = snapshots.length > 0 ? await newestOf(snapshots, rows) : emptyStart(rows);
  const zxid = await replay(start, logs, rows);
  const machine = await reading(directory, () => machineOf(start.state, zxid, rows));
  const { tree, sessions } = machine.znodes;
  const { count: znodes, ephemerals } = tree.totals;
  const counts = { znodes, ephemerals, sessions: sessions.size };
  return { summary: { directory, zxid, ...counts }, machine };
}

/** The state and zxid of the newest snapshot that can be read, and the newer snapshots that were
 * skipped, with their errors. */
interface Start {
  readonly state: StoredState;
  readonly zxid: number;
  readonly skipped: readonly { readonly zxid: number; readonly error: unknown }[];
}

/**
 * Checks that a log without a snapshot has the whole history. A single server counts its zxids from
 * 1 on. In an ensemble they jump at each election, so that missing transactions leave no gap.
 * @throws QuorateError
 */
function validateWholeLog(directory: string, logs: readonly NumberedFile[], isTrusted: boolean) {
  const [first, last] = [logs[0]?.zxid ?? 0, logs.at(-1)?.zxid ?? 0];
  const missing = `${directory} has no snapshot`;
  if (first % zxidsPerEpoch !== 1) {
    const why = first > 0 ? ', and the log lacks the first transactions' : ' and no log';
    throw invalidInput(`${missing}${why}: name ZooKeeper's dataDir`);
  }
  if (last < zxidsPerEpoch || isTrusted) return;
  const advice = "name ZooKeeper's dataDir; if it has never had one, add --without-snapshot";
  throw invalidInput(`${missing}, and the log of an ensemble may lack writes: ${advice}`);
}

/** The state of a ZooKeeper that has had no transaction. Source: the constructor of DataTree. */
function emptyStart(rows: ImportRows): Start {
  const nodes = new StoredNodes(rows);
  for (const path of ['/', '/zookeeper', '/zookeeper/quota']) {
    nodes.set(path, { ...zeros, mzxid: 0, aversion: 0, acl: openAcl, data: new Uint8Array(0) });
  }
  return { state: { sessions: new Map(), nodes }, zxid: 0, skipped: [] };
}

/** Reads the newest snapshot that is intact. A server that stops while it writes a snapshot leaves
 * the file incomplete, so older snapshots are tried too. */
async function newestOf(snapshots: readonly NumberedFile[], rows: ImportRows): Promise<Start> {
  const skipped: Start['skipped'][number][] = [];
  for (const { file, zxid } of snapshots.toReversed()) {
    const nodes = new StoredNodes(rows, skipped.length);
    const take = (path: string, node: StoredNode): Promise<void> => {
      nodes.set(path, node);
      return rows.drain();
    };
    try {
      const sessions = await reading(file, () => readSnapshot(file, take));
      return { state: { sessions, nodes }, zxid, skipped };
    } catch (error) {
      if (hasCode(error, 'DISK_FAILED')) throw error;
      skipped.push({ zxid, error });
    }
  }
  throw skipped[0]?.error;
}

/** Applies all transactions after a snapshot. @returns the last zxid */
async function replay(
  { state, zxid: from, skipped }: Start,
  logs: readonly NumberedFile[],
  rows: ImportRows,
): Promise<number> {
  const replaying = new Replay(state);
  let last = from;
  let needed = skipped.filter(({ zxid }) => zxid > from);
  const first = logs.findLastIndex(({ zxid }) => zxid <= from + 1);
  for (const { file } of logs.slice(Math.max(first, 0))) {
    await reading(file, async () => {
      for await (const reader of readLog(file)) {
        const header = readHeader(reader);
        const { zxid } = header;
        if (zxid <= last) continue;
        const beginsEpoch = zxid % zxidsPerEpoch <= 1;
        if (zxid !== last + 1 && !beginsEpoch) throw new WireError(lacking(last));
        replaying.apply(header, reader);
        last = zxid;
        needed = needed.filter((snapshot) => snapshot.zxid !== zxid);
        await rows.drain();
      }
    });
  }
  // A damaged snapshot may be skipped only if the log contains its zxid. A snapshot that came from
  // the leader has transactions that are in no log here, and they would be lost.
  if (needed[0] !== undefined) throw needed[0].error;
  // Ephemeral nodes whose session no longer exists are deleted, as ZooKeeper does when it starts.
  const orphans = new Set<LeaseId>();
  for (const [, { owner }] of state.nodes.entries()) {
    if (kindOf(owner, state).owner !== 0 && !state.sessions.has(owner)) orphans.add(owner);
  }
  for (const owner of orphans) replaying.close(owner, last);
  return last;
}

async function machineOf(state: StoredState, last: number, rows: ImportRows): Promise<Machine> {
  const nowMillis = Date.now();
  const floor = floorAt(nowMillis);
  // The zxid is raised, because clients may have seen later zxids than the log has: an election
  // raises the zxid without a transaction.
  const zxid = numbersBehind(last, floor);
  if (zxid > Number.MAX_SAFE_INTEGER / 2) throw new WireError('its zxid is above 2^52');
  // `resetConfig` creates `/zookeeper/config` if that node is missing, so the node is counted here.
  let nodes = Number(state.nodes.get(configPath) === undefined);
  for (const [, { mzxid, pzxid }] of state.nodes.entries()) {
    if (Math.max(mzxid, pzxid) > last) throw new WireError(lacking(last));
    nodes += 1;
  }
  resetConfig(state, zxid);
  const importing = new MachineImporting(rows);
  for (const [id, timeoutMillis] of state.sessions) importing.lease(id, timeoutMillis);
  const passwords = new Map([...state.sessions.keys()].map((id) => [id, passwordOf(id)]));
  const tree = importing.znodes({ zxid, nodes }, passwords);
  for (const node of nodesOf(state)) {
    tree.add(node);
    await rows.drain();
  }
  tree.finish();
  return importing.finish(1, 0, nowMillis, floor);
}

/** Empties `/zookeeper/config`, because Curator would connect to the old servers that it lists.
 * Creates the node if it is missing, as in ZooKeeper 3.4. */
function resetConfig({ nodes }: StoredState, zxid: number): void {
  const acl = [{ permissions: permission.read, scheme: 'world', id: 'anyone' }];
  const old = nodes.get(configPath) ?? { ...zeros, acl, aversion: -1, mzxid: 0, data: null };
  const mzxid = old.data?.length ? zxid : old.mzxid;
  nodes.set(configPath, { ...old, data: new Uint8Array(0), mzxid });
}

function* nodesOf(state: StoredState): Generator<ImportedZnode> {
  for (const [path, { acl, data, ...stored }] of state.nodes.entries()) {
    if (acl === undefined) throw new WireError(`the ACL of ${shown(path)} is missing`);
    if ((data?.length ?? 0) > commandBytesMax) {
      throw invalidInput(`${shown(path)} has more than ${commandBytesMax} bytes: delete it first`);
    }
    yield { path, data, acl, ...stored, ...kindOf(stored.owner, state) };
  }
}

/** Decodes a node's stored `ephemeralOwner`: the node is persistent, ephemeral, a container, or has
 * a time to live. */
function kindOf(owner: LeaseId, { sessions }: StoredState) {
  const plain = { owner: 0, isContainer: false, ttlMillis: 0 };
  if (owner === specialOwner.container) return { ...plain, isContainer: true };
  // ZooKeeper 3.5.3 added the time to live to the container's mark instead of the TTL mark
  // (`emulate353TTLNodes`).
  const base = owner < specialOwner.ttl ? specialOwner.container : specialOwner.ttl;
  const ttlMillis = Number(BigInt(owner) - base);
  // Session ids from the ZooKeeper server with id 255 look like TTL marks, so a known session takes
  // precedence.
  const hasTtl = ttlMillis > 0 && ttlMillis <= ttlMillisMax && !sessions.has(owner);
  return hasTtl ? { ...plain, ttlMillis } : { ...plain, owner };
}

/** Computes the password of a session. ZooKeeper stores no passwords, but derives them from
 * java.util.Random, seeded with the session id. */
function passwordOf(session: LeaseId): Uint8Array {
  const [zooKeepersMask, multiplier] = [0xb341_5c00n, 0x5_deec_e66dn];
  let seed = BigInt(session) ^ zooKeepersMask ^ multiplier;
  const password = Buffer.alloc(passwordBytes);
  for (let at = 0; at < passwordBytes; at += 4) {
    seed = BigInt.asUintN(48, seed * multiplier + 11n);
    password.writeUInt32LE(Number(seed >> 16n), at);
  }
  return password;
}

function lacking(last: number): string {
  return `the log lacks the transactions after zxid 0x${last.toString(16)}`;
}

function shown(path: string): string {
  return oneLine(path, 200);
}

/** Runs `work`, and names the file in its errors. */
async function reading<T>(file: string, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof WireError || error instanceof StateRowError) {
      throw new QuorateError('DAMAGED', `cannot import ${file}: ${error.message}; ${otherServer}`);
    }
    if (error instanceof QuorateError || !(error instanceof Error && 'code' in error)) throw error;
    throw invalidInput(`cannot read ${file}: ${error.message}`);
  }
}

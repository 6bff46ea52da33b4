/**
 * The small files of a data folder. Each is written completely or not at all (checked-file.ts):
 *
 *  - `identity.json`: the server's private key, its incarnation and, once it is a member, its
 *    cluster and member id. The incarnation is random and created with the folder, so a wiped
 *    folder is a new server. A damaged file is never replaced: with a new identity, the server
 *    would leave a dead member behind.
 *  - `bootstrap.json`: what the server signed to create a cluster: the record, its own signature,
 *    and in the end all signatures, which are the certificate. A server signs only one record. So
 *    the file is on disk before the signature is sent (membership/bootstrap/bootstrap.ts), and an
 *    unreadable file is never treated as missing.
 *  - `peers.json`: the last known addresses of peers, a cache that saves a restarted server the
 *    search. They are only used for dialing. The transport verifies who answers.
 */

import type { SignedBootstrap } from '../../base/bootstrap-record.js';
import { fromHex, toHex } from '../../base/hex.js';
import type { Log } from '../../base/log.js';
import type { MemberId, Membership } from '../../raft/types.js';
import { withAddressList } from '../../wire/bytes/address-list.js';
import type { JsonFields } from '../../wire/bytes/json-fields.js';
import { WireError } from '../../wire/bytes/wire-error.js';
import { signedBootstrapFrom } from '../../wire/peer/bootstrap-codec.js';
import type { RestoredReport } from '../../wire/peer/handshake.js';
import type { PeerAddresses } from '../../wire/peer/peer-messages.js';
import {
  type CheckedDone,
  type CheckedFolder,
  readChecked,
  readSettled,
  writeChecked,
} from '../disk/checked-file.js';
import type { Done } from '../disk/disk.js';

/** Contents of `identity.json`. */
export interface Identity {
  /** The private key's bytes, as libp2p's protobuf or raw: opaque here. */
  readonly privateKey: Uint8Array;
  /** Hex. */
  readonly incarnation: string;
  readonly membership: Membership | null;
  /** Set while the server is evicted: it creates no cluster, and joins no other one.
   * @default not evicted */
  readonly former?: Former;
  /** Why no member may continue from this folder, one line: its state differed from that of the
   * others (replica/health/state-check.ts). A start treats this as damage. @default no fault */
  readonly fault?: string;
  /** Set by a restore, until the server runs as a member. So a directory with it has never accepted
   * a write. @default it was not restored, or has run since */
  readonly restored?: Restored;
}

/** What a restored server needs for its first start (membership/bootstrap/restored-start.ts). */
export interface Restored extends Omit<RestoredReport, 'clusterId'> {
  readonly clusterName: string;
  /** The other servers, `host:port`, for a start without PEERS. */
  readonly peers: readonly string[];
}

/** The former membership of an evicted server. */
export interface Former {
  readonly clusterId: string;
  readonly memberId: MemberId;
  /** Name of the folder, in the data folder, that has its log or will have it. */
  readonly log: string;
}

const identityName = 'identity.json';
const bootstrapName = 'bootstrap.json';
const peersName = 'peers.json';
const format = 1;
/** Directories with a lower format of the identity have snapshots in place of a store. */
const identityFormat = 5;

/** Longest text in these files, bytes, and most peers that are kept. */
const textBytesMax = 4096;
const peersMax = 1024;

/**
 * Reads the identity; null when the folder has none yet.
 * Errors: DAMAGED, OLDER_FORMAT, NEWER_FORMAT, or the disk's own.
 */
export function loadIdentity(folder: CheckedFolder, done: CheckedDone<Identity>): void {
  let isOld = false;
  const parse = (fields: JsonFields): Identity => {
    isOld = fields.counter('format') < identityFormat;
    return identityFrom(fields);
  };
  readSettled(folder, identityName, identityFormat, parse, (error, identity) => {
    if (!isOld) return done(error, identity);
    const message =
      `${folder.directory} was written by an older version, and was not changed: use that ` +
      'version, or start with an empty data directory';
    done({ code: 'OLDER_FORMAT', message }, null);
  });
}

/** Writes the identity; the directory must exist. On disk when done. */
export function saveIdentity(folder: CheckedFolder, identity: Identity, done: Done): void {
  const fields = { ...identity, privateKey: toHex(identity.privateKey) };
  writeChecked(folder, identityName, { format: identityFormat, ...fields }, done);
}

/**
 * Reads what was signed; null when this server has signed nothing.
 * Errors: DAMAGED, NEWER_FORMAT, or the disk's own.
 */
export function loadBootstrap(folder: CheckedFolder, done: CheckedDone<SignedBootstrap>): void {
  readSettled(folder, bootstrapName, format, signedBootstrapFrom, done);
}

/** Writes what was signed; on disk when done. */
export function saveBootstrap(folder: CheckedFolder, bootstrap: SignedBootstrap, done: Done): void {
  const { record, signatures } = bootstrap;
  writeChecked(folder, bootstrapName, { format, record, signatures }, done);
}

/** Reads the addresses of peers. If the file is unreadable, logs a warning and returns none. */
export function loadAddressBook(
  folder: CheckedFolder,
  log: Log,
  done: (peers: readonly PeerAddresses[]) => void,
): void {
  checkAddressBook(folder, (error, peers) => {
    if (error !== null)
      log.warn({ error: error.message }, 'address book unreadable, starting over');
    done(peers ?? []);
  });
}

/** Like `loadAddressBook`, but reports an unreadable file as an error. */
export function checkAddressBook(
  folder: CheckedFolder,
  done: CheckedDone<readonly PeerAddresses[]>,
): void {
  readChecked(folder, peersName, format, peersFrom, done);
}

/** Replaces the addresses of peers. */
export function saveAddressBook(
  folder: CheckedFolder,
  peers: readonly PeerAddresses[],
  done: Done,
): void {
  const kept = peers.slice(0, peersMax).map(withAddressList);
  writeChecked(folder, peersName, { format, peers: kept }, done);
}

function identityFrom(fields: JsonFields): Identity {
  const privateKey = fields.hex('privateKey', 2, textBytesMax);
  if (privateKey.length % 2 !== 0) throw new WireError('the private key ends within a byte');
  const membership = fields.objectOrNull('membership');
  return {
    privateKey: fromHex(privateKey),
    incarnation: fields.line('incarnation', textBytesMax),
    membership: membership === null ? null : membershipFrom(membership),
    ...(fields.has('former') && { former: formerFrom(fields.object('former')) }),
    ...(fields.has('fault') && { fault: fields.line('fault', textBytesMax) }),
    ...(fields.has('restored') && { restored: restoredFrom(fields.object('restored')) }),
  };
}

function restoredFrom(fields: JsonFields): Restored {
  return {
    clusterName: fields.line('clusterName', textBytesMax),
    index: fields.counter('index'),
    peers: fields.lines('peers', peersMax, textBytesMax),
    group: fields.lines('group', peersMax, textBytesMax),
  };
}

function membershipFrom(fields: JsonFields): Membership {
  return {
    clusterName: fields.line('clusterName', textBytesMax),
    clusterId: fields.line('clusterId', textBytesMax),
    memberId: fields.counter('memberId'),
    joinIndex: fields.counter('joinIndex'),
  };
}

function formerFrom(fields: JsonFields): Former {
  const log = fields.line('log', textBytesMax);
  if (log.includes('/')) throw new WireError('a name, never a path out of the folder');
  const clusterId = fields.line('clusterId', textBytesMax);
  return { clusterId, memberId: fields.counter('memberId'), log };
}

function peersFrom(fields: JsonFields): readonly PeerAddresses[] {
  return fields.objects('peers', peersMax).map((peer) => ({
    peerId: peer.line('peerId', textBytesMax),
    addresses: peer.lines('addresses', peersMax, textBytesMax),
  }));
}

/**
 * The small files of a data directory. Each is written completely or not at all (checked-file.ts):
 *
 *  - `identity.json`: the server's private key, its incarnation and, once it is a member, its
 *    cluster and member id. The incarnation is random and created with the directory, so a wiped
 *    directory is a new server. A damaged file is never replaced: with a new identity, the server
 *    would leave a dead member behind.
 *  - `bootstrap.json`: what the server signed to create a cluster: the record, its own signature,
 *    and in the end all signatures, which are the certificate. A server signs only one record. So
 *    the file is on disk before the signature is sent (cluster/bootstrap/rules/bootstrap.ts), and
 *    an unreadable file is never treated as a missing file.
 *  - `peers.json`: the last known addresses of peers, a cache that saves a restarted server the
 *    search. They are only used for dialing. The transport verifies who answers.
 */

import * as v from 'valibot';
import { type PeerAddresses, withAddressList } from '../../base/encoding/address-list.ts';
import { counter, hex, line, list } from '../../base/encoding/schemas.ts';
import type { Log } from '../../base/log.ts';
import { type SignedBootstrap, signedBootstrap } from '../../wire/bootstrap-record.ts';
import {
  type CheckedDirectory,
  type CheckedDone,
  readChecked,
  readDurable,
  writeChecked,
} from '../disk/checked-file.ts';
import type { Done } from '../disk/disk.ts';

/** The name of the identity's file in a data directory. */
export const identityName = 'identity.json';
const bootstrapName = 'bootstrap.json';
const peersName = 'peers.json';
const format = 1;
/** The format number of `identity.json`. Raise it whenever any file of the data directory changes
 * its format, and add a step to server/migrations. */
export const identityFormat = 11;

/** Longest string in the files of this module, bytes. */
const textBytesMax = 4096;
/** Most peers whose addresses are kept. */
const peersMax = 1024;

const text = line(textBytesMax);
const texts = list(text, peersMax);

/** The fields of `identity.json` besides its format. */
export const identitySchema = v.object({
  /** The private key's bytes, as libp2p's protobuf or raw: opaque here. */
  privateKey: v.pipe(
    hex(2, textBytesMax),
    v.regex(/^(..)+$/),
    v.transform((text): Uint8Array => Uint8Array.fromHex(text)),
  ),
  /** The random id that was created with this data directory, in hexadecimal. */
  incarnation: text,
  /** The name with which the server ran last. An embedded server without `id` keeps it. */
  serverName: v.exactOptional(text),
  membership: v.nullable(
    v.object({ clusterName: text, clusterId: text, memberId: counter, joinIndex: counter }),
  ),
  /** Set while the server is evicted: the membership that it had. Such a server must neither create
   * a cluster nor join a different cluster. `log` names the subdirectory that holds, or will hold,
   * the old log. It has no slash, so it cannot lead out of the data directory. */
  former: v.exactOptional(
    v.object({
      clusterName: text,
      clusterId: text,
      memberId: counter,
      log: v.pipe(text, v.excludes('/')),
    }),
  ),
  /** Set if this server's state differed from the other members' states
   * (replica/health/state-check.ts): the reason, in one line. A start treats such a directory as
   * damaged. */
  error: v.exactOptional(text),
  /**
   * Set when the directory was restored from a backup, until the server runs as a member. So a
   * directory with this field has never accepted a write. The first start reads the field
   * (cluster/bootstrap/rules/restored-start.ts). `peers` are the other servers, as `host:port`, for
   * a start without the setting PEERS.
   */
  restored: v.exactOptional(
    v.object({ clusterName: text, index: counter, peers: texts, group: texts }),
  ),
});

const identityFile = v.object({ format: counter, ...identitySchema.entries });

/** Contents of `identity.json`. */
export type Identity = Readonly<v.InferOutput<typeof identitySchema>>;

const addressBook = v.pipe(
  v.object({ peers: list(v.object({ peerId: text, addresses: texts }), peersMax) }),
  v.transform(({ peers }) => peers),
);

/**
 * Reads the identity; null when the directory has none yet.
 * Errors: DAMAGED, OLDER_FORMAT, NEWER_FORMAT, or the disk's own.
 */
export function loadIdentity(location: CheckedDirectory, done: CheckedDone<Identity>): void {
  readDurable(location, identityName, identityFormat, identityFile, (error, file) => {
    if (file === null) return done(error, null);
    const { format: version, ...identity } = file;
    if (version === identityFormat) return done(null, identity);
    const message = `${location.directory} is of an older version, and is not migrated yet`;
    done({ code: 'OLDER_FORMAT', message }, null);
  });
}

/** Writes the identity; the directory must exist. On disk when done. */
export function saveIdentity(directory: CheckedDirectory, identity: Identity, done: Done): void {
  const fields = { ...identity, privateKey: identity.privateKey.toHex() };
  writeChecked(directory, identityName, { format: identityFormat, ...fields }, done);
}

/**
 * Reads the record that this server has signed to create a cluster, with the signatures collected
 * so far; null when this server has signed nothing. Errors: DAMAGED, NEWER_FORMAT, or the disk's
 * own.
 */
export function loadBootstrap(
  directory: CheckedDirectory,
  done: CheckedDone<SignedBootstrap>,
): void {
  readDurable(directory, bootstrapName, format, signedBootstrap, done);
}

/** Writes the signed record that creates a cluster. The file is on disk when `done` is called. */
export function saveBootstrap(
  directory: CheckedDirectory,
  bootstrap: SignedBootstrap,
  done: Done,
): void {
  const { record, signatures } = bootstrap;
  writeChecked(directory, bootstrapName, { format, record, signatures }, done);
}

/** Reads the addresses of peers. If the file is unreadable, logs a warning and returns none. */
export function loadAddressBook(
  directory: CheckedDirectory,
  log: Log,
  done: (peers: readonly PeerAddresses[]) => void,
): void {
  checkAddressBook(directory, (error, peers) => {
    if (error !== null)
      log.warn({ error: error.message }, 'address book unreadable, starting over');
    done(peers ?? []);
  });
}

/** Like `loadAddressBook`, but reports an unreadable file as an error. */
export function checkAddressBook(
  directory: CheckedDirectory,
  done: CheckedDone<readonly PeerAddresses[]>,
): void {
  readChecked(directory, peersName, format, addressBook, done);
}

/** Replaces the addresses of peers. */
export function saveAddressBook(
  directory: CheckedDirectory,
  peers: readonly PeerAddresses[],
  done: Done,
): void {
  const kept = peers.slice(0, peersMax).map(withAddressList);
  writeChecked(directory, peersName, { format, peers: kept }, done);
}

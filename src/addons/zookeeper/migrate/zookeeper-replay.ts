/**
 * Applies ZooKeeper's transactions to a fuzzy snapshot. ZooKeeper keeps serving while it writes a
 * snapshot, so the snapshot may already have any part of any later transaction. Transactions
 * contain results, such as the new version, and not conditions. So each transaction simply
 * overwrites what it finds, and skips what is missing. Source: zookeeper.jute; docs/adr/0026.
 *
 * Invariant: the result does not depend on which of these transactions the snapshot had.
 */

import { WireError } from '../../../core/base/encoding/wire-error.ts';
import type { LeaseId } from '../../../service/model/lease-id.ts';
import { parentOf } from '../../../service/state/zookeeper/znode-path.ts';
import type { JuteReader } from '../front/jute.ts';
import { opCode, readAcl } from '../front/requests.ts';
import { readerOf, type StoredState, specialOwner } from './zookeeper-files.ts';

/** The codes of the transactions that ZooKeeper's servers create themselves, and that no client can
 * send. */
const ownCode = { error: -1, createSession: -10, deleteContainer: 20 } as const;

/** The header of a transaction in ZooKeeper's log. */
export interface TransactionHeader {
  readonly session: LeaseId;
  readonly zxid: number;
  readonly timeMillis: number;
  readonly code: number;
}

/** Reads the header of a transaction in ZooKeeper's log. */
export function readHeader(reader: JuteReader): TransactionHeader {
  const [session, , zxid, time] = [reader.long(), reader.int(), reader.long(), reader.long()];
  return { session, zxid: Number(zxid), timeMillis: Number(time), code: reader.int() };
}

/** Yields the ephemeral nodes that a `closeSession` transaction lists. ZooKeeper writes the list
 * since 3.6, unless `closeSessionTxn.enabled` is off. */
function* ephemeralPaths(reader: JuteReader): Generator<string> {
  const count = reader.remaining > 0 ? reader.int() : 0;
  // Without a list, the transaction's digest follows: its version 2 and 8 bytes. The version must
  // not be read as a count of two paths, which would be longer.
  if (count === 2 && reader.remaining === 8) return;
  for (let n = 0; n < count; n++) yield reader.string();
}

/** Replays ZooKeeper's transactions over a fuzzy snapshot. */
export class Replay {
  readonly #state: StoredState;

  /** @param state the state of the snapshot, which the transactions change in place */
  constructor(state: StoredState) {
    this.#state = state;
  }

  /** Applies one transaction.
   * @param reader positioned after the transaction's header
   * @throws WireError */
  apply(header: TransactionHeader, reader: JuteReader): void {
    const { nodes, sessions } = this.#state;
    const { code, zxid } = header;
    switch (code) {
      case ownCode.createSession:
        return void sessions.set(header.session, reader.int());
      case opCode.closeSession:
        for (const path of ephemeralPaths(reader)) this.#delete(path, zxid);
        return this.close(header.session, zxid);
      case opCode.create:
      case opCode.create2:
      case opCode.createContainer:
      case opCode.createTtl:
        return this.#create(header, reader);
      case opCode.delete:
      case ownCode.deleteContainer:
        return this.#delete(reader.string(), zxid);
      case opCode.setData:
      case opCode.reconfig: {
        const [path, data] = [reader.string(), reader.buffer()];
        const change = { data, version: reader.int(), mzxid: zxid, mtime: header.timeMillis };
        return nodes.update(path, change);
      }
      case opCode.setAcl:
        return nodes.update(reader.string(), { acl: readAcl(reader), aversion: reader.int() });
      case opCode.multi:
        return this.#multi(header, reader);
      case opCode.check:
      case ownCode.error:
        return;
      default:
        throw new WireError(`it has a transaction of the unknown type ${code}`);
    }
  }

  /** Ends a session, and deletes its ephemeral nodes. */
  close(session: LeaseId, zxid: number): void {
    this.#state.sessions.delete(session);
    for (const path of this.#state.nodes.pathsOf(session)) this.#delete(path, zxid);
  }

  #multi(header: TransactionHeader, reader: JuteReader): void {
    const parts = reader.vector(() => ({ code: reader.int(), bytes: reader.buffer() }));
    if (parts.some(({ code }) => code === ownCode.error)) return;
    for (const { code, bytes } of parts) {
      this.apply({ ...header, code }, readerOf(bytes ?? new Uint8Array(0)));
    }
  }

  #create({ code, session, zxid, timeMillis }: TransactionHeader, reader: JuteReader): void {
    const { nodes } = this.#state;
    const [path, data, acl] = [reader.string(), reader.buffer(), readAcl(reader)];
    const isPlain = code === opCode.create || code === opCode.create2;
    let owner: LeaseId = isPlain && reader.boolean() ? session : 0;
    const ofParent = { creates: reader.int(), pzxid: zxid };
    if (code === opCode.createContainer) owner = specialOwner.container;
    if (code === opCode.createTtl) owner = specialOwner.ttl + BigInt(reader.long());
    nodes.update(parentOf(path), ofParent);
    const times = { czxid: zxid, mzxid: zxid, pzxid: zxid, ctime: timeMillis, mtime: timeMillis };
    nodes.set(path, { data, acl, owner, version: 0, aversion: 0, creates: 0, ...times });
  }

  #delete(path: string, zxid: number): void {
    this.#state.nodes.delete(path);
    this.#state.nodes.update(parentOf(path), { pzxid: zxid });
  }
}

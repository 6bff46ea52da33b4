/**
 * The leases and the sessions of ZooKeeper that users with a limit for stored bytes have created. A
 * cluster has a fixed maximum of leases and sessions, and one such user must not use it up. Rows:
 *
 *     table · "l" · lease → its user, and the bytes that the lease counts as
 *     table · "u" · user  → the sum of these bytes
 *
 * Source: docs/adr/0029.
 */

import { decode, encode, record, text, u32 } from '../../../core/base/encoding/format.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { numberKey } from '../../../core/base/store-keys.ts';
import { utf8Text } from '../../../core/base/text/byte-text.ts';
import type { LeaseId } from '../../model/lease-id.ts';
import { type AuthState, authNameBytesMax } from '../commands/auth-commands.ts';
import { type Command, operationsOf } from '../commands/commands.ts';
import type { WriteOp } from '../commands/key-commands.ts';
import { addToCounter, counterAt } from '../rows/counters.ts';
import type { Rows } from '../rows/rows.ts';
import { table } from '../rows/tables.ts';

/** The bytes that a lease and a ZooKeeper session count towards their user's limit. The size of a
 * session includes the longest possible identities. */
export const heldBytes = { lease: 250, session: 5000 } as const;

/** A user's leases and ZooKeeper sessions may take as many bytes as the user's limit, clamped to
 * these bounds. The user's data does not reduce the allowance, because a consumer needs a lease to
 * empty its queue. The upper bound is a tenth of all leases, or a twentieth of all sessions. */
const allowedBytes = { least: 1_000_000, most: 25_000_000 } as const;

const holding = record({ user: text(authNameBytesMax, 'name'), bytes: u32 });

/** The parts of the machine that are needed to enforce the limits of users. */
export interface LimitParts {
  readonly rows: Rows;
  readonly auth: { readonly state: AuthState };
}

/** Counts the leases and ZooKeeper sessions of each user who has a limit of stored bytes. */
export class LeaseHolders {
  /** The user of the command that is being applied; undefined: the command has no user. */
  currentUser: string | undefined;
  readonly #parts: LimitParts;

  constructor(parts: LimitParts) {
    this.#parts = parts;
  }

  /** The bytes that a user's leases and ZooKeeper sessions count towards the user's limit. */
  bytesOf(user: string): number {
    return counterAt(this.#parts.rows, userKey(user));
  }

  /** Whether a user has too many leases and sessions to take on `lease`. False if `lease` is
   * already counted. @param lease 0: a new lease */
  isFull(user: string, lease: LeaseId = 0): boolean {
    const limit = this.#limitOf(user);
    if (limit === 0 || this.#parts.rows.get(leaseKey(lease)) !== null) return false;
    return this.bytesOf(user) >= Math.min(Math.max(limit, allowedBytes.least), allowedBytes.most);
  }

  /** Returns STATE_FULL if a command would grant a lease to a user who has too many; otherwise
   * null. */
  validate(user: string, command: Command | WriteOp): ErrorInfo | null {
    if (this.#limitOf(user) === 0 || !grantsLease(command) || !this.isFull(user)) return null;
    const what = 'this user has too many leases, keys with a time to live and ZooKeeper sessions';
    return { code: 'STATE_FULL', message: `${what}: end some` };
  }

  /** Counts a lease for a user who has a limit, unless it counts for somebody already. */
  add(lease: LeaseId, user: string, bytes: number): void {
    const { rows } = this.#parts;
    if (this.#limitOf(user) === 0 || rows.get(leaseKey(lease)) !== null) return;
    rows.put(leaseKey(lease), encode(holding, { user, bytes }));
    addToCounter(rows, userKey(user), bytes);
  }

  /** Counts a new lease for the user of the current command. `Leases` calls this as its
   * listener. */
  granted(lease: LeaseId): void {
    if (this.currentUser !== undefined) this.add(lease, this.currentUser, heldBytes.lease);
  }

  ended(lease: LeaseId): void {
    const { rows } = this.#parts;
    const row = rows.get(leaseKey(lease));
    if (row === null) return;
    const { user, bytes } = decode(holding, row);
    rows.delete(leaseKey(lease));
    addToCounter(rows, userKey(user), -bytes);
  }

  #limitOf(user: string): number {
    return this.#parts.auth.state.limits.get(user)?.storedBytes ?? 0;
  }
}

function grantsLease(command: Command | WriteOp): boolean {
  const ops = operationsOf(command);
  return ops.some((op) => op.op === 'grantLease' || ('ttlMillis' in op && Boolean(op.ttlMillis)));
}

function leaseKey(lease: LeaseId): string {
  return `${table.leaseHolders}l${numberKey(lease)}`;
}

function userKey(user: string): string {
  return `${table.leaseHolders}u${utf8Text(user)}`;
}

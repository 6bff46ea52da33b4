/**
 * Locks and elections that are shared with etcd's clients, for `--etcd`. Each client puts the key
 * NAME/LEASE, and holds the lock when no older key begins with NAME/. Source: the package
 * `concurrency` of etcd's Go client.
 *
 * Quorate's own locks have other keys. So a name must be used in only one of the two ways.
 */

import { CommandError, hasCode, QuorateError } from '../../../core/base/errors.ts';
import { byteText } from '../../../core/base/text/byte-text.ts';
import type { Client } from '../../client/client.ts';
import { FirstAbort, until } from '../../client/support/abort.ts';
import type { CallOptions, Fence, LockOptions } from '../../client/types/calls.ts';
import type { WatchedRevision } from '../../client/types/key-shapes.ts';

/** A lock or a leadership that this process holds, of either kind. */
export interface Held extends Fence, AsyncDisposable {
  readonly key: string;
  readonly signal: AbortSignal;
  readonly remainingMillis: number;
}

/**
 * Waits for a lock or a leadership in the queue of etcd's clients.
 * @throws LOCKED after `waitMillis`; the reason of `signal`
 */
export async function takeEtcdLock(
  client: Client,
  { name, value }: { readonly name: string; readonly value: Uint8Array },
  { ttlMillis = 0, waitMillis, timeoutMillis, signal }: LockOptions,
): Promise<Held> {
  const lease = await client.lease({ ttlMillis, timeoutMillis, signal });
  const lost = new FirstAbort([lease.signal]);
  const waiting = new FirstAbort([signal, lost.signal]);
  const giveUp = () =>
    waiting.abort(new QuorateError('LOCKED', 'another client of etcd holds it: nothing was done'));
  const timer = waitMillis ? setTimeout(giveUp, Math.min(waitMillis, 2 ** 31 - 1)) : undefined;
  const release = async (): Promise<void> => {
    lost.abort();
    await lease.revoke();
  };
  try {
    const key = `${name}/${lease.id.toString(16)}`;
    const put = await client.put(key, value, { lease: lease.id, timeoutMillis, signal });
    const token = put.createRevision;
    const changes = client.watch({ prefix: `${name}/`, initial: true, signal: lost.signal });
    await until(waiting.signal, (hasTurn) => {
      const seen = (isFirst: boolean) => (isFirst ? hasTurn() : waitMillis === 0 && giveUp());
      followQueue(changes, token, seen).catch((error: unknown) => lost.abort(error));
    });
    waiting.signal.throwIfAborted();
    return {
      key,
      token,
      signal: lost.signal,
      get remainingMillis() {
        return lost.signal.aborted ? 0 : lease.remainingMillis;
      },
      [Symbol.asyncDispose]: release,
    };
  } catch (error) {
    // If this fails too, the key is deleted when its lease expires.
    await release().catch(() => {});
    throw error;
  } finally {
    clearTimeout(timer);
    waiting.stop();
  }
}

/**
 * Tells after each change whether the key that was created at the revision `token` is the oldest.
 * @throws CommandError when that key is deleted
 */
async function followQueue(
  changes: AsyncIterable<WatchedRevision>,
  token: number,
  seen: (isFirst: boolean) => unknown,
): Promise<never> {
  /** The create revisions of the own key and of all older keys. */
  const queue = new Map<string, number>();
  for await (const { revision, events } of changes) {
    for (const { type, key, createRevision } of events) {
      if (type === 'put' && createRevision <= token) queue.set(byteText(key), createRevision);
      else queue.delete(byteText(key));
    }
    if (revision < token) continue;
    if (![...queue.values()].includes(token)) break;
    seen(queue.size === 1);
  }
  throw new CommandError('the place in the queue was lost: its key was deleted');
}

/**
 * Refuses a name that is in use in the other way, because both holders would run at once. A user
 * who may not read the other queue is not refused.
 * @param other the kind that must be free
 * @throws CommandError
 */
export async function refuseOtherKind(
  client: Client,
  { name, other }: { readonly name: string; readonly other: 'lock' | 'election' | 'etcd' },
  limits: CallOptions,
): Promise<void> {
  const status = await client.lockStatus(name, { kind: other, ...limits }).catch((error) => {
    // BAD_REQUEST: a name of etcd's clients need not be valid for Quorate's locks.
    if (hasCode(error, 'PERMISSION_DENIED') || hasCode(error, 'BAD_REQUEST')) return null;
    throw error;
  });
  if (status === null || status.holders.length === 0) return;
  throw new CommandError(
    other === 'etcd'
      ? `clients of etcd hold or wait for "${name}": add --etcd to take turns with them`
      : `clients without --etcd hold or wait for "${name}": all must use it, or none`,
  );
}

/**
 * Limits the requests and the open watches of each user at this server, over all protocols and
 * connections. The limits are in the replicated state. Source: docs/adr/0029. Also limits the only
 * writes that need no login, which are for ZooKeeper's sessions.
 *
 * Invariant: no limit keeps a client from renewing or ending its leases and sessions. Otherwise the
 * client would lose its locks.
 */

import type { Clock } from '../../../core/base/clock.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { KeyedTokenBucket } from '../../../core/base/token-bucket.ts';
import type { ReplicaApi } from '../../serving/api.ts';
import type { Caller, Limits } from '../../state/commands/auth-commands.ts';

/** The operations that the rate limit does not count, by their names in the protocols. An error for
 * `Watch` would end all watches on an etcd stream, so only the limit of open watches applies to
 * it. */
const uncounted: ReadonlySet<string> = new Set([
  ...['RenewLeases', 'LeaseKeepAlive', 'KeepAlive', 'LeaseRevoke', 'RevokeLease'],
  ...['CloseSession', 'Watch'],
]);

/** The longest delay of a ZooKeeper connection that exceeds its user's rate limit, milliseconds: a
 * quarter of ZooKeeper's shortest session timeout. */
const waitMillisMax = 1000;

/** The rates of writes for ZooKeeper sessions without a login: for each host, and for all hosts. A
 * large write counts once more for each `unitBytes`. A write that would have to wait longer than
 * `sessionWaitMillisMax` is given up, well before its client would time out. */
const sessionRates = {
  host: { burst: 2000, perSecond: 200 },
  all: { burst: 10_000, perSecond: 1000 },
};
const unitBytes = 512;
const sessionWaitMillisMax = 3000;

/** The user who makes a request. `Principal` implements this interface. */
interface Sender {
  readonly caller: Caller;
  readonly isRoot: boolean;
}

/** The number of open watches of one connection or call. `size` is 0 after that has ended. */
export interface OpenWatches {
  readonly size: number;
}

/** Enforces each user's limits of requests and watches at this server. */
export class UserLimits {
  readonly #replica: Pick<ReplicaApi, 'auth'>;
  /** The token buckets: `#requests` has one for each user, and `#sessions` one for each host. */
  readonly #requests: KeyedTokenBucket;
  readonly #sessions: KeyedTokenBucket;
  readonly #watches = new Map<string, Set<OpenWatches>>();

  constructor(replica: Pick<ReplicaApi, 'auth'>, clock: Clock) {
    this.#replica = replica;
    this.#requests = new KeyedTokenBucket(() => clock.monotonicMillis());
    this.#sessions = new KeyedTokenBucket(() => clock.monotonicMillis());
  }

  /** Counts a request against its user's rate limit, which allows a burst of one second's requests.
   * @returns why the request is rejected; null: it may begin */
  admit(sender: Sender, operation: string): ErrorInfo | null {
    const rate = this.#limitsOf(sender)?.requestsPerSecond;
    if (!rate || uncounted.has(operation)) return null;
    const retryAfterMillis = Math.ceil(this.#count(sender, rate, 0));
    if (retryAfterMillis <= 0) return null;
    const message = `this user may send ${rate} requests a second: slow down`;
    return { code: 'OVERLOADED', message, retryAfterMillis };
  }

  /** Counts a request of a protocol that has no error for a rate limit (ZooKeeper). The request
   * begins in any case.
   * @returns how long its connection must pause afterwards, milliseconds */
  delay(sender: Sender): number {
    const rate = this.#limitsOf(sender)?.requestsPerSecond;
    if (!rate) return 0;
    return Math.min(waitMillisMax, this.#count(sender, rate, waitMillisMax));
  }

  /** Counts a write for the ZooKeeper session of a client without a login.
   * @returns how long the write must wait, milliseconds; null: too long, so it is given up */
  sessionDelay(host: string, bytes: number): number | null {
    const amount = 1 + Math.floor(bytes / unitBytes);
    const own = this.#sessions.take(host, sessionRates.host, amount, sessionWaitMillisMax);
    if (own > sessionWaitMillisMax) return null;
    const all = this.#sessions.take('*', sessionRates.all, amount, sessionWaitMillisMax);
    return all > sessionWaitMillisMax ? null : Math.max(own, all);
  }

  /** Checks the user's limit of watches before a watch is added to `own`, and counts `own` from now
   * on.
   * @returns the error if the limit is reached; null: the watch is allowed */
  validateWatch(sender: Sender, own: OpenWatches): ErrorInfo | null {
    const most = this.#limitsOf(sender)?.watches;
    if (!most) return null;
    const all = this.#watches.get(sender.caller.name) ?? new Set();
    let open = 0;
    for (const each of all.add(own)) {
      if (each.size === 0 && each !== own) all.delete(each);
      open += each.size;
    }
    if (!this.#watches.has(sender.caller.name)) this.#forgetUsersWithoutLimits();
    this.#watches.set(sender.caller.name, all);
    if (open < most) return null;
    const message = `this user has ${most} open watches here, which is the limit: end one`;
    return { code: 'OVERLOADED', message, expected: most };
  }

  /** Drops the counters of watches of the users who have no limits any more. */
  #forgetUsersWithoutLimits(): void {
    for (const name of this.#watches.keys()) {
      if (this.#replica.auth?.state.limits.get(name) === undefined) this.#watches.delete(name);
    }
  }

  /** Counts a request against its user's rate, unless it would have to wait more than `earlyMax`
   * milliseconds.
   * @returns how long the request would have to wait to keep the rate, milliseconds */
  #count({ caller: { name } }: Sender, rate: number, earlyMax: number): number {
    return this.#requests.take(name, { burst: rate, perSecond: rate }, 1, earlyMax);
  }

  #limitsOf(sender: Sender): Limits | undefined {
    const state = this.#replica.auth?.state;
    if (state?.tokenKey == null || state.limits.size === 0 || sender.isRoot) return undefined;
    return state.limits.get(sender.caller.name);
  }
}

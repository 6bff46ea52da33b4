/**
 * The table of all error codes. The server's APIs (gRPC, etcd, ZooKeeper) map them to their own
 * protocols, and clients decide by them whether to retry.
 *
 * A code identifies what happened; `retry` tells the caller what it may do next:
 *  - `same`: nothing was done; retry, later or on another server.
 *  - `session`: the outcome is unknown; only a repeat in the same session is safe.
 *  - `never`: the same request will fail again.
 */

/** What the caller may do after an error. */
export type Retry = 'same' | 'session' | 'never';

/** All error codes of the system. `number` stands for a code on disk and between servers, so a
 * number never changes, and is never reused for another code. */
export const errorTable = {
  /** This server is not the leader and could not forward the request. `leader` is set if known. */
  NOT_LEADER: { number: 1, retry: 'same' },
  /** This server knows no leader. */
  NO_LEADER: { number: 2, retry: 'same' },
  /** The client could not connect to any server; nothing was done. Servers never send this. */
  UNREACHABLE: { number: 36, retry: 'same' },
  /** A queue is full; nothing was done. Retry after `retryAfterMillis`. */
  OVERLOADED: { number: 3, retry: 'same' },
  /** The request was in the log, but an entry of another leader replaced it. */
  LEADER_CHANGED: { number: 4, retry: 'session' },
  /** No answer in time: the outcome is unknown. */
  TIMEOUT: { number: 5, retry: 'session' },
  /** The connection ended before the answer came: the outcome is unknown. */
  DISCONNECTED: { number: 6, retry: 'session' },
  /** The server is stopping. */
  STOPPING: { number: 7, retry: 'same' },
  /** The server has not yet applied what the caller has seen elsewhere. Another server may have
   * applied it. */
  BEHIND: { number: 32, retry: 'same' },
  /** The server has not joined a cluster yet. */
  NOT_MEMBER: { number: 8, retry: 'same' },
  /** The session does not exist (any more). Do not blindly repeat its unanswered commands. */
  SESSION_EXPIRED: { number: 9, retry: 'never' },
  /** A command of a session came before its predecessor. `expected` is the missing sequence. */
  OUT_OF_ORDER: { number: 10, retry: 'session' },
  /** A command was repeated after its client had acknowledged the reply, so the stored reply is
   * deleted. */
  REPLY_FORGOTTEN: { number: 11, retry: 'never' },
  /** A record, key, value or batch is over its limit. */
  TOO_LARGE: { number: 12, retry: 'never' },
  /** The state has reached its memory limit. Only commands that free memory are accepted. */
  STATE_FULL: { number: 31, retry: 'never' },
  /** The request itself is wrong. */
  BAD_REQUEST: { number: 13, retry: 'never' },
  /** What was asked for does not exist. */
  NOT_FOUND: { number: 14, retry: 'never' },
  /** A condition given with the request does not hold. */
  CONFLICT: { number: 15, retry: 'never' },
  /** The stream's view (a range of its records) is sealed and takes no more records. `expected` is
   * the sequence number at which the view ends. */
  SEALED: { number: 21, retry: 'never' },
  /** A newer fencing token is active (`expected`), or the lock that protects the write is lost.
   * Another client may write now. */
  FENCED: { number: 22, retry: 'never' },
  /** The requested records were trimmed from the stream. `expected` is the sequence number of the
   * first record that is kept. */
  TRIMMED: { number: 23, retry: 'never' },
  /** The revision was compacted. `expected` is the oldest revision that can be read. */
  COMPACTED: { number: 25, retry: 'never' },
  /** The revision does not exist yet. `expected` is the newest revision. A server that merely lags
   * does not return this code: it waits for the revision. */
  FUTURE_REVISION: { number: 26, retry: 'never' },
  /** A transaction would put a key twice, or put and delete it. */
  DUPLICATE_KEY: { number: 27, retry: 'never' },
  /** A transaction has too many operations. `expected` is the limit. */
  TOO_MANY_OPS: { number: 28, retry: 'never' },
  /** The lease does not exist (any more). */
  LEASE_NOT_FOUND: { number: 29, retry: 'never' },
  /** Another client holds the lock or the leadership; nothing was done. */
  LOCKED: { number: 30, retry: 'same' },
  /** Authentication is on, and the caller has not logged in, or has given a wrong password. */
  UNAUTHENTICATED: { number: 33, retry: 'never' },
  /** The caller's token is not valid (any more). The caller must log in again for a new token. */
  LOGIN_EXPIRED: { number: 34, retry: 'never' },
  /** The caller has no permission for the request. */
  PERMISSION_DENIED: { number: 35, retry: 'never' },
  /** Another membership change or leader transfer is in progress. */
  CHANGE_IN_PROGRESS: { number: 16, retry: 'same' },
  /** The membership rules do not allow the change. The message names the rule. */
  CHANGE_REFUSED: { number: 17, retry: 'never' },
  /** The two sides belong to different clusters, or use different versions. */
  WRONG_CLUSTER: { number: 18, retry: 'never' },
  /** Data on disk is damaged. The message names the file and offset. */
  DAMAGED: { number: 19, retry: 'never' },
  /** Some members run a version that does not support the request yet. The message names these
   * members. */
  UPGRADE_PENDING: { number: 24, retry: 'same' },
  /** The handler of a call between members has thrown an error, which is the `cause`. */
  HANDLER_FAILED: { number: 40, retry: 'never' },
  /** The disk is full, or an operation on it failed. */
  DISK_FAILED: { number: 20, retry: 'same' },
} as const satisfies Record<string, { readonly number: number; readonly retry: Retry }>;

/** One of the codes of `errorTable`. */
export type ErrorCode = keyof typeof errorTable;

/** The codes that mean that no server has handled a request in time, as during an election or after
 * a lost connection. @internal */
export const outageCodes: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'NOT_LEADER',
  'NO_LEADER',
  'UNREACHABLE',
  'LEADER_CHANGED',
  'TIMEOUT',
  'DISCONNECTED',
  'STOPPING',
  'BEHIND',
  'NOT_MEMBER',
]);

/** Details that help the caller to continue. Which fields are set depends on the code. */
export interface ErrorDetails {
  /** The present leader, if known. */
  readonly leader?: { readonly name: string; readonly addresses: readonly string[] };
  /** How long to wait before a retry, milliseconds. */
  readonly retryAfterMillis?: number;
  /** The value that would have been right: the next sequence of a session or stream, the end of a
   * sealed view, the newest view, the active fencing token, the first kept record or revision. */
  readonly expected?: number;
}

/** An expected error as plain data. Code without I/O, such as the state machine, returns errors in
 * this form instead of throwing. */
export interface ErrorInfo extends ErrorDetails {
  readonly code: ErrorCode;
  /** One line: what happened and what to do next. */
  readonly message: string;
}

/** An expected error as an exception, for the client library, tools and other code whose callers
 * expect errors to be thrown. */
export class QuorateError extends Error {
  override readonly name = 'QuorateError';
  readonly code: ErrorCode;
  /** Details for the caller. Not named `details`, because test runners use that name themselves. */
  declare readonly hints: ErrorDetails;

  static {
    // Node prints an error with the name of its class, which bundlers change, and with its own
    // properties, among which empty hints would be noise.
    Object.defineProperty(QuorateError, 'name', { value: 'QuorateError' });
    Object.assign(QuorateError.prototype, { hints: Object.freeze({}) });
  }

  constructor(code: ErrorCode, message: string, hints?: ErrorDetails) {
    super(message);
    this.code = code;
    if (hints !== undefined && Object.keys(hints).length > 0) this.hints = hints;
  }

  /** What the caller may do next. */
  get retry(): Retry {
    return errorTable[this.code].retry;
  }

  /** The error as plain data. @internal */
  get info(): ErrorInfo {
    return { code: this.code, message: this.message, ...this.hints };
  }

  /** Converts an error to an exception. */
  static from(error: ErrorInfo): QuorateError {
    const { code, message, ...hints } = error;
    return new QuorateError(code, message, hints);
  }
}

/** The error for a read that the server skipped, because the client could not take the response at
 * that time. @internal */
export const readNotWanted: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'the read was skipped, because its client could not take the response',
};

/** The error for an argument, a setting or a file that cannot be used. */
export function invalidInput(message: string): QuorateError {
  return new QuorateError('BAD_REQUEST', message);
}

/** Whether something that was thrown is a `QuorateError` with this code. */
export function hasCode<Code extends ErrorCode>(
  error: unknown,
  code: Code,
): error is QuorateError & { readonly code: Code } {
  return error instanceof QuorateError && error.code === code;
}

/** What `get` returns, or null if it throws. Use it only where the reason does not matter. */
export function unlessThrown<T>(get: () => T): T | null {
  try {
    return get();
  } catch {
    return null;
  }
}

/** The error for a call that an overloaded server has not begun in time. */
export const queuedTooLong: ErrorInfo = {
  code: 'OVERLOADED',
  message: 'this server is overloaded, and could not begin the call in time: nothing was done',
};

/** An error that a command-line tool has found by itself, not received from a server. Its message
 * is printed as it is, without further advice. @internal */
export class CommandError extends Error {
  override readonly name = 'CommandError';
}

/**
 * Tells the kinds of errors of an object store apart, so that `RetryingStore` knows whether a call
 * is worth repeating, and turns them into text.
 */

/**
 * - `busy`: the store has answered that it cannot serve now, or its answer is incomplete.
 * - `away`: the store cannot be reached, or is silent.
 * - `login`: the credentials are missing or not valid. They may be in the middle of a renewal.
 * - `refused`: any other error, such as a missing permission or a full disk.
 */
export type FailureKind = 'busy' | 'away' | 'login' | 'refused';

/** A reply that says success, but lacks what such a reply must contain. */
export class IncompleteReplyError extends Error {}

/** The fields of the errors of Node and of AWS's SDK. */
interface StoreError extends NodeJS.ErrnoException {
  readonly $metadata?: { readonly httpStatusCode?: number };
}

/** Codes of the network and of network file systems. `HPE_` begins the codes of broken HTTP. */
const awayCodes =
  /^(ECONN[A-Z]+|E(HOST|NET)[A-Z]+|ENOTCONN|EPIPE|ETIMEDOUT|TIMEOUT|EAI_AGAIN|ENOTFOUND|EADDRNOTAVAIL|EIO|EREMOTEIO|ESTALE|EAGAIN|EBUSY|EINTR|HPE_\w+|ERR_STREAM_PREMATURE_CLOSE)$/;

/** Errors with a status of 400 to 499 that S3's reference, or a damaged upload, lets pass again. */
const busyNames = /^(RequestTimeout|OperationAborted|BadDigest|IncompleteBody|SlowDown|Throttl)/;

const loginNames = /Token|^(InvalidAccessKeyId|SignatureDoesNotMatch|CredentialsProviderError)$/;

/** Statuses from 500 on that waiting does not change: not implemented, and no space. */
const lastingStatuses = [501, 505, 507];

/** The HTTP status of the reply that has caused an error; 0 if there was no reply. */
export function statusOf(error: unknown): number {
  return (error as StoreError).$metadata?.httpStatusCode ?? 0;
}

/** The kind of an error of an `ObjectStore`. */
export function kindOf(error: unknown): FailureKind {
  const { code = '', name } = error as StoreError;
  const status = statusOf(error);
  if (awayCodes.test(code) || name === 'TimeoutError') return 'away';
  if (loginNames.test(name) || status === 401) return 'login';
  // With a status of success, the SDK has failed to parse the reply.
  const isUnreadable = error instanceof IncompleteReplyError || (status >= 200 && status < 300);
  const isOverloaded = [408, 429].includes(status) || status >= 500;
  if (lastingStatuses.includes(status)) return 'refused';
  return isUnreadable || isOverloaded || busyNames.test(name) ? 'busy' : 'refused';
}

/** One line that says why a call to a store has failed. */
export function failureText(error: unknown): string {
  const { message, code = '' } = error as StoreError;
  // Node's error for a failed connection to several addresses has no message. The SDK adds lines
  // with hints for programmers.
  const text = message.split('\n')[0] || code;
  if (/SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/.test(code)) {
    return `${text}: name the file of the store's certificate authority in AWS_CA_BUNDLE`;
  }
  const status = statusOf(error);
  return status === 0 ? text : `${text} (HTTP status ${status})`;
}

/**
 * Status codes and errors of gRPC calls. Source: grpc.io, "Status codes", and "gRPC over HTTP2".
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { oneLine } from '../../../core/base/text/one-line.ts';
import { utf8Length } from '../../../core/base/text/utf8.ts';

/** The gRPC status codes that we use. */
export const statusCode = {
  ok: 0,
  cancelled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;

/** The names of gRPC's status codes in metrics, by number. They follow Go's gRPC, which spells
 * `Canceled` with one l. */
const statusNames: ReadonlyMap<number, string> = new Map(
  Object.entries(statusCode).map(([name, code]) => [
    code,
    name === 'cancelled' ? 'Canceled' : name.charAt(0).toUpperCase() + name.slice(1),
  ]),
);

/** The name of a status in metrics; null for success. */
export function errorName(code: number): string | null {
  return code === statusCode.ok ? null : (statusNames.get(code) ?? 'Unknown');
}

/** The status of a failed gRPC call. Some clients, such as etcd's, compare the text of
 * `message`. */
export interface GrpcError {
  readonly code: number;
  readonly message: string;
  /** Details for programs, as ASCII text. They are trailers in gRPC, and fields in JSON. */
  readonly details?: Readonly<Record<string, string>>;
  /** The Quorate error from which this gRPC error was made. */
  readonly cause?: ErrorInfo;
}

/** The exception that a handler throws to end its call with a gRPC error, before it has
 * answered. */
export class GrpcFailure extends Error {
  override readonly name = 'GrpcFailure';
  readonly error: GrpcError;

  constructor(error: GrpcError) {
    super(error.message);
    this.error = error;
  }
}

/** Does `work`, and passes the error of a GrpcFailure to `fail`. Throws all other exceptions. */
export function catchFailure(work: () => void, fail: (error: GrpcError) => void): void {
  try {
    work();
  } catch (error) {
    if (!(error instanceof GrpcFailure)) throw error;
    fail(error.error);
  }
}

/** The longest text of a gRPC error, bytes. A longer text is cut, because clients drop headers of
 * more than 8 KiB, and then get no status. */
const messageBytesMax = 2048;

/** Encodes the text of an error for the header `grpc-message`: UTF-8, with `%XX` for all but
 * printable ASCII. */
export function percentEncoded(message: string): string {
  const isShort = utf8Length(message) <= messageBytesMax;
  const text = isShort ? message : oneLine(message, messageBytesMax);
  return text.toWellFormed().replace(/[^ -$&-~]+/g, encodeURIComponent);
}

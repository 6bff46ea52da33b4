/**
 * What an error means for a write: it was certainly not done, or its outcome is unknown. All checks
 * of failed writes depend on this table.
 */

import type { ErrorCode, QuorateError } from '../../../src/core/base/errors.ts';

/** Codes after which the outcome of a write is unknown. */
const doubtful: ReadonlySet<ErrorCode> = new Set(['TIMEOUT', 'SESSION_EXPIRED', 'DISCONNECTED']);

/** Whether the write was certainly not done and never will be. All other codes guarantee that. */
export function isError({ code }: QuorateError): boolean {
  return !doubtful.has(code);
}

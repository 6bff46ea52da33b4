/**
 * Errors as replies to rejected commands. They are part of the replicated results, equal on every
 * replica.
 */

import type { ErrorCode, ErrorInfo } from '../../base/errors.js';
import { oneLine } from '../../base/text/one-line.js';
import type { ApplyMeta, Reply } from './commands.js';

/** A message may repeat a name of megabytes from its command, and the session stores it. */
export const messageCharsMax = 512;

/** Returns a reply with this error. */
export function rejectedWith({ index, term }: ApplyMeta, error: ErrorInfo): Reply {
  if (error.message.length <= messageCharsMax) return { kind: 'rejected', error, index, term };
  const message = oneLine(error.message, messageCharsMax);
  return { kind: 'rejected', error: { ...error, message }, index, term };
}

/** Returns a reply with an error of this code. */
export function rejected(meta: ApplyMeta, code: ErrorCode, message: string): Reply {
  return rejectedWith(meta, { code, message });
}

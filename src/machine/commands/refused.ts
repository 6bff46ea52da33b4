/**
 * Errors as replies to refused commands. They are part of the replicated results, equal on every
 * replica.
 */

import type { ErrorCode, ErrorInfo } from '../../base/errors.js';
import { oneLine } from '../../base/one-line.js';
import type { ApplyMeta, Reply } from './commands.js';

/** A message may repeat a name of megabytes from its command, and the session stores it. */
export const messageCharsMax = 512;

/** Returns a reply with this error. */
export function refusedWith({ index, term }: ApplyMeta, error: ErrorInfo): Reply {
  if (error.message.length <= messageCharsMax) return { kind: 'refused', error, index, term };
  const message = oneLine(error.message, messageCharsMax);
  return { kind: 'refused', error: { ...error, message }, index, term };
}

/** Returns a reply with an error of this code. */
export function refused(meta: ApplyMeta, code: ErrorCode, message: string): Reply {
  return refusedWith(meta, { code, message });
}

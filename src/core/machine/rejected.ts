/**
 * Errors as replies to rejected commands. These errors are part of the replicated results, equal on
 * every replica.
 */

import type { ErrorCode, ErrorInfo } from '../base/errors.ts';
import { oneLine } from '../base/text/one-line.ts';
import type { CoreReply } from './core-commands.ts';
import type { EntryMeta } from './entry-meta.ts';

type Rejection = Extract<CoreReply, { readonly kind: 'rejected' }>;

/** The longest error message in a reply. Without a limit, a message could quote a name of megabytes
 * from its command, and the machine might store it. */
export const messageCharsMax = 512;

/** Builds the reply that rejects a command with `error`. A long message is shortened. */
export function rejectedWith({ index, term }: EntryMeta, error: ErrorInfo): Rejection {
  if (error.message.length <= messageCharsMax) return { kind: 'rejected', error, index, term };
  const message = oneLine(error.message, messageCharsMax);
  return { kind: 'rejected', error: { ...error, message }, index, term };
}

/** Builds the reply that rejects a command with this error code and message. */
export function rejected(meta: EntryMeta, code: ErrorCode, message: string): Rejection {
  return rejectedWith(meta, { code, message });
}

/**
 * Positions in a snapshot transfer, for the sender and the receiver. A transfer has two parts:
 * first the log entries that hold stream records, in the order of the log, and then the snapshot's
 * file.
 */

import type { Index } from '../../raft/types.ts';
import type { TransferMessage } from './transfer-codec.ts';

/** A position in a snapshot transfer: everything before it has been transferred. */
export interface TransferPosition {
  /** The log index up to which the entries have been transferred. */
  readonly entriesAfter: Index;
  /** How many bytes of the snapshot's file have been transferred. */
  readonly fileOffset: number;
}

/** A message that carries a part of the snapshot. */
export type TransferPart = Extract<TransferMessage, { type: 'entries' | 'piece' }>;

/** The position of a transfer after it has taken `part`; null: the part does not begin at the given
 * position.
 * @param index the last log entry that the snapshot covers */
export function positionAfter(
  part: TransferPart,
  { entriesAfter, fileOffset }: TransferPosition,
  index: Index,
): TransferPosition | null {
  if (part.type === 'entries') {
    if (part.after !== entriesAfter || part.upTo > index) return null;
    return { entriesAfter: part.upTo, fileOffset };
  }
  const isNext = entriesAfter >= index && part.offset === fileOffset;
  return isNext ? { entriesAfter, fileOffset: part.offset + part.bytes.length } : null;
}

/** Whether a part is the end of its transfer. */
export function isLastPart(part: TransferPart): boolean {
  return part.type === 'piece' && part.bytes.length === 0;
}

/** A client's request for the next part of a backup. */
export interface BackupAsked {
  /** The client's number for this backup. */
  readonly backup: number;
  /** The position up to which the client has received the backup; null requests the first frame,
   * which describes the backup. */
  readonly after: TransferPosition | null;
  /** The connection of this request. @default it never ends */
  readonly connection?: { readonly isClosed: boolean } | undefined;
}

/**
 * Positions in a snapshot transfer, for both ends: first the entries with its records, in the order
 * of the log, then its file.
 */

import type { Index } from '../../raft/types.js';
import type { TransferMessage } from './transfer-messages.js';

/** A position: everything before it is there. */
export interface TransferPosition {
  /** The index of the last entry. */
  readonly entriesAfter: Index;
  /** The number of bytes of the file. */
  readonly fileOffset: number;
}

/** A message that carries a part of the snapshot. */
export type TransferPart = Extract<TransferMessage, { type: 'entries' | 'piece' }>;

/** The position after a part; null: the part does not begin at this one.
 * @param index the last entry of the snapshot */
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

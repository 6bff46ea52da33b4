/**
 * Positions in a snapshot transfer, for both ends: first the entries with its records, in the order
 * of the log, then its file.
 */

import type { Index } from '../../raft/types.js';
import type { SnapshotHeader } from '../log/snapshot-codec.js';
import type { TransferMessage } from './transfer-messages.js';

/** A position: everything before it is there. */
export interface TransferPlace {
  /** The index of the last entry. */
  readonly entriesAfter: Index;
  /** The number of bytes of the file. */
  readonly fileOffset: number;
}

/** The end of a transfer. */
export interface TransferGoal {
  readonly index: Index;
  readonly fileBytes: number;
}

/** The end of the transfer of a snapshot. */
export function goalOf(snapshot: { header: SnapshotHeader; fileBytes: number }): TransferGoal {
  return { index: snapshot.header.base.index, fileBytes: snapshot.fileBytes };
}

/** A message that carries a part of the snapshot. */
export type TransferPart = Extract<TransferMessage, { type: 'entries' | 'piece' }>;

/** The position after a part; null: the part does not begin at this one. */
export function placeBehind(
  part: TransferPart,
  { entriesAfter, fileOffset }: TransferPlace,
  { index, fileBytes }: TransferGoal,
): TransferPlace | null {
  if (part.type === 'entries') {
    if (part.after !== entriesAfter || part.upTo > index) return null;
    return { entriesAfter: part.upTo, fileOffset };
  }
  const end = part.offset + part.bytes.length;
  const isNext = entriesAfter >= index && part.offset === fileOffset;
  return isNext && end <= fileBytes ? { entriesAfter, fileOffset: end } : null;
}

/** Whether this position is the end. */
export function isAllThere(place: TransferPlace, { index, fileBytes }: TransferGoal): boolean {
  return place.entriesAfter >= index && place.fileOffset >= fileBytes;
}

/**
 * The messages of the channel `snapshot`. A leader tells a follower that it needs a snapshot, and
 * the follower asks one of the servers that the leader names. That sender sends first the log
 * entries with the stream records that the follower lacks, in the order of the log, then the
 * snapshot's file. Each frame contains its position, so a lost or late one is noticed. Each answer
 * reports how much is on the follower's disk.
 *
 * Layout: type u8 · body, little-endian. Entries have the same bytes as in the log (entry-codec),
 * and the file is sent as it is. Messages that no correct server sends are rejected: entries out of
 * order or range.
 */

import type { ByteWriter } from '../../base/encoding/byte-writer.ts';
import {
  added,
  type Format,
  flag,
  list,
  record,
  rest,
  type UnionOf,
  u8,
  u64,
  union,
  type ValueOf,
} from '../../base/encoding/format.ts';
import { lengthOf } from '../../base/encoding/join-bytes.ts';
import { line } from '../../base/encoding/rejection-format.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import { frameBytesMax } from '../../base/limits.ts';
import type { Entry } from '../../raft/types.ts';
import { decodeEntries, encodeEntry } from '../../storage/codecs/entry-codec.ts';
import {
  snapshotHeader as header,
  storeFormatBytesMax,
} from '../../storage/codecs/snapshot-codec.ts';
import { frameCodec } from './frame-codec.ts';

const senders = list(u8, u64, 0xff, 'senders');

const entries: Format<readonly Entry[]> = {
  write: writeEntries,
  read: (reader) => decodeEntries(rest.read(reader)),
};

/** The sender's number for one attempt to transfer a snapshot. The number is never used again. */
const transfer = u64;

const storeFormat = line(storeFormatBytesMax, 'format of the store');

const fileWish = record({ format: storeFormat, freeBytes: u64 });

/** Says that a follower takes a store's file of this format, if it fits into this much space. */
export type FileWish = ValueOf<typeof fileWish>;

const messages = {
  /** The sender offers this snapshot. The follower answers with what it already has. */
  offer: {
    code: 1,
    body: record({
      /** Set if the snapshot is the store's file, and not rows: the format of that file. */
      storeFormat: added(storeFormat),
      transfer,
      /** Identifies the snapshot's file: offers with the same id have the same bytes. */
      id: u64,
      /** The approximate length of the snapshot's file, bytes. The exact length is unknown, because
       * the file is encoded while it is sent. */
      estimatedBytes: u64,
      header,
    }),
  },
  /** All log entries that the sender has with an index above `after`, up to `upTo`. */
  entries: { code: 2, body: record({ transfer, after: u64, upTo: u64, entries }) },
  /** The bytes of the snapshot's file from `offset` on. An empty piece ends the transfer. The
   * pages of a store's file are packed (base/encoding/packed-pages.ts). */
  piece: { code: 3, body: record({ transfer, offset: u64, bytes: rest }) },
  /** The follower's acknowledgement: it has the entries up to `entriesAfter` on disk, and the first
   * `fileOffset` bytes of the snapshot's file. */
  taken: { code: 4, body: record({ transfer, entriesAfter: u64, fileOffset: u64 }) },
  /** The follower accepts nothing more of this transfer, and gives the reason in one line.
   * `isNeedless` is true if nothing has failed: the follower has the whole snapshot, or does not
   * need it. With `isDamaged`, the store's file has failed its verification. */
  declined: {
    code: 5,
    body: record({
      isDamaged: added(flag),
      transfer,
      isNeedless: flag,
      reason: line(1024, 'reason'),
    }),
  },
  /** The leader tells a follower that it needs a snapshot: the leader's log begins after this
   * entry, which the follower lacks. `senders` are the ids of the members that the follower may ask
   * for a snapshot, the best first. */
  needed: { code: 6, body: record({ index: u64, term: u64, senders }) },
  /** The follower's answer to `needed`: how much of the snapshot it has received, in bytes and in
   * percent. The follower will need the log entries after `index`; 0: no server is sending it a
   * snapshot now. */
  receiving: { code: 7, body: record({ index: u64, bytes: u64, percent: u8 }) },
  /** The leader tells the voters to keep their log entries after this index, because a follower
   * will need them; 0: no follower does. */
  keep: { code: 8, body: record({ index: u64 }) },
  /** The follower asks for a snapshot that reaches at least to this entry. Without `file`, it takes
   * only rows. */
  wanted: { code: 9, body: record({ file: added(fileWish), index: u64 }) },
  /** The sender has given up, so the follower must ask another server. */
  failed: { code: 10, body: record({}) },
};

/** A message about a snapshot transfer. */
export type TransferMessage = UnionOf<'type', typeof messages>;

/** Selects the transfer messages that have one of the given types. */
export type MessageOf<Type extends TransferMessage['type']> = Extract<
  TransferMessage,
  { type: Type }
>;

const message = union<TransferMessage, 'type'>('type', messages, 'a snapshot transfer');

const codec = frameCodec(message, 'a snapshot transfer', frameBytesMax);

/** Writes a message. @throws WireError when it does not fit a frame. */
export const encodeTransfer: (message: TransferMessage) => Uint8Array = codec.encode;

/**
 * Reads a message. Entries and pieces are views of `bytes`, which must not change afterwards.
 * @throws WireError when the bytes are not one whole message that a correct peer could send.
 */
export function decodeTransfer(bytes: Uint8Array): TransferMessage {
  const value = codec.decode(bytes);
  if (value.type === 'entries') checkEntries(value);
  return value;
}

function writeEntries(into: ByteWriter, entries: readonly Entry[]): void {
  const encoded = entries.map((entry) => encodeEntry(entry));
  into.ensure(lengthOf(encoded));
  for (const bytes of encoded) into.raw(bytes);
}

function checkEntries({ after, upTo, entries }: MessageOf<'entries'>) {
  let last = after;
  let lastTerm = 0;
  for (const { index, term } of entries) {
    if (index <= last || term < lastTerm) {
      throw new WireError(`entry ${index} of term ${term} behind ${last} of term ${lastTerm}`);
    }
    last = index;
    lastTerm = term;
  }
  if (last > upTo || after >= upTo) throw new WireError(`entries up to ${last}, not ${upTo}`);
}

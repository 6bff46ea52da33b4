/**
 * Encodes the channel `snapshot`: type u8 · transfer u64 · body, little-endian. Entries have the
 * same bytes as in the log (entry-codec), and the file is sent as it is. Messages that no correct
 * server sends are rejected: entries out of order or range.
 */

import type { ByteWriter } from '../../base/encoding/byte-writer.js';
import {
  type Format,
  flag,
  list,
  record,
  rest,
  u8,
  u64,
  union,
} from '../../base/encoding/format.js';
import { lengthOf } from '../../base/encoding/join-bytes.js';
import { line } from '../../base/encoding/rejection-format.js';
import { WireError } from '../../base/encoding/wire-error.js';
import { frameBytesMax } from '../../base/limits.js';
import type { Entry } from '../../raft/types.js';
import { decodeEntries, encodeEntry } from '../../storage/codecs/entry-codec.js';
import { snapshotHeader as header } from '../../storage/codecs/snapshot-codec.js';
import { frameCodec } from './frame-codec.js';
import type { TransferMessage } from './transfer-messages.js';

const reason = line(1024, 'reason');

const senders = list(u8, u64, 0xff, 'senders');

const entries: Format<readonly Entry[]> = {
  write: writeEntries,
  read: (reader) => decodeEntries(rest.read(reader)),
};

const message = union<TransferMessage, 'type'>(
  'type',
  {
    offer: { code: 1, body: record({ transfer: u64, id: u64, estimatedBytes: u64, header }) },
    entries: { code: 2, body: record({ transfer: u64, after: u64, upTo: u64, entries }) },
    piece: { code: 3, body: record({ transfer: u64, offset: u64, bytes: rest }) },
    taken: { code: 4, body: record({ transfer: u64, entriesAfter: u64, fileOffset: u64 }) },
    declined: { code: 5, body: record({ transfer: u64, isNeedless: flag, reason }) },
    needed: { code: 6, body: record({ index: u64, term: u64, senders }) },
    receiving: { code: 7, body: record({ index: u64, bytes: u64, percent: u8 }) },
    keep: { code: 8, body: record({ index: u64 }) },
    wanted: { code: 9, body: record({ index: u64 }) },
    failed: { code: 10, body: record({}) },
  },
  'a snapshot transfer',
);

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

function checkEntries({ after, upTo, entries }: Extract<TransferMessage, { type: 'entries' }>) {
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

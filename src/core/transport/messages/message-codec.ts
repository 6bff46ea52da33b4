/**
 * Encodes Raft's messages: type u8 · from u64 · to u64 · term u64 · body, little-endian. An append
 * carries its entries with the same bytes as in the log (entry-codec). So sending costs a header
 * and copies of the short ones, and received entries go to disk unchanged. Messages that no correct
 * leader sends are rejected: entries with gaps, terms that fall or exceed the message's.
 */

import { copiedLengthOf, type Payload } from '../../base/encoding/byte-parts.ts';
import type { ByteReader } from '../../base/encoding/byte-reader.ts';
import type { ByteWriter } from '../../base/encoding/byte-writer.ts';
import { flag, record, u64, union } from '../../base/encoding/format.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import { frameBytesMax } from '../../base/limits.ts';
import type { Append, Message } from '../../raft/messages.ts';
import type { Entry } from '../../raft/types.ts';
import { decodeEntries, encodeEntry, entryHeaderBytes } from '../../storage/codecs/entry-codec.ts';
import { frameCodec } from './frame-codec.ts';

/** Most entries in one append: what a leader may send and a follower will decode at once. */
export const appendEntriesMax = 16_384;

const appendCode = 3;

/** Length of the header of every Raft message, bytes: type, from, to and term. An append adds
 * sequence, prevIndex, prevTerm, commit and the number of entries. */
const headBytes = 25;
const appendHeadBytes = headBytes + 36;

const head = { from: u64, to: u64, term: u64 };
const appendHead = record({ ...head, sequence: u64, prevIndex: u64, prevTerm: u64, commit: u64 });

const message = union<Message, 'type'>(
  'type',
  {
    voteRequest: {
      code: 1,
      body: record({ ...head, preVote: flag, transfer: flag, lastIndex: u64, lastTerm: u64 }),
    },
    voteReply: { code: 2, body: record({ ...head, preVote: flag, granted: flag }) },
    append: { code: appendCode, body: { write: writeAppend, read: readAppend } },
    appendReply: {
      code: 4,
      body: record({
        ...head,
        ok: flag,
        hasListeners: flag,
        sequence: u64,
        index: u64,
        hintIndex: u64,
        hintTerm: u64,
      }),
    },
    heartbeat: { code: 5, body: record({ ...head, commit: u64, round: u64, isIdle: flag }) },
    heartbeatReply: { code: 6, body: record({ ...head, round: u64, lastIndex: u64 }) },
    readRequest: { code: 7, body: record({ ...head, ref: u64 }) },
    readReply: { code: 8, body: record({ ...head, ok: flag, ref: u64, index: u64 }) },
    timeoutNow: { code: 9, body: record(head) },
    commitNotice: { code: 10, body: record({ ...head, index: u64 }) },
  },
  'a message',
);

const codec = frameCodec(message, 'a message', frameBytesMax);

/**
 * Writes a message, and encodes its entries if they are not encoded yet.
 * @throws WireError when it does not fit a frame or a number is no safe integer.
 */
export function encodeMessage(value: Message): Payload {
  return codec.payloadOf(value, value.type === 'append' ? copiedBytes(value.entries) : 0);
}

/**
 * Reads a message. Entries of an append have views of `bytes`, which must not change afterwards.
 * @throws WireError when the bytes are not one whole message that a correct peer could send.
 */
export const decodeMessage = codec.decode;

/** The encoded length of an append with these entries, without the long entries, bytes.
 * @throws WireError if the whole append exceeds a frame */
function copiedBytes(entries: readonly Entry[]): number {
  const count = entries.length;
  if (count > appendEntriesMax) throw new WireError(`an append of ${count} entries`);
  let size = appendHeadBytes;
  let copied = appendHeadBytes;
  for (let i = 0; i < count; i++) {
    const encoded = encodeEntry(entries[i] as Entry);
    size += encoded.length;
    copied += copiedLengthOf(encoded);
  }
  if (size <= frameBytesMax) return copied;
  throw new WireError(`an append of ${size} bytes, more than ${frameBytesMax}`);
}

function writeAppend(into: ByteWriter, append: Omit<Append, 'type'>): void {
  const { entries } = append;
  appendHead.write(into, append);
  into.u32(entries.length);
  for (let i = 0; i < entries.length; i++) into.raw(encodeEntry(entries[i] as Entry));
}

function readAppend(reader: ByteReader): Omit<Append, 'type'> {
  const { from, to, term, sequence, prevIndex, prevTerm, commit } = appendHead.read(reader);
  const count = reader.u32();
  checkEntryCount(reader, count);
  const entries = decodeEntries(reader.takeAll(), appendHeadBytes);
  let lastTerm = prevTerm;
  for (let i = 0; i < count; i++) {
    const entry = entries[i] as Entry;
    if (entry.index !== prevIndex + 1 + i) throw new WireError('an append with a gap');
    if (entry.term < lastTerm || entry.term > term) {
      throw new WireError(`an entry of term ${entry.term} after ${lastTerm} in term ${term}`);
    }
    lastTerm = entry.term;
  }
  return { from, to, term, sequence, prevIndex, prevTerm, commit, entries };
}

/** Checks the number of entries by their lengths, before any of them is decoded. */
function checkEntryCount(reader: ByteReader, count: number): void {
  if (count > appendEntriesMax || count * entryHeaderBytes > reader.remaining) {
    throw new WireError(`an append of ${count} entries in ${reader.remaining} bytes`);
  }
  for (let i = 0; i < count; i++) {
    const payloadBytes = reader.u32();
    reader.skip(entryHeaderBytes - 4 + payloadBytes);
  }
  reader.expectEnd('an append');
}

/**
 * Encodes log entries, alike on the wire and on disk, so that an entry is encoded only once.
 * Layout, little-endian: payload length u32 · kind u8 · index u64 · term u64 · timeMillis u64 ·
 * payload (the command; for a configuration its JSON; for a no-op nothing). New entries are encoded
 * one after the other into shared buffers (slabs), and decoded ones are views of their frame. So a
 * run of entries is contiguous in memory, and can be written without a copy.
 */

import { ByteReader } from '../../base/encoding/byte-reader.ts';
import { ByteWriter } from '../../base/encoding/byte-writer.ts';
import { WireError } from '../../base/encoding/wire-error.ts';
import { commandBytesMax } from '../../base/limits.ts';
import { utf8Bytes } from '../../base/text/utf8.ts';
import type { Entry, EntryKind } from '../../raft/types.ts';
import { configurationFromJson, configurationToJson } from './configuration-codec.ts';

/** Bytes before an entry's payload. */
export const entryHeaderBytes = 29;

/** The kinds of entry, by their code byte. Zero is not a kind, so that unwritten space is never
 * read as an entry. */
const kinds: readonly (EntryKind | null)[] = [null, 'noop', 'command', 'configuration'];

const noBytes = new Uint8Array(0);

/** The size of the buffer (slab) that new entries share, bytes. An allocation per entry would cost
 * more than the encoding. */
const slabBytes = 64 * 1024;
const shared = new ByteWriter(slabBytes);
/** An entry of at least this many bytes gets its own buffer. A large entry often does not fit into
 * the rest of the shared buffer, and that wasted rest would stay in memory as long as the newest
 * entries do. */
const aloneBytesMin = slabBytes / 8;

/**
 * Encodes an entry, and caches the bytes in `entry.encoded`. `entry.data` becomes a view of these
 * bytes. Otherwise the network frame that the command came in would stay in memory as long as the
 * entry.
 * @throws WireError when the payload is over `commandBytesMax` or a number is no safe integer.
 */
export function encodeEntry(entry: Entry): Uint8Array {
  if (entry.encoded !== null) return entry.encoded;
  const payload =
    entry.configuration === null ? entry.data : utf8Bytes(configurationToJson(entry.configuration));
  if (payload.length > commandBytesMax) {
    throw new WireError(`an entry of ${payload.length} bytes, more than ${commandBytesMax}`);
  }
  const count = entryHeaderBytes + payload.length;
  const writer = count >= aloneBytesMin ? new ByteWriter(count) : shared;
  // If the previous call threw half-way, its bytes would otherwise precede this entry.
  writer.discard();
  writer.ensure(count);
  writer.u32(payload.length);
  writer.u8(kinds.indexOf(entry.kind));
  writer.u64(entry.index);
  writer.u64(entry.term);
  writer.u64(entry.timeMillis);
  writer.raw(payload);
  entry.encoded = writer.finish();
  if (entry.kind === 'command') entry.data = entry.encoded.subarray(entryHeaderBytes);
  return entry.encoded;
}

/** Encodes the entries that are not encoded yet, and caches the bytes in each entry. Small entries
 * end up next to each other in memory. */
export function encodeEntries(entries: readonly Entry[]): void {
  for (const entry of entries) encodeEntry(entry);
}

/**
 * All entries in bytes start … end−1. Their `data` and `encoded` are views of `bytes`, which must
 * not change afterwards.
 * @throws WireError when the bytes are not whole, well-formed entries.
 */
export function decodeEntries(bytes: Uint8Array, start = 0, end: number = bytes.length): Entry[] {
  // A view of a Buffer would be a Buffer, which is slower to make and to read.
  const plain = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
  const reader = new ByteReader(plain, start, end);
  const entries: Entry[] = [];
  while (reader.remaining > 0) entries.push(readEntry(reader, plain));
  return entries;
}

function readEntry(reader: ByteReader, bytes: Uint8Array): Entry {
  const at = reader.position;
  const length = reader.u32();
  if (length > commandBytesMax)
    throw new WireError(`an entry at byte ${at} claims ${length} bytes`);
  const kind = kinds[reader.u8()] ?? null;
  if (kind === null) throw new WireError(`an entry of unknown kind at byte ${at}`);
  if (kind === 'noop' && length > 0) throw new WireError('a no-op with a payload');
  const [index, term, timeMillis] = [reader.u64(), reader.u64(), reader.u64()];
  const payload = reader.raw(length);
  return {
    index,
    term,
    kind,
    timeMillis,
    data: kind === 'command' ? payload : noBytes,
    configuration: kind === 'configuration' ? configurationFromJson(payload) : null,
    encoded: bytes.subarray(at, reader.position),
  };
}

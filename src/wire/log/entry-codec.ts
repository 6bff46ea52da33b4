/**
 * Encodes log entries, alike on the wire and on disk, so that an entry is encoded only once.
 * Layout, little-endian: payload length u32 · kind u8 · index u64 · term u64 · timeMillis u64 ·
 * payload (the command; for a configuration its JSON; for a no-op nothing). New entries are encoded
 * one after the other into shared slabs, and decoded ones are views of their frame. So a run of
 * entries is contiguous in memory, and can be written without a copy.
 */

import { commandBytesMax } from '../../base/limits.js';
import { decodeUtf8, utf8Bytes } from '../../base/utf8.js';
import { WireError } from '../../encoding/wire-error.js';
import type { Entry, EntryKind } from '../../raft/types.js';
import { configurationFromJson, configurationToJson } from './configuration-codec.js';

/** Bytes before an entry's payload. */
export const entryHeaderBytes = 29;

/** Zero is no kind, so that unwritten space is never read as an entry. */
const kindCode: Readonly<Record<EntryKind, number>> = { noop: 1, command: 2, configuration: 3 };
const kinds: readonly (EntryKind | null)[] = [null, 'noop', 'command', 'configuration'];

const two32 = 0x1_0000_0000;
const highMax = 0x1f_ffff;
const noBytes = new Uint8Array(0);

/** The slab for new entries. An allocation per entry would cost more than the encoding. */
const slabBytes = 64 * 1024;
let slabView = new DataView(new ArrayBuffer(slabBytes));
let slabUsed = 0;

/** From this length on, an entry has its own buffer: the rest of a slab that it does not fit would
 * be wasted, and the newest entries stay in memory for long. */
const aloneBytesMin = slabBytes / 8;

/**
 * The entry's bytes, also kept in `entry.encoded`. Its `data` becomes a view of them. Otherwise the
 * frame that it came in would stay in memory as long as the entry.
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
  if (count >= aloneBytesMin) {
    const alone = new Uint8Array(count);
    return writeEntry(entry, payload, new DataView(alone.buffer), 0);
  }
  if (slabUsed + count > slabBytes) renewSlab();
  const encoded = writeEntry(entry, payload, slabView, slabUsed);
  slabUsed += count;
  return encoded;
}

function writeEntry(entry: Entry, payload: Uint8Array, view: DataView, at: number): Uint8Array {
  view.setUint32(at, payload.length, true);
  view.setUint8(at + 4, kindCode[entry.kind]);
  setCounter(view, at + 5, entry.index);
  setCounter(view, at + 13, entry.term);
  setCounter(view, at + 21, entry.timeMillis);
  const encoded = new Uint8Array(view.buffer, at, entryHeaderBytes + payload.length);
  encoded.set(payload, entryHeaderBytes);
  entry.encoded = encoded;
  if (entry.kind === 'command') {
    entry.data = new Uint8Array(view.buffer, at + entryHeaderBytes, payload.length);
  }
  return encoded;
}

/** Encodes the entries that are not encoded yet; a run of them is contiguous in memory. */
export function encodeEntries(entries: readonly Entry[]): void {
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i] as Entry;
    if (entry.encoded === null) encodeEntry(entry);
  }
}

/**
 * All entries in bytes start … end−1. Their `data` and `encoded` are views of `bytes`, which must
 * not change afterwards.
 * @throws WireError when the bytes are not whole, well-formed entries.
 */
export function decodeEntries(bytes: Uint8Array, start = 0, end: number = bytes.length): Entry[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const entries: Entry[] = [];
  let at = start;
  while (at < end) {
    const entry = decodeEntryAt(bytes, view, at, end);
    entries.push(entry);
    at += (entry.encoded as Uint8Array).length;
  }
  return entries;
}

/** The length of the payload of the entry at `at`. @throws WireError when it passes `end`. */
function payloadBytesAt(view: DataView, at: number, end: number): number {
  if (end - at < entryHeaderBytes) throw new WireError(`an entry is cut at byte ${at}`);
  const payloadBytes = view.getUint32(at, true);
  if (payloadBytes > commandBytesMax || payloadBytes > end - at - entryHeaderBytes) {
    throw new WireError(`an entry at byte ${at} claims ${payloadBytes} bytes`);
  }
  return payloadBytes;
}

function decodeEntryAt(bytes: Uint8Array, view: DataView, at: number, end: number): Entry {
  const payloadBytes = payloadBytesAt(view, at, end);
  const kind = kinds[view.getUint8(at + 4)] ?? null;
  if (kind === null) throw new WireError(`an entry of unknown kind at byte ${at}`);
  if (kind === 'noop' && payloadBytes > 0) throw new WireError('a no-op with a payload');
  // From the buffer: a Buffer's `subarray` is a Buffer, which is slower to make and to read.
  const from = bytes.byteOffset + at;
  const dataAt = from + entryHeaderBytes;
  return {
    index: getCounter(view, at + 5),
    term: getCounter(view, at + 13),
    kind,
    timeMillis: getCounter(view, at + 21),
    data: kind === 'command' ? new Uint8Array(bytes.buffer, dataAt, payloadBytes) : noBytes,
    configuration:
      kind === 'configuration'
        ? decodeConfiguration(bytes, at + entryHeaderBytes, payloadBytes)
        : null,
    encoded: new Uint8Array(bytes.buffer, from, entryHeaderBytes + payloadBytes),
  };
}

function decodeConfiguration(bytes: Uint8Array, at: number, count: number) {
  const json = decodeUtf8(bytes, at, at + count);
  if (json === null) throw new WireError('a configuration that is not well-formed UTF-8');
  return configurationFromJson(json);
}

/** The rest of the old slab is not used: less than an eighth of it. */
function renewSlab(): void {
  slabView = new DataView(new ArrayBuffer(slabBytes));
  slabUsed = 0;
}

function setCounter(view: DataView, at: number, value: number): void {
  if (!(Number.isSafeInteger(value) && value >= 0)) {
    throw new WireError(`${value} is not a whole number in 0 … 2^53 - 1`);
  }
  view.setUint32(at, value % two32, true);
  view.setUint32(at + 4, Math.floor(value / two32), true);
}

function getCounter(view: DataView, at: number): number {
  const high = view.getUint32(at + 4, true);
  if (high > highMax) throw new WireError(`a number at byte ${at} is above 2^53 - 1`);
  return high * two32 + view.getUint32(at, true);
}

/**
 * Steps through encoded entries without creating objects. Recovery, and reads in the middle of a
 * batch, need only index, term and kind, and where the next entry begins. Each step checks the
 * bounds, but not the payload.
 */
export class EntryCursor {
  readonly #view: DataView;
  readonly #end: number;
  /** Offset of the entry under the cursor, bytes. */
  start: number;
  /** Offset after the entry under the cursor; equals `start` before the first `next`. */
  end: number;

  /** @param bytes holds whole entries in start … end−1. */
  constructor(bytes: Uint8Array, start: number, end: number) {
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#end = end;
    this.start = start;
    this.end = start;
  }

  /**
   * Steps to the next entry. @returns false at the end.
   * @throws WireError when the bytes are cut within an entry.
   */
  next(): boolean {
    const at = this.end;
    if (at >= this.#end) return false;
    this.end = at + entryHeaderBytes + payloadBytesAt(this.#view, at, this.#end);
    this.start = at;
    return true;
  }

  get isConfiguration(): boolean {
    return this.#view.getUint8(this.start + 4) === kindCode.configuration;
  }

  get index(): number {
    return this.#counterAt(this.start + 5);
  }

  get term(): number {
    return this.#counterAt(this.start + 13);
  }

  #counterAt(at: number): number {
    return this.#view.getUint32(at + 4, true) * two32 + this.#view.getUint32(at, true);
  }
}

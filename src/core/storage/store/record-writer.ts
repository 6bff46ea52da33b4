/**
 * Changes records in one transaction, and keeps their links and the totals right
 * (record-cursor.ts). It verifies each record that it builds on, so it never hides damage.
 */

import type { LmdbFile, RawWriter } from './lmdb-file.ts';
import {
  checksumOf,
  headerBytes,
  keyHash,
  payloadBytesMax,
  pieceBytes,
  pieceKey,
  RecordCursor,
  recordKind,
  totalsKey,
} from './record-cursor.ts';
import { addTo, encodeTotals, readTotals, type Totals } from './record-totals.ts';

/** Called for each changed record, with the changes in the count of records and in the sum of their
 * checksums. `value` is null if the record was removed. */
export type OnChange = (key: string, value: Uint8Array | null, count: number, sum: number) => void;

type RecordFields = Pick<RecordCursor, 'checksum' | 'kind' | 'payload'>;

/** The space between a record that was just added and the next record of the ring. */
interface Gap {
  /** The key of the added record, and the hash of that key. */
  readonly key: string;
  readonly hash: number;
  /** The key of the next record; that of the totals if the added record is the last. */
  readonly next: string;
  /** Whether the next record links to the added record yet. */
  isLinked: boolean;
}

const encoded = new Uint8Array(headerBytes + payloadBytesMax);
const header = new DataView(encoded.buffer);

/** Writes the totals of an empty store into a new file. */
export function initializeRecords(file: LmdbFile): void {
  file.transact('sync', (raw) => {
    const payload = encodeTotals({ count: 0, sum: 0, nextNode: 0, transaction: raw.number });
    const [hash, kind] = [keyHash(totalsKey), recordKind.value];
    const checksum = checksumOf(hash, kind, payload);
    raw.put(totalsKey, encodeRecord({ checksum, kind, payload }, hash));
  });
}

/** Runs `change` in a transaction, which is committed unless it throws. */
export function changeRecords(
  file: LmdbFile,
  durability: 'sync' | 'no-sync',
  change: (records: RecordWriter) => void,
): void {
  file.transact(durability, (raw) => {
    const records = new RecordWriter(raw);
    change(records);
    records.onChange = null;
    records.put(totalsKey, encodeTotals({ ...records.totals, transaction: raw.number }));
  });
}

/** The records in a write transaction. */
export class RecordWriter {
  readonly totals: Totals;
  onChange: OnChange | null = null;
  readonly #raw: RawWriter;
  readonly #cursor: RecordCursor;
  /** The gap after the record that the previous change has added; null: it has added none. A series
   * of records in one gap costs one write for each record, and no search. */
  #gap: Gap | null = null;

  constructor(raw: RawWriter) {
    this.#raw = raw;
    this.#cursor = new RecordCursor(raw.cursor);
    this.totals = readTotals(this.cursor, raw.number - 1);
  }

  /** The transaction's cursor, which every change moves. Get the cursor again after each change:
   * this getter also writes the link that a series of new records has put off, and reads without
   * that link would report damage. */
  get cursor(): RecordCursor {
    const [gap, cursor] = [this.#gap, this.#cursor];
    this.#gap = null;
    if (gap === null || gap.isLinked) return cursor;
    if (!cursor.seek(gap.next)) throw cursor.raw.file.damage('a record is lost');
    this.#raw.put(gap.next, encodeRecord(cursor, gap.hash));
    return cursor;
  }

  /** Adds or replaces a record. */
  put(key: string, value: Uint8Array): void {
    const gap = this.#gap;
    if (gap !== null && key > gap.key && (gap.next === totalsKey || key < gap.next)) {
      this.#add(key, value, gap.hash, gap.next);
      return;
    }
    const { cursor } = this;
    if (cursor.seek(key)) {
      this.#removePieces(key, cursor.longValueBytes);
      const record = this.#recordOf(key, keyHash(key), value);
      this.#raw.put(key, encodeRecord(record, cursor.link));
      this.#changed(key, value, 0, record.checksum - cursor.checksum);
      return;
    }
    const added = this.#add(key, value, cursor.link, cursor.key);
    // The cursor has the next record now. For a single new record, putting off the link would cost
    // one more search.
    this.#raw.put(cursor.key, encodeRecord(cursor, added.hash));
    added.isLinked = true;
  }

  /** Removes a record, if it exists. */
  remove(key: string): void {
    const [raw, cursor] = [this.#raw, this.cursor];
    if (!cursor.seek(key)) return;
    const { checksum, link, longValueBytes } = cursor;
    cursor.next();
    raw.put(cursor.key, encodeRecord(cursor, link));
    raw.remove(key);
    this.#removePieces(key, longValueBytes);
    this.#changed(key, null, -1, -checksum);
  }

  /** Adds a record, but does not link the next record to it.
   * @param link the hash of the key of the record before it
   * @param next the key of the record after it */
  #add(key: string, value: Uint8Array, link: number, next: string): Gap {
    const hash = keyHash(key);
    const record = this.#recordOf(key, hash, value);
    if (next === totalsKey) this.#raw.append(key, encodeRecord(record, link));
    else this.#raw.put(key, encodeRecord(record, link));
    this.#changed(key, value, 1, record.checksum);
    this.#gap = { key, hash, next, isLinked: false };
    return this.#gap;
  }

  /** Builds the record for a value. A value that is too long for a record is written in pieces
   * here. */
  #recordOf(key: string, hash: number, value: Uint8Array): RecordFields {
    const kind = value.length > payloadBytesMax ? recordKind.longValue : recordKind.value;
    let payload = value;
    if (kind === recordKind.longValue) {
      for (let offset = 0; offset < value.length; offset += pieceBytes) {
        this.#raw.put(pieceKey(key, offset), value.subarray(offset, offset + pieceBytes));
      }
      payload = new Uint8Array(Int32Array.of(checksumOf(hash, kind, value), value.length).buffer);
    }
    return { checksum: checksumOf(hash, kind, payload), kind, payload };
  }

  #removePieces(key: string, longValueBytes: number): void {
    for (let offset = 0; offset < longValueBytes; offset += pieceBytes) {
      this.#raw.remove(pieceKey(key, offset));
    }
  }

  #changed(key: string, value: Uint8Array | null, count: number, sum: number): void {
    addTo(this.totals, count, sum);
    this.onChange?.(key, value, count, sum);
  }
}

/** Encodes a record's header and payload into a shared buffer. The result is valid until the next
 * call. */
function encodeRecord(record: RecordFields, link: number): Uint8Array {
  header.setInt32(0, record.checksum, true);
  header.setInt32(4, link, true);
  header.setUint8(8, record.kind);
  encoded.set(record.payload, headerBytes);
  return encoded.subarray(0, headerBytes + record.payload.length);
}

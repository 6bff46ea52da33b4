/**
 * The rows of a state into which etcd's keys are loaded. They go to a temporary store, so that the
 * data need not fit into memory.
 *
 * The history and the long values only grow at their ends. Their rows are written in small batches,
 * while the import goes on. The rows of the indexes arrive in no order, so each batch of them
 * rewrites most pages of their tables. They stay in memory for as long as they fit.
 *
 * Invariant: until `finish`, these tables are read only by key. All other tables are plain rows.
 */

import { randomInt } from 'node:crypto';
import { assert } from '../../../core/base/assert.ts';
import type { Scan, Store, StoreView } from '../../../core/base/store.ts';
import { byteAt } from '../../../core/base/text/byte-text.ts';
import { mebibyte } from '../../../core/base/text/units.ts';
import { Rows } from '../../../service/state/rows/rows.ts';
import { table } from '../../../service/state/rows/tables.ts';
import { writeImported } from '../../../service/tools/import-rows.ts';
import { RowBuffer } from './row-buffer.ts';

/** The usual size of one write to the store, bytes. The import waits for the last write, during
 * which it has nothing else to do, so the writes are small. */
const batchBytesMax = 4 * mebibyte;

/** The size of the filter of keys, bits. Up to three million rows, it saves nine of ten searches
 * for a new key. */
const filterBits = 2 ** 25;

/** The memory for the rows of the indexes, bytes: enough for 500,000 keys with short values, but
 * only a small share of a small container. */
function usualMemoryBytes(): number {
  return Math.min(64 * mebibyte, (process.constrainedMemory() || Number.POSITIVE_INFINITY) / 32);
}

/** The rows of an import of keys. The importer calls `drain` if `isFull`, and `finish` after the
 * last change of a key. */
export class BulkRows extends Rows {
  readonly #store: Store | undefined;
  readonly #memoryBytes: number;
  readonly #batchBytes: number;
  readonly #index = new RowBuffer();
  /** The rows of the serial tables: those that are collected, and those that are being written. */
  #serial = new RowBuffer();
  #sent = new RowBuffer();
  /** A Bloom filter with one bit for each row that has ever been in a buffer. */
  readonly #filter = new Int32Array(filterBits / 32);
  /** The seed is random, so that nobody can choose keys whose hashes are equal. */
  readonly #seed = randomInt(2 ** 30);
  #writing: Promise<void> = Promise.resolve();
  #isLoading: boolean;

  /** @param store an empty store @default the rows stay in memory
   * @param memoryBytes the memory that the rows of the indexes may take before they are written */
  constructor(store?: Store, memoryBytes = usualMemoryBytes()) {
    super(store);
    this.#store = store;
    this.#memoryBytes = memoryBytes;
    this.#batchBytes = Math.min(batchBytesMax, memoryBytes);
    this.#isLoading = store !== undefined;
  }

  /** Whether rows must be written before the next change. */
  get isFull(): boolean {
    return this.#serial.heldBytes >= this.#batchBytes || this.#index.heldBytes >= this.#memoryBytes;
  }

  override get(key: string): Uint8Array | null {
    const buffer = this.#bufferOf(key);
    if (buffer === null) return super.get(key);
    const hash = this.#hashOf(key);
    if (((this.#filter[hash >>> 12] as number) & (1 << (hash >>> 7))) === 0) return null;
    let value = buffer.get(key, hash);
    if (value === undefined) value = this.#sent.get(key, hash);
    return value === undefined ? super.get(key) : value;
  }

  override scan(...scan: Scan): void {
    assert(this.#bufferOf(scan[0].from) === null, 'the keys are not scanned while they are loaded');
    super.scan(...scan);
  }

  override view(): StoreView {
    assert(!this.#isLoading, 'no view is taken while the keys are loaded');
    return super.view();
  }

  override put(key: string, value: Uint8Array): void {
    if (!this.#buffered(key, value)) super.put(key, value);
  }

  override putLong(key: string, value: Uint8Array): void {
    if (!this.#buffered(key, value)) super.putLong(key, value);
  }

  override putShared(key: string, value: Uint8Array): void {
    if (!this.#buffered(key, value)) super.putShared(key, value);
  }

  override delete(key: string): void {
    if (!this.#buffered(key, null)) super.delete(key);
  }

  /** Begins to write the full buffers. @throws QuorateError when the disk has failed */
  async drain(): Promise<void> {
    if (this.#serial.heldBytes >= this.#batchBytes) await this.#writeSerial();
    if (this.#index.heldBytes >= this.#memoryBytes) await this.#writeIndex();
  }

  /** Writes all buffers. Afterwards these are plain rows. @throws QuorateError as `drain` does */
  async finish(): Promise<void> {
    if (!this.#isLoading) return;
    await this.#writeSerial();
    await this.#writeIndex();
    this.#isLoading = false;
  }

  async #writeSerial(): Promise<void> {
    await this.#writing;
    this.#sent.clear();
    [this.#serial, this.#sent] = [this.#sent, this.#serial];
    await this.#send(this.#sent, Number.POSITIVE_INFINITY);
  }

  async #writeIndex(): Promise<void> {
    await this.#send(this.#index, this.#batchBytes);
    await this.#writing;
    this.#index.clear();
  }

  /** Passes the rows of a buffer to the store, and does not wait for the last write. */
  async #send(buffer: RowBuffer, batchBytes: number): Promise<void> {
    for (const batch of buffer.batches(batchBytes)) {
      await this.#writing;
      this.#writing = writeImported(this.#store as Store, batch);
      // Whoever waits next gets the error. Until then it must not count as unhandled.
      this.#writing.catch(() => undefined);
    }
  }

  /** Copies a change into the buffer of its table. @returns false if the table has none */
  #buffered(key: string, value: Uint8Array | null): boolean {
    const buffer = this.#bufferOf(key);
    if (buffer === null) return false;
    const hash = this.#hashOf(key);
    this.#filter[hash >>> 12] = (this.#filter[hash >>> 12] as number) | (1 << (hash >>> 7));
    buffer.set(key, hash, value);
    return true;
  }

  #bufferOf(key: string): RowBuffer | null {
    if (!this.#isLoading) return null;
    switch (key[0]) {
      case table.keys:
      case table.leaseKeys:
        return this.#index;
      case table.values:
      case table.history:
      case table.historyIndex:
        return this.#serial;
      default:
        return null;
    }
  }

  /** FNV-1a, and then a step that mixes its upper bits into the lower ones. */
  #hashOf(key: string): number {
    let hash = this.#seed;
    for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ byteAt(key, at), 0x0100_0193);
    hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b);
    return hash ^ (hash >>> 13);
  }
}

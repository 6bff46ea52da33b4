/**
 * A checkpoint: the state of a machine between two entries, as one batch of its store. The batch
 * has the changed rows, the parts of the state that live on the heap, and a header.
 *
 *   C number   a chunk of the heap parts' rows (machine/row-chunks.ts)
 *   D          a digest of these chunks, so that a missing or an old one is noticed
 *   H          cluster, last entry, time and version (storage/codecs/snapshot-codec.ts)
 *
 * Invariant: a store with a header holds exactly the state at that entry.
 */

import { compareBytes } from '../../base/byte-order.ts';
import type { ReadableStore } from '../../base/store.ts';
import { type RowChanges, type RowReader, StoreDamageError } from '../../base/store.ts';
import { numberKey, rowsIn, withPrefix } from '../../base/store-keys.ts';
import { decodeUtf8, utf8Bytes } from '../../base/text/utf8.ts';
import { RowChunks } from '../../machine/row-chunks.ts';
import { StateDigest } from '../../machine/state-digest.ts';
import type { MachineFactory, RowBatch, StateMachine } from '../../machine/state-machine.ts';
import {
  decodeSnapshotHeader,
  encodeSnapshotHeader,
  type SnapshotHeader,
} from '../../storage/codecs/snapshot-codec.ts';

const chunkPrefix = 'C';
const digestKey = 'D';
const headerKey = 'H';

/** A checkpoint that is not written yet. The state machine may apply further entries meanwhile. */
export class Checkpoint {
  readonly header: SnapshotHeader;
  /** The bytes encoded so far of those parts of the state that live on the heap. */
  heapBytes = 0;
  readonly #store: RowReader;
  readonly #batch: RowBatch;
  readonly #chunks: RowChunks<unknown>;
  readonly #release: () => void;
  readonly #digest = new StateDigest();
  readonly #changes: (readonly [string, Uint8Array | null])[] = [];
  #count = 0;

  /** @param store the state machine's store, which must already have all earlier checkpoints */
  constructor(clusterId: string, machine: StateMachine, store: RowReader) {
    const { base, timeMillis, version, rows, done, batch } = machine.takeCheckpoint();
    this.header = { clusterId, base, timeMillis, version };
    this.#store = store;
    this.#batch = batch;
    this.#chunks = new RowChunks(machine.formats.row, rows);
    this.#release = done;
  }

  /** Encodes one chunk, in about a millisecond. @returns false once all are encoded */
  encodeNext(): boolean {
    const chunk = this.#chunks.next();
    const key = chunkPrefix + numberKey(this.#count);
    if (chunk === null) {
      this.#finish(key);
      return false;
    }
    this.#count += 1;
    this.heapBytes += chunk.length;
    this.#digest.bytes(chunk);
    const stored = this.#store.get(key);
    if (stored === null || compareBytes(stored, chunk) !== 0) this.#changes.push([key, chunk]);
    return true;
  }

  /** All row changes of the checkpoint, for one write to the store. Complete once `encodeNext` has
   * returned false. */
  get changes(): RowChanges {
    const [own, rows] = [this.#changes, this.#batch.changes];
    return {
      *[Symbol.iterator]() {
        yield* own;
        yield* rows;
      },
    };
  }

  /** Tells the state machine that the store has the checkpoint's rows. Call it after the write has
   * succeeded. */
  written(): void {
    this.#batch.written();
  }

  /** Deletes the surplus chunks of earlier checkpoints, and adds the digest and the header.
   * @param unused the first chunk key that this checkpoint does not use */
  #finish(unused: string): void {
    this.#release();
    const rest = { ...withPrefix(chunkPrefix), from: unused };
    for (const [key] of rowsIn(this.#store, rest)) this.#changes.push([key, null]);
    this.#changes.push([digestKey, utf8Bytes(this.#digest.hex())]);
    this.#changes.push([headerKey, encodeSnapshotHeader(this.header)]);
  }
}

/** The header of a store's checkpoint; null if the store has no checkpoint.
 * @throws StoreDamageError, WireError */
export function checkpointHeader(store: RowReader): SnapshotHeader | null {
  const bytes = store.get(headerKey);
  return bytes === null ? null : decodeSnapshotHeader(bytes);
}

/** Builds the machine of a checkpoint. @throws StoreDamageError, WireError, StateRowError */
export function restoreCheckpoint<Machine extends StateMachine>(
  machines: MachineFactory<Machine>,
  header: SnapshotHeader,
  store: ReadableStore,
): Machine {
  const restoring = machines.restore(header, store);
  const digest = new StateDigest();
  for (const [, chunk] of rowsIn(store, withPrefix(chunkPrefix))) {
    digest.bytes(chunk);
    restoring.takeChunk(chunk);
  }
  if (decodeUtf8(store.get(digestKey) ?? new Uint8Array()) !== digest.hex()) {
    throw new StoreDamageError('the chunks of the checkpoint do not match their digest');
  }
  return restoring.finish();
}

/**
 * Decides whether a follower gets the store's file instead of rows, and opens that file. The file
 * costs both ends far less time, but it has free pages, which the follower must have room for. If a
 * follower finds the file damaged, this server verifies its own: either disk may be at fault.
 *
 * Invariant: a file is as new as the state was when the follower first asked. An older checkpoint
 * might be larger than the state, and would leave the follower more log to apply.
 * Source: docs/adr/0014.
 */

import type { StoreImage } from '../../base/store-image.ts';
import { mebibyte } from '../../base/text/units.ts';
import type { StateMachine } from '../../machine/state-machine.ts';
import type { Index, MemberId } from '../../raft/types.ts';
import type { FileWish } from '../../transport/messages/transfer-codec.ts';
import { checkpointHeader } from '../checkpoints/checkpoint.ts';
import type { GuardedStore } from '../checkpoints/guarded-store.ts';
import type { PartDeps } from '../part-deps.ts';
import type { StoreFile } from './page-bytes.ts';

/** A follower needs this many times the file and the records, and `roomBytesMin` more. The rest is
 * for its log and its reserves, which a new member has not taken yet. */
const roomFactor = 3 / 2;
const roomBytesMin = 16 * mebibyte;

/** A file is sent only while it is at most this many times as long as its used pages, and
 * `freeBytesMin` more. A store shrinks at twice that length, so a longer file soon goes anyway. */
const lengthFactorMax = 3;
const freeBytesMin = 16 * mebibyte;

export interface StoreFileSourceDeps extends PartDeps<'log' | 'hasSpace'> {
  readonly rows: GuardedStore;
  readonly machine: Pick<StateMachine, 'appliedIndex' | 'weight' | 'recordBytes'>;
  /** Begins a checkpoint of all that is applied. */
  readonly checkpoint: () => void;
}

/** A follower's request for a file that reaches at least to entry `index`, which is applied. */
interface FileRequest {
  readonly to: MemberId;
  readonly index: Index;
  readonly wish: FileWish;
}

export class StoreFileSource {
  readonly #deps: StoreFileSourceDeps;
  /** The followers that wait for a checkpoint: the index that it must reach, and their request. */
  readonly #waiting = new Map<MemberId, { readonly index: Index; readonly again: () => void }>();
  #verified: StoreImage | null = null;

  constructor(deps: StoreFileSourceDeps) {
    this.#deps = deps;
  }

  /**
   * Opens the file for a follower.
   * @returns `rows` if the follower must get rows; `later` if a checkpoint is being written, after
   * which `again` is called
   */
  open({ to, index: least, wish }: FileRequest, again: () => void): StoreFile | 'rows' | 'later' {
    const { rows, machine, hasSpace, checkpoint } = this.#deps;
    const index = Math.max(least, this.#waiting.get(to)?.index ?? machine.appliedIndex);
    this.#waiting.delete(to);
    const { format } = wish;
    if (format !== rows.file?.format) return 'rows';
    const header = checkpointHeader(rows);
    if (header === null || header.base.index < index) {
      // On a full disk, the checkpoint might never be written.
      if (!hasSpace()) return 'rows';
      this.#waiting.set(to, { index, again });
      checkpoint();
      return 'later';
    }
    const image = rows.image();
    if (image === null) return 'rows';
    const { usedBytes } = rows.room;
    const { recordBytes } = machine;
    const fits = roomFactor * (image.bytes + recordBytes) + roomBytesMin <= wish.freeBytes;
    if (fits && image.bytes <= lengthFactorMax * usedBytes + freeBytesMin) {
      return { header, format, image, packedBytes: Math.min(usedBytes, machine.weight.total) };
    }
    image.release();
    return 'rows';
  }

  /** Repeats the requests that have waited. Call it after each checkpoint. */
  checkpointed(): void {
    for (const [to, waiting] of [...this.#waiting]) {
      waiting.again();
      // The follower has gone, or is served already. Its next request must not find an old index.
      if (this.#waiting.get(to) === waiting) this.#waiting.delete(to);
    }
  }

  /** Verifies this server's file, because a follower has found its copy damaged. Damage leads to a
   * repair, like damage that a read finds. */
  suspect(by: string, reason: string): void {
    const { rows, log } = this.#deps;
    if (this.#verified !== null || rows.isDamaged) return;
    log.warn({ by, reason }, 'another server found its copy of the store damaged; verifying');
    this.#verified = rows.image();
    this.#verified?.verify((error) => {
      this.#endVerifying();
      if (error === null) log.info({ by }, 'the store is intact, so the copy was damaged later');
      else if (error.code === 'DAMAGED') rows.reportDamage(error.message);
      else log.warn({ reason: error.message }, 'the store could not be verified');
    });
  }

  /** Forgets the requests that wait, and ends a verification in progress. */
  stop(): void {
    this.#waiting.clear();
    this.#verified?.release();
  }

  #endVerifying(): void {
    this.#verified?.release();
    this.#verified = null;
  }
}

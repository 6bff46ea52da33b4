/**
 * The skeleton's log: batches in the product's format, written synchronously over space that the
 * file already has, one write in flight and everything that arrives meanwhile in the next. Nothing
 * is ever read back: at its end the file starts over.
 */

import { crc32 } from 'node:zlib';
import type { Entry } from '../../../src/core/raft/types.ts';
import type { DiskFile } from '../../../src/core/storage/disk/disk.ts';
import { NodeDisk } from '../../../src/core/storage/disk/node-disk.ts';
import { WriteBuilder } from '../../../src/core/storage/segments/batch.ts';

const fileBytes = 64 * 1024 * 1024;

/** One log on disk. */
export class SkeletonLog {
  readonly #file: DiskFile;
  readonly #builder = new WriteBuilder({ clusterId: 'bench', memberId: 1 }, crc32);
  readonly #durable: (index: number) => void;
  #waiting: Entry[] = [];
  #isWriting = false;
  #end = 0;

  private constructor(file: DiskFile, durable: (index: number) => void) {
    this.#file = file;
    this.#durable = durable;
  }

  /** @param durable told the last index that is on disk, after each write. */
  static create(path: string, durable: (index: number) => void): Promise<SkeletonLog> {
    return new Promise((resolve, reject) => {
      const options = { write: true, create: true, dataSync: true };
      new NodeDisk().open(path, options, (error, file) => {
        if (file === null) return reject(new Error(error?.message));
        const filled = (failure: { message: string } | null): void => {
          if (failure === null) resolve(new SkeletonLog(file, durable));
          else reject(new Error(failure.message));
        };
        file.write([new Uint8Array(fileBytes)], 0, filled);
      });
    });
  }

  /** @param entries encoded, the next ones of the log. */
  append(entries: readonly Entry[]): void {
    for (const entry of entries) this.#waiting.push(entry);
    if (!this.#isWriting && this.#waiting.length > 0) this.#write();
  }

  #write(): void {
    this.#isWriting = true;
    const entries = this.#waiting;
    this.#waiting = [];
    const { index } = entries.at(-1) as Entry;
    const builder = this.#builder;
    const place = {
      segmentId: 1,
      durableEnd: this.#end,
      sequence: builder.sequence,
      previousEnd: 0,
    };
    builder.begin({ ...place, offset: this.#end });
    for (const entry of entries) builder.addEntry(entry);
    builder.finish();
    if (this.#end + builder.bytes > fileBytes) this.#end = 0;
    this.#file.write(builder.parts, this.#end, (error) => {
      if (error !== null) throw new Error(error.message);
      this.#end += builder.bytes;
      this.#isWriting = false;
      if (this.#waiting.length > 0) this.#write();
      this.#durable(index);
    });
  }
}

/**
 * The operations of a client on a stream that is deleted and created again and again. No read and
 * no follow may mix two streams of that name, and each says NOT_FOUND only after a deletion. The
 * model of the machine checks the replies of writes.
 */

import type { QuorateError } from '../../../src/core/base/errors.ts';
import type { Rng } from '../../../src/core/base/rng.ts';
import type { StreamWorkParts } from './stream-work.ts';

const stream = 'brief';

/** The operations of a client on a stream that is deleted. */
export class DeletionWork {
  readonly #rng: Rng;
  readonly #parts: StreamWorkParts;
  /** The stream that the client saw last. It may be deleted. */
  #seen: { readonly streamId?: number } = {};

  constructor(rng: Rng, parts: StreamWorkParts) {
    this.#rng = rng;
    this.#parts = parts;
  }

  /** Starts a random operation. */
  ask(): void {
    const { client, calls, texts, validate } = this.#parts;
    const same = this.#rng.below(2) === 0 ? this.#seen : {};
    const choice = this.#rng.below(6);
    if (choice === 0) return calls.when(client.deleteStream(stream, same), () => {});
    if (choice > 2) {
      const options = { stream, ...same, ...(choice === 3 && { key: 'k', delayMillis: 700 }) };
      return calls.when(client.appendBatch(texts(2), options), () => {});
    }
    const consistency = choice === 1 ? 'stale' : 'linearizable';
    calls.when(
      client.read({ stream, ...same, consistency }),
      ({ streamId, records }) => {
        for (const record of records) validate.recordOf(stream, same.streamId ?? streamId, record);
        if (streamId !== 0) this.#seen = { streamId };
      },
      (_, { code }) => code === 'NOT_FOUND' && validate.deleted(stream, same.streamId ?? 0),
    );
  }

  /** Follows one stream of the name after the other. */
  follow(): void {
    const { client, validate, check } = this.#parts;
    let [streamId, nextSeq] = [0, 1];
    const read = async (): Promise<void> => {
      for await (const record of client.follow({ stream })) {
        // The first record has created the stream.
        streamId ||= record.index;
        check(() => validate.recordOf(stream, streamId, record, nextSeq++));
      }
    };
    read().catch(({ code }: QuorateError) => {
      if (code !== 'NOT_FOUND') return;
      if (streamId !== 0) check(() => validate.deleted(stream, streamId));
      this.follow();
    });
  }
}

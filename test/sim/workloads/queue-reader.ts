/**
 * A reader of what the queue workload writes. It follows a prefix of streams, and one key of a
 * stream. After an error or a restart it continues behind its last record. It must get each record
 * once, in the order of the log.
 */

import type { QuorateError } from '../../../src/core/base/errors.ts';
import { outPrefix } from '../checkers/delivery-checker.ts';
import { demand } from '../checkers/violation.ts';
import type { World } from '../world.ts';
import { keyedStream } from './queue-producer.ts';
import type { Life, Program } from './queue-program.ts';

/** The key that is followed. */
const key = 'k0';

/** The pause before a follow that has failed begins again, milliseconds. */
const againMillis = 1000;

interface RecordPosition {
  readonly index: number;
  readonly stream: string;
  readonly seq: number;
}

/** A reader of a prefix and of a key. */
export class QueueReader implements Program {
  readonly #world: World;
  /** The last record from the prefix, and how many came from each stream. */
  #after: string | undefined;
  readonly #counts = new Map<string, number>();
  /** The last record of the key. */
  #keySeq = 0;

  constructor(world: World) {
    this.#world = world;
  }

  start(life: Life): void {
    const { validate } = this.#world;
    const { client } = life;
    this.#follow(
      life,
      () => client.follow({ prefix: outPrefix, after: this.#after }),
      (record) => {
        const { stream, seq } = record;
        const next = this.#nextOfPrefix();
        demand(
          next?.stream === stream && next.seq === seq,
          () => `a follow of a prefix got ${seq} of ${stream}, not ${JSON.stringify(next)}`,
        );
        validate.record(stream, seq, record);
        this.#after = record.position;
        this.#counts.set(stream, seq);
      },
    );
    this.#follow(
      life,
      () => client.follow({ stream: keyedStream, key, from: this.#keySeq + 1 }),
      (record) => {
        this.#keySeq = this.#nextOfKey();
        validate.record(keyedStream, this.#keySeq, record);
        demand(record.key === key, () => `a follow of ${key} got a record of ${record.key}`);
      },
    );
  }

  owed(): string | null {
    const next = this.#nextOfPrefix();
    if (next !== null) return `a follow of a prefix did not get ${JSON.stringify(next)}`;
    const seq = this.#nextOfKey();
    return seq === 0 ? null : `a follow of a key did not get record ${seq}`;
  }

  #follow<Item>(life: Life, begin: () => AsyncIterable<Item>, take: (item: Item) => void): void {
    const { checkers } = this.#world;
    const read = async (): Promise<void> => {
      for await (const item of begin()) checkers.check(() => take(item));
    };
    read().catch((error: QuorateError) => {
      const isWrong = error.code === 'TRIMMED' || error.code === 'BAD_REQUEST';
      checkers.check(() => demand(!isWrong, () => `a follow ended with ${error}`));
      life.process.after(againMillis, () => this.#follow(life, begin, take));
    });
  }

  /** The first unread record in the log. Those of one entry come by the name of their stream. */
  #nextOfPrefix(): RecordPosition | null {
    const { model } = this.#world.checkers;
    let next: RecordPosition | null = null;
    for (const stream of [...model.streams.keys()].sort()) {
      const seq = (this.#counts.get(stream) ?? 0) + 1;
      const index = model.records(stream)[seq - 1]?.index;
      if (index === undefined || !stream.startsWith(outPrefix)) continue;
      if (next === null || index < next.index) next = { index, stream, seq };
    }
    return next;
  }

  /** The first unread record of the key; 0: none. */
  #nextOfKey(): number {
    const records = this.#world.checkers.model.records(keyedStream);
    return records.findIndex((record, at) => at >= this.#keySeq && record.key === key) + 1;
  }
}

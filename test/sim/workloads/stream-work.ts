/**
 * The operations of a client on streams with rules: conditional appends, sealing and opening views,
 * trimming, retention, and reads in both directions, by sequence or time. Several clients use the
 * same streams, each with its own outdated knowledge, so many requests are rejected.
 */

import type { QuorateError } from '../../../src/core/base/errors.ts';
import type { Rng } from '../../../src/core/base/rng.ts';
import type { Client } from '../../../src/service/client/client.ts';
import type {
  AppendOptions,
  ReadResult,
  StreamChanged,
} from '../../../src/service/client/types/calls.ts';
import type { StreamState } from '../../../src/service/model/data.ts';
import type { StreamRecord } from '../../../src/service/proto/client/client-messages.ts';
import type { ClientChecker } from '../checkers/client-checker.ts';
import type { Marks } from '../marks.ts';
import { DeletionWork } from './deletion-work.ts';
import type { OpenCalls } from './open-calls.ts';
import type { KindOfRead } from './workload.ts';

/** Dependencies of the work. */
export interface StreamWorkParts {
  readonly client: Client;
  readonly calls: OpenCalls;
  readonly validate: ClientChecker;
  readonly marks: Marks;
  readonly check: (work: () => void) => void;
  /** Returns `count` unique records. */
  readonly texts: (count: number) => string[];
  readonly kind: () => KindOfRead;
}

/** What a client last learned about a stream. */
interface Belief {
  firstSeq: number;
  nextSeq: number;
  view: number;
  fence: number;
  /** Time of one of the records, milliseconds. */
  timeMillis: number;
}

type NumberConditions = Pick<AppendOptions, 'expectSeq' | 'view'> & { readonly fence?: number };

/** The operations of a client on streams with rules. */
export class StreamWork {
  readonly #streams: number;
  readonly #rng: Rng;
  readonly #parts: StreamWorkParts;
  readonly #deletions: DeletionWork;
  readonly #beliefs = new Map<string, Belief>();

  constructor(streams: number, rng: Rng, parts: StreamWorkParts) {
    this.#streams = streams;
    this.#rng = rng;
    this.#parts = parts;
    this.#deletions = new DeletionWork(rng, parts);
  }

  /** Starts to follow one of the streams, at random. */
  start(): void {
    if (this.#streams > 0 && this.#rng.below(2) === 0) this.#follow(this.#stream());
    if (this.#streams > 0) this.#deletions.follow();
  }

  /** Starts a random operation, or none. */
  ask(): void {
    if (this.#streams === 0 || this.#rng.below(3) === 0) return;
    if (this.#rng.below(5) === 0) return this.#deletions.ask();
    const stream = this.#stream();
    switch (this.#rng.below(16)) {
      case 0:
        return this.#seal(stream);
      case 1:
      case 2:
        return this.#openView(stream);
      case 3:
        return this.#trim(stream);
      case 4:
        return this.#retain(stream);
      case 5:
      case 6:
        return this.#tail(stream);
      case 7:
      case 8:
      case 9:
        return this.#read(stream);
      case 10:
        return this.#list();
      case 11:
        // These appends share a log entry, and some of their conditions fail.
        for (let count = 0; count < 4; count++) this.#append(stream);
        return;
      default:
        return this.#append(stream);
    }
  }

  #append(stream: string): void {
    const { client, calls, validate, texts } = this.#parts;
    const named = texts(this.#rng.between(1, 4));
    const belief = this.#belief(stream);
    const options = { stream, ...this.#conditions(belief) };
    calls.when(
      client.appendBatch(named, options),
      ({ firstSeq, lastSeq, index }) => {
        validate.appended(stream, named, firstSeq, index);
        belief.nextSeq = Math.max(belief.nextSeq, lastSeq + 1);
        belief.fence = Math.max(belief.fence, options.fence ?? 0);
      },
      (isSure, error) => {
        for (const text of named) validate.failed(text, isSure);
        this.#rejected(belief, error);
      },
    );
  }

  /** Draws each condition at random. Most of them would hold. */
  #conditions({ nextSeq, view, fence }: Belief): NumberConditions {
    const rng = this.#rng;
    const off = (): number => (rng.below(6) === 0 ? rng.between(0, 2) - 1 : 0);
    return {
      ...(rng.below(3) === 0 && { expectSeq: Math.max(0, nextSeq + off()) }),
      ...(rng.below(3) === 0 && { fence: Math.max(1, fence + (rng.below(4) === 0 ? 1 : off())) }),
      ...(rng.below(3) === 0 && { view: Math.max(1, view + off()) }),
    };
  }

  #rejected(belief: Belief, { code, hints }: QuorateError): void {
    const { expected } = hints;
    if (expected === undefined) return;
    if (code === 'FENCED') belief.fence = expected;
    if (code === 'CONFLICT') belief.nextSeq = expected;
    // Another client has opened a new view, or soon will.
    if (code === 'SEALED') belief.view += 1;
  }

  #seal(stream: string): void {
    const { view } = this.#belief(stream);
    const options = { stream, ...(this.#rng.below(2) === 0 && { view }) };
    this.#changed(stream, this.#parts.client.seal(options));
  }

  #openView(stream: string): void {
    this.#changed(stream, this.#parts.client.openView(this.#belief(stream).view, { stream }));
  }

  #trim(stream: string): void {
    const { firstSeq, nextSeq } = this.#belief(stream);
    const beforeSeq = this.#rng.between(Math.max(0, firstSeq - 3), nextSeq + 1);
    this.#changed(stream, this.#parts.client.trim(beforeSeq, { stream }));
  }

  #retain(stream: string): void {
    const rng = this.#rng;
    const limits = {
      ...(rng.below(2) === 0 && { recordsMax: rng.between(1, 60) }),
      ...(rng.below(2) === 0 && { bytesMax: rng.between(100, 5000) }),
      ...(rng.below(2) === 0 && { ageMillisMax: rng.between(300, 20_000) }),
    };
    this.#changed(stream, this.#parts.client.setRetention(limits, { stream }));
  }

  #changed(stream: string, call: Promise<StreamChanged>): void {
    const { calls, validate } = this.#parts;
    const belief = this.#belief(stream);
    calls.when(
      call,
      ({ state, index }) => {
        validate.changed(stream, state, index);
        this.#learn(stream, state);
      },
      (_, { code, hints }) => {
        if (code === 'CONFLICT' && hints.expected !== undefined) belief.view = hints.expected;
      },
    );
  }

  #tail(stream: string): void {
    const { client, calls, validate, kind } = this.#parts;
    const { consistency, since } = kind();
    calls.when(client.tail({ stream, consistency }), (state) => {
      validate.bounds(stream, state, since);
      this.#learn(stream, state);
    });
  }

  #list(): void {
    const { client, calls, validate, kind } = this.#parts;
    const { consistency, since } = kind();
    calls.when(client.streams({ prefix: 'ruled', consistency }), ({ streams }) => {
      for (const { name, state } of streams) validate.bounds(name, state, since);
    });
  }

  #read(stream: string): void {
    const { client, calls, validate, marks, kind } = this.#parts;
    const rng = this.#rng;
    const belief = this.#belief(stream);
    const { consistency, since } = kind();
    const { firstSeq, nextSeq, timeMillis } = belief;
    const isByTime = timeMillis > 0 && rng.below(3) === 0;
    const asked = {
      seq: rng.below(3) === 0 ? 0 : rng.between(Math.max(1, firstSeq - 3), nextSeq + 1),
      since: isByTime ? timeMillis + rng.between(0, 4000) - 2000 : null,
      backwards: rng.below(2) === 0,
      limit: rng.between(1, 30),
    };
    const { backwards, limit } = asked;
    const from = asked.since === null ? { from: asked.seq } : { since: asked.since };
    calls.when(
      client.read({ stream, consistency, backwards, limit, ...from }),
      (result: ReadResult) => {
        validate.range(stream, asked, result, since);
        belief.firstSeq = Math.max(belief.firstSeq, result.firstSeq);
        belief.nextSeq = Math.max(belief.nextSeq, result.nextSeq);
        belief.timeMillis = result.records[0]?.timeMillis ?? belief.timeMillis;
      },
      (_, { code, hints }) => {
        if (code !== 'TRIMMED') return;
        marks.hit('read of trimmed records rejected');
        validate.trimmed(stream, asked.seq, hints.expected, since);
      },
    );
  }

  /** Follows a stream from its first record. Starts again when a trim has overtaken it. */
  #follow(stream: string): void {
    const { client, validate, marks, check } = this.#parts;
    const follow = client.follow({ stream });
    let seq = 0;
    const next = (): void => {
      follow.next().then(
        (result: IteratorResult<StreamRecord, unknown>) => {
          if (result.done === true) return;
          const record = result.value;
          // The first record received is the first one kept at that time.
          if (seq === 0) seq = record.seq;
          const at = seq;
          seq += 1;
          check(() => validate.record(stream, at, record));
          next();
        },
        (error: QuorateError) => {
          if (error.code !== 'TRIMMED') return;
          marks.hit('follow overtaken by a trim');
          check(() =>
            validate.trimmed(stream, seq, error.hints.expected, { index: 0, isStale: true }),
          );
          this.#follow(stream);
        },
      );
    };
    next();
  }

  #learn(stream: string, { firstSeq, nextSeq, fence, views }: StreamState): void {
    const belief = this.#belief(stream);
    belief.firstSeq = Math.max(belief.firstSeq, firstSeq);
    belief.nextSeq = Math.max(belief.nextSeq, nextSeq);
    belief.fence = Math.max(belief.fence, fence);
    const newest = views.at(-1);
    if (newest !== undefined && newest.view > 1) this.#parts.marks.hit('view opened');
    belief.view = newest?.view ?? 1;
  }

  #belief(stream: string): Belief {
    const known = this.#beliefs.get(stream);
    if (known !== undefined) return known;
    const belief = { firstSeq: 1, nextSeq: 1, view: 1, fence: 0, timeMillis: 0 };
    this.#beliefs.set(stream, belief);
    return belief;
  }

  #stream(): string {
    return `ruled${this.#rng.below(this.#streams)}`;
  }
}

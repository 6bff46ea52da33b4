/**
 * Checks histories of streams of any length in linear time. The positions of records show the order
 * of the operations, so no search is needed. Every record of a history must be unique. The exact
 * search for the same histories is here too, and tests compare the two.
 * Rules: a position has one record and a record one position, in reads and replies alike. Every
 * record read was appended. The order of positions respects time. For every position whose record
 * was never seen, there is an append of unknown outcome that could have filled it.
 */

import {
  type Model,
  type Ordered,
  orderFault,
  type SearchLimits,
  search,
  searchLimitsDefault,
  type Timed,
  type Verdict,
} from './linearizability.ts';

/** A client's call on a stream. */
export type StreamCall =
  | { readonly op: 'append'; readonly records: readonly string[] }
  | { readonly op: 'read'; readonly fromSeq: number };

/** Its reply. `nextSeq` is that of the stream when it was read. Streams count from 1. */
export type StreamReply =
  | { readonly kind: 'appended'; readonly firstSeq: number }
  | { readonly kind: 'records'; readonly records: readonly string[]; readonly nextSeq: number };

/** An operation on one stream. */
export interface StreamOperation extends Timed {
  readonly client: number;
  readonly stream: string;
  readonly call: StreamCall;
  /** Null exactly when `ended` is. */
  readonly reply: StreamReply | null;
}

type Append = Extract<StreamCall, { op: 'append' }>;

function describe({ client, stream, call, reply }: StreamOperation): string {
  const text = `client ${client} ${stream} ${JSON.stringify(call)} → ${JSON.stringify(reply)}`;
  return text.length > 300 ? `${text.slice(0, 297)}…` : text;
}

const model: Model<StreamOperation, readonly string[]> = {
  initial: [],
  step: (state, { call, reply }) => {
    if (call.op === 'append') {
      if (reply !== null && (reply.kind !== 'appended' || reply.firstSeq !== state.length + 1)) {
        return null;
      }
      return [...state, ...call.records];
    }
    if (reply?.kind !== 'records' || reply.nextSeq !== state.length + 1) return null;
    const fits = reply.records.every((record, i) => state[call.fromSeq - 1 + i] === record);
    return fits ? state : null;
  },
  placeOf: () => null,
  keyOf: (state) => JSON.stringify(state),
};

/** Searches the operations of one stream exactly. For small histories. */
export function searchStream(
  history: readonly StreamOperation[],
  limits: SearchLimits = searchLimitsDefault,
): Verdict {
  const reported = history.filter(({ call, reply }) => call.op === 'append' || reply !== null);
  return search(reported, model, describe, limits);
}

/** Applies the rules to one stream. */
class StreamRules {
  /** For each record the append that contains it, and its offset within that append. */
  readonly #appends = new Map<string, { readonly at: number; readonly offset: number }>();
  readonly #history: readonly StreamOperation[];
  /** First position of each append, by its place in the history. Shown by its reply or by reads. */
  readonly #firstSeqs = new Map<number, number>();
  /** The append whose record is at a position. */
  readonly #owners = new Map<number, number>();
  #lastSeq = 0;

  constructor(history: readonly StreamOperation[]) {
    this.#history = history;
    for (const [at, { call }] of history.entries()) {
      if (call.op !== 'append') continue;
      for (const [offset, record] of call.records.entries()) {
        if (this.#appends.has(record)) throw new Error(`a record appended twice: ${record}`);
        this.#appends.set(record, { at, offset });
      }
    }
  }

  /** Checks the history. Null: no fault. */
  validate(): { readonly result: 'violated' | 'undecided'; readonly why: string } | null {
    for (const [at, operation] of this.#history.entries()) {
      const fault = this.#learn(at, operation);
      if (fault !== null) {
        return { result: 'violated', why: `${fault}: ${describe(operation)}` };
      }
    }
    const fault = this.#place() ?? orderFault(this.#ordered());
    return fault === null ? this.#validateGaps() : { result: 'violated', why: fault };
  }

  #learn(at: number, { call, reply }: StreamOperation): string | null {
    if (reply === null) return null;
    if (call.op === 'append') {
      return reply.kind === 'appended' ? this.#seen(at, reply.firstSeq) : 'the reply is of a read';
    }
    if (reply.kind !== 'records') return 'the reply is of an append';
    if (reply.nextSeq < 1) return 'an end before the stream';
    this.#lastSeq = Math.max(this.#lastSeq, reply.nextSeq - 1);
    for (const [i, record] of reply.records.entries()) {
      const seq = call.fromSeq + i;
      if (seq >= reply.nextSeq) return `a record at ${seq}, beyond the end`;
      const append = this.#appends.get(record);
      if (append === undefined) return `nobody appended ${record}`;
      const fault = this.#seen(append.at, seq - append.offset);
      if (fault !== null) return fault;
    }
    return null;
  }

  /** Records that the append at place `at` of the history begins at `firstSeq`. */
  #seen(at: number, firstSeq: number): string | null {
    const known = this.#firstSeqs.get(at);
    if (known === firstSeq) return null;
    if (known !== undefined) return `one append at ${known} and at ${firstSeq}`;
    if (firstSeq < 1) return 'an append that begins before the stream';
    this.#firstSeqs.set(at, firstSeq);
    return null;
  }

  #count(at: number): number {
    return ((this.#history[at] as StreamOperation).call as Append).records.length;
  }

  /** Assigns the positions to appends. */
  #place(): string | null {
    for (const [at, firstSeq] of this.#firstSeqs) {
      for (let seq = firstSeq; seq < firstSeq + this.#count(at); seq++) {
        const owner = this.#owners.get(seq);
        if (owner !== undefined) {
          const [one, other] = [owner, at].map((of) => describe(this.#history[of]!));
          return `two records at ${seq}: ${one}; ${other}`;
        }
        this.#owners.set(seq, at);
        this.#lastSeq = Math.max(this.#lastSeq, seq);
      }
    }
    for (const operation of this.#history) {
      const { reply } = operation;
      if (reply?.kind !== 'records') continue;
      const last = this.#owners.get(reply.nextSeq - 1);
      if (last !== undefined && last === this.#owners.get(reply.nextSeq)) {
        return `an append seen in part: ${describe(operation)}`;
      }
    }
    return null;
  }

  /** Sorts appends by their last position, and reads after the append at which they end. */
  #ordered(): readonly Ordered[] {
    return this.#history.flatMap((operation, at) => {
      const { begun, ended, reply } = operation;
      const what = describe(operation);
      if (reply?.kind === 'records') return [{ begun, ended, place: reply.nextSeq * 2 - 1, what }];
      const firstSeq = this.#firstSeqs.get(at);
      if (firstSeq === undefined) return [];
      return [{ begun, ended, place: (firstSeq + this.#count(at) - 1) * 2, what }];
    });
  }

  /**
   * Checks positions before the last one whose records were never seen. Each needs an unseen append
   * that began before anything after that position had ended. Counting suffices (Hall's condition
   * for thresholds). If unseen appends have several records, the result is `undecided`. Histories
   * avoid this by ending with a read of everything.
   */
  #validateGaps(): { readonly result: 'violated' | 'undecided'; readonly why: string } | null {
    const gaps: number[] = [];
    for (let seq = 1; seq <= this.#lastSeq; seq++) if (!this.#owners.has(seq)) gaps.push(seq);
    if (gaps.length === 0) return null;
    const unseen = this.#history.flatMap(({ call, reply }, at) =>
      call.op === 'append' && reply === null && !this.#firstSeqs.has(at) ? [at] : [],
    );
    if (unseen.some((at) => this.#count(at) !== 1)) {
      const why = `gaps at ${gaps.slice(0, 10).join()}, and appends of several records for them`;
      return { result: 'undecided', why };
    }
    const least = this.#leastSeqs(unseen);
    let usable = 0;
    for (const [i, gap] of gaps.entries()) {
      while (usable < least.length && (least[usable] as number) <= gap) usable++;
      if (usable < i + 1) {
        const why = `nobody can have filled position ${gap}: ${usable} appends for ${i + 1} gaps`;
        return { result: 'violated', why };
      }
    }
    return null;
  }

  /** The lowest possible position of each of these appends, by what had ended before; sorted. */
  #leastSeqs(unseen: readonly number[]): readonly number[] {
    const byEnd = this.#ordered()
      .filter(({ ended }) => ended !== null)
      .sort((a, b) => (a.ended as number) - (b.ended as number));
    const begins = unseen.map((at) => (this.#history[at] as StreamOperation).begun);
    let next = 0;
    let highest = 0;
    return begins
      .sort((a, b) => a - b)
      .map((begun) => {
        for (; next < byEnd.length; next++) {
          const { ended, place } = byEnd[next] as Ordered;
          if ((ended as number) >= begun) break;
          highest = Math.max(highest, place);
        }
        return Math.floor(highest / 2) + 1;
      });
  }
}

/** Checks operations on any number of streams. @throws Error when records are not unique. */
export function validateStreams(history: readonly StreamOperation[]): Verdict {
  const byStream = new Map<string, StreamOperation[]>();
  for (const operation of history) {
    const list = byStream.get(operation.stream);
    if (list === undefined) byStream.set(operation.stream, [operation]);
    else list.push(operation);
  }
  let operations = 0;
  let undecided: Verdict | null = null;
  for (const [stream, list] of byStream) {
    const fault = new StreamRules(list).validate();
    operations += list.filter(({ ended }) => ended !== null).length;
    if (fault === null) continue;
    const reported = { result: fault.result, why: `stream ${stream}: ${fault.why}` };
    if (reported.result === 'violated') return reported;
    // An undecided stream must not hide a fault of another one.
    undecided ??= reported;
  }
  return undecided ?? { result: 'linearizable', operations, steps: history.length };
}

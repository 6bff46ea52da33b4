/**
 * The client's calls that list and retry dead letters. dead-letters.ts says how they are stored.
 *
 * Invariant: a dead letter is deleted only after it is back in its queue.
 */

import { hasCode, QuorateError } from '../../../core/base/errors.ts';
import type { GroupName } from '../../model/data.ts';
import type { StreamRecord } from '../../proto/client/client-messages.ts';
import { failuresSuffix } from '../../proto/client/dead-letter-names.ts';
import { takes } from '../arguments.ts';
import type { CallOptions } from '../types/calls.ts';
import type {
  DeadLetter,
  DeadLetterOptions,
  JobFailure,
  RetryDeadLettersOptions,
} from '../types/group-shapes.ts';
import { asJson } from '../values.ts';
import { deadLetterStreamOf } from './dead-letters.ts';
import type { GroupCalls } from './group-calls.ts';
import type { StreamCalls } from './stream-calls.ts';

type Streams = Pick<StreamCalls, 'read' | 'append' | 'trim'>;

/** Calls about dead letters. */
export class DeadLetterCalls {
  readonly #streams: Streams;
  readonly #groups: Pick<GroupCalls, 'groups'>;

  /** @internal */
  constructor(streams: Streams, groups: Pick<GroupCalls, 'groups'>) {
    this.#streams = streams;
    this.#groups = groups;
  }

  /**
   * Lists the records that a consumer group has given up so far, the oldest first.
   * @param options the `stream` and the `group`, as for `consume`
   * @throws NOT_FOUND if there is neither a dead letter nor such a group.
   * @example
   * for await (const { failure } of client.deadLetters({ stream: 'jobs' })) {
   *   console.log(failure?.seq, failure?.error);
   * }
   */
  deadLetters(options?: DeadLetterOptions): AsyncGenerator<DeadLetter, void, undefined> {
    const read = takes.deadLetters.options(options);
    return withoutPositions(this.#letters(read, deadLetterStreamOf(read), limitsOf(read)));
  }

  /**
   * Appends the dead letters of a consumer group to their queue again, as new records, and deletes
   * them. If the call fails, repeat it within 24 hours: no letter is appended twice.
   * @param options the `stream` and the `group`, as for `consume`
   * @returns how many dead letters were appended
   * @throws CONFLICT if the queue has other groups, which would get the records a second time,
   *   unless `toAllGroups` is set, or if a group of the dead-letter stream has not acknowledged a
   *   letter. NOT_FOUND as for `deadLetters`.
   * @example
   * console.log(await client.retryDeadLetters({ stream: 'jobs' }), 'jobs are back in the queue');
   */
  async retryDeadLetters(options?: RetryDeadLettersOptions): Promise<number> {
    const read = takes.retryDeadLetters.options(options);
    const [deadLetterStream, limits] = [deadLetterStreamOf(read), limitsOf(read)];
    let count = 0;
    const letters = this.#letters(read, deadLetterStream, limits);
    for await (const { letter, streamId, failureSeq } of letters) {
      // Several queues may share one dead-letter stream, so each letter goes back to the queue that
      // its failure names.
      const { stream, group } = letter.failure ?? read;
      if (!read.toAllGroups) await this.#checkOnlyGroup({ stream, group }, limits);
      const { data, seq, key } = letter;
      const failures = { ...limits, stream: deadLetterStream + failuresSuffix };
      await this.#checkNotNeeded(seq, { ...limits, stream: deadLetterStream });
      if (failureSeq !== null) await this.#checkNotNeeded(failureSeq, failures);
      const once = { idempotencyKey: `dead letter ${streamId}/${seq}`, ...(key && { key }) };
      await this.#streams.append(data, { ...limits, stream, ...once });
      await this.#streams.trim(seq + 1, { ...limits, stream: deadLetterStream, streamId });
      if (failureSeq !== null) await this.#streams.trim(failureSeq + 1, failures);
      if (++count === read.limit) break;
    }
    return count;
  }

  /** Fails before a letter is appended that could not be deleted afterwards. */
  async #checkNotNeeded(seq: number, of: CallOptions & { readonly stream: string }): Promise<void> {
    const slow = (await this.#groups.groups(of)).find(({ firstOpenSeq }) => firstOpenSeq <= seq);
    if (slow === undefined) return;
    const message =
      `the group "${slow.name}" of "${of.stream}" has not acknowledged record ${seq}, which a ` +
      'retry would delete: let that group catch up, or delete it';
    throw new QuorateError('CONFLICT', message);
  }

  async #checkOnlyGroup({ stream, group }: GroupName, limits: CallOptions): Promise<void> {
    const groups = await this.#groups.groups({ ...limits, stream });
    const other = groups.find(({ name }) => name !== group);
    if (other === undefined) return;
    const message =
      `the group "${other.name}" of "${stream}" would get these records a second time: ` +
      'allow that with toAllGroups (--to-all-groups), or consume the dead-letter stream instead';
    throw new QuorateError('CONFLICT', message);
  }

  /**
   * Yields the dead letters of a stream, each with its failure record, which has the same log
   * index.
   */
  async *#letters(queue: GroupName, stream: string, limits: CallOptions) {
    const failures = this.#records(stream + failuresSuffix, limits);
    let next: StreamRecord | null | undefined;
    for await (const { record, streamId } of this.#records(stream, limits)) {
      while (next === undefined || (next !== null && next.index < record.index)) {
        next = (await failures.next()).value?.record ?? null;
      }
      const own = next?.index === record.index ? next : null;
      if (own === null) {
        // Another retry may have deleted both since the letter was read. Without its failure, the
        // letter would be taken for one of the caller's queue.
        const { firstSeq } = await this.#streams.read({ ...limits, stream, streamId, limit: 1 });
        if (firstSeq > record.seq) continue;
      }
      const letter: DeadLetter = { ...record, failure: own && asJson<JobFailure>(own.data) };
      yield { letter, streamId, failureSeq: own?.seq ?? null };
    }
    if (next !== undefined) return;
    // There was no letter. A mistyped name must not look as if nothing had failed.
    const groups = await this.#groups.groups({ ...limits, stream: queue.stream });
    if (groups.some(({ name }) => name === queue.group)) return;
    throw new QuorateError(
      'NOT_FOUND',
      `the stream "${queue.stream}" has no group "${queue.group}"`,
    );
  }

  /**
   * Yields the records that a stream has at the first read. Later records are left out, or
   * `retryDeadLetters` would never end while its records fail again.
   */
  async *#records(stream: string, limits: CallOptions) {
    let page = await this.#streams.read({ ...limits, stream });
    const { streamId, nextSeq: endSeq } = page;
    for (;;) {
      for (const record of page.records) if (record.seq < endSeq) yield { record, streamId };
      const from = (page.records.at(-1)?.seq ?? endSeq) + 1;
      if (from >= endSeq) return undefined;
      const same = { ...limits, stream, streamId };
      page = await this.#streams.read({ ...same, from }).catch((error) => {
        // Another retry has overtaken this call, so it continues at the first record that is left.
        if (hasCode(error, 'TRIMMED')) return this.#streams.read(same);
        throw error;
      });
    }
  }
}

async function* withoutPositions(all: AsyncIterable<{ readonly letter: DeadLetter }>) {
  for await (const { letter } of all) yield letter;
}

function limitsOf({ timeoutMillis, signal }: CallOptions): CallOptions {
  return { timeoutMillis, signal };
}

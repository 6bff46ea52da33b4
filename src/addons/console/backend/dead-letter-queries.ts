/**
 * Finds the dead letters of a stream's consumer groups. A consumer may choose any stream for them,
 * and the cluster does not know which. But beside each such stream lies a stream of failures, whose
 * records name their group. Source: docs/adr/0022.
 *
 * Invariant: the work is limited, and an answer says so if the limit may have hidden a letter.
 */

import { unlessThrown } from '../../../core/base/errors.ts';
import { decodeUtf8 } from '../../../core/base/text/utf8.ts';
import type { DeadLetters_Place } from '../../../proto/generated/quorate/console/v1/console.ts';
import { failure } from '../../../service/api/quorate/calls.ts';
import { browsing, type View } from '../../../service/api/quorate/methods/browsing.ts';
import { Slices } from '../../../service/api/quorate/methods/slices.ts';
import { streamsListedMax } from '../../../service/model/limits.ts';
import {
  defaultDeadLetterStream,
  failuresSuffix,
} from '../../../service/proto/client/dead-letter-names.ts';
import type { Outcome, RecordsRead, StreamsListed } from '../../../service/serving/api.ts';
import type { ConsoleMethods, QueryDeps } from './console-methods.ts';
import { searchedMax } from './lease-queries.ts';

/** The newest failures that are read of one stream, and the most bytes of them. */
const failuresMax = 1000;
const failuresBytesMax = 1024 * 1024;

/** Reading a stream counts as much as listing this many. Each of its records counts as five. */
const readCost = 100;
const recordCost = 5;

/** The handler of the console's query about dead letters, by method name. */
export function deadLetterQueries(deps: QueryDeps) {
  return {
    getDeadLetters: browsing(deps, 'root', ({ stream }, view) => placesOf(stream, view)),
  } satisfies ConsoleMethods;
}

async function placesOf(queue: string, view: View) {
  const slices = new Slices(view.clock);
  const places: DeadLetters_Place[] = [];
  const usual = defaultDeadLetterStream(queue, '');
  let [left, isComplete] = [searchedMax, true];
  // The default names come first, so that the limit never hides them.
  for await (const { name, count } of streamsOf(view, usual)) {
    const group = name.slice(usual.length);
    if (!name.endsWith(failuresSuffix)) places.push({ group, stream: name, count, hasMore: false });
    if (places.length >= streamsListedMax) return { places, isComplete: false };
  }
  for await (const { name, count } of streamsOf(view, '')) {
    if (--left <= 0) return { places, isComplete: false };
    if (slices.did()) await slices.pause();
    if (count === 0 || !name.endsWith(failuresSuffix)) continue;
    const stream = name.slice(0, -failuresSuffix.length);
    const [newest] = (await newestFailures(view, name, 1)).failures;
    left -= readCost;
    if (!newest || stream === defaultDeadLetterStream(newest.stream, newest.group)) continue;
    const { failures, hasMore } = await newestFailures(view, name, failuresMax);
    left -= recordCost * failures.length;
    isComplete &&= !hasMore;
    const own = failures.filter((one) => one.stream === queue);
    const shared = places.findIndex((one) => one.stream === stream);
    if (shared >= 0) places.splice(shared, 1);
    for (const [group, { length }] of Map.groupBy(own, (one) => one.group)) {
      places.push({ group, stream, count: length, hasMore });
    }
  }
  return { places, isComplete };
}

/** Yields the streams with a prefix, each with the number of its records. */
async function* streamsOf({ replica }: View, prefix: string) {
  for (let after = ''; ;) {
    const { streams, more } = await settled<StreamsListed>((answer) =>
      replica.streams({ prefix, after, limit: streamsListedMax }, 'stale', answer),
    );
    for (const { name, state } of streams) yield { name, count: state.nextSeq - state.firstSeq };
    if (!more) return;
    after = streams.at(-1)?.name ?? after;
  }
}

/** Reads whose failures a stream has. Any program may write to it, so other records are skipped. */
async function newestFailures({ replica }: View, name: string, limit: number) {
  const range = { limit, bytesMax: failuresBytesMax, from: { seq: 0 }, backwards: true };
  const { records, firstSeq, nextSeq } = await settled<RecordsRead>((answer) =>
    replica.readRecords(name, range, 'stale', answer),
  );
  const failures = records.flatMap(({ data }) => {
    const { stream, group } = Object(unlessThrown(() => JSON.parse(decodeUtf8(data) ?? '')));
    return typeof stream === 'string' && typeof group === 'string' ? { stream, group } : [];
  });
  return { failures, hasMore: records.length < nextSeq - firstSeq };
}

function settled<Value>(ask: (answer: (outcome: Outcome<Value>) => void) => void): Promise<Value> {
  return new Promise((resolve, reject) => {
    ask((outcome) => (outcome.ok ? resolve(outcome.value) : reject(failure(outcome.error))));
  });
}

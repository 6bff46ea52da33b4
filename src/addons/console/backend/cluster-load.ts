/**
 * Puts the load of the cluster together from the samples of its servers.
 *
 * Invariant: a sample is partial only if a server was a member then, and has no measurements of
 * that time. Each such server is named with the reason.
 */

import type {
  LoadGap,
  LoadResponse,
  LoadSample,
} from '../../../proto/generated/quorate/console/v1/console.ts';
import { sampleMillis } from './load-history.ts';

/** The time that a new member may need until it serves clients and measures, milliseconds. */
const joinMillis = 3000;

/** What one server remembers. */
type Answer = Pick<LoadResponse, 'server' | 'samples' | 'members' | 'measuredMillis'>;

/** A time for which a member has no measurements, in milliseconds before now. */
interface Gap extends LoadGap {
  readonly fromAgo: number;
  readonly toAgo: number;
}

/**
 * Combines the load of all servers, as far back as any of them remembers: adds their requests, and
 * takes the highest latency. Syncs, size and clock are those of the first server. Samples are
 * matched by their distance from the newest sample, because clocks may differ.
 * @param silent the members that have not answered
 * @param step how many samples each server has merged into one
 */
export function clusterLoad(answers: readonly Answer[], silent: readonly string[], step: number) {
  const own = answers[0]?.samples ?? [];
  const oldest = answers.reduce((best, one) =>
    measuredBy(one, step) > measuredBy(best, step) ? one : best,
  );
  const longest = answers.reduce(
    (best, { samples }) => (samples.length > best.length ? samples : best),
    own,
  );
  const stepMillis = step * sampleMillis;
  const gaps = gapsOf(oldest, answers, silent, step).filter(
    ({ toAgo }) => toAgo < longest.length * stepMillis + sampleMillis,
  );
  const shift = own.length === 0 ? 0 : (own.at(-1)?.time ?? 0) - (longest.at(-1)?.time ?? 0);
  const samples = longest.map(({ time, entries }, at) => {
    const all = answers.flatMap((one) => one.samples.at(at - longest.length) ?? []);
    const endAgo = (longest.length - 1 - at) * stepMillis;
    // The newest sample may be almost `sampleMillis` old, and so all are.
    const beginAgo = endAgo + stepMillis + sampleMillis;
    const isPartial = gaps.some(({ fromAgo, toAgo }) => toAgo < beginAgo && fromAgo > endAgo);
    const sample = own.at(at - longest.length) ?? { entries };
    return { ...sample, ...summed(all), time: time + shift, isPartial };
  });
  const named = samples.some(({ isPartial }) => isPartial) ? gaps : [];
  return { samples, gaps: named.map(({ server, reason }) => ({ server, reason })) };
}

/** For how long a server has measured at most, milliseconds. One of 0.3.0 does not say. */
function measuredBy({ measuredMillis, samples }: Answer, step: number): number {
  return measuredMillis || (samples.length * step + 1) * sampleMillis;
}

/** Compares what each member remembers with the time for which the oldest server has seen it. */
function gapsOf(
  oldest: Answer,
  answers: readonly Answer[],
  silent: readonly string[],
  step: number,
): Gap[] {
  const memberFor = (name: string): number =>
    oldest.members.find(({ server, toAgo }) => server === name && toAgo === 0)?.fromAgo ??
    (oldest.members.length === 0 ? measuredBy(oldest, step) : 0);
  const gapOf = (server: string, reason: string, toAgo: number): Gap => {
    return { server, reason, fromAgo: memberFor(server), toAgo };
  };
  const removed = oldest.members.filter(({ toAgo }) => toAgo > 0);
  const restarted = answers
    .map((one) => gapOf(one.server, 'restarted', measuredBy(one, step)))
    .filter(({ fromAgo, toAgo }) => fromAgo > toAgo + joinMillis);
  return [
    ...restarted,
    ...removed.map((span) => ({ ...span, reason: 'removed' })),
    ...silent.map((server) => gapOf(server, 'silent', 0)),
  ];
}

function summed(all: readonly LoadSample[]) {
  const sum = (name: 'requests' | 'errors') => all.reduce((total, one) => total + one[name], 0);
  const highest = (name: 'latency50' | 'latency99'): number | null => {
    const values = all.flatMap((one) => one[name] ?? []);
    return values.length === 0 ? null : Math.max(...values);
  };
  return {
    requests: sum('requests'),
    errors: sum('errors'),
    latency50: highest('latency50'),
    latency99: highest('latency99'),
  };
}

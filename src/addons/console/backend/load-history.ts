/**
 * Remembers the load of this server for the last hours, and at which time it had which revision.
 * It also remembers who was a member, so that cluster-load.ts can tell whose requests are missing.
 *
 * Invariant: it keeps at most `samplesMax` samples, which take less than a megabyte.
 */

import { firstIndex } from '../../../core/base/collections/search.ts';
import { waitingMethods } from '../../../core/base/metrics/activity.ts';
import {
  bucketBoundsMillis,
  type Histogram,
  type Meters,
} from '../../../core/base/metrics/meters.ts';
import type {
  LoadSample,
  MemberSpan,
  RevisionTime,
} from '../../../proto/generated/quorate/console/v1/console.ts';

/** The time between two samples, milliseconds. */
export const sampleMillis = 5000;

/** The most samples of the load that are kept: six hours. */
const samplesMax = 4320;

/** Most samples in an answer: about one for each three pixels of a plot. */
const shownMax = 360;

/** Most members in an answer, which must fit into a message between servers. */
const spansMax = 1000;

/** The state of a server at the moment of a sample, apart from its request metrics. */
export interface Reading {
  /** The wall clock at the sample, milliseconds since 1970. */
  readonly time: number;
  readonly monotonicMillis: number;
  readonly revision: number;
  readonly appliedIndex: number;
  readonly dataBytes: number | null;
  /** Whether the server is up to date, so that the revisions that it gets next are new. */
  readonly isCurrent: boolean;
}

/** The counters of a server, summed since its start. */
interface Totals extends Reading {
  readonly requests: number;
  readonly errors: number;
  readonly latencies: readonly number[];
  readonly syncs: readonly number[];
}

interface Sample extends LoadSample {
  readonly revision: number;
  /** Whether the revisions since the sample before were written in that time, and not only learned,
   * as after a start or a partition. */
  readonly isTimed: boolean;
}

/** How many neighbouring samples of `minutes` are merged into one point of a plot. */
export function stepFor(minutes: number): number {
  return Math.ceil(Math.min(samplesMax, (minutes * 60_000) / sampleMillis) / shownMax);
}

export class LoadHistory {
  readonly #meters: Meters;
  readonly #samples: Sample[] = [];
  #last: Totals | null = null;
  /** When this server began to measure, monotonic milliseconds. */
  #begunAt: number | null = null;
  /** When each member was seen first, and when it was gone, in monotonic milliseconds, by its
   * id. */
  readonly #members = new Map<number, { name: string; from: number; to: number | null }>();

  constructor(meters: Meters) {
    this.#meters = meters;
  }

  /** A number that changes with each new sample, so that callers can tell whether the load has
   * changed. */
  get stamp(): number {
    return this.#last?.monotonicMillis ?? 0;
  }

  add(reading: Reading): void {
    const [last, now] = [this.#last, this.#totals(reading)];
    this.#last = now;
    this.#begunAt ??= now.monotonicMillis;
    if (last === null) return;
    const seconds = (now.monotonicMillis - last.monotonicMillis) / 1000;
    // A server that was frozen has missed samples, and has yet to learn what was written meanwhile.
    const slots = Math.min(samplesMax, Math.round((1000 * seconds) / sampleMillis)) || 1;
    if (slots > 1) this.#last = { ...now, isCurrent: false };
    const rate = (name: 'requests' | 'errors' | 'appliedIndex'): number =>
      Math.max(0, now[name] - last[name]) / seconds;
    const latencies = now.latencies.map((count, at) => count - (last.latencies[at] as number));
    const syncs = now.syncs.map((count, at) => count - (last.syncs[at] as number));
    const sample = {
      requests: rate('requests'),
      errors: rate('errors'),
      // The entries that are applied first after a start are old, and would show as a false peak.
      entries: last.appliedIndex === 0 ? 0 : rate('appliedIndex'),
      latency50: quantile(latencies, 0.5),
      latency99: quantile(latencies, 0.99),
      sync50: quantile(syncs, 0.5),
      sync99: quantile(syncs, 0.99),
      dataBytes: now.dataBytes,
      isPartial: false,
      isTimed: last.isCurrent && slots === 1,
    };
    // Every slot gets a sample, because `clusterLoad` matches the samples of servers by position.
    for (let ago = slots - 1; ago >= 0; ago--) {
      // A plot needs rising times, even after the wall clock was set back.
      const time = Math.max(now.time - ago * sampleMillis, (this.#samples.at(-1)?.time ?? 0) + 1);
      this.#samples.push({ ...sample, time, revision: (ago > 0 ? last : now).revision });
    }
    this.#samples.splice(0, this.#samples.length - samplesMax);
  }

  /** Notes who is a member. @param now monotonic milliseconds */
  noteMembers(members: readonly { memberId: number; name: string }[], now: number): void {
    const present = new Set(members.map(({ memberId }) => memberId));
    for (const { memberId, name } of members) {
      this.#members.getOrInsert(memberId, { name, from: now, to: null });
    }
    for (const [id, span] of this.#members) {
      span.to = present.has(id) ? null : (span.to ?? now);
      if (now - (span.to ?? now) > samplesMax * sampleMillis) this.#members.delete(id);
    }
  }

  /** Whom this server has seen, and for how long it has measured.
   * @param now monotonic milliseconds */
  coverage(now: number): { members: MemberSpan[]; measuredMillis: number } {
    const members = [...this.#members.values()].slice(-spansMax).map(({ name, from, to }) => ({
      server: name,
      fromAgo: now - from,
      toAgo: to === null ? 0 : Math.max(1, now - to),
    }));
    return { members, measuredMillis: now - (this.#begunAt ?? now) };
  }

  /** The samples of the last `minutes`. Every `step` neighbours are merged into one sample, which
   * has the highest of their 99th percentiles, and the mean of their other rates and times. */
  recent(minutes: number, step = stepFor(minutes)): readonly LoadSample[] {
    const all = step === 0 ? [] : this.#since(minutes).slice(-step * shownMax);
    const shown: LoadSample[] = [];
    for (let end = all.length; end > 0; end -= step) {
      shown.push(joined(all.slice(Math.max(0, end - step), end)));
    }
    return shown.reverse();
  }

  /**
   * Estimates when this server first had a revision, from the samples.
   * @param now milliseconds since 1970
   */
  timeOf(revision: number, now: number): RevisionTime {
    const samples = this.#samples;
    const low = firstIndex(samples.length, (at) => (samples[at]?.revision as number) >= revision);
    const isTimed = low > 0 && (samples[low]?.isTimed ?? this.#last?.isCurrent);
    // The current time is cut to whole seconds, so that the answer does not change with each poll.
    return { time: samples[low]?.time ?? now - (now % 1000), isBefore: !isTimed };
  }

  #since(minutes: number): readonly LoadSample[] {
    return this.#samples.slice(-Math.ceil((minutes * 60_000) / sampleMillis));
  }

  #totals(reading: Reading): Totals {
    const { methods, syncs } = this.#meters;
    let [requests, errors] = [0, 0];
    const timed: Histogram[] = [];
    for (const { name, started, failed, durations } of methods) {
      if (started === 0) continue;
      requests += started;
      for (const count of failed.values()) errors += count;
      if (!waitingMethods.has(name.method)) timed.push(durations);
    }
    const latencies = Array.from(syncs.counts, (_, at) => {
      return timed.reduce((sum, { counts }) => sum + (counts[at] as number), 0);
    });
    return { ...reading, requests, errors, latencies, syncs: [...syncs.counts] };
  }
}

/** Estimates a quantile from the counts of a histogram's buckets, as Prometheus does. Null: all
 * buckets are empty. */
function quantile(counts: readonly number[], share: number): number | null {
  let left = share * counts.reduce((sum, count) => sum + count, 0);
  if (left === 0) return null;
  for (const [at, bound] of bucketBoundsMillis.entries()) {
    const [count, lower] = [counts[at] as number, bucketBoundsMillis[at - 1] ?? 0];
    if (left <= count) return lower + ((bound - lower) * left) / count;
    left -= count;
  }
  return bucketBoundsMillis.at(-1) as number;
}

function joined(samples: readonly LoadSample[]): LoadSample {
  const { time, dataBytes } = samples.at(-1) as LoadSample;
  const of = (
    name: Exclude<keyof LoadSample, 'isPartial'>,
    join: (values: number[]) => number,
  ): number | null => {
    const values = samples.flatMap((sample) => sample[name] ?? []);
    return values.length === 0 ? null : Math.round(join(values) * 1000) / 1000;
  };
  const mean = (values: number[]) => values.reduce((sum, value) => sum + value) / values.length;
  const max = (values: number[]) => Math.max(...values);
  return {
    time,
    requests: of('requests', mean) ?? 0,
    errors: of('errors', mean) ?? 0,
    entries: of('entries', mean) ?? 0,
    latency50: of('latency50', mean),
    latency99: of('latency99', max),
    sync50: of('sync50', mean),
    sync99: of('sync99', max),
    dataBytes,
    isPartial: false,
  };
}

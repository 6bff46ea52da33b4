/**
 * Checks the answers to the clients of a load: linearizable, each record once and in the order of
 * its client's calls, no acknowledged one missing. Also calculates the cluster's availability.
 */

import { type StreamOperation, validateStreams } from '../sim/checkers/stream-history.ts';

/** The result of a check. */
export interface Judgement {
  /** The fault; null: none. */
  readonly fault: string | null;
  readonly acknowledged: number;
  /** Number of appends with unknown outcome. */
  readonly unknown: number;
  readonly reads: number;
}

/** A time without a successful append, in microseconds of the machine's clock. */
export interface Outage {
  readonly begun: number;
  readonly ended: number;
}

/** The share of time in which appends succeeded. */
export interface Availability {
  /** Share of the windows in which an append was acknowledged. */
  readonly share: number;
  readonly windows: number;
  /** Consecutive windows without one, in chronological order. */
  readonly outages: readonly Outage[];
}

/** Length of the windows for availability, microseconds. */
export const windowMicros = 100_000;

/**
 * Checks a history whose last reads return the whole stream.
 * @param everything the records of those last reads, in order.
 */
export function validate(
  history: readonly StreamOperation[],
  everything: readonly string[],
): Judgement {
  const appends = history.filter(({ call }) => call.op === 'append');
  const unknown = appends.filter(({ ended }) => ended === null).length;
  const verdict = validateStreams(history);
  const fault = verdict.result === 'linearizable' ? null : `${verdict.result}: ${verdict.why}`;
  return {
    fault: fault ?? missing(appends, everything) ?? disorder(everything),
    acknowledged: appends.length - unknown,
    unknown,
    reads: history.length - appends.length,
  };
}

/** Finds an acknowledged record that is not at its reported place; null: none. */
function missing(
  appends: readonly StreamOperation[],
  everything: readonly string[],
): string | null {
  for (const { call, reply } of appends) {
    if (call.op !== 'append' || reply?.kind !== 'appended') continue;
    const found = everything[reply.firstSeq - 1];
    const [wanted] = call.records;
    if (found !== wanted)
      return `${wanted} was acknowledged at ${reply.firstSeq}: ${found} is there`;
  }
  return null;
}

/** Finds a duplicate, or a record before an earlier one of its client (`NAME-NUMBER`); null:
 * none. */
function disorder(everything: readonly string[]): string | null {
  const newest = new Map<string, number>();
  for (const record of everything) {
    const [client = '', number] = record.split('-');
    const before = newest.get(client) ?? 0;
    if (Number(number) <= before) return `${record} is behind ${client}-${before}`;
    newest.set(client, Number(number));
  }
  return null;
}

/** The share of windows between two times in which an append was acknowledged. */
export function availability(
  history: readonly StreamOperation[],
  begun: number,
  ended: number,
): Availability {
  const windows = Math.floor((ended - begun) / windowMicros);
  const served = new Set<number>();
  for (const { call, reply, ended: at } of history) {
    if (call.op === 'append' && reply !== null && at !== null) {
      served.add(Math.floor((at - begun) / windowMicros));
    }
  }
  return availabilityOf(served, begun, windows);
}

/** The same from the numbers of the windows with an acknowledged append, counted from 0. */
export function availabilityOf(
  served: ReadonlySet<number>,
  begun: number,
  windows: number,
): Availability {
  const outages: { begun: number; ended: number }[] = [];
  let hits = 0;
  for (let window = 0; window < windows; window++) {
    if (served.has(window)) {
      hits += 1;
      continue;
    }
    const from = begun + window * windowMicros;
    const last = outages.at(-1);
    if (last?.ended === from) last.ended += windowMicros;
    else outages.push({ begun: from, ended: from + windowMicros });
  }
  return { share: windows === 0 ? 0 : hits / windows, windows, outages };
}

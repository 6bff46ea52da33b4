/**
 * The goals for speed, and the table that says which of them a comparison has reached. A ratio is
 * formed within each round, so that both of its figures come from the same minutes.
 */

import { counted } from '../demo/teller.js';
import { goalLoads, otherSizes } from './compare-points.js';
import { markdown } from './compare-report.js';
import type { CompareRow, Facts } from './compare-rounds.js';
import type { System } from './load-client.js';
import { medianOf, type Point, type Sample } from './points.js';

/** One figure for each round; a round that failed is a hole. */
type Rounds = readonly number[];

type Goal = readonly [name: string, found: Rounds, relation: '≥' | '≤', limit: number];

const peers = ['etcd', 'zookeeper'] as const;

/** Each way to use Quorate, and the systems that it is compared with. */
const ways = [
  ['library', 'quorate', peers],
  ['gRPC', 'quorate-etcd', ['etcd']],
  ['ZooKeeper', 'quorate-zookeeper', ['zookeeper']],
] as const;

/** The goals that were measured; empty if none was. */
export function goalTable(rows: readonly CompareRow[], facts: Facts): string {
  const measured = [...loadGoals(rows), ...factGoals(facts)].filter(
    ([, found]) => found.length > 0,
  );
  const lines = measured.map(([name, found, relation, limit]) => {
    const median = medianOf(found);
    const isReached = relation === '≥' ? median >= limit : median <= limit;
    const spread = `${shown(Math.min(...found))} to ${shown(Math.max(...found))}`;
    const verdict = isReached ? 'yes' : 'no';
    return [name, `${relation} ${shown(limit)}`, shown(median), spread, `${found.length}`, verdict];
  });
  const head = ['goal', 'limit', 'median', 'spread', 'rounds', 'reached'];
  return lines.length === 0 ? '' : markdown(head, lines);
}

function loadGoals(rows: readonly CompareRow[]): readonly Goal[] {
  const of = (system: System, point: Point, figure: keyof Sample, servers = 3): Rounds => {
    const found = rows.find(
      (row) => row.system === system && row.point === point && row.servers === servers,
    );
    const rounds: number[] = [];
    for (const sample of found?.samples ?? []) {
      const isEndless = sample.operations === 0 && figure !== 'perSecond';
      rounds[sample.round] = isEndless ? Number.POSITIVE_INFINITY : Number(sample[figure]);
    }
    return rounds;
  };
  const toBest = (own: System, others: readonly System[], point: Point, figure: keyof Sample) => {
    const best = figure === 'perSecond' ? Math.max : Math.min;
    const theirs = others.map((other) => of(other, point, figure));
    return divided(of(own, point, figure), combined(theirs, best));
  };
  const { single, busy, full, batches, eight, hundred, thousand } = goalLoads;
  const many = [hundred, thousand].flatMap((point) =>
    ways.flatMap(([way, own, others]): Goal[] => {
      const name = `${counted(point.outstanding)} clients, ${way}`;
      return [
        [`${name}: rate to the peer's`, toBest(own, others, point, 'perSecond'), '≥', 2],
        [`${name}: p99 to the peer's`, toBest(own, others, point, 'p99'), '≤', 0.5],
      ];
    }),
  );
  const sizes = otherSizes.map((size): Goal => {
    const kept = (system: System): Rounds =>
      divided(of(system, full, 'perSecond', size), of(system, full, 'perSecond'));
    const name = `${size} servers: share of the rate of 3, to etcd's share`;
    return [name, divided(kept('quorate'), kept('etcd')), '≥', 1];
  });
  const records = of('quorate', batches, 'perSecond').map((rate) => rate * batches.batchRecords);
  return [
    [
      "8 clients: rate to the better peer's",
      toBest('quorate', peers, eight, 'perSecond'),
      '≥',
      2.5,
    ],
    ...many,
    ["single append: p50 to ZooKeeper's", toBest('quorate', ['zookeeper'], single, 'p50'), '≤', 1],
    ["64 outstanding: p99 to the better peer's", toBest('quorate', peers, busy, 'p99'), '≤', 0.33],
    ['batches of 64: records/s', records.filter(Number.isFinite), '≥', 150_000],
    ["or: to the skeleton's", toBest('quorate', ['skeleton'], batches, 'perSecond'), '≥', 0.5],
    ...sizes,
  ];
}

function factGoals({ quorate }: Facts): readonly Goal[] {
  const { idle = [], memoryRewritten = [], deletion = [], read = [], follow = [] } = quorate;
  return [
    ['CPU of an idle server, %', idle, '≤', 1],
    ['memory with 1,000,000 rewritten keys, MiB', memoryRewritten, '≤', 500],
    ['deletion of 1,000,000 keys: longest wait of a read, ms', deletion, '≤', 50],
    ['read to follow', divided(read, follow), '≥', 0.9],
  ];
}

/** For each round that all of them have: the best of their figures. */
function combined(all: readonly Rounds[], best: (...figures: number[]) => number): Rounds {
  return (all[0] ?? []).map((_, round) => best(...all.map((one) => one[round] ?? Number.NaN)));
}

/** Leaves out the rounds in which one of the two is missing. */
function divided(ones: Rounds, others: Rounds): Rounds {
  return ones
    .map((one, round) => one / (others[round] ?? Number.NaN))
    .filter((ratio) => ratio >= 0);
}

function shown(figure: number): string {
  return figure < 20 ? figure.toFixed(2) : counted(Math.round(figure));
}

/**
 * The settings of the comparison, and the clusters of each round that follow from them.
 */

import { type MeasurementId, measurements, type Stage } from './compare-measurements.ts';
import { type Comparison, type Look, rows, usualRows } from './compare-rows.ts';
import type { System } from './load-client.ts';
import type { Settings } from './settings.ts';

type RowName = keyof typeof rows;

/** How much is measured. */
export interface RoundOptions {
  readonly rows: readonly RowName[];
  readonly rounds: number;
  /** Of each load. */
  readonly seconds: number;
}

/** One cluster of a round, and what is measured on it. */
export interface Trial {
  readonly system: System;
  readonly stage: Stage;
  readonly ids: readonly MeasurementId[];
}

/** Reads them; faults are the settings' to tell. */
export function readRoundOptions(settings: Settings): RoundOptions {
  const known = Object.keys(settings.text('ONLY') === '' ? usualRows : rows) as RowName[];
  return {
    rows: settings.some('ONLY', known),
    rounds: settings.whole('ROUNDS', 3),
    seconds: settings.number('SECONDS', 2),
  };
}

/** The comparisons of the chosen rows. */
export function comparisonsOf(options: Pick<RoundOptions, 'rows'>): readonly Comparison[] {
  return options.rows.flatMap((name): readonly Comparison[] => rows[name]);
}

/** Each comparison, followed by one of the same figure with that of the baseline. */
export function withBaseline(comparisons: readonly Comparison[]): readonly Comparison[] {
  return comparisons.flatMap((comparison) => {
    const { name, better, own } = comparison;
    const figure = (look: Look): number =>
      own((id, system, of) => look(id, system.replace('quorate', 'baseline') as System, of));
    return [comparison, { name, better, own, other: { name: 'the baseline', figure } }];
  });
}

/** The clusters of a round. All systems are measured on one stage before the next begins. */
export function trialsOf(
  comparisons: readonly Comparison[],
  systems: readonly System[],
): readonly Trial[] {
  const wanted = new Set<string>();
  const note: Look = (id, system) => wanted.add(`${id} ${system}`).size;
  for (const { own, other } of comparisons) {
    own(note);
    other?.figure(note);
  }
  const all = Object.keys(measurements) as MeasurementId[];
  const stages = new Set<Stage>(all.map((id) => measurements[id].stage));
  const trials = [...stages].flatMap((stage) => {
    const here = all.filter((id) => measurements[id].stage === stage);
    return systems.map((system) => {
      return { system, stage, ids: here.filter((id) => wanted.has(`${id} ${system}`)) };
    });
  });
  return trials.filter(({ ids }) => ids.length > 0);
}

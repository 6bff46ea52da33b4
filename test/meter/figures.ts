/**
 * The recorded cost of a request under each load (figures.json), and how far a measured cost may be
 * from it.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import type { Cost } from './probe.ts';

/** The cost of one request, by the name of its load. */
export type Figures = Readonly<Record<string, Cost>>;

const path = new URL('figures.json', import.meta.url);

/** A cost must grow by less than this, percent. */
const growthPercentMax = 5;

/** A cost that has shrunk by this much must be recorded, percent. Otherwise later changes could use
 * up the gain unnoticed. */
const shrinkagePercentMax = 10;

export function recordedFigures(): Figures {
  return JSON.parse(readFileSync(path, 'utf8'));
}

export function recordFigures(figures: Figures): void {
  writeFileSync(path, `${JSON.stringify(figures, null, 2)}\n`);
}

/** How much larger `now` is than `before`, percent. */
export function changePercent(before: number, now: number): number {
  return (100 * (now - before)) / before;
}

/** One line for each unit in which a cost is too far from its record. */
export function deviations(recorded: Cost, measured: Cost): readonly string[] {
  return (['calls', 'bytes'] as const).flatMap((unit) => {
    const [before, now] = [recorded[unit], measured[unit]];
    const percent = changePercent(before, now);
    const change = `by ${Math.abs(percent).toFixed(1)} %, from ${before} to ${now}`;
    if (percent >= growthPercentMax) return [`the ${unit} have grown ${change}`];
    return percent <= -shrinkagePercentMax ? [`the ${unit} have shrunk ${change}`] : [];
  });
}

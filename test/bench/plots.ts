/**
 * Draws the charts of the benchmarks as SVG, with gnuplot.
 */

import { execFileSync } from 'node:child_process';

/** People with colour blindness can tell these apart (Okabe and Ito, 2008). */
const colours = ['#0072b2', '#e69f00', '#009e73'];

/** A ratio, and what it compares. */
export interface Bar {
  readonly label: string;
  readonly ratio: number;
}

/** Draws ratios as bars from 1, the first at the top. @throws Error if gnuplot is not installed */
export function barChart(label: string, bars: readonly Bar[]): string {
  const rows = bars.toReversed().map(({ label: name, ratio }, at) => {
    const colour = `0x${colours[ratio < 1 ? 1 : 0]?.slice(1)}`;
    return [at, ratio, colour, `"${name}"`].join(' ');
  });
  const script = [
    `set terminal svg size 960,${70 + 19 * rows.length} font 'sans-serif,12' background 'white'`,
    `set xlabel '${label}'; set logscale x 2; set format x '%g'; set grid xtics; unset key`,
    `set yrange [-1:${rows.length}]; set border 1; set tics nomirror scale 0; set lmargin 62`,
    'set style fill solid noborder',
    ...['$bars << END', ...rows, 'END'],
    'plot $bars using 2:1:(1):2:($1-0.35):($1+0.35):3:ytic(4) with boxxyerror lc rgb variable',
  ];
  return execFileSync('gnuplot', { input: script.join('\n'), encoding: 'utf8' });
}

/** A line through points (x, y). */
export interface Curve {
  readonly label: string;
  readonly points: readonly (readonly [number, number])[];
}

/** Draws curves on axes from 0. @throws Error if gnuplot is not installed */
export function lineChart(axes: Readonly<Record<'x' | 'y', string>>, curves: readonly Curve[]) {
  const lines = curves.map(({ label }, at) => {
    return `'-' with linespoints title '${label}' lc '${colours[at]}' lw 2 pt ${5 + 2 * at}`;
  });
  const script = [
    "set terminal svg size 720,420 font 'sans-serif,12' background 'white'",
    `set xlabel '${axes.x}'; set ylabel '${axes.y}'; set xrange [0:]; set yrange [0:]`,
    'set grid; set border 3; set tics nomirror; set key above',
    `plot ${lines.join(', ')}`,
    ...curves.flatMap(({ points }) => [...points.map((point) => point.join(' ')), 'e']),
  ];
  return execFileSync('gnuplot', { input: script.join('\n'), encoding: 'utf8' });
}

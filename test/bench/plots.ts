/**
 * Draws curves as SVG, with gnuplot. A plot has one variable, and one panel for each figure.
 */

import { execFileSync } from 'node:child_process';
import { medianOf } from './points.js';

/** What was measured of one system at one value of the variable: a number for each panel. */
export interface Reading {
  readonly system: string;
  readonly x: number;
  readonly figures: readonly number[];
}

/** The labels of a plot. */
export interface Axes {
  readonly x: string;
  readonly isLogarithmic: boolean;
  readonly panels: readonly string[];
}

/** People with colour blindness can tell these apart (Okabe and Ito, 2008). */
const colours = ['#0072b2', '#e69f00', '#009e73', '#56b4e9'];

/** Median, least and most of the rounds, for each value of the variable. */
export function curveOf(readings: readonly Reading[], system: string, panel: number) {
  const own = readings.filter((one) => one.system === system);
  return [...new Set(own.map(({ x }) => x))].map((x) => {
    const rounds = own.filter((one) => one.x === x).map(({ figures }) => figures[panel] as number);
    return [x, medianOf(rounds), Math.min(...rounds), Math.max(...rounds)] as const;
  });
}

/** @returns the text of an SVG file @throws Error if gnuplot is not installed */
export function plot(axes: Axes, systems: readonly string[], readings: readonly Reading[]): string {
  const panels = axes.panels.flatMap((label, panel) => {
    const curves = systems.map((system) => curveOf(readings, system, panel));
    const figures = curves.flat().map(([, median]) => median);
    const isWide = Math.max(...figures) > 50 * Math.min(...figures);
    const isDense = curves.some(({ length }) => length > 20);
    const lines = systems.map((system, at) => {
      const style = isDense ? '1:2 with lines' : `1:2:3:4 with yerrorlines pt ${5 + 2 * at} ps 0.6`;
      return `'-' using ${style} lw 2 lc '${colours[at]}' title '${system}'`;
    });
    return [
      isWide ? 'set logscale y; set autoscale y' : 'unset logscale y; set yrange [0:*]',
      `set title '${label}'`,
      `plot ${lines.join(', ')}`,
      ...curves.flatMap((curve) => [...curve.map((point) => point.join(' ')), 'e']),
    ];
  });
  const script = [
    `set terminal svg size ${380 * axes.panels.length},330 font 'sans-serif,12' background 'white'`,
    `set multiplot layout 1,${axes.panels.length}`,
    `set xlabel '${axes.x}'; set format '%.10g'; set grid; set key below; set border 3`,
    'set tics nomirror',
    axes.isLogarithmic ? "set logscale x; set format x '%.0s%c'" : '',
    ...panels,
    'unset multiplot',
  ];
  return execFileSync('gnuplot', { input: script.join('\n'), encoding: 'utf8' });
}

/** Draws ratios as bars from 1, the largest first. @throws Error if gnuplot is not installed */
export function barChart(
  label: string,
  bars: readonly { readonly label: string; readonly values: readonly number[] }[],
): string {
  const rows = bars
    .toSorted((one, other) => medianOf(one.values) - medianOf(other.values))
    .map(({ label: name, values }, at) => {
      const median = medianOf(values);
      const colour = `0x${colours[median < 1 ? 1 : 0]?.slice(1)}`;
      return [at, median, Math.min(...values), Math.max(...values), colour, `"${name}"`].join(' ');
    });
  const script = [
    `set terminal svg size 960,${70 + 19 * rows.length} font 'sans-serif,12' background 'white'`,
    `set xlabel '${label}'; set logscale x 2; set format x '%g'; set grid xtics; unset key`,
    `set yrange [-1:${rows.length}]; set border 1; set tics nomirror scale 0; set lmargin 62`,
    'set style fill solid noborder; set errorbars 0.5',
    ...['$bars << END', ...rows, 'END'],
    'plot $bars using 2:1:(1):2:($1-0.35):($1+0.35):5:ytic(6) with boxxyerror lc rgb variable, \\',
    "  $bars using 2:1:3:4 with xerrorbars lc 'black' ps 0",
  ];
  return execFileSync('gnuplot', { input: script.join('\n'), encoding: 'utf8' });
}

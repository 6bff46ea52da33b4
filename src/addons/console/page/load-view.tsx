/**
 * The view of the cluster's load in the past hours, as plots.
 */

import type { VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import Plotter from 'uplot';
import { sizeText } from '../../../core/base/text/units.ts';
import type {
  LoadGap,
  LoadSample,
} from '../../../proto/generated/json/quorate/console/v1/console.ts';
import { Answer, Card, Choice, Empty, Headline, MissingServers } from './parts.tsx';
import { go, useRoute } from './route.ts';
import { useLive, useShown } from './server.ts';
import { duration, moment, number } from './text.ts';
import { isDark } from './theme.tsx';

type Measure = Exclude<keyof LoadSample, 'isPartial'>;

interface PlotKind {
  readonly title: string;
  readonly format: (value: number) => string;
  /** Whether it needs the measurements of all servers. */
  readonly isSummed?: true;
  /** The labels of its lines, by their fields. */
  readonly lines: Partial<Record<Measure, string>>;
}

const plots: readonly PlotKind[] = [
  {
    title: 'Throughput per second',
    format: number,
    isSummed: true,
    lines: { requests: 'Requests', entries: 'Entries', errors: 'Errors' },
  },
  {
    title: 'Latency',
    format: duration,
    isSummed: true,
    lines: { latency50: 'p50', latency99: 'p99' },
  },
  { title: 'Sync of the log', format: duration, lines: { sync50: 'p50', sync99: 'p99' } },
  { title: 'Stored data', format: sizeText, lines: { dataBytes: 'Size' } },
];

/** The CSS variables with the colours of the first, second and third line of a plot. */
const colours = ['accent', 'second', 'bad'];

const ranges: Readonly<Record<string, string>> = { 15: '15 min', 60: '1 hour', 360: '6 hours' };

/** The console's view with the plots of throughput, latency, log syncs and stored data. */
export function LoadView(): VNode {
  const { minutes: given = '' } = useRoute().params;
  const minutes = Object.hasOwn(ranges, given) ? given : '15';
  const load = useLive('getLoad', { minutes: Number(minutes) });
  const choose = (to: string): void => go({ minutes: to });
  return (
    <>
      <Headline title="Load">
        The requests of all servers, with the latency at the slowest one. The syncs and the stored
        data are those of this server.
      </Headline>
      <div class="toolbar">
        <Choice label="Time range" options={ranges} value={minutes} choose={choose} />
      </div>
      <MissingServers of={load.value?.missing ?? []} />
      <Gaps of={load.value?.gaps ?? []} />
      <Answer to={load}>
        {({ samples }) => (
          <div class="columns">
            {plots.map((kind) => (
              <Card key={kind.title} title={kind.title}>
                {samples.length < 2 ? (
                  <Empty>There are too few measurements for this range yet.</Empty>
                ) : (
                  <Plot kind={kind} samples={samples} />
                )}
              </Card>
            ))}
          </div>
        )}
      </Answer>
    </>
  );
}

/** Why the measurements of a member are missing, by the `reason` of its gap. */
const reasons: Readonly<Record<string, string>> = {
  restarted: 'has restarted',
  removed: 'was removed',
  silent: 'does not answer',
};

/** Explains the shaded time. */
function Gaps({ of: gaps }: { readonly of: readonly LoadGap[] }): VNode | null {
  if (gaps.length === 0) return null;
  const names = gaps.map(({ server, reason }) => `${server} ${reasons[reason]}`);
  return (
    <p class="note warn">
      In the shaded time, the cluster may have had more load than is shown, because each member
      keeps its own measurements: {[...new Set(names)].join(', ')}.
    </p>
  );
}

/** A value of a sample. Zero requests or errors at some servers say nothing about the cluster, so
 * that is a gap. */
function measured(sample: LoadSample, field: Measure): number | null {
  const isUnknown = sample.isPartial && /requests|errors/.test(field) && sample[field] === 0;
  return isUnknown ? null : (sample[field] ?? null);
}

function Plot({ kind, samples }: { kind: PlotKind; samples: readonly LoadSample[] }): VNode {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<Plotter | null>(null);
  const theme = useShown(isDark);
  const data: Plotter.AlignedData = [
    samples.map(({ time }) => time / 1000),
    ...Object.keys(kind.lines).map((field) =>
      samples.map((one) => measured(one, field as Measure)),
    ),
  ];
  const latest = useRef(samples);
  latest.current = samples;
  useLayoutEffect(() => {
    const element = container.current as HTMLDivElement;
    const hooks = { drawAxes: [(one: Plotter) => kind.isSummed && shade(one, latest.current)] };
    const made = new Plotter({ ...optionsOf(kind, element), hooks }, data, element);
    const observer = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height }));
    observer.observe(element);
    plot.current = made;
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [theme]);
  useLayoutEffect(() => plot.current?.setData(data), [samples]);
  return <div ref={container} class="plot" />;
}

const height = 200;

/** Shades the times for which a server has no measurements. */
function shade(plot: Plotter, samples: readonly LoadSample[]): void {
  const { ctx, bbox } = plot;
  const xOf = (at: number): number =>
    Math.round(plot.valToPos((samples[Math.max(0, at)]?.time ?? 0) / 1000, 'x', true));
  ctx.save();
  ctx.fillStyle = '#d4880626';
  for (const [at, { isPartial }] of samples.entries()) {
    if (isPartial) ctx.fillRect(xOf(at - 1), bbox.top, xOf(at) - xOf(at - 1), bbox.height);
  }
  ctx.restore();
}

function optionsOf({ lines, format }: PlotKind, element: HTMLElement): Plotter.Options {
  // A canvas cannot use CSS variables. So the variable is assigned to an element's colour, and the
  // computed value for the current theme is read back.
  const colour = (name: string): string => {
    element.style.color = `var(--${name})`;
    const { color } = getComputedStyle(element);
    element.style.color = '';
    return color;
  };
  const strokes = colours.map(colour);
  const font = `12px ${getComputedStyle(element).fontFamily}`;
  const axis = {
    stroke: colour('muted'),
    font,
    ticks: { show: false },
    grid: { stroke: colour('line'), width: 1 },
  };
  /** The legend shows the newest values, unless the pointer is on the plot. */
  const legend =
    (text: (value: number) => string): Plotter.Series.Value =>
    (plot, value, series, at) => {
      const shown = at === null ? plot.data[series]?.at(-1) : value;
      return shown == null ? '–' : text(shown);
    };
  const time = (seconds: number): string => moment(seconds * 1000);
  const powers = Array.from({ length: 45 }, (_, power) => 2 ** power);
  return {
    width: element.clientWidth,
    height,
    padding: [10, 28, 0, 0],
    cursor: { y: false, drag: { x: false }, sync: { key: 'load' } },
    scales: { y: { range: (_, _min, max) => [0, (max || 1) * 1.15] } },
    axes: [
      {
        ...axis,
        size: 30,
        space: 90,
        grid: { show: false },
        values: (_, all, _axis, _space, step) =>
          all.map((one) => time(one).slice(-8, step < 60 ? undefined : -3)),
      },
      {
        ...axis,
        size: 68,
        space: 40,
        values: (_, all) => all.map(format),
        ...(format === sizeText && { incrs: powers }),
      },
    ],
    series: [
      { label: 'Time', value: legend(time) },
      ...Object.values(lines).map((label, at) => ({
        label,
        stroke: strokes[at] as string,
        width: 1.75,
        points: { size: 4, fill: strokes[at] as string, show: false, filter: lonePoints },
        value: legend(format),
        ...(at === 0 && { fill: colour('accent').replace('rgb', 'rgba').replace(')', ', 0.1)') }),
      })),
    ],
  };
}

/** The indexes of the values that have a gap on both sides. No line shows such a value, so it is
 * drawn as a point. */
function lonePoints({ data }: Plotter, series: number): number[] {
  const values = [...(data[series] ?? [])];
  return values.flatMap((value, at) =>
    value != null && values[at - 1] == null && values[at + 1] == null ? [at] : [],
  );
}

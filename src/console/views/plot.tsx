/** Lines over time, drawn by uPlot on a canvas. The chart around it has the same figures as text. */

import { useLayoutEffect, useRef } from 'preact/hooks';
import UPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import type { Metric } from '../../contracts/views.ts';
import { formatAmount } from '../ui/amount.ts';
import { theme } from '../ui/theme.ts';

export type PlotProps = {
  readonly metric: Metric;
  readonly timesMs: readonly number[];
  readonly lines: readonly (readonly (number | null)[])[];
  /** Horizontal lines, such as a limit. */
  readonly marks: readonly { readonly label: string; readonly value: number }[];
  /** Called with the index under the pointer, and with undefined when it leaves. */
  readonly onCursor: (index: number | undefined) => void;
};

const HEIGHT_PX = 170;
const BINARY_STEPS = Array.from({ length: 56 }, (_, power) => 2 ** power);
const MINUTES = new Intl.DateTimeFormat(undefined, { timeStyle: 'short', hourCycle: 'h23' });

export function Plot(props: PlotProps) {
  const { metric, timesMs, lines, marks } = props;
  const frame = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot | undefined>(undefined);
  const data: UPlot.AlignedData = [
    timesMs.map((ms) => ms / 1000),
    ...lines.map((values) => [...values]),
    ...marks.map(({ value }) => timesMs.map(() => value)),
  ];
  useLayoutEffect(() => {
    const element = frame.current as HTMLDivElement;
    const made = new UPlot(optionsOf(props, element), data, element);
    const observer = new ResizeObserver(() =>
      made.setSize({ width: element.clientWidth, height: HEIGHT_PX }),
    );
    observer.observe(element);
    plot.current = made;
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [theme.value, metric, lines.length, marks.map(({ label }) => label).join()]);
  useLayoutEffect(() => plot.current?.setData(data), [timesMs, lines, marks]);
  return <div class="plot" ref={frame} style={{ height: `${HEIGHT_PX}px` }} aria-hidden="true" />;
}

function optionsOf({ metric, lines, marks, onCursor }: PlotProps, element: Element): UPlot.Options {
  const style = getComputedStyle(element);
  const variable = (name: string) => style.getPropertyValue(`--${name}`);
  const axis = {
    stroke: variable('muted'),
    font: `11px ${variable('sans')}`,
    grid: { stroke: variable('border'), width: 1 },
    ticks: { show: false },
  };
  return {
    width: element.clientWidth,
    height: HEIGHT_PX,
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    hooks: { setCursor: [({ cursor }) => onCursor(cursor.idx ?? undefined)] },
    scales: { y: { range: (_, __, max) => [0, max * 1.1 || (metric === 'cpu' ? 0.01 : 1024)] } },
    axes: [
      { ...axis, size: 24, space: 70, values: (_, at) => at.map((s) => MINUTES.format(s * 1000)) },
      {
        ...axis,
        size: 72,
        ...(metric !== 'cpu' && { incrs: BINARY_STEPS }),
        values: (_, at) => at.map((value) => formatAmount(metric, value)),
      },
    ],
    series: [
      {},
      ...lines.map((_, index) => {
        const stroke = variable(`series-${index + 1}`);
        const points = { show: false, size: 4, fill: stroke, filter: lonePoints };
        return { stroke, width: 1.5, points, ...(lines.length === 1 && { fill: `${stroke}22` }) };
      }),
      ...marks.map(({ label }) => ({
        stroke: variable(label === 'Limit' ? 'error' : 'muted'),
        dash: label === 'Limit' ? [8, 4] : [2, 3],
        points: { show: false },
      })),
    ],
  };
}

/** A value between two gaps has no line, and needs a dot. */
function lonePoints({ data }: UPlot, series: number): number[] {
  const values = [...(data[series] ?? [])];
  const has = (index: number) => typeof values[index] === 'number';
  return [...values.keys()].filter((index) => has(index) && !has(index - 1) && !has(index + 1));
}

/** One plot with its legend, which is a table of the same figures for those who cannot see it. */

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Metric, UsageHistory } from '../../contracts/views.ts';
import { formatAmount } from '../ui/amount.ts';
import { lazy } from '../ui/lazy.tsx';
import type { PlotProps } from './plot.tsx';
import './views.css';

type Line = { readonly label: ComponentChildren; readonly values: readonly (number | null)[] };

type ChartProps = {
  readonly title: string;
  readonly metric: Metric;
  readonly history: UsageHistory;
  readonly lines: readonly Line[];
  /** Horizontal lines, such as a limit. Marks with the value 0 are left out. */
  readonly marks?: PlotProps['marks'];
};

const Plot = lazy(() => import('./plot.tsx').then((module) => module.Plot));

export function Chart({ title, metric, history, lines, marks: given = [] }: ChartProps) {
  const [cursor, setCursor] = useState<number | undefined>(undefined);
  const marks = given.filter(({ value }) => value > 0);
  const timesMs = (lines[0]?.values ?? []).map(
    (_, index, { length }) => history.endMs - (length - 1 - index) * history.stepMs,
  );
  const isEmpty = lines.every(({ values }) => values.every((value) => value === null));
  const format = (value: number | null | undefined) =>
    typeof value === 'number' ? formatAmount(metric, value) : 'none';
  const pointedMs = timesMs[cursor ?? -1];
  if (isEmpty) {
    return (
      <figure class="card chart">
        <figcaption>{title}</figcaption>
        <p class="muted">Nothing was measured in this time.</p>
      </figure>
    );
  }
  return (
    <figure class="card chart">
      <figcaption>{title}</figcaption>
      <Plot
        metric={metric}
        timesMs={timesMs}
        marks={marks}
        lines={lines.map(({ values }) => values)}
        onCursor={setCursor}
      />
      <table class="plain" aria-label={title}>
        <thead>
          <tr>
            <th scope="col">
              <span class="visually-hidden">Line</span>
            </th>
            <th scope="col">{pointedMs ? new Date(pointedMs).toLocaleTimeString() : 'Now'}</th>
            <th scope="col">Mean</th>
            <th scope="col">Peak</th>
          </tr>
        </thead>
        <tbody>
          {lines.map(({ label, values }, index) => (
            <tr key={index}>
              <th scope="row">
                <span class={`line-swatch series-${index + 1}`} />
                {label}
              </th>
              {figuresOf(values, cursor).map((value, column) => (
                <td key={column}>{format(value)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      <p class="row muted">
        {marks.map(({ label, value }) => (
          <span key={label}>
            <span class={label === 'Limit' ? 'mark limit' : 'mark'} />
            {label} {format(value)}
          </span>
        ))}
      </p>
    </figure>
  );
}

/** The value at the cursor or now, the mean and the peak. */
function figuresOf(values: Line['values'], cursor: number | undefined) {
  const known = values.filter((value) => value !== null);
  if (known.length === 0) return [null, null, null];
  // The newest step may not be sampled yet.
  const current = cursor === undefined ? (values.at(-1) ?? values.at(-2)) : values[cursor];
  return [current, known.reduce((sum, value) => sum + value) / known.length, Math.max(...known)];
}

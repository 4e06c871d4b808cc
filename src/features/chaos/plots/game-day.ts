/** The errors and latency of a GameDay's probes, over its faults and the cluster's events. Pure. */

import type {
  GameDayStatus,
  ProbeSeries,
  SeriesPoint,
  StepStatus,
  TimelineEntry,
} from '../kinds/game-day.ts';
import { GAME_DAY_STYLE } from './game-day-style.ts';
import { type Shape, shape } from './shape.ts';

/** From a time of the run to a horizontal position. */
type Scale = (atMs: number) => number;

type Panel = {
  readonly title: string;
  readonly top: number;
  readonly max: number;
  readonly unit: string;
  valueOf(point: SeriesPoint): number | undefined;
};

const WIDTH = 1000;
const LEFT = 92;
const RIGHT = WIDTH - 16;
const PANEL_HEIGHT = 120;
const PANEL_TOPS = [30, 192] as const;
const LANES_TOP = 328;
const LANE_HEIGHT = 24;
/** The average width of a character in the labels' font. */
const CHARACTER_WIDTH = 6.4;
const TICKS_MAX = 12;
const TICK_SECONDS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600];

/** The first three lanes are drawn even if they are empty, since that is a finding too. */
const LANES: readonly (readonly [TimelineEntry['topic'], string])[] = [
  ['election', 'Elections'],
  ['eviction', 'Evictions'],
  ['restart', 'Restarts'],
  ['node', 'Nodes'],
  ['rollout', 'Rollouts'],
  ['autoscaling', 'Autoscaling'],
];

/** The plot with its legend and style. On a narrow screen it scrolls sideways, also by keyboard. */
export function plotOf(status: GameDayStatus): Shape {
  const brokeAtMs = status.steps.find(({ phase }) => phase === 'Failed')?.atMs;
  const key = (style: string, text: string) =>
    shape('li', {}, shape('span', { class: `key ${style}` }), text);
  const probes = status.series.map(({ name }, index) => key(`probe-${index}`, name));
  const broke = brokeAtMs !== undefined && key('broke', 'first failure');
  return shape(
    'div',
    { class: 'game-day-plot' },
    shape('style', {}, GAME_DAY_STYLE),
    shape('ul', {}, probes, key('shade', 'fault'), broke),
    shape('div', { role: 'group', 'aria-label': 'Plot', tabindex: 0 }, svgOf(status, brokeAtMs)),
  );
}

/** The time since the start of the run: `1:05`. */
export function formatOffset(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`;
}

function svgOf(status: GameDayStatus, brokeAtMs: number | undefined): Shape {
  const { series, steps, timeline, countedUntilMs } = status;
  const points = series.flatMap((one) => one.points);
  const endMs = Math.max(
    1000,
    countedUntilMs,
    ...timeline.map(({ atMs }) => atMs),
    ...steps.map(({ endedAtMs = 0 }) => endedAtMs),
  );
  const x: Scale = (atMs) => round(LEFT + (RIGHT - LEFT) * Math.min(1, Math.max(0, atMs / endMs)));
  const slowestMs = Math.max(0, ...points.map(({ latencyMaxMs = 0 }) => latencyMaxMs));
  const panels: Panel[] = [
    { title: 'Failed samples', top: PANEL_TOPS[0], max: 100, unit: '%', valueOf: errorPercent },
    {
      title: 'Latency of the slowest successful sample',
      top: PANEL_TOPS[1],
      unit: 'ms',
      max: roundUp(slowestMs),
      valueOf: ({ latencyMaxMs }: SeriesPoint) => latencyMaxMs,
    },
  ];
  const lanes = LANES.filter(
    ([topic], at) => at < 3 || timeline.some((one) => one.topic === topic),
  );
  const bottom = LANES_TOP + (lanes.length + 1) * LANE_HEIGHT;
  const label = 'Errors and latency over the timeline. The table of faults has their sums.';
  return shape(
    'svg',
    { viewBox: `0 0 ${WIDTH} ${bottom + 24}`, role: 'img', 'aria-label': label },
    ticksOf(endMs).flatMap((atMs) => [
      rule(`M${x(atMs)} ${LANES_TOP}V${bottom + 4}`),
      shape('text', { x: x(atMs), y: bottom + 18, 'text-anchor': 'middle' }, formatOffset(atMs)),
    ]),
    laneShapes('Faults', LANES_TOP),
    steps.flatMap((step) => stepShape(step, x, endMs) ?? []),
    panels.flatMap((panel) => panelShapes(panel, series, x)),
    lanes.flatMap(([topic, title], at) => {
      const top = LANES_TOP + (at + 1) * LANE_HEIGHT;
      const entries = timeline.filter((entry) => entry.topic === topic);
      return [...laneShapes(title, top), ...entries.map((entry) => entryShape(entry, x, top))];
    }),
    brokeAtMs !== undefined &&
      shape('path', { class: 'broke', d: `M${x(brokeAtMs)} ${PANEL_TOPS[0]}V${LANES_TOP}` }),
  );
}

const rule = (d: string) => shape('path', { class: 'rule', d });
const tooltip = (text: string) => shape('title', {}, text);
const axisLabel = (y: number, text: string) =>
  shape('text', { x: LEFT - 8, y, 'text-anchor': 'end' }, text);

function panelShapes(panel: Panel, series: readonly ProbeSeries[], x: Scale): Shape[] {
  const { title, top, max, unit } = panel;
  const y = (value: number) => round(top + PANEL_HEIGHT * (1 - value / max));
  const grid = [0, max / 2, max].flatMap((value) => [
    rule(`M${LEFT} ${y(value)}H${RIGHT}`),
    axisLabel(y(value) + 4, `${value} ${unit}`),
  ]);
  const lines = series.map((one, index) =>
    shape(
      'path',
      { class: `line probe-${index}`, d: pathOf(one, panel, { x, y }) },
      tooltip(one.name),
    ),
  );
  return [
    shape('text', { class: 'title', x: LEFT, y: top - 10 }, title),
    ...grid,
    ...lines.reverse(),
  ];
}

/** Draws a horizontal segment for each point. A time without a value leaves a gap in the line. */
function pathOf(
  { points, stepMs }: ProbeSeries,
  panel: Panel,
  { x, y }: { x: Scale; y: Scale },
): string {
  let reachedMs: number | undefined;
  let path = '';
  for (const point of points) {
    const value = panel.valueOf(point);
    if (value === undefined) continue;
    path += point.atMs === reachedMs ? `V${y(value)}` : `M${x(point.atMs)} ${y(value)}`;
    reachedMs = point.atMs + stepMs;
    path += `H${x(reachedMs)}`;
  }
  return path;
}

/**
 * Shades both panels while the fault holds. In the lane "Faults", the step's bar continues in a
 * paler colour until the step ends.
 */
function stepShape(step: StepStatus, x: Scale, nowMs: number): Shape | undefined {
  const { name, startedAtMs, endedAtMs = nowMs } = step;
  if (startedAtMs === undefined) return undefined;
  const { injectedAtMs = startedAtMs, faultEndedAtMs = endedAtMs } = step;
  const left = x(injectedAtMs);
  const [fault = 0, whole = 0] = [faultEndedAtMs, endedAtMs].map((atMs) =>
    round(Math.max(2, x(atMs) - left)),
  );
  const room = Math.floor((whole - 8) / CHARACTER_WIDTH);
  const label = name.length <= room ? name : room > 2 && `${name.slice(0, room - 1)}…`;
  const bar = { x: left, y: LANES_TOP + 3, height: LANE_HEIGHT - 6 };
  return shape(
    'g',
    { class: `step ${step.phase}` },
    tooltip(`${name}: ${step.message ?? step.phase}`),
    PANEL_TOPS.map((y) => shape('rect', { x: left, y, width: fault, height: PANEL_HEIGHT })),
    shape('rect', { ...bar, width: whole }),
    shape('rect', { ...bar, class: 'fault', width: fault }),
    shape('text', { x: left + 5, y: LANES_TOP + 16 }, label),
  );
}

function laneShapes(title: string, top: number): Shape[] {
  return [axisLabel(top + 16, title), rule(`M${LEFT} ${top + LANE_HEIGHT}H${RIGHT}`)];
}

function entryShape({ atMs, text }: TimelineEntry, x: Scale, top: number): Shape {
  const place = { cx: x(atMs), cy: top + LANE_HEIGHT / 2, r: 5 };
  return shape('circle', place, tooltip(`${formatOffset(atMs)} ${text}`));
}

function ticksOf(endMs: number): number[] {
  const least = endMs / 1000 / TICKS_MAX;
  const stepMs =
    1000 * (TICK_SECONDS.find((one) => one >= least) ?? 3600 * Math.ceil(least / 3600));
  return Array.from({ length: Math.floor(endMs / stepMs) + 1 }, (_, index) => index * stepMs);
}

function errorPercent({ errors, samples }: SeriesPoint): number | undefined {
  return samples > 0 ? (100 * errors) / samples : undefined;
}

/** Rounds up to 10, 20, 50, 100, 200 and so on. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(10, value)));
  return power * ([1, 2, 5].find((factor) => factor * power >= value) ?? 10);
}

const round = (position: number): number => Math.round(position * 10) / 10;

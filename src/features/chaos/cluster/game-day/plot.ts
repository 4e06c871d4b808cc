/** The series and the timeline in a GameDay's status, both of bounded size. Pure. */

import type {
  GameDayStatus,
  ProbeSeries,
  SeriesPoint,
  TimelineEntry,
} from '../../kinds/game-day.ts';
import { addTallies, type ProbeSecond, toTenths } from '../../kinds/probes.ts';

/** The number of points is limited because the status is written every second. */
const POINTS_MAX = { eachProbe: 300, allProbes: 900 };
/** The limits are per topic, so that many restarts do not crowd out an election. */
const ENTRIES_MAX = { fault: 150, other: 50 };
const TEXT_LENGTH_MAX = 300;

/**
 * Appends a second to a series. `probes` is the number of series that share the limit on points.
 * When the series is full, its points are merged to twice their width.
 */
export function withSecond(series: ProbeSeries, second: ProbeSecond, probes: number): ProbeSeries {
  const { atMs, samples, errors, slow, latencySumMs, latencyMaxMs = 0 } = second;
  const latency = latencySumMs !== undefined && {
    latencyMs: toTenths(latencySumMs / (samples - errors)),
    latencyMaxMs,
  };
  const pointsMax = Math.min(POINTS_MAX.eachProbe, POINTS_MAX.allProbes / probes);
  let { stepMs } = series;
  let points = [...series.points];
  append(points, { atMs, samples, errors, slow, ...latency }, stepMs);
  while (points.length > pointsMax) {
    const narrow = points;
    stepMs *= 2;
    points = [];
    for (const point of narrow) append(points, point, stepMs);
  }
  return { name: series.name, stepMs, points };
}

function append(points: SeriesPoint[], point: SeriesPoint, stepMs: number): void {
  const atMs = point.atMs - (point.atMs % stepMs);
  const last = points.at(-1);
  if (last?.atMs !== atMs) return void points.push({ ...point, atMs });
  const timed = [last, point].filter(({ latencyMs }) => latencyMs !== undefined);
  const sum = (of: (one: SeriesPoint) => number) =>
    timed.reduce((total, one) => total + of(one) * (one.samples - one.errors), 0);
  const latency = timed.length > 0 && {
    latencyMs: toTenths(sum(({ latencyMs = 0 }) => latencyMs) / sum(() => 1)),
    latencyMaxMs: Math.max(...timed.map(({ latencyMaxMs = 0 }) => latencyMaxMs)),
  };
  points[points.length - 1] = { atMs, ...addTallies(last, point), ...latency };
}

/** Adds the entries that are new, as far as the timeline has room. Known entries are ignored. */
export function withEntries(
  status: GameDayStatus,
  entries: readonly TimelineEntry[],
): GameDayStatus {
  const identity = ({ atMs, text }: TimelineEntry) => `${atMs} ${text}`;
  const known = new Set(status.timeline.map(identity));
  const byTopic = Object.groupBy(status.timeline, ({ topic }) => topic);
  let omitted = 0;
  for (const { text, ...rest } of entries.toSorted(byTime)) {
    const entry = { ...rest, text: text.slice(0, TEXT_LENGTH_MAX) };
    if (known.has(identity(entry))) continue;
    const ofTopic = byTopic[entry.topic] ?? [];
    if (ofTopic.length >= ENTRIES_MAX[entry.topic === 'fault' ? 'fault' : 'other']) omitted++;
    else byTopic[entry.topic] = [...ofTopic, entry];
    known.add(identity(entry));
  }
  const timeline = Object.values(byTopic).flat().sort(byTime);
  const timelineOmitted = Math.max(omitted, status.timelineOmitted ?? 0);
  return { ...status, timeline, ...(timelineOmitted > 0 && { timelineOmitted }) };
}

const byTime = (a: TimelineEntry, b: TimelineEntry) =>
  a.atMs - b.atMs || a.topic.localeCompare(b.topic);

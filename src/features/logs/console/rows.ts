/** Puts lines, containers, Events and decisions into one order, and says what is missing. Pure. */

import type { JournalEntry } from '../../../contracts/diagnostics.ts';
import type { KindMap } from '../../../resources/generated/kinds.ts';
import type { LogSource, SearchEnd, SearchRecord } from '../protocol/search.ts';
import { isPartOf, type Subject } from './kinds.ts';
import { localTime, type Period } from './period.ts';

export type Event = KindMap['Event'];

export type Question = Period & {
  readonly namespace: string;
  /** Default: all pods of the namespace. */
  readonly subject?: Subject | undefined;
  /** Empty for all lines. */
  readonly search: string;
};

export type Answers = {
  readonly records: readonly SearchRecord[];
  readonly events: readonly Event[];
  readonly decisions: readonly JournalEntry[];
};

export type Row = { readonly ms: number } & (
  | { readonly type: 'line'; readonly source: LogSource; readonly text: string }
  | { readonly type: 'start' | 'end'; readonly source: LogSource }
  | { readonly type: 'event'; readonly event: Event }
  | { readonly type: 'decision'; readonly entry: JournalEntry }
  /** Lines before `time` are left out. */
  | { readonly type: 'cut'; readonly time: string }
);

export type Timeline = {
  /** The oldest first. */
  readonly rows: readonly Row[];
  /** One message for each thing that is missing from the rows. */
  readonly lacks: readonly string[];
};

export const LINES_MAX = 2000;
const OTHER_ROWS_MAX = 1000;

/**
 * `answers.records` should come from a search for `LINES_MAX + 1` lines. The extra line shows that
 * there are earlier ones.
 */
export function timelineOf(question: Question, answers: Answers): Timeline {
  const { records } = answers;
  const sources = new Map(records.flatMap((one) => (one.type === 'source' ? [[one.id, one]] : [])));
  const found = records.filter((one) => one.type === 'line');
  const lines = found.slice(-LINES_MAX).flatMap(({ source: id, time, text }): Row[] => {
    const source = sources.get(id);
    return source ? [{ type: 'line', ms: Date.parse(time), source, text }] : [];
  });
  const time = found.at(-LINES_MAX - 1)?.time;
  const cut: Row[] = time === undefined ? [] : [{ type: 'cut', ms: Date.parse(time), time }];
  const allOthers = otherRows(question, [...sources.values()], answers);
  const others = allOthers.sort(byTime).slice(-OTHER_ROWS_MAX);
  // Within a millisecond a container starts before its lines, and ends after them.
  const { before = [], after = [] } = Object.groupBy(others, ({ type }) =>
    type === 'end' ? 'after' : 'before',
  );
  const end = records.at(-1);
  const lacks = end?.type === 'end' ? lacksOf(end, question) : [];
  if (allOthers.length > others.length) {
    lacks.push(`Only the last ${OTHER_ROWS_MAX} starts, ends, events and decisions are shown.`);
  }
  return { rows: [...before, ...cut, ...lines, ...after].sort(byTime), lacks };
}

/** Escapes `text` into a pattern of `grep -E` that matches it literally. */
export function patternOf(text: string): string {
  return text.replace(/[.[{()\\*+?^$|]/g, '\\$&');
}

function otherRows(question: Question, sources: readonly LogSource[], answers: Answers): Row[] {
  const { subject, sinceTime, untilTime } = question;
  const pods = new Set(sources.map(({ pod }) => pod));
  const nodes = new Set(sources.map(({ node }) => node));
  const isAbout = ({ kind = '', name = '' }: Pick<Event['involvedObject'], 'kind' | 'name'>) =>
    !subject || (kind === 'Pod' && pods.has(name)) || isPartOf(subject, kind, name);
  const concerns = ({ topic, subject: about, text }: JournalEntry) => {
    if (topic === 'election') return true;
    if (topic === 'node') return !subject || nodes.has(about.name);
    if (topic !== 'autoscaling' || !subject) return isAbout(about);
    return about.name === subject.name || text.includes(` ${subject.kind} ${subject.name} from `);
  };
  const rows: Row[] = [
    ...answers.decisions
      .filter(concerns)
      .map((entry): Row => ({ type: 'decision', ms: Date.parse(entry.time), entry }))
      .reverse(),
    ...answers.events
      .filter(({ involvedObject }) => isAbout(involvedObject))
      .map((event): Row => ({ type: 'event', ms: Date.parse(timeOf(event)), event })),
    ...sources.flatMap((source): Row[] => [
      { type: 'start', ms: Date.parse(source.startedAt), source },
      { type: 'end', ms: Date.parse(source.ended?.at ?? ''), source },
    ]),
  ];
  const [sinceMs, untilMs] = [Date.parse(sinceTime), untilTime ? Date.parse(untilTime) : Infinity];
  return rows.filter(({ ms }) => ms >= sinceMs && ms <= untilMs);
}

function lacksOf({ selected, unasked, gaps, isRestricted }: SearchEnd, question: Question) {
  const { subject, namespace } = question;
  const lacks = [
    ...unasked.map(({ node, message }) => `Node ${node} could not be asked: ${message}`),
    ...gaps.map(({ node, keptSince }) =>
      keptSince === undefined
        ? `Node ${node} keeps no logs of removed containers.`
        : `Node ${node} may lack lines before ${localTime(Date.parse(keptSince)).slice(0, 19)}.`,
    ),
  ];
  if (isRestricted) lacks.push('You may read the logs of only some pods. The others are left out.');
  if (selected === 0 && unasked.length === 0) {
    const pods = subject ? `${subject.kind} ${subject.name}` : 'any pod';
    lacks.push(`No node has a log of ${pods} in ${namespace}.`);
  }
  return lacks;
}

function timeOf({ series, lastTimestamp, eventTime, metadata }: Event): string {
  return series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? metadata.creationTimestamp ?? '';
}

const byTime = (a: Row, b: Row): number => a.ms - b.ms;

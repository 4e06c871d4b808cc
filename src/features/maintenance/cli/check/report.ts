/** Decides which notes apply to a cluster, and which the user has to check by hand. Pure. */

import type { Cluster, ListName, Lists, Overview } from './cluster.ts';
import { FROM_040 } from './from-040.ts';
import { FROM_050 } from './from-050.ts';
import { FROM_060 } from './from-060.ts';
import { type Note, type Question, REASONS } from './note.ts';
import { compareReleases, type Machine } from './releases.ts';

/** A note with the release whose section of the page has it. */
export type ReleaseNote = Note & { readonly from: string };

export type Readings = {
  readonly lists: Partial<Lists>;
  /** For each list that could not be read, the reason. */
  readonly failures: ReadonlyMap<ListName, string>;
};

type Entry = Pick<ReleaseNote, 'id' | 'from' | 'section'>;

export type Finding = Entry & {
  readonly change: string;
  /** At most `FOUND_MAX` of the objects or machines. */
  readonly found: readonly string[];
  readonly foundCount: number;
  readonly action: string;
};

export type ManualCheck = Entry & { readonly text: string; readonly reason: string };

/** What `skein upgrade --check -o json` prints. */
export type Report = {
  /** The release of this program. */
  readonly release: string;
  readonly machines: readonly Machine[];
  readonly applies: readonly Finding[];
  readonly byHand: readonly ManualCheck[];
  /** The ids of the notes that do not concern this cluster. */
  readonly notApplicable: readonly string[];
  /** What could not be read. The report is complete if this is empty. */
  readonly unread: readonly string[];
};

const FOUND_MAX = 100;

/** Oldest release first. */
export const NOTES: readonly ReleaseNote[] = [
  ...['0.1.0', '0.2.0', '0.3.0'].map(wholeSection),
  ...FROM_040.map((note) => ({ ...note, from: '0.4.0' })),
  ...FROM_050.map((note) => ({ ...note, from: '0.5.0' })),
  ...FROM_060.map((note) => ({ ...note, from: '0.6.0' })),
];

/** The first release of each feature level. */
const FIRST_RELEASES = ['0.1.0', '0.2.0', '0.3.0', '0.4.0', '0.5.0'];

/**
 * Returns the notes from the oldest release in the cluster up to `release`. A machine whose release
 * is unknown counts as the first release of the cluster's feature level.
 */
export function notesFor({ status, machines }: Overview, release: string): ReleaseNote[] {
  const assumed = FIRST_RELEASES[Math.min(status.level, FIRST_RELEASES.length) - 1] ?? '0.1.0';
  const [oldest = assumed] = machines
    .map((machine) => machine.release ?? assumed)
    .sort(compareReleases);
  return NOTES.filter(
    ({ from }) => compareReleases(oldest, from) <= 0 && compareReleases(from, release) < 0,
  );
}

/** Returns the lists that the notes need, each once. */
export function listsFor(notes: readonly Note[]): ListName[] {
  const questions = notes.flatMap(({ check, byHand }) => [check?.find, byHand?.when]);
  return [...new Set(questions.flatMap((question) => question?.lists ?? []))];
}

/** `readings` must have a list or a failure for each list that the cluster's notes need. */
export function decideReport(overview: Overview, readings: Readings, release: string): Report {
  const cluster = { ...overview, ...readings.lists } as Cluster<ListName>;
  const whyUnread = ({ lists }: Question<unknown>): string | undefined =>
    lists.map((name) => readings.failures.get(name)).find((reason) => reason !== undefined);
  const applies: Finding[] = [];
  const byHand: ManualCheck[] = [];
  const notes = notesFor(overview, release);
  for (const { id, from, section, check, byHand: manual } of notes) {
    const entry = { id, from, section };
    const reason = check && whyUnread(check.find);
    if (check && reason !== undefined) byHand.push({ ...entry, text: check.change, reason });
    const all = check && reason === undefined ? check.find.ask(cluster) : [];
    if (check && all.length > 0) {
      const { change, action } = check;
      const found = all.slice(0, FOUND_MAX);
      applies.push({ ...entry, change, found, foundCount: all.length, action });
    }
    if (manual === undefined) continue;
    const { text, when } = manual;
    if (when === undefined || whyUnread(when) !== undefined || when.ask(cluster))
      byHand.push({ ...entry, text, reason: REASONS[manual.reason] });
  }
  const listed = new Set([...applies, ...byHand].map(({ id }) => id));
  const notApplicable = notes.map(({ id }) => id).filter((id) => !listed.has(id));
  const { machines } = overview;
  const unread = [
    ...machines.flatMap((one) => (one.release ? [] : [`the release of ${one.name}`])),
    ...readings.failures.keys(),
  ];
  return { release, machines, applies, byHand, notApplicable, unread };
}

/** The one note of a release for which the command has no checks. */
function wholeSection(from: string): ReleaseNote {
  const id = `from-${from.replaceAll('.', '')}`;
  const text = `Read all notes for an upgrade from ${from}.`;
  return { id, from, section: id, byHand: { reason: 'unchecked', text } };
}

/** The times of a run's lasting faults, as a table for the manual. Pure. */

import type { Times } from './observer/reaction.ts';

export type ReactionRecord = {
  /** The machine that was broken. */
  readonly culprit: string;
  /** True if no command had to name that machine. */
  readonly isHarmless: boolean;
  readonly hadDatabase: boolean;
  readonly times: Readonly<Times>;
};

/** A record with its event, as in `hung-disk:leader`. */
export type ReactionRow = ReactionRecord & { readonly event: string };

const GOAL_S = 30;
const HEADER = ['Fault', 'Machine', 'Shop answers', 'New pods run', 'Named', 'Watches', 'Returned'];

/** Returns a Markdown table, and below it the number of faults that have met the goal. */
export function formatReactions(rows: readonly ReactionRow[]): string {
  const cells = rows.map(({ event, culprit, isHarmless, hadDatabase, times }) => [
    event,
    hadDatabase ? `${culprit}, with the database` : culprit,
    ...[times.shop, times.pods].map((ms) => formatTime(ms, 'never')),
    isHarmless ? '-' : formatTime(times.named, 'never'),
    ...[times.watches, times.returned].map((ms) => formatTime(ms, '-')),
  ]);
  const widths = HEADER.map((_, at) =>
    Math.max(...[HEADER, ...cells].map((row) => row[at]?.length ?? 0)),
  );
  const lines = [HEADER, widths.map((width) => '-'.repeat(width)), ...cells].map(
    (row) => `| ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(' | ')} |`,
  );
  const missed = rows.filter(({ times }) => !meetsGoal(times)).map(({ event }) => event);
  const met = `${rows.length - missed.length} of ${rows.length} faults`;
  const goal = `The shop, the new pods and the name were there within ${GOAL_S} s of ${met}.`;
  return [...lines, missed.length > 0 ? `${goal} Missed: ${missed.join(', ')}.` : goal].join('\n');
}

const formatTime = (ms: number | undefined, missing: string): string =>
  ms === undefined ? missing : `${Math.ceil(ms / 1000)} s`;

const meetsGoal = ({ shop, pods, named }: Times): boolean =>
  [shop, pods, named].every((ms) => ms !== undefined && ms <= GOAL_S * 1000);

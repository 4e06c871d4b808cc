/** What a site tells its hub of its own health: `status.summary` of a Site. Pure. */

import * as v from 'valibot';
import { isOneLine } from '../../../lib/one-line.ts';
import { type Infer, listOf, matching } from '../../../lib/schema.ts';
import { count, type Section } from './messages.ts';
import { PROBLEMS_REPORTED } from './names.ts';

export type SiteProblem = Infer<typeof PROBLEM>;
export type SiteSummary = Infer<typeof SUMMARY>;

export const SEVERITIES = ['critical', 'error', 'warning'] as const;
export const PROBLEMS_MAX = 10;
export const REMEDIES_MAX = 2;
export const WORD_LENGTH_MAX = 64;
export const TEXT_LENGTH_MAX = 400;

const line = (lengthMax: number) => v.pipe(v.string(), v.maxLength(lengthMax), v.check(isOneLine));
const SENTENCE = line(TEXT_LENGTH_MAX);

const PROBLEM = v.object({
  severity: v.picklist(SEVERITIES),
  reason: line(WORD_LENGTH_MAX),
  cause: SENTENCE,
  /**
   * Written by the site, and meant to be run there. The hub never offers them as its own remedies.
   */
  remedies: listOf(v.object({ text: SENTENCE, command: v.optional(SENTENCE) }), REMEDIES_MAX),
});

const SUMMARY = v.object({
  /** The releases on the site's nodes, such as `0.4.0,0.4.1`. */
  versions: line(WORD_LENGTH_MAX),
  /** The number of Ready nodes and of all nodes, such as `2/3`. */
  nodes: matching(/^\d{1,6}\/\d{1,6}$/),
  /** May exceed the length of `problems`. */
  problemCount: count,
  /** The most severe first. */
  problems: listOf(PROBLEM, PROBLEMS_MAX),
  /** The start of the newest complete backup, by the site's clock. */
  lastBackupTime: v.optional(matching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/)),
});

export const SUMMARY_REPORT: Section<SiteSummary> = {
  name: 'summary',
  schema: SUMMARY,
  fault({ problems }) {
    const worst = problems.find(({ severity }) => severity !== 'warning');
    if (!worst) return undefined;
    const message = `The site reports: ${worst.cause}; run "skein fleet status" with the site's name for the remedies`;
    return { reason: PROBLEMS_REPORTED, message };
  },
};

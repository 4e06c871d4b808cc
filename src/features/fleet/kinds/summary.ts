/** What a site tells its hub of its own health: `status.summary` of a Site. Pure. */

import { isOneLine } from '../../../lib/one-line.ts';
import { listOf, optional, type Shape, withFields } from '../../../lib/shapes.ts';

export type SiteProblem = {
  readonly severity: (typeof SEVERITIES)[number];
  readonly reason: string;
  readonly cause: string;
  /** In the site's words, and for the site: the hub never offers them as its own. */
  readonly remedies: readonly { readonly text: string; readonly command?: string }[];
};

export type SiteSummary = {
  /** The releases on its nodes: `0.4.0,0.4.1`. */
  readonly versions: string;
  /** The Ready ones, and all: `2/3`. */
  readonly nodes: string;
  /** May exceed the length of `problems`. */
  readonly problemCount: number;
  /** The most severe first. */
  readonly problems: readonly SiteProblem[];
  /** The start of the newest complete backup, by the site's clock. */
  readonly lastBackupTime?: string;
};

export const SEVERITIES = ['critical', 'error', 'warning'] as const;
export const PROBLEMS_MAX = 10;
export const REMEDIES_MAX = 2;
export const WORD_LENGTH_MAX = 64;
export const TEXT_LENGTH_MAX = 400;

const line =
  (lengthMax: number): Shape =>
  (value) =>
    typeof value === 'string' && value.length <= lengthMax && isOneLine(value);
const matching =
  (pattern: RegExp): Shape =>
  (value) =>
    typeof value === 'string' && pattern.test(value);
const isSentence = line(TEXT_LENGTH_MAX);

const isProblem = withFields({
  severity: (value) => SEVERITIES.includes(value as SiteProblem['severity']),
  reason: line(WORD_LENGTH_MAX),
  cause: isSentence,
  remedies: listOf(withFields({ text: isSentence, command: optional(isSentence) }), REMEDIES_MAX),
});

/** The reason of a Site's condition Healthy while its summary has an error. */
export const PROBLEMS_REPORTED = 'ProblemsReported';

export const SUMMARY_REPORT = {
  name: 'summary',
  shape: withFields({
    versions: line(WORD_LENGTH_MAX),
    nodes: matching(/^\d{1,6}\/\d{1,6}$/),
    problemCount: (value) => Number.isSafeInteger(value) && (value as number) >= 0,
    problems: listOf(isProblem, PROBLEMS_MAX),
    lastBackupTime: optional(matching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/)),
  }),
  fault({ problems }: SiteSummary) {
    const worst = problems.find(({ severity }) => severity !== 'warning');
    if (!worst) return undefined;
    const message = `The site reports: ${worst.cause}; run "skein fleet status" with its name for the remedies`;
    return { reason: PROBLEMS_REPORTED, message };
  },
};

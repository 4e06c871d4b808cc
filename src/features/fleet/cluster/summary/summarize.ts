/** Turns what a site knows of itself into a summary of bounded size. Pure. */

import type { ObjectRef, Problem } from '../../../../contracts/diagnostics.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { bytesOf } from '../../kinds/messages.ts';
import {
  PROBLEMS_MAX,
  REMEDIES_MAX,
  SEVERITIES,
  type SiteProblem,
  type SiteSummary,
  TEXT_LENGTH_MAX,
  WORD_LENGTH_MAX,
} from '../../kinds/summary.ts';

/** A problem of the cluster as a whole has no `subject`. */
export type FoundProblem = Pick<Problem, 'severity' | 'reason' | 'part' | 'cause' | 'remedies'> & {
  readonly subject?: ObjectRef;
};

export type Observation = {
  readonly members: readonly { readonly ready: string; readonly version?: string }[];
  readonly problems: readonly FoundProblem[];
  /** The time of the last successful backup of each BackupSchedule that has had one. */
  readonly backupTimes: readonly string[];
};

/** The size limit of the listed problems. A single problem always fits, however long it is. */
const PROBLEMS_BYTES_MAX = 6_400;

export function summarize({ members, problems, backupTimes }: Observation): SiteSummary {
  const versions = [...new Set(members.flatMap(({ version }) => version ?? []))];
  const ready = members.filter((member) => member.ready === 'True');
  const backupMs = Math.max(0, ...backupTimes.map((time) => Date.parse(time) || 0));
  return {
    versions: toLine(versions.sort().join(','), WORD_LENGTH_MAX),
    nodes: `${ready.length}/${members.length}`,
    problemCount: problems.length,
    problems: mostSevere(problems),
    ...(backupMs > 0 && { lastBackupTime: isoSeconds(backupMs) }),
  };
}

function mostSevere(problems: readonly FoundProblem[]): SiteProblem[] {
  const listed: SiteProblem[] = [];
  for (const severity of SEVERITIES) {
    for (const problem of problems.filter((one) => one.severity === severity)) {
      const next = { severity, ...wordsOf(problem) };
      if (listed.length === PROBLEMS_MAX || bytesOf([...listed, next]) > PROBLEMS_BYTES_MAX)
        return listed;
      listed.push(next);
    }
  }
  return listed;
}

/**
 * Shortens a problem's texts to single lines. A command that would have to be changed is left out,
 * because running a part of it might do harm.
 */
function wordsOf({ reason, cause, remedies }: FoundProblem): Omit<SiteProblem, 'severity'> {
  return {
    reason: toLine(reason, WORD_LENGTH_MAX),
    cause: toLine(cause),
    remedies: remedies.slice(0, REMEDIES_MAX).map(({ text, command }) => ({
      text: toLine(text),
      ...(command && command === toLine(command) && { command }),
    })),
  };
}

function toLine(text: string, lengthMax = TEXT_LENGTH_MAX): string {
  const cut = text.length > lengthMax ? `${text.slice(0, lengthMax - 3)}...` : text;
  return cut.replace(/[\p{Cc}\u2028\u2029]+/gu, ' ').toWellFormed();
}

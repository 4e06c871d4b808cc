/**
 * What `skein status --check` takes from the overview. A worker, or a user who may read only nodes,
 * gets the numbers without the names, so that its exit code is that of an administrator.
 */

import type { Overview, Problem } from '../contracts/diagnostics.ts';
import type { NodeStatusReport, OutageCounts } from '../control/types.ts';
import { SkeinError } from '../lib/errors.ts';
import type { Answers, ReadAccess } from './types.ts';

export type WorkerCheck = Required<Pick<NodeStatusReport, 'outageCounts' | 'home'>>;

export const EVERYTHING: ReadAccess = {
  mayRead: () => true,
  mayReadLog: () => true,
  mayList: () => true,
};

const OVERVIEW_DEADLINE_MS = 60_000;
const WITHOUT_DETAIL = 'run skein status on that replica';

/**
 * True for a problem that affects clients, and for a critical problem. Critical problems of nodes
 * are left out, since `skein status` already shows them.
 */
export function isOutage({ subject, severity, outage }: Problem): boolean {
  return outage !== undefined || (severity === 'critical' && subject.kind !== 'Node');
}

/** An administrator's overview, from a current survey. Rejects with deadline-exceeded. */
export async function wholeOverview(answers: Answers): Promise<Overview> {
  const signal = AbortSignal.timeout(OVERVIEW_DEADLINE_MS);
  for await (const line of answers.overviews(EVERYTHING, signal, { isSingle: true }))
    return JSON.parse(line.toString());
  throw new SkeinError('deadline-exceeded', 'the overview took too long; try again');
}

/** Counts in the whole cluster, whoever asks. Rejects with deadline-exceeded. */
export async function countOutages(answers: Answers): Promise<OutageCounts> {
  const { problems, unobserved } = await wholeOverview(answers);
  return { outages: problems.filter(isOutage).length, missedProbes: unobserved?.missedCount ?? 0 };
}

/**
 * Returns the outage counts and this replica's health checks. The checks' details are left out,
 * since they may name objects.
 */
export async function checkForWorker(answers: Answers): Promise<WorkerCheck> {
  const outageCounts = await countOutages(answers);
  const { node, health: all } = answers.status();
  const health = all.map((one) => (one.detail ? { ...one, detail: WITHOUT_DETAIL } : one));
  return { outageCounts, home: { node, health } };
}

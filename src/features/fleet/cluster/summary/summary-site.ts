/** A site's part: checks its cluster, and reports what has changed. */

import type { Client } from '../../../../client/types.ts';
import { sleep } from '../../../../lib/async.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { BACKUP_SCHEDULES } from '../../../backups/index.ts';
import type { HubSpec } from '../../kinds/hub.ts';
import { SUMMARY_REPORT } from '../../kinds/summary.ts';
import type { SiteContext } from '../common/context.ts';
import { hubOf } from '../common/site-objects.ts';
import { Damper } from './damper.ts';
import type { FoundProblem, Observation } from './summarize.ts';

export type SummarySitePorts = {
  members(): Observation['members'];
  /** The problems that `account` may learn of. Undefined without a quorum. */
  problems(
    account: HubSpec['serviceAccount'],
    signal: AbortSignal,
  ): Promise<readonly FoundProblem[] | undefined>;
};

const PERIOD_MS = 15_000;
/**
 * The pause after a check is this many times the check's duration, within PERIOD_MS and
 * PAUSE_MAX_MS. So a large site checks less often.
 */
const PAUSE_PER_COST = 10;
const PAUSE_MAX_MS = 60_000;
const SURVEY_FAILED: FoundProblem = {
  severity: 'error',
  reason: 'SurveyFailed',
  cause: 'The site cannot list its problems',
  remedies: [{ text: 'Read the log of its leader' }],
};

export async function runSummarySite(context: SiteContext, ports: SummarySitePorts): Promise<void> {
  const { clock, signal } = context;
  const damper = new Damper();
  while (!signal.aborted) {
    const begunMs = clock.monotonicMs();
    const observation = await observe(context, ports);
    if (signal.aborted) return;
    const summary = observation && damper.next(observation, clock.monotonicMs());
    if (summary) context.report(SUMMARY_REPORT, summary);
    const fairMs = Math.min((clock.monotonicMs() - begunMs) * PAUSE_PER_COST, PAUSE_MAX_MS);
    // The sleep rejects only when the signal fires, which ends the loop.
    await sleep(Math.max(PERIOD_MS, fairMs), clock, signal).catch(() => {});
  }
}

async function observe(
  { client, logger, signal }: SiteContext,
  ports: SummarySitePorts,
): Promise<Observation | undefined> {
  const account = hubOf(client)?.spec.serviceAccount;
  if (!account) return undefined;
  const problems = await ports.problems(account, signal).catch((error: unknown) => {
    if (!signal.aborted)
      logger.warn({ error: messageOf(error) }, 'cannot list the problems for the hub');
    return [SURVEY_FAILED];
  });
  if (!problems || signal.aborted) return undefined;
  return { problems, members: ports.members(), backupTimes: await backupTimes(client, signal) };
}

async function backupTimes(client: Client, signal: AbortSignal): Promise<string[]> {
  if (!client.definitionOutlines().get({ name: BACKUP_SCHEDULES })) return [];
  const schedules = client.informer(BACKUP_SCHEDULES);
  await schedules.whenSynced(signal);
  return schedules.list().flatMap(({ status }) => status?.lastSuccessfulTime ?? []);
}

/**
 * Fetches the last log lines of the containers that ended during a GameDay. They are not in its
 * status, because users without access to `pods/log` can read the status. So the command requests
 * them with the rights of its own user.
 */

import { type ApiClient, isRefusal } from '../../../../cli/api/client.ts';
import type { EndedReport } from '../../../../contracts/last-lines.ts';
import { messageOf } from '../../../../lib/errors.ts';
import type { GameDay } from '../../kinds/game-day.ts';
import { endedPath } from '../../plots/last-lines.ts';
import type { RunFlags } from './flags.ts';
import type { ReportedLines } from './report/report.ts';

/**
 * Never rejects, since the verdict does not depend on the lines. Undefined with `--no-logs`, or if
 * the GameDay has not started.
 */
export async function fetchLastLines(
  api: ApiClient,
  gameDay: GameDay,
  { logs }: Pick<RunFlags, 'logs'>,
): Promise<ReportedLines | undefined> {
  const path = endedPath(gameDay);
  if (path === undefined || logs === false) return undefined;
  // More people can read a CI job's output and artifacts than the cluster's logs.
  if (logs === undefined && process.env['CI'])
    return { withheld: 'CI is set, and others may read what it keeps; --logs includes them' };
  return api.get<EndedReport>(path).catch((error: unknown) => {
    if (isRefusal(error, 'Forbidden')) return { withheld: 'you may not get pods/log' };
    if (isRefusal(error, 'NotFound')) return { withheld: 'the node runs 0.4.0, which keeps none' };
    return { withheld: messageOf(error) };
  });
}

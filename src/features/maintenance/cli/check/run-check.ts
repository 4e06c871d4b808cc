/** `skein upgrade --check`. */

import type { Command } from 'commander';
import { apiOf, askApi, type KubeconfigFlags } from '../../../../cli/cluster-access.ts';
import { nodeOf } from '../../../../cli/node-access.ts';
import { sayVerbatim } from '../../../../cli/output.ts';
import { readControl } from '../../../../control/client.ts';
import type { NodeStatusReport } from '../../../../control/types.ts';
import { dataPaths } from '../../../../data-directory/data-dir.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { VERSION } from '../../../../lib/version.ts';
import { describeReport, reportAsJson } from './describe-report.ts';
import { readLists } from './read-lists.ts';
import { machinesOf } from './releases.ts';
import { decideReport, listsFor, notesFor } from './report.ts';

export type CheckResult = 'clear' | 'applies' | 'incomplete';

/** Prints the report. Rejects if the cluster's status cannot be read. */
export async function runCheck(command: Command): Promise<CheckResult> {
  const flags = command.opts<KubeconfigFlags & { readonly output: string }>();
  const { dataDir } = nodeOf(command);
  // Releases before 0.6.0 do not serve the routes of `NodeAccess` through the API.
  const status = await (dataDir === undefined
    ? askApi<NodeStatusReport>(flags, 'status')
    : readControl<NodeStatusReport>(dataDir, '/status'));
  if (status.role === 'worker') {
    const remedy = 'run this on a replica, or name the cluster with --kubeconfig or --context';
    throw new SkeinError('config-invalid', `a worker does not know the whole cluster; ${remedy}`);
  }
  if (!status.quorum) {
    const problem = `${status.node} has no quorum, so its view of the cluster may be outdated`;
    throw new SkeinError('remote-failed', `${problem}; see "skein status"`);
  }
  const overview = { status, machines: machinesOf(status) };
  const api = await apiOf(
    dataDir === undefined ? flags : { kubeconfig: dataPaths(dataDir).adminKubeconfig },
  );
  const readings = await readLists(api, listsFor(notesFor(overview, VERSION)));
  const report = decideReport(overview, readings, VERSION);
  sayVerbatim(flags.output === 'json' ? reportAsJson(report) : describeReport(report));
  if (report.unread.length > 0) return 'incomplete';
  return report.applies.length > 0 ? 'applies' : 'clear';
}

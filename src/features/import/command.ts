/**
 * The entry point of `skein import`: reads flags, opens both clusters, handles signals and sets the
 * exit code.
 */

import type { Command } from 'commander';
import { kubectlFlagsOf } from '../../cli/cluster-access.ts';
import { escapeControls, say, sayAside, toJson } from '../../cli/output.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { withRunLock } from './apply/run-lock.ts';
import { type Cluster, openCluster } from './clusters/cluster.ts';
import { identify } from './clusters/read-clusters.ts';
import { describeReport } from './describe-report.ts';
import { applyPlan, type ImportTask, reportPlan } from './import-cluster.ts';
import type { Report } from './report.ts';

type Flags = {
  readonly kubeconfig: string;
  readonly context?: string;
  readonly toKubeconfig?: string;
  readonly toContext?: string;
  readonly dataDir: string;
  readonly apply?: true;
  readonly copyImage?: string;
  readonly output: 'text' | 'json';
};

/** Exits with 1 if a part of the import has failed. */
export async function runImport(command: Command): Promise<void> {
  const flags = command.opts<Flags>();
  const { toKubeconfig, toContext, dataDir, apply, copyImage: image, output } = flags;
  if (flags.kubeconfig === '')
    throw new SkeinError(
      'config-invalid',
      '--kubeconfig is empty; name the file of the old cluster',
    );
  const access = {
    dataDir,
    ...(toKubeconfig !== undefined && { kubeconfig: toKubeconfig }),
    ...(toContext !== undefined && { context: toContext }),
  };
  const ofSkein = await kubectlFlagsOf(command, access, '--to-kubeconfig');
  const opened: Cluster[] = [];
  const open = async (...args: Parameters<typeof openCluster>) => {
    const cluster = await openCluster(...args);
    opened.push(cluster);
    return cluster;
  };
  try {
    const source = await open('the old cluster', flags);
    const target = await open('Skein', ofSkein).catch((cause: unknown) => {
      const remedy = 'run this as root on a replica, or give --to-kubeconfig';
      throw new SkeinError('config-invalid', `${messageOf(cause)}; ${remedy}`, { cause });
    });
    const report = (line: string) => sayAside(escapeControls(line));
    const result = apply
      ? await applyAlone({ source, target, image, report, signal: interruption() })
      : await reportPlan({ source, target });
    say(output === 'json' ? toJson(result) : describeReport(result));
    if (result.state === 'failed') process.exitCode = 1;
  } catch (cause) {
    if (!(cause instanceof SkeinError)) throw cause;
    // The message may quote either server, so escape its control characters.
    throw new SkeinError(cause.code, escapeControls(cause.message), { cause });
  } finally {
    await Promise.all(opened.map((cluster) => cluster.close()));
  }
}

async function applyAlone(task: ImportTask): Promise<Report> {
  // Check the clusters first. If the user has swapped the two kubeconfigs, taking the lock would
  // write to the old cluster.
  await identify(task);
  return withRunLock(task, (signal) => applyPlan({ ...task, signal }));
}

/**
 * Fires at the first SIGINT or SIGTERM, so that the run can delete its helper pods. A second signal
 * ends the process.
 */
function interruption(): AbortSignal {
  const controller = new AbortController();
  const interrupt = () => {
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
    controller.abort(new SkeinError('aborted', 'interrupted; run it again to go on'));
  };
  process.on('SIGINT', interrupt).on('SIGTERM', interrupt);
  return controller.signal;
}

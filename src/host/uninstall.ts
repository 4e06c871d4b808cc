/** `skein uninstall`: leaves the cluster, stops the node and resets the machine. Safe to repeat. */

import { readdir } from 'node:fs/promises';
import { callControl, readControl } from '../control/client.ts';
import type { NodeStatusReport } from '../control/types.ts';
import { dataPaths, type NodeFile, readNodeFile } from '../data-directory/data-dir.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { silentLogger } from '../lib/logger.ts';
import type { NodeConfig } from '../settings/settings.ts';
import {
  disableService,
  nodeProcess,
  serviceProcess,
  stopNodeProcess,
  waitForExit,
} from './node-process.ts';
import { installedNode, resetNode } from './reset.ts';

export type UninstallOptions = {
  /** Keep membership, data directory and kubeconfig contexts. */
  readonly keepData: boolean;
  /** Go on if the cluster cannot be left, or something cannot be removed. */
  readonly force: boolean;
  /** True if the settings are those that skein.service would read. */
  readonly isDefaultNode: boolean;
  /** Called with the consequences before anything is changed. Rejects to cancel the uninstall. */
  readonly confirm: (consequences: readonly string[]) => Promise<void>;
  readonly report: (line: string) => void;
  /**
   * Reads the workers' names from the Raft log of a stopped replica. Rejects if the log cannot be
   * read.
   */
  readonly workersOnDisk: () => Promise<readonly string[]>;
};

/** This node's role, and the other nodes that matter for it. Workers are undefined if unknown. */
type Cluster =
  | { readonly role: 'replica' | 'worker'; readonly replicas: readonly string[] }
  | { readonly role: 'only-replica'; readonly workers: readonly string[] | undefined };

const NAMED_MAX = 10;
const LEAVE_DEADLINE_MS = 40_000;

/**
 * Uninstalls the node. Returns false if there is none. Unless forced, rejects with config-invalid
 * if the node cannot leave the cluster, and with command-failed if something cannot be removed.
 */
export async function uninstall(config: NodeConfig, options: UninstallOptions): Promise<boolean> {
  const { keepData, force, report } = options;
  const { dataDir } = config;
  const node = await installedNode(config);
  if (node !== undefined) await options.confirm(await consequencesOf(node, dataDir, options));
  const [pid, servicePid] = [await nodeProcess(dataDir), await serviceProcess()];
  if (node !== undefined && !keepData) await leaveCluster({ node, dataDir, pid }, options);
  if (servicePid !== undefined && (servicePid === pid || options.isDefaultNode)) {
    if (node === undefined) {
      // Ask first: the unit may run a node with another data directory.
      await options.confirm([
        `There is no node in ${dataDir}; if it is elsewhere, give --data-dir.`,
        `skein.service is stopped and ${keepData ? 'disabled' : 'removed'} all the same.`,
      ]);
    }
    await disableService(!keepData);
  }
  // There is no node in this data directory, so remove nothing else. Any rules and daemons on the
  // machine may belong to a node with another data directory.
  if (node === undefined) return false;
  await stopNodeProcess(dataDir);
  const failures = await resetNode(config, silentLogger, { keepData, strict: !force });
  for (const failure of failures) report(`not removed: ${failure}`);
  if (failures.length === 0 || force) return true;
  throw new SkeinError(
    'command-failed',
    `${dataDir} is kept: fix the above (the container runtime has to run) and repeat the command, or add --force`,
  );
}

const clusterFileOf = (dataDir: string): Promise<NodeFile | undefined> =>
  readNodeFile(dataPaths(dataDir).cluster).catch(() => undefined);

/** Undefined if this node belongs to no cluster any more. */
async function observeCluster(
  dataDir: string,
  { workersOnDisk }: UninstallOptions,
): Promise<Cluster | undefined> {
  const file = await clusterFileOf(dataDir);
  if (file === undefined || file.removed || file.supersededBy !== undefined) return undefined;
  const replicas = file.members.filter(({ peer }) => peer !== file.peer).map(({ node }) => node);
  if (file.role === 'worker') return { role: 'worker', replicas };
  if (replicas.length > 0) return { role: 'replica', replicas };
  const workers = await readControl<NodeStatusReport>(dataDir, '/status').then(
    ({ members }) => members.flatMap(({ node, role }) => (role.endsWith('worker') ? node : [])),
    () => workersOnDisk().catch(() => undefined),
  );
  return { role: 'only-replica', workers };
}

function describeWorkers(workers: readonly string[] | undefined): string {
  if (workers === undefined) return 'any workers';
  const more = workers.length > NAMED_MAX ? ` and ${workers.length - NAMED_MAX} more` : '';
  return `its workers (${workers.slice(0, NAMED_MAX).join(', ')}${more})`;
}

function effectsOnCluster(node: string, cluster: Cluster, keepData: boolean): string[] {
  if (cluster.role === 'only-replica') {
    const lost = 'the cluster and all its objects are lost (skein backup create)';
    if (cluster.workers?.length === 0)
      return keepData ? [] : [`${node} is the only node: ${lost}.`];
    const cutOff = `${describeWorkers(cluster.workers)} are cut off`;
    const effect = keepData ? `${cutOff} until it returns` : `${lost}, and ${cutOff} for good`;
    return [`${node} is the only replica: ${effect}.`];
  }
  const leaves = `${node} leaves the cluster; to move its pods first: kubectl drain ${node}`;
  if (cluster.role === 'worker') return [keepData ? `${node} stays a worker, NotReady.` : leaves];
  if (keepData)
    return [`${node} stays a member: the others need a majority of the voters without it.`];
  const fragile = 'With fewer than three replicas, one failure can stop writes.';
  return cluster.replicas.length < 3 ? [leaves, fragile] : [leaves];
}

async function consequencesOf(
  node: string,
  dataDir: string,
  options: UninstallOptions,
): Promise<string[]> {
  const cluster = await observeCluster(dataDir, options);
  const lines = [
    `All pods of ${node} end; its network, rules, mounts and daemons are removed.`,
    ...(cluster ? effectsOnCluster(node, cluster, options.keepData) : []),
  ];
  if (options.keepData) return lines;
  const volumes = await readdir(dataPaths(dataDir).volumes).catch(() => []);
  const withVolumes =
    volumes.length > 0
      ? ', with the data of its persistent volumes and its copies of replicated ones'
      : '';
  return [...lines, `Everything in ${dataDir} is deleted${withVolumes}.`];
}

/**
 * Asks the node which replicated volumes would be at risk if it left. Also returns undefined if the
 * node does not answer: then it either cannot leave anyway, or runs release 0.3.0.
 */
async function volumesAtRisk(dataDir: string): Promise<string | undefined> {
  const asked = readControl<{ risk?: string }>(dataDir, '/leave', LEAVE_DEADLINE_MS);
  return (await asked.catch(() => undefined))?.risk;
}

/**
 * Refuses to uninstall the only replica while the cluster has workers, unless forced. Without a
 * replica, workers can neither leave the cluster nor take over.
 */
function requireNoWorkers(
  { node, pid }: { readonly node: string; readonly pid: number | undefined },
  workers: readonly string[] | undefined,
  { force, report }: UninstallOptions,
): void {
  if (workers?.length === 0) return;
  const problem = `${node} is the only replica, and ${describeWorkers(workers)} cannot go on without one`;
  // If the node is stopped and its log cannot be read, it will never serve a worker again. So warn
  // and go on.
  if (force || (workers === undefined && pid === undefined)) {
    report(`${problem}; run "skein uninstall --force" on each`);
    return;
  }
  const remedy = workers
    ? 'Uninstall or remove the workers first, or add a second replica'
    : 'Repeat this when skein status answers, or stop the node first';
  throw new SkeinError(
    'config-invalid',
    `${problem}; nothing was deleted. ${remedy}; --force ends the cluster all the same`,
  );
}

/**
 * Removes this node from the cluster's membership. A member that merely disappeared would still
 * count toward the quorum that the others need.
 */
async function leaveCluster(
  { node, dataDir, pid }: { node: string; dataDir: string; pid: number | undefined },
  options: UninstallOptions,
): Promise<void> {
  const { force, report } = options;
  const cluster = await observeCluster(dataDir, options);
  if (cluster === undefined) return;
  if (cluster.role === 'only-replica')
    return requireNoWorkers({ node, pid }, cluster.workers, options);
  const others = cluster.replicas;
  const risk = await volumesAtRisk(dataDir);
  if (risk !== undefined && !force) {
    throw new SkeinError(
      'config-invalid',
      `nothing was deleted: ${risk}; --force deletes the data`,
    );
  }
  if (risk !== undefined) report(`${node} may have the only copy in sync of a replicated volume`);
  const request = { method: 'POST', path: '/leave', deadlineMs: LEAVE_DEADLINE_MS } as const;
  const why =
    pid === undefined
      ? 'it does not run (skein up)'
      : await callControl(dataPaths(dataDir).socket, request).then(() => undefined, messageOf);
  // A removed node stops, so its answer may be lost. Before the node stops, it tries to save
  // `removed` in cluster.json, so that file can still show that the removal succeeded.
  if (why === undefined || (await clusterFileOf(dataDir))?.removed) {
    report(`${node} has left the cluster`);
    // A node that has left stops its containers and then exits.
    if (pid !== undefined) await waitForExit(pid);
    return;
  }
  const problem = `${node} cannot leave the cluster: ${why}`;
  // Of two replicas only one votes, so the remaining replica may be left without a quorum.
  const isPair = cluster.role === 'replica' && others.length === 1;
  const recovery = isPair ? ' ("skein recover" if that has no quorum)' : '';
  const removal = `run "skein remove ${node}" on ${others.join(' or ')}${recovery}`;
  if (force) return report(`${problem}; ${removal}`);
  const remedy = `Repeat this when all nodes run, or add --force and then ${removal}`;
  throw new SkeinError('config-invalid', `${problem}; nothing was deleted. ${remedy}`);
}

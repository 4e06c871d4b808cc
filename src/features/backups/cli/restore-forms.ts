/** Implements the forms of `skein restore` that read from a restic repository. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import type { AccessFlags, KubeconfigFlags } from '../../../cli/cluster-access.ts';
import { type NodeAccess, nodeOf, nodeToChange } from '../../../cli/node-access.ts';
import { pasteableKubectl, sayAside } from '../../../cli/output.ts';
import { configOf, printResult, type RestoreFlags } from '../../../cli/restore-command.ts';
import { DEFAULT_DATA_DIR } from '../../../control/client.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import type { Restore, RestoreSpec } from '../kinds/restore.ts';
import type { ListedRun } from '../restic/layout.ts';
import { describeRuns, describeSite } from './describe-restore.ts';

export type RepositoryFlags = RestoreFlags &
  KubeconfigFlags &
  Pick<RestoreSpec, 'schedule' | 'run' | 'namespace' | 'claim' | 'keepExisting'> & {
    readonly repository?: string;
    readonly credentials?: string;
    readonly nodes?: number;
    readonly keepSuspended?: boolean;
    readonly list?: boolean;
    readonly storageClass?: Readonly<Record<string, string>>;
    readonly as?: string;
  };

type AskNode = NodeAccess['ask'];

export const RESTORE_FORMS = { list: listRuns, site: restoreSite, namespace: restoreNamespace };

const LIST_DEADLINE_MS = 600_000;
const POLL_MS = 500;
/** How many polls in a row may fail. The node may be restarting, or waiting for a new leader. */
const FAILED_POLLS_MAX = 120;
/**
 * The command gives up once the Restore has been unhealthy for this many polls in a row. It waits
 * that long because nodes retry failed tasks, which may clear the fault.
 */
const FAULTY_POLLS_MAX = 120;
/** Reasons of the Healthy condition that no retry clears: an operator has to act. */
const LASTING = ['Refused', 'NoSchedule', 'ProgramMissing', 'WrongPassword', 'NoRepository'];

/**
 * Reasons whose message may suggest a kubectl command. These messages quote object names and the
 * API's refusals, but not the output of a program, so they are passed through `pasteableKubectl`.
 */
const KUBECTL_REASONS = ['Refused', 'NoSchedule', 'VolumesMissing'];

const loadSite = () => import('../site/restore-site.ts');

async function listRuns(flags: RepositoryFlags, command: Command): Promise<void> {
  const { repository, credentials, schedule } = flags;
  if (repository !== undefined && (flags.kubeconfig ?? flags.context) !== undefined) {
    throw new SkeinError(
      'config-invalid',
      '--repository is read from this machine; give either it or a kubeconfig',
    );
  }
  const request = { path: '/restorable-runs', body: { schedule }, deadlineMs: LIST_DEADLINE_MS };
  const { runs } =
    (repository ?? credentials) === undefined
      ? await nodeOf(command, await withDataDir(flags)).ask<{ runs: ListedRun[] }>({
          method: 'POST',
          ...request,
        })
      : { runs: await (await loadSite()).runsOf(await repositoryOf(flags)) };
  const shown = runs.filter((one) => one.schedule === (schedule ?? one.schedule));
  printResult(flags, shown, describeRuns(shown));
}

async function restoreSite(flags: RepositoryFlags): Promise<void> {
  const { run, schedule, nodes, keepSuspended, storageClass, newAuthority = false } = flags;
  const restored = await (await loadSite()).restoreSite({
    ...(await repositoryOf(flags)),
    run,
    schedule,
    nodes,
    keepSuspended,
    newAuthority,
    storageClasses: storageClass,
    config: await configOf(flags),
  });
  printResult(flags, restored, describeSite(restored, flags));
}

/** Restores a namespace, or with --claim only one of its claims, and waits for the result. */
async function restoreNamespace(flags: RepositoryFlags, command: Command): Promise<void> {
  const { schedule, run, namespace, claim, keepExisting, storageClass, as: newName } = flags;
  const { ask } = nodeToChange(command, await withDataDir(flags));
  const body = {
    apiVersion: 'skein.io/v1',
    kind: 'Restore',
    metadata: { generateName: `${claim ?? namespace}-` },
    spec: { schedule, run, namespace, claim, newName, keepExisting, storageClasses: storageClass },
  };
  const { name } = (await ask<Restore>({ method: 'POST', path: '/restores', body })).metadata;
  sayAside(`restore/${name} created; it continues if this command is interrupted`);
  const restore = await follow(ask, name);
  const message = healthOf(restore);
  const { phase, volumes } = restore.status ?? {};
  if (phase === 'Completed') return printResult(flags, restore, `restored from ${message}`);
  // Delete a Restore that was refused before it began. Otherwise it would keep retrying, and start
  // unexpectedly whenever the obstacle disappears.
  const isWithdrawn = volumes === undefined && needsPerson(restore);
  if (isWithdrawn) await ask({ method: 'DELETE', path: `/restores/${name}` });
  const rest = isWithdrawn ? `restore/${name} is withdrawn` : `see skein why restore/${name}`;
  throw new SkeinError('remote-failed', `${message}\n${rest}`);
}

/** Prints the progress of a Restore until it has ended, or is stuck. */
async function follow(ask: AskNode, name: string): Promise<Restore> {
  let [told, failed, faulty] = ['', 0, 0];
  for (; ; await sleep(POLL_MS)) {
    const request = { method: 'GET', path: `/restores/${name}` } as const;
    const restore = await ask<Restore>(request).catch((error: unknown) => {
      if (failed === 0) sayAside(messageOf(error));
      if (++failed > FAILED_POLLS_MAX) throw error;
    });
    if (!restore) continue;
    const { status } = findCondition(restore, 'Healthy') ?? {};
    const message = healthOf(restore);
    [failed, faulty] = [0, status === 'False' ? faulty + 1 : 0];
    const isStuck = needsPerson(restore) || faulty > FAULTY_POLLS_MAX;
    if (isStuck || restore.status?.completionTime) return restore;
    if (message !== told) sayAside(message);
    told = message;
  }
}

function healthOf(restore: Restore): string {
  const { reason = '', message = '' } = findCondition(restore, 'Healthy') ?? {};
  return KUBECTL_REASONS.includes(reason) ? pasteableKubectl(message) : message;
}

function needsPerson(restore: Restore): boolean {
  const { reason = '' } = findCondition(restore, 'Healthy') ?? {};
  const isBusy = restore.status?.volumes?.some(({ state }) =>
    ['Pending', 'Filling'].includes(state),
  );
  return LASTING.includes(reason) || (reason === 'VolumesMissing' && !isBusy);
}

/** Adds `dataDir` to the flags. Its value may come from the node's configuration file. */
async function withDataDir(flags: RepositoryFlags): Promise<RepositoryFlags & AccessFlags> {
  const hasKubeconfig = (flags.kubeconfig ?? flags.context) !== undefined;
  const dataDir = hasKubeconfig ? DEFAULT_DATA_DIR : (await configOf(flags)).dataDir;
  return { ...flags, dataDir };
}

async function repositoryOf({ repository: url, credentials }: RepositoryFlags) {
  if (url === undefined || credentials === undefined) {
    throw new SkeinError('config-invalid', 'give both --repository and --credentials');
  }
  return { url, credentials: await (await loadSite()).readCredentials(credentials) };
}

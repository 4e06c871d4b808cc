/** Removes a stopped node from its machine: `skein reset`, and the last step of `skein uninstall`. */

import { existsSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import {
  dataPaths,
  KEPT_WITH_PODS,
  readNodeFile,
  takeDataDir,
} from '../data-directory/data-dir.ts';
import { holdsLostWrites, maybeKeepRefusedLog } from '../data-directory/former-files.ts';
import { clearMachineRecord, readMachineRecord } from '../data-directory/machine-record.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { unmountAndRemoveTree, unmountBelow } from '../lib/linux/remove-tree.ts';
import type { Logger } from '../lib/logger.ts';
import type { NodeConfig } from '../settings/settings.ts';
import { cleanUpHost } from './cleanup.ts';
import { removeFaults } from './end-faults.ts';
import { withRecordedSettings } from './host-changes.ts';
import { removeMergedContexts } from './kubeconfig/user-kubeconfig.ts';
import { usedRuntime } from './runtime-choice.ts';
import { requirePodsRemovable, requirePodsRemoved } from './stray-pods.ts';

export type ResetOptions = {
  /**
   * Keep containers, network and their records: a node that joins again with the same name adopts
   * its pods that still exist, and ends the others. Default false.
   */
  readonly keepPods?: boolean;
  /** Keep the data directory and kubeconfig contexts: the node can start again. Default false. */
  readonly keepData?: boolean;
  /** After a failure, keep the data directory for another attempt. Default false. */
  readonly strict?: boolean;
  /** Reject, and keep the data directory, if pods in containerd cannot be removed. Default false. */
  readonly refusesStrayPods?: boolean;
};

/** The name of the node that has used the data directory; undefined if it is not a node's. */
export async function installedNode(config: NodeConfig): Promise<string | undefined> {
  const paths = dataPaths(config.dataDir);
  const file = await readNodeFile(paths.cluster).catch(() => undefined);
  const known = file ?? (await readMachineRecord(paths.machine));
  const wasUsed = [paths.identity, paths.hostChanges].some(existsSync);
  return known?.node ?? (wasUsed ? config.nodeName : undefined);
}

/**
 * Removes the node's containers, network and kubeconfig contexts, and deletes its data directory.
 * Returns a line for each thing that could not be removed. Rejects with config-invalid while the
 * node runs, or when the directory is not that of a node, with data-damaged if the record of its
 * runtime is invalid, and with runtime-failed as `refusesStrayPods` says.
 */
export async function resetNode(
  config: NodeConfig,
  log: Logger,
  {
    keepPods = false,
    keepData = false,
    strict = false,
    refusesStrayPods = false,
  }: ResetOptions = {},
): Promise<readonly string[]> {
  const paths = dataPaths(config.dataDir);
  // Everything in the directory is deleted: check that it is a node's, whatever path was given.
  const nodeName = await installedNode(config);
  if (nodeName === undefined) {
    throw new SkeinError(
      'config-invalid',
      `--data-dir: ${paths.root} is no data directory of a node`,
    );
  }
  const lock = await takeDataDir(paths.root);
  const failures: string[] = [];
  try {
    if (keepPods) {
      await removeFaults().catch((error: unknown) => failures.push(messageOf(error)));
      await maybeKeepRefusedLog(paths);
      await removeEntries(paths.root, KEPT_WITH_PODS);
    } else {
      const started = await withRecordedSettings({ ...config, nodeName });
      const { endpoint = started.containerRuntimeEndpoint, abandoned } =
        (await usedRuntime(config.dataDir)) ?? {};
      const used = { ...started, containerRuntimeEndpoint: endpoint };
      const guarded = refusesStrayPods ? [endpoint, abandoned] : [];
      await requirePodsRemovable(guarded, paths.root);
      failures.push(...(await cleanUpHost(used, log, { keepLogs: keepData, abandoned })));
      await requirePodsRemoved(guarded, paths.root, failures);
      await unmountBelow(paths.pods);
      if (keepData) return failures;
      for (const error of await removeMergedContexts(paths.root)) {
        log.warn({ error }, 'a kubeconfig context could not be removed');
        failures.push(error);
      }
      if (strict && failures.length > 0) return failures;
      await unmountAndRemoveTree(paths.root);
    }
  } finally {
    await lock.release();
  }
  // Last, so that an interrupted reset still recognizes the directory.
  await clearMachineRecord(paths.machine);
  return failures;
}

async function removeEntries(path: string, except: readonly string[]): Promise<void> {
  for (const entry of await readdir(path, { withFileTypes: true })) {
    if (except.includes(entry.name) || holdsLostWrites(path, entry.name)) continue;
    await (entry.isDirectory() ? unmountAndRemoveTree : rm)(`${path}/${entry.name}`);
  }
}

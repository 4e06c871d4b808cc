/**
 * Cleans up a machine that is not a member any more: removes containers, routes, the tunnel and
 * firewall rules, everything except the data directory. A node that only stops leaves them on
 * purpose.
 */

import { glob, readlink, rm, rmdir } from 'node:fs/promises';
import { basename } from 'node:path';
import { removeAnnouncements } from '../../agents/node/announcer/announcer-agent.ts';
import {
  formerLogsLink,
  keptLogsLink,
  keptLogsName,
} from '../../agents/node/common/container-logs.ts';
import { stopDaemons } from '../../agents/node/common/daemon.ts';
import { openNftables } from '../../agents/node/common/nftables/libnftables.ts';
import { removeResolver } from '../../agents/node/dns/dns-agent.ts';
import { removeBuiltInFile } from '../../agents/node/network/cni-directory.ts';
import { createCniRunner } from '../../agents/node/network/cni-runner.ts';
import { removeNetwork } from '../../agents/node/network/links.ts';
import { createPodNetwork } from '../../agents/node/network/pod-network.ts';
import { removeServiceRoutes } from '../../agents/node/network/service-routes.ts';
import { removeEncryption } from '../../agents/node/network/wireguard/open.ts';
import { removeControlGroups } from '../../agents/node/pods/cgroups/groups.ts';
import { removeLogLinks } from '../../agents/node/pods/containers/log-links.ts';
import { ProcessWatchdogs } from '../../agents/node/pods/fencing/watchdog.ts';
import { unlinkRuntimePlugins } from '../../agents/node/pods/runtime/daemon-queries.ts';
import { openRuntime } from '../../agents/node/pods/runtime/open-runtime.ts';
import { EXEC_ROOT, execRootOf } from '../../agents/node/pods/runtime/options.ts';
import { removePolicyRules } from '../../agents/node/policy/agent.ts';
import { removeProxyRules } from '../../agents/node/proxy/cleanup.ts';
import { routeLocalhost } from '../../agents/node/proxy/kernel.ts';
import { dataPaths } from '../data-directory/data-dir.ts';
import { messageOf } from '../lib/errors.ts';
import { removeTree } from '../lib/linux/remove-tree.ts';
import type { Logger } from '../lib/logger.ts';
import { ifMissing } from '../lib/missing-files.ts';
import { kubeletDirOf } from '../settings/plugin-settings.ts';
import { runtimeOf } from '../settings/runtime-settings.ts';
import type { NodeConfig } from '../settings/settings.ts';
import { removeContainers, stopContainers } from './end-containers.ts';
import { undoHostChanges } from './host-changes.ts';
import { LOG_DIRECTORY } from './host-logs.ts';
import { emptyAbandoned, removeSandboxImages } from './leave-runtime.ts';
import { removeInhibitDelay } from './shutdown/logind.ts';

export type CleanUpOptions = {
  /** Default false. */
  readonly keepLogs?: boolean;
  /** The socket of a containerd to empty as well; see `UsedRuntime`. Default none. */
  readonly abandoned?: string | undefined;
};

const CALL_DEADLINE_MS = 30_000;

/** Removes the node's containers, network and kept logs. Logs and returns the failures; never rejects. */
export async function cleanUpHost(
  config: NodeConfig,
  log: Logger,
  { keepLogs = false, abandoned }: CleanUpOptions = {},
): Promise<string[]> {
  const { cniBinDirs, dataDir, nodeName, cgroupRoot } = config;
  const failures: string[] = [];
  const attempt = async (what: string, work: () => Promise<unknown>): Promise<boolean> => {
    try {
      await work();
      return true;
    } catch (error) {
      failures.push(`${what}: ${messageOf(error)}`);
      log.warn({ error: messageOf(error) }, `${what} could not be removed`);
      return false;
    }
  };
  // End faults first: a frozen container cannot stop, and the command that undoes a fault may need
  // the network.
  await attempt('the faults of chaos experiments', async () =>
    (await import('./end-faults.ts')).removeFaults(),
  );
  await attempt('the guard of an upgrade', async () => {
    const { GuardFiles } = await import('./upgrade-guard.ts');
    await new GuardFiles(dataDir).uninstall();
  });
  const isAbandonedEmpty =
    abandoned === undefined ||
    (await attempt('the containers in containerd', () => emptyAbandoned(config, abandoned, log)));
  const choice = runtimeOf(config);
  const { runtime, imageStore } = await openRuntime(choice, { logRoot: LOG_DIRECTORY });
  // Errors are ignored here, because the removal of the containers below reports a failure. A
  // container that is blocked on a stalled volume exits only once that volume is stopped.
  await stopContainers(runtime, nodeName).catch(() => {});
  await attempt('the mounts of volumes', async () =>
    (await import('./stop-volumes.ts')).stopVolumes(dataPaths(dataDir).volumes),
  );
  const isEmpty = await attempt('the containers', async () => {
    await removeContainers(runtime, nodeName);
    // Stop the watchdogs only after the removal succeeded: a container that is left must still be
    // killed when its lease expires.
    const watchdogs = new ProcessWatchdogs({ root: dataPaths(dataDir).pods, cgroupRoot });
    await watchdogs.stopAll();
  });
  if (isEmpty) await attempt('the pipes of commands', () => removeExecRoot(nodeName));
  await attempt('the sandbox image', () => removeSandboxImages({ runtime, imageStore }));
  await attempt("the pods' volumes in the kubelet directory", async () => {
    const { ViewFiles } = await import('../../agents/node/pods/volumes/kubelet-view/view-files.ts');
    const { systemMounter: mounter } = await import('../../agents/node/pods/volumes/mounter.ts');
    const places = { kubeletDir: kubeletDirOf(config), root: dataPaths(dataDir).pods };
    await new ViewFiles({ ...places, mounter, log }).hideAll();
  });
  await attempt('the CSI volumes and the sockets of plugins', async () => {
    const { cleanUpKubeletDir } = await import('../../agents/node/pods/volumes/csi/kubelet-dir.ts');
    await cleanUpKubeletDir({
      kubeletDir: kubeletDirOf(config),
      root: dataPaths(dataDir).pods,
      log,
    });
  });
  await attempt("logind's delay of a shutdown", removeInhibitDelay);
  await attempt('the names of container logs', () => removeLogLinks(LOG_DIRECTORY));
  if (!keepLogs)
    await attempt('the kept logs', () => removeKeptLogs(keptLogsLink(dataPaths(dataDir).pods)));
  await attempt('the control groups of pods', async () => {
    // If the runtime does not answer, its cgroup driver is unknown, so clean up for both drivers.
    const info = await runtime.info(deadline()).catch(() => undefined);
    for (const driver of info ? [info.groupDriver] : (['cgroupfs', 'systemd'] as const)) {
      await removeControlGroups(cgroupRoot, driver);
    }
  });
  const pods = createPodNetwork({
    cni: createCniRunner(cniBinDirs),
    config: () => Promise.reject(new Error('nothing is attached any more')),
    publish: async () => {},
    stateDir: dataPaths(dataDir).network,
    log,
  });
  await attempt('the addresses of pods', () => pods.collect(new Set(), deadline()));
  // containerd cannot stop a sandbox without the network's file and plugins, so they stay for the
  // next attempt while it may have one.
  if (isAbandonedEmpty && (isEmpty || choice.name === 'docker')) {
    // After the pods' DEL, for which Multus may read the file.
    await attempt('the CNI configuration', () => removeBuiltInFile(config.cniConfDir));
    await attempt('the links to CNI plugins', () =>
      unlinkRuntimePlugins(choice, cniBinDirs, deadline()),
    );
  } else {
    failures.push('the CNI configuration: containerd needs it to remove the containers');
  }
  await attempt('the addresses of load balancers', () => removeAnnouncements(log));
  await attempt('the DNS resolver', () => removeResolver());
  await attempt('the daemons', () => stopDaemons());
  await attempt('the network policy rules', () => removePolicyRules(openNftables()));
  await attempt('WireGuard', () => removeEncryption(dataPaths(dataDir).network));
  await attempt('the control groups of the service', removeServiceGroups);
  await attempt('routes and tunnel', () => removeNetwork());
  await attempt('the rule for the route to Services', removeServiceRoutes);
  const nftables = openNftables();
  // Stop routing 127.0.0.1 before the rules that protect that address are removed.
  await attempt('the way out of 127.0.0.1', () => routeLocalhost(false));
  await attempt('the service rules', () => removeProxyRules(nftables, log));
  await attempt('the settings of kernel and NetworkManager', () => undoHostChanges(dataDir));
  return failures;
}

const deadline = (): AbortSignal => AbortSignal.timeout(CALL_DEADLINE_MS);

async function removeExecRoot(nodeName: string): Promise<void> {
  await removeTree(execRootOf(nodeName));
  await rmdir(EXEC_ROOT).catch(() => {}); // Absent, or another node of this machine uses it.
}

async function removeKeptLogs(link: string): Promise<void> {
  for (const path of [formerLogsLink(link), link]) {
    const directory = await readlink(path).catch(ifMissing(''));
    if (basename(directory).startsWith(keptLogsName(''))) await removeTree(directory);
    await rm(path, { force: true });
  }
}

/** With cgroup v1 the daemons stay in some cgroups of the service, so systemd leaves these behind. */
async function removeServiceGroups(): Promise<void> {
  for await (const group of glob('/sys/fs/cgroup/*/skein.service')) {
    await rmdir(group).catch(() => {}); // Busy while the service runs.
  }
}

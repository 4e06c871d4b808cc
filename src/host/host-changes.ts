/**
 * Records a node's changes to its host before they are made. `skein reset` and `skein uninstall`
 * undo the changes from this record, so they do not need the flags that the node was started with.
 */

import { existsSync } from 'node:fs';
import { readFile, rmdir } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { withdrawBuiltInFile } from '../../agents/node/network/cni-directory.ts';
import { readInterfaces } from '../../agents/node/network/links.ts';
import { pendingSysctls, restoreSysctls, type Sysctls } from '../../agents/node/network/sysctls.ts';
import { pendingCloseWait } from '../../agents/node/proxy/kernel.ts';
import { dataPaths } from '../data-directory/data-dir.ts';
import { familyOf } from '../lib/ip.ts';
import { writePrivateFile } from '../lib/private-file.ts';
import { type CidrSettings, cidrsOf } from '../settings/cluster-cidrs.ts';
import { DOCKER_ENDPOINT } from '../settings/runtime-settings.ts';
import type { NodeConfig } from '../settings/settings.ts';
import {
  excludeLinks,
  hasNetworkManager,
  NETWORK_MANAGER_DROP_IN,
  removeExclusion,
} from './network-manager.ts';

type HostChanges = {
  /** The settings of the last start that the cleanup needs. */
  readonly settings?: Partial<
    Pick<
      NodeConfig,
      | 'containerRuntimeEndpoint'
      | 'dockerSocket'
      | 'cgroupRoot'
      | 'cniBinDirs'
      | 'cniConfDir'
      | 'kubeletDir'
    >
  >;
  /** The values from before the node changed them. */
  readonly sysctls?: Sysctls;
  /** Those of SHARED_DIRECTORIES that did not exist before the first start. */
  readonly directories?: readonly string[];
  /** The path of the drop-in file that the node writes for NetworkManager. */
  readonly networkManager?: string;
};

/**
 * Directories that are created on demand, and that other programs may use too. A subdirectory must
 * be listed before its parent.
 */
const SHARED_DIRECTORIES = [
  '/var/log/containers',
  '/var/log/pods',
  '/var/lib/unbound',
  '/run/wireguard',
  '/etc/cni/net.d',
  '/etc/cni',
];

/**
 * Updates the record when the node starts, and tells NetworkManager to ignore the links that the
 * node is about to create.
 */
export async function recordHostChanges(config: NodeConfig, cluster: CidrSettings): Promise<void> {
  const { dataDir, dockerSocket, cgroupRoot, cniBinDirs, cniConfDir, kubeletDir } = config;
  const known = await readHostChanges(dataDir);
  const pending = await pendingSysctls(cidrsOf(cluster).clusterCidrs.map(familyOf));
  const networkManager = hasNetworkManager() ? NETWORK_MANAGER_DROP_IN : undefined;
  const changes: HostChanges = {
    settings: {
      containerRuntimeEndpoint: config.containerRuntimeEndpoint,
      dockerSocket,
      cgroupRoot,
      cniBinDirs,
      cniConfDir,
      kubeletDir,
    },
    sysctls: { ...pending, ...(await pendingCloseWait()), ...known.sysctls },
    directories: known.directories ?? SHARED_DIRECTORIES.filter((path) => !existsSync(path)),
    ...(networkManager && { networkManager }),
  };
  const formerDir = known.settings?.cniConfDir;
  // A failure is ignored: the former directory may have been given up because it is read-only.
  if (formerDir && formerDir !== cniConfDir) await withdrawBuiltInFile(formerDir).catch(() => {});
  if (!isDeepStrictEqual(changes, known))
    await writePrivateFile(dataPaths(dataDir).hostChanges, JSON.stringify(changes));
  // A failure is ignored: the node repairs its links in any case, and `skein doctor` reports the
  // links that NetworkManager manages.
  if (networkManager) await excludeLinks().catch(() => {});
}

/**
 * Returns `config`, in which each setting that is not in `given` has its recorded value from the
 * last start, if there is one.
 */
export async function withRecordedSettings(
  config: NodeConfig,
  given: ReadonlySet<string> = new Set(),
): Promise<NodeConfig> {
  const { settings } = await readHostChanges(config.dataDir);
  const recorded = Object.entries(
    settings ? { containerRuntimeEndpoint: DOCKER_ENDPOINT, ...settings } : {},
  );
  return { ...config, ...Object.fromEntries(recorded.filter(([key]) => !given.has(key))) };
}

/**
 * The runtime of the last start; undefined if no start is recorded. Releases up to 0.5.0 always use
 * Docker, and rewrite the settings without the runtime.
 */
export async function lastStartEndpoint(
  dataDir: string,
): Promise<{ readonly endpoint: string; readonly isOfOlderRelease: boolean } | undefined> {
  const { settings } = await readHostChanges(dataDir);
  const own = settings?.containerRuntimeEndpoint;
  return settings && { endpoint: own || DOCKER_ENDPOINT, isOfOlderRelease: !own };
}

/** Updates only the runtime in the record, before the node has opened its cluster. */
export async function recordStartEndpoint(dataDir: string, endpoint: string): Promise<void> {
  const known = await readHostChanges(dataDir);
  if (known.settings?.containerRuntimeEndpoint === endpoint) return;
  const settings = { ...known.settings, containerRuntimeEndpoint: endpoint };
  await writePrivateFile(dataPaths(dataDir).hostChanges, JSON.stringify({ ...known, settings }));
}

/**
 * Restores the sysctls, and removes NetworkManager's drop-in. Also removes the shared directories
 * that did not exist before the first start, if they are empty.
 */
export async function undoHostChanges(dataDir: string): Promise<void> {
  const { sysctls = {}, directories = [], networkManager } = await readHostChanges(dataDir);
  if (networkManager) await removeExclusion();
  for (const path of directories) await rmdir(path).catch(() => {});
  const kinds = (await readInterfaces()).flatMap(({ linkinfo }) => linkinfo?.info_kind ?? []);
  await restoreSysctls(sysctls, kinds);
}

/** Returns an empty record if none can be read. Release 0.2.0 wrote no record. */
function readHostChanges(dataDir: string): Promise<HostChanges> {
  return readFile(dataPaths(dataDir).hostChanges, 'utf8')
    .then(JSON.parse)
    .catch(() => ({}));
}

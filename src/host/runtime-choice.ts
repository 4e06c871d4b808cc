/**
 * Which container runtime a node uses. A runtime is named by its endpoint: the path of containerd's
 * socket, or `DOCKER_ENDPOINT`. src/node/runtime-change/README.md has the rules.
 */

import { readFile } from 'node:fs/promises';
import { dataPaths } from '../data-directory/data-dir.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { exists, ifMissing } from '../lib/missing-files.ts';
import { writePrivateFile } from '../lib/private-file.ts';
import { CONTAINERD_SOCKET, DOCKER_ENDPOINT, readEndpoint } from '../settings/runtime-settings.ts';
import type { NodeConfig, SettingKey } from '../settings/settings.ts';
import { lastStartEndpoint, recordStartEndpoint } from './host-changes.ts';
import { hasProgram } from './prerequisites.ts';

export type UsedRuntime = {
  /** The runtime that has the node's containers. */
  readonly endpoint: string;
  /** The containerd that the node used until an older release started it with Docker. */
  readonly abandoned?: string;
};

/** Returns undefined for a node that has neither a cluster nor pods. Rejects with data-damaged. */
export async function usedRuntime(dataDir: string): Promise<UsedRuntime | undefined> {
  const { runtime, cluster, pods } = dataPaths(dataDir);
  const hasPods = await exists(pods);
  // A start that failed to join has left a record, but nothing in the runtime.
  if (!hasPods && !(await exists(cluster))) return undefined;
  const recorded = await readRecord(runtime);
  const last = await lastStartEndpoint(dataDir);
  if (last?.isOfOlderRelease) {
    return { endpoint: DOCKER_ENDPOINT, ...(recorded?.startsWith('/') && { abandoned: recorded }) };
  }
  // Release 0.2.0 recorded nothing about its start.
  const endpoint = recorded ?? last?.endpoint ?? (hasPods ? DOCKER_ENDPOINT : '');
  return endpoint === '' ? undefined : { endpoint };
}

/** Records that the node's containers are in this runtime. The caller holds the data directory. */
export async function recordRuntime(dataDir: string, endpoint: string): Promise<void> {
  // In this order: a record without the mark of this release would look like a downgrade.
  await recordStartEndpoint(dataDir, endpoint);
  const path = dataPaths(dataDir).runtime;
  if ((await readRecord(path)) !== endpoint) await writePrivateFile(path, `${endpoint}\n`);
}

/**
 * Returns `config` with `containerRuntimeEndpoint` filled in: as it was given, or else the runtime
 * that the node has used, or else the one that this machine has. Rejects with data-damaged.
 */
export async function withChosenRuntime(
  config: NodeConfig,
  given: ReadonlySet<SettingKey>,
): Promise<NodeConfig> {
  const containerRuntimeEndpoint =
    config.containerRuntimeEndpoint ||
    (await usedRuntime(config.dataDir))?.endpoint ||
    (given.has('dockerSocket') ? DOCKER_ENDPOINT : await installedRuntime(config.dockerSocket));
  return { ...config, containerRuntimeEndpoint };
}

/** The programs count as well as the sockets, since a daemon may still be starting. */
async function installedRuntime(dockerSocket: string): Promise<string> {
  if ((await exists(dockerSocket)) || (await hasProgram('dockerd'))) return DOCKER_ENDPOINT;
  const hasContainerd = (await exists(CONTAINERD_SOCKET)) || (await hasProgram('containerd'));
  return hasContainerd ? CONTAINERD_SOCKET : DOCKER_ENDPOINT;
}

async function readRecord(path: string): Promise<string | undefined> {
  // A start reports a directory that cannot be used, with a better remedy.
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) =>
    error.code === 'EACCES' || error.code === 'ENOTDIR' ? undefined : ifMissing(undefined)(error),
  );
  try {
    return text === undefined ? undefined : readEndpoint(text.trim());
  } catch (cause) {
    const problem = `${path} does not name the runtime that this node has used (${messageOf(cause)}); correct it`;
    throw new SkeinError('data-damaged', problem, { cause });
  }
}

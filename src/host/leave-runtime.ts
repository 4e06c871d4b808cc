/** Removes what a node has put into a container runtime that it does not use any more. */

import { readdir, readFile } from 'node:fs/promises';
import { unlinkRuntimePlugins } from '../../agents/node/pods/runtime/daemon-queries.ts';
import {
  type OpenRuntime,
  openRuntime,
  type RuntimeChoice,
} from '../../agents/node/pods/runtime/open-runtime.ts';
import { dataPaths } from '../data-directory/data-dir.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { exists } from '../lib/missing-files.ts';
import { SANDBOX_IMAGE } from '../resources/core/pod/image-name.ts';
import { DOCKER_ENDPOINT } from '../settings/runtime-settings.ts';
import type { NodeConfig } from '../settings/settings.ts';
import { removeContainers, stopContainers } from './end-containers.ts';
import { LOG_DIRECTORY } from './host-logs.ts';

const CALL_DEADLINE_MS = 30_000;

const deadline = (): AbortSignal => AbortSignal.timeout(CALL_DEADLINE_MS);

/** Removes the node's sandbox image, and the stand-in for the runtime's own. Idempotent. */
export async function removeSandboxImages({ runtime, imageStore }: OpenRuntime): Promise<void> {
  const image = await runtime.image(SANDBOX_IMAGE, deadline());
  if (image) await imageStore.remove(image.id, deadline());
  await runtime.removeSandboxStandIn?.(deadline());
}

/**
 * Removes the sandbox images and the links to CNI plugins, once the node's containers are gone from
 * the runtime. Only warns of a failure, since what stays does no harm.
 */
export async function tidyFormerRuntime(
  former: OpenRuntime & RuntimeChoice,
  cniBinDirs: readonly string[],
  log: Logger,
): Promise<void> {
  const warnOf = (what: string) => (error: unknown) =>
    log.warn({ error: messageOf(error) }, `${what} could not be removed from the former runtime`);
  await removeSandboxImages(former).catch(warnOf('the sandbox image'));
  await unlinkRuntimePlugins(former, cniBinDirs, deadline()).catch(
    warnOf('the links to CNI plugins'),
  );
}

/**
 * Empties the containerd that the node used until an older release started its pods anew in Docker.
 * Rejects with runtime-failed and the remedy if that fails, unless that containerd is gone.
 */
export async function emptyAbandoned(
  { nodeName, dataDir, cniBinDirs }: Pick<NodeConfig, 'nodeName' | 'dataDir' | 'cniBinDirs'>,
  socketPath: string,
  log: Logger,
): Promise<void> {
  // A stopped containerd has no socket either, but its containers go on under their shims.
  if (!(await exists(socketPath)) && !(await hasPodShims(socketPath))) return;
  log.warn({ socketPath }, 'an older release has run this node with Docker: emptying containerd');
  const choice = { name: 'containerd', socketPath } as const;
  const opened = await openRuntime(choice, { logRoot: LOG_DIRECTORY });
  try {
    await stopContainers(opened.runtime, nodeName);
    await removeContainers(opened.runtime, nodeName);
  } catch (cause) {
    const problem = `an older release has run ${nodeName} with Docker, and its pods may still run in containerd (${socketPath}), where they cannot be removed (${messageOf(cause)})`;
    const remedy = `start that containerd. If it is gone for good, with its containers: echo ${DOCKER_ENDPOINT} > ${dataPaths(dataDir).runtime}`;
    throw new SkeinError('runtime-failed', `${problem}; ${remedy}`, { cause });
  }
  await tidyFormerRuntime({ ...opened, ...choice }, cniBinDirs, log);
}

/** True if a shim runs a pod of the containerd at `socketPath`. Docker's shims do not count. */
export async function hasPodShims(socketPath: string): Promise<boolean> {
  const plain = (path = '') => path.replace(/^\/var\/run\//, '/run/');
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    // The process may have ended meanwhile.
    const words = (await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')).split('\0');
    const after = (flag: string) => words.find((_, at) => words[at - 1] === flag);
    if (after('-namespace') === 'k8s.io' && plain(after('-address')) === plain(socketPath)) {
      return true;
    }
  }
  return false;
}

/** Moves a drained node from its former container runtime to the one in its settings. */

import type { Pod } from '../../../agents/common/kinds.ts';
import { removeControlGroups } from '../../../agents/node/pods/cgroups/groups.ts';
import { Checkpoints } from '../../../agents/node/pods/checkpoints/checkpoints.ts';
import { nodeFilter, ownedBy } from '../../../agents/node/pods/common/labels.ts';
import { isStaticUid } from '../../../agents/node/pods/common/static-pods.ts';
import type { ContainerSummary, RuntimeInfo } from '../../../agents/node/pods/ports.ts';
import {
  type OpenRuntime,
  openRuntime,
  type RuntimeChoice,
} from '../../../agents/node/pods/runtime/open-runtime.ts';
import { readNodeFile } from '../../data-directory/data-dir.ts';
import { ClusterKey } from '../../encryption/cluster-key.ts';
import { Keyring } from '../../encryption/keyring.ts';
import { removeContainers, stopContainers } from '../../host/end-containers.ts';
import { LOG_DIRECTORY } from '../../host/host-logs.ts';
import { tidyFormerRuntime } from '../../host/leave-runtime.ts';
import { abortableWait } from '../../lib/async.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { endpointOf, RUNTIME_TITLES, runtimeOf } from '../../settings/runtime-settings.ts';
import { VAULT } from '../agents/pod-ports.ts';
import type { Starting } from '../context.ts';
import { copyImages } from './copy-images.ts';

/** `runtime` and `imageStore` are those of the new runtime. */
export type ChangeContext = OpenRuntime & Pick<Starting, 'config' | 'paths' | 'shared' | 'signal'>;

const ANSWER_DEADLINE_MS = 30_000;
const NAMED_MAX = 5;
/** A pod may ask for any grace period, and the node does not start meanwhile. */
const GRACE_SECONDS_MAX = 120;

/**
 * Copies the images, and then removes the node's containers from the former runtime. Every step can
 * be repeated. Rejects with the remedy; the node can then still start with the former runtime.
 */
export async function changeRuntime(context: ChangeContext, former: RuntimeChoice): Promise<void> {
  const { config, paths, shared, signal } = context;
  const { nodeName } = config;
  const wanted = runtimeOf(config);
  const stay = `--container-runtime-endpoint=${endpointOf(former)}`;
  const refuse = (why: string): never => {
    signal.throwIfAborted();
    const change = `from ${describe(former)} to ${describe(wanted)}`;
    throw new SkeinError('config-invalid', `${nodeName} cannot change ${change}: ${why}`);
  };
  const soon = () => AbortSignal.any([signal, AbortSignal.timeout(ANSWER_DEADLINE_MS)]);
  const from = await openRuntime(former, { logRoot: LOG_DIRECTORY });
  const [before, containers] = await Promise.all([
    from.runtime.info(soon()),
    from.runtime.list(nodeFilter(nodeName), soon()),
  ]).catch((error: unknown) =>
    refuse(
      `the former runtime does not answer (${messageOf(error)}); start it, so that its containers can be ended and its images copied. If it is gone for good, with its containers and images: echo ${endpointOf(wanted)} > ${paths.runtime}`,
    ),
  );
  const after = await context.runtime
    .info(soon())
    .catch((error: unknown) => refuse(`the new runtime does not answer (${messageOf(error)})`));
  const pods = await savedPods(context);
  const undrained = undrainedPods(containers, pods);
  if (undrained.length > 0) {
    const more = undrained.length > NAMED_MAX ? ` and ${undrained.length - NAMED_MAX} more` : '';
    refuse(
      `it still runs ${undrained.slice(0, NAMED_MAX).join(', ')}${more}; start it with ${stay}, run "kubectl drain ${nodeName} --ignore-daemonsets", and change the setting again`,
    );
  }
  const facts = { from: before.version, to: after.version };
  shared.log.info(facts, 'changing the container runtime');
  const goOn = `the next start goes on from here, and ${stay} stays with the former runtime`;
  try {
    await copyImages({ from, to: context, log: shared.log }, paths.images, signal);
    const graceSecondsOf = (uid: string) =>
      Math.min(Number(pods.get(uid)?.spec.terminationGracePeriodSeconds ?? 30), GRACE_SECONDS_MAX);
    await abortableWait(stopContainers(from.runtime, nodeName, graceSecondsOf), signal);
    await removeContainers(from.runtime, nodeName);
  } catch (error) {
    refuse(`${messageOf(error)}; ${goOn}`);
  }
  await tidyFormerRuntime({ ...from, ...former }, config.cniBinDirs, shared.log);
  await removeFormerGroups(context, before, after);
  shared.log.info(facts, 'changed the container runtime');
}

/**
 * Returns `namespace/name` of the pods that run although a drain would have ended them. A pod that
 * is not in `pods`, by its uid, counts as such a pod unless it is static. Pure.
 */
export function undrainedPods(
  containers: readonly ContainerSummary[],
  pods: ReadonlyMap<string, Pick<Pod, 'metadata'>>,
): string[] {
  // A pod of a DaemonSet, or of the Node itself, is made for this machine and cannot move.
  const staysInDrain = (uid: string) =>
    isStaticUid(uid) ||
    pods
      .get(uid)
      ?.metadata.ownerReferences?.some(
        ({ controller, kind }) => controller && (kind === 'DaemonSet' || kind === 'Node'),
      );
  const names = containers
    .flatMap(({ state, labels }) => (state === 'running' && ownedBy(labels)) || [])
    .filter(({ podUid }) => !staysInDrain(podUid))
    .map(({ podNamespace, podName }) => `${podNamespace}/${podName}`);
  return [...new Set(names)].sort();
}

const describe = ({ name, socketPath }: RuntimeChoice): string =>
  `${RUNTIME_TITLES[name]} (${socketPath})`;

/** The pod agent's checkpoints, by uid. The API cannot be asked before the node has started. */
async function savedPods({ paths, shared }: ChangeContext): Promise<ReadonlyMap<string, Pod>> {
  const file = await readNodeFile(paths.cluster);
  if (file === undefined) return new Map();
  const keys =
    file.role === 'worker' || file.localKey
      ? ClusterKey.fromText(file.localKey ?? '')
      : new Keyring(file);
  const vault = keys.localCipher(VAULT);
  const saved = await new Checkpoints({ root: paths.pods, vault, log: shared.log }).load();
  return new Map(saved.map(({ pod }) => [pod.metadata.uid ?? '', pod]));
}

/** The two cgroup drivers name the pods' cgroups differently, so the pod agent would miss these. */
async function removeFormerGroups(
  { config, shared }: ChangeContext,
  before: RuntimeInfo,
  after: RuntimeInfo,
): Promise<void> {
  if (before.groupDriver === after.groupDriver) return;
  await removeControlGroups(config.cgroupRoot, before.groupDriver).catch((error: unknown) => {
    shared.log.warn({ error: messageOf(error) }, 'empty cgroups of pods stay until a reboot');
  });
}

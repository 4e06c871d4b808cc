/** Ends the containers of a node whose pod agent does not run: for a reset, and a change of runtime. */

import { basename, join } from 'node:path';
import { nodeFilter, ownedBy } from '../../agents/node/pods/common/labels.ts';
import type { ContainerRuntime, ContainerSummary } from '../../agents/node/pods/ports.ts';
import { removeTree } from '../lib/linux/remove-tree.ts';
import { LOG_DIRECTORY } from './host-logs.ts';

const CALL_DEADLINE_MS = 30_000;
/** Time between SIGTERM and SIGKILL. */
const GRACE_SECONDS = 10;

const deadline = (moreMs = 0): AbortSignal => AbortSignal.timeout(CALL_DEADLINE_MS + moreMs);
const isSandbox = ({ labels }: ContainerSummary): boolean =>
  ownedBy(labels)?.container === undefined;

/**
 * Stops the pods' containers, but not the sandboxes, which hold the pods' namespaces. Rejects only
 * if the containers cannot be listed.
 */
export async function stopContainers(
  runtime: ContainerRuntime,
  nodeName: string,
  graceSecondsOf: (podUid: string) => number | undefined = () => undefined,
): Promise<void> {
  const all = await runtime.list(nodeFilter(nodeName), deadline());
  const stop = ({ id, labels }: ContainerSummary) => {
    const seconds = graceSecondsOf(ownedBy(labels)?.podUid ?? '') ?? GRACE_SECONDS;
    return runtime.stop(id, seconds, deadline(seconds * 1000));
  };
  await Promise.allSettled(all.filter((container) => !isSandbox(container)).map(stop));
}

/** Removes containers, sandboxes and their logs. Tries all, then rejects with the first failure. */
export async function removeContainers(runtime: ContainerRuntime, nodeName: string): Promise<void> {
  const all = await runtime.list(nodeFilter(nodeName), deadline());
  const remove = (some: readonly ContainerSummary[]) =>
    Promise.allSettled(some.map(({ id }) => runtime.remove(id, deadline())));
  // containerd keeps a sandbox for as long as it has containers.
  const outcomes = [
    ...(await remove(all.filter((container) => !isSandbox(container)))),
    ...(await remove(all.filter(isSandbox))),
  ];
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  for (const pod of all.flatMap(({ labels }) => ownedBy(labels) ?? [])) {
    const name = basename(`${pod.podNamespace}_${pod.podName}_${pod.podUid}`);
    await removeTree(join(LOG_DIRECTORY, 'pods', name));
  }
}

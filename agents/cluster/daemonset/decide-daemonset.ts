/**
 * Decides which nodes need a DaemonSet's pod, which pods are deleted, and the status. Pure: nodes,
 * pods and wall time are inputs.
 */

import { rollingLimits, scaledValue } from '../../../src/resources/common/int-or-string.ts';
import type { DaemonSet, DaemonSetStatus, Node, Pod } from '../../common/kinds.ts';
import { admitsNode } from '../../common/node-selectors.ts';
import { byName } from '../../common/owners.ts';
import { isPodRejected } from '../../common/rejected-pods.ts';
import { firstUntolerated } from '../../common/taints.ts';
import { pastMs } from '../../common/times.ts';
import {
  isPodActive,
  isPodFinished,
  isPodReady,
  msUntilAvailable,
  REVISION_LABEL,
} from '../common/pods.ts';
import { rejectionBackoffMs } from '../common/rejections.ts';
import { nodeNameOf, toleratingPod } from './daemon-pod.ts';

export type DaemonInputs = {
  readonly daemonSet: DaemonSet;
  readonly nodes: readonly Node[];
  /** The DaemonSet's pods, including terminating ones. */
  readonly pods: readonly Pod[];
  /** The hash of the current template, as in the pods' label. */
  readonly hash: string;
  readonly nowMs: number;
};

export type DaemonDecision = {
  /** Nodes that need a pod. */
  readonly create: readonly string[];
  readonly delete: readonly Pod[];
  readonly status: DaemonSetStatus;
  /** Time until the next time-dependent change. */
  readonly againMs: number | undefined;
};

/**
 * Minimum age at which a pod that failed after its admission is replaced, so that one that always
 * fails does not cause a hot loop.
 */
const FAILED_REPLACED_MS = 10_000;

/** One node during a rollout. */
type NodePlacement = {
  readonly node: string;
  readonly shouldRun: boolean;
  readonly mayStay: boolean;
  /** All pods of the DaemonSet there, including finished and terminating ones. */
  readonly pods: readonly Pod[];
  /** Neither finished nor terminating: scheduled pods first, then the oldest. */
  readonly running: readonly Pod[];
};

/** The pod of the current template on a node, and the pod of an earlier template. */
type Side = Pick<NodePlacement, 'node' | 'shouldRun'> & {
  readonly current: Pod | undefined;
  readonly old: Pod | undefined;
};

/** Compares existing and desired pods, node by node. */
export function decideDaemons(inputs: DaemonInputs): DaemonDecision {
  const placements = placementsOf(inputs);
  const { type, rollingUpdate } = inputs.daemonSet.spec.updateStrategy ?? {};
  const surges =
    type === 'RollingUpdate' && (scaledValue(rollingUpdate?.maxSurge ?? 0, 1, 'up') ?? 0) > 0;
  // With maxSurge, a new pod need not wait for a terminating one.
  const isInTheWay = ({ metadata }: Pod) => !surges || metadata.deletionTimestamp === undefined;
  const create = placements
    .filter(({ shouldRun, pods }) => shouldRun && !pods.some(isInTheWay))
    .map(({ node }) => node);
  const remove = placements.flatMap((placement) => surplusPods(placement, inputs, surges));
  const known = new Set(placements.map(({ node }) => node));
  // A bound pod of a missing node is left to the pod garbage collector: the node may come back.
  const stranded = inputs.pods.filter(
    (pod) =>
      !pod.spec.nodeName &&
      !known.has(nodeNameOf(pod) ?? '') &&
      pod.metadata.deletionTimestamp === undefined,
  );
  const update = decideUpdate(placements, inputs);
  const gone = new Set([...remove, ...stranded, ...update.delete]);
  return {
    create: [...create, ...update.create],
    delete: [...gone],
    ...describe(placements, inputs),
  };
}

function placementsOf({ daemonSet, nodes, pods }: DaemonInputs): NodePlacement[] {
  const { spec } = toleratingPod(daemonSet);
  const tolerations = spec.tolerations ?? [];
  // A deleted pod that has ended is kept only by a finalizer, and does not delay its successor.
  const isOver = (pod: Pod) => isPodFinished(pod) && pod.metadata.deletionTimestamp !== undefined;
  const byNode = Map.groupBy(
    pods.filter((pod) => !isOver(pod)),
    nodeNameOf,
  );
  return nodes.map((node) => {
    const { name } = node.metadata;
    const taints = node.spec.taints ?? [];
    const fits = (!spec.nodeName || spec.nodeName === name) && admitsNode(spec, node);
    const free = (effects: string[]) => !firstUntolerated(taints, tolerations, effects);
    const there = byNode.get(name) ?? [];
    return {
      node: name,
      shouldRun: fits && free(['NoSchedule', 'NoExecute']),
      mayStay: fits && free(['NoExecute']),
      pods: there,
      running: there.filter(isPodActive).sort(byPrecedence),
    };
  });
}

/** Pods on the wrong node, finished ones, and surplus ones. */
function surplusPods(
  placement: NodePlacement,
  { hash, nowMs }: DaemonInputs,
  surges: boolean,
): Pod[] {
  const staying = placement.pods.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  if (!placement.mayStay) return staying;
  const over = staying.filter((pod) => !isPodActive(pod) && keptMs(pod, hash, nowMs) <= 0);
  if (!surges) return [...over, ...placement.running.slice(1)];
  // With maxSurge, an old and a new pod may run side by side.
  const current = placement.running.filter((pod) => hashOf(pod) === hash);
  const old = placement.running.filter((pod) => hashOf(pod) !== hash);
  return [...over, ...current.slice(1), ...old.slice(1)];
}

/** How much longer a finished pod is kept before it is deleted and replaced. */
function keptMs(pod: Pod, hash: string, nowMs: number): number {
  if (isPodRejected(pod)) return rejectionBackoffMs(pod, hash, nowMs);
  return pastMs(pod, createdMs(pod), nowMs) + FAILED_REPLACED_MS - nowMs;
}

/**
 * The next step of a rolling update: which old pods are deleted, or which nodes get a new one
 * beside the old.
 */
function decideUpdate(
  placements: readonly NodePlacement[],
  { daemonSet, hash, nowMs }: DaemonInputs,
): { readonly create: readonly string[]; readonly delete: readonly Pod[] } {
  const { updateStrategy, minReadySeconds = 0 } = daemonSet.spec;
  if (updateStrategy?.type !== 'RollingUpdate') return { create: [], delete: [] };
  const available = (pod: Pod) =>
    isPodActive(pod) && msUntilAvailable(pod, minReadySeconds, nowMs) === 0;
  const isCurrent = (pod: Pod) =>
    hashOf(pod) === hash && pod.metadata.deletionTimestamp === undefined;
  const wanted = placements.filter(({ shouldRun }) => shouldRun);
  const { maxSurge, maxUnavailable } = updateStrategy.rollingUpdate ?? {};
  const limits = rollingLimits(maxSurge, maxUnavailable, wanted.length);
  // On a node with an untolerated NoSchedule taint an outdated pod is deleted, and not replaced.
  const sides = placements
    .filter(({ mayStay }) => mayStay)
    .map(({ node, shouldRun, running, pods }) => ({
      node,
      shouldRun,
      // A failed pod of the current template still counts as the node's current pod. Otherwise,
      // with maxSurge, a replacement would be created beside the old pod at once.
      current: running.find(isCurrent) ?? pods.find(isCurrent),
      old: running.find((pod) => hashOf(pod) !== hash),
    }));
  const outdated = sides.filter(({ current, old }) => old !== undefined && current === undefined);
  const isDown = ({ old }: Side) => old !== undefined && !available(old);
  const [down, up] = [outdated.filter(isDown), outdated.filter((side) => !isDown(side))];
  if (limits.surge > 0) {
    const surging = sides.filter(
      ({ current, old }) => old !== undefined && current !== undefined && !available(current),
    );
    const room = Math.max(0, limits.surge - surging.length);
    const replaced = sides.filter(
      ({ current, old }) =>
        old && current && isPodActive(current) && (available(current) || !isPodReady(old)),
    );
    const isWanted = ({ shouldRun }: Side) => shouldRun;
    const isUnwanted = (side: Side) => !isWanted(side);
    const serving = sides
      .map(({ old, current }) => old ?? current)
      .filter((pod) => pod && available(pod));
    const spare = Math.max(0, serving.length - wanted.length);
    const dropped = [...down.filter(isUnwanted), ...up.filter(isUnwanted).slice(0, spare)];
    const renewed = [...down.filter(isWanted), ...up.filter(isWanted).slice(0, room)];
    return {
      create: renewed.map(({ node }) => node),
      delete: oldPodsOf([...replaced, ...dropped]),
    };
  }
  const missing = sides.filter(
    ({ shouldRun, current, old }) =>
      shouldRun && old === undefined && (current === undefined || !available(current)),
  );
  const room = Math.max(0, limits.unavailable - missing.length);
  const leaving = [...down, ...up.slice(0, Math.max(0, room - down.length))];
  return { create: [], delete: oldPodsOf(leaving) };
}

function oldPodsOf(sides: readonly Side[]): Pod[] {
  return sides.flatMap(({ old }) => old ?? []);
}

function describe(
  placements: readonly NodePlacement[],
  { daemonSet, hash, nowMs }: DaemonInputs,
): Pick<DaemonDecision, 'status' | 'againMs'> {
  const { minReadySeconds = 0 } = daemonSet.spec;
  const wanted = placements.filter(({ shouldRun }) => shouldRun);
  const waits: number[] = [];
  let [ready, available, updated] = [0, 0, 0];
  for (const { running } of wanted) {
    const [first] = running;
    if (first === undefined) continue;
    // With maxSurge, a node is updated only once its old pod is deleted.
    if (running.every((pod) => hashOf(pod) === hash)) updated++;
    if (running.some(isPodReady)) ready++;
    const until = running.map((pod) => msUntilAvailable(pod, minReadySeconds, nowMs));
    if (until.includes(0)) available++;
    waits.push(...until.filter((ms) => ms !== undefined && ms > 0).map(Number));
  }
  const failed = placements.flatMap(({ pods }) => pods.filter((pod) => !isPodActive(pod)));
  waits.push(...failed.map((pod) => keptMs(pod, hash, nowMs)));
  const due = waits.filter((ms) => ms > 0);
  const { conditions } = daemonSet.status ?? {};
  const status: DaemonSetStatus = {
    ...(conditions === undefined ? {} : { conditions }),
    currentNumberScheduled: wanted.filter(({ running }) => running.length > 0).length,
    desiredNumberScheduled: wanted.length,
    numberMisscheduled: placements.filter((one) => !one.shouldRun && one.running.length > 0).length,
    numberReady: ready,
    observedGeneration: daemonSet.metadata.generation ?? 0,
    ...(updated === 0 ? {} : { updatedNumberScheduled: updated }),
    ...(available === 0 ? {} : { numberAvailable: available }),
    ...(available === wanted.length ? {} : { numberUnavailable: wanted.length - available }),
  };
  return { status, againMs: due.length === 0 ? undefined : Math.min(...due) };
}

function byPrecedence(a: Pod, b: Pod): number {
  const waits = ({ spec }: Pod) => Number(!spec.nodeName);
  return waits(a) - waits(b) || createdMs(a) - createdMs(b) || byName(a, b);
}

function hashOf({ metadata }: Pod): string | undefined {
  return metadata.labels?.[REVISION_LABEL];
}

function createdMs({ metadata }: Pod): number {
  return Date.parse(metadata.creationTimestamp ?? '') || 0;
}

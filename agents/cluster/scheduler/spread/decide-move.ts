/** Chooses the replica that moves, and judges a move that is under way. Pure; README.md has the proof of an end. */

import type { Pod } from '../../../common/kinds.ts';
import { sinceMs } from '../../../common/times.ts';
import { msUntilAvailable } from '../../common/pods.ts';

/** The pods of one ReplicaSet that serve, without a stand-in that is starting. */
export type Replicas = {
  readonly pods: readonly Pod[];
  readonly zoneOf: (node: string) => string | undefined;
};

export type MoveInputs = Replicas & {
  /** The node on which the scheduler would place a further pod like this one, if that node is steady. */
  readonly targetFor: (pod: Pod) => string | undefined;
  /** The wall time of the last return of a node that has stayed since. */
  readonly returnedMs: number;
  readonly nowMs: number;
};

export type MoveProgress = Replicas & {
  readonly original: Pod;
  readonly standIn: Pod | undefined;
  readonly minReadySeconds: number;
  /** The time since the move began. */
  readonly elapsedMs: number;
  readonly nowMs: number;
};

export type MoveVerdict =
  | { readonly kind: 'wait' }
  | { readonly kind: 'evict' }
  | { readonly kind: 'give-up'; readonly why: string };

/** The time of a pod's last move. It stays on the pod when the move fails. */
export const MOVE_TRIED_AT = 'skein.io/move-tried-at';

const RETRY_MS = 86_400_000;
const PLACEMENT_MS_MAX = 10_000;
/** The default of progressDeadlineSeconds. It also limits how long one workload delays the others. */
const MOVE_MS_MAX = 600_000;
/** The annotations with which authors forbid other tools to evict a pod. */
const FORBIDDING: Readonly<Record<string, (value: string) => boolean>> = {
  'descheduler.alpha.kubernetes.io/prefer-no-eviction': () => true,
  'descheduler.alpha.kubernetes.io/evict': (value) => value === 'false',
  'cluster-autoscaler.kubernetes.io/safe-to-evict': (value) => value === 'false',
};

/** The pod to move from the most crowded node, and the node that it is expected on. */
export function chooseMove(inputs: MoveInputs): { pod: Pod; target: string } | undefined {
  const { onNode, improves } = spreadOf(inputs);
  const crowding = ({ spec }: Pod) => onNode(spec.nodeName ?? '');
  const movable = inputs.pods
    .filter((pod) => crowding(pod) > 1 && isMovable(pod) && isDue(pod, inputs))
    .sort((a, b) => crowding(b) - crowding(a));
  const target = movable[0] && inputs.targetFor(movable[0]);
  if (target === undefined) return undefined;
  const pod = movable.find(({ spec }) => improves(spec.nodeName ?? '', target));
  return pod && { pod, target };
}

export function judgeMove(progress: MoveProgress): MoveVerdict {
  const { original, standIn, elapsedMs } = progress;
  const target = standIn?.spec.nodeName;
  if (standIn === undefined || !target) {
    const why = 'no new pod was placed on a node';
    return elapsedMs < PLACEMENT_MS_MAX ? { kind: 'wait' } : { kind: 'give-up', why };
  }
  if (!spreadOf(progress).improves(original.spec.nodeName ?? '', target)) {
    return { kind: 'give-up', why: `a pod on ${target} would not improve the spread` };
  }
  const isAvailable = msUntilAvailable(standIn, progress.minReadySeconds, progress.nowMs) === 0;
  if (elapsedMs < MOVE_MS_MAX) return { kind: isAvailable ? 'evict' : 'wait' };
  const why = isAvailable ? 'its eviction was refused' : 'the new pod did not become available';
  return { kind: 'give-up', why };
}

function spreadOf({ pods, zoneOf }: Replicas) {
  const byNode = Map.groupBy(pods, ({ spec }) => spec.nodeName ?? '');
  const byZone = Map.groupBy(pods, ({ spec }) => zoneOf(spec.nodeName ?? ''));
  const onNode = (node: string): number => byNode.get(node)?.length ?? 0;
  const inZone = (node: string): number => byZone.get(zoneOf(node))?.length ?? 0;
  // A move must not gather the replicas in one zone, even if that zone has more nodes.
  const improves = (from: string, to: string): boolean =>
    onNode(to) <= onNode(from) - 2 && (zoneOf(from) === zoneOf(to) || inZone(to) < inZone(from));
  return { onNode, improves };
}

/** False if a move would lose data, is forbidden, or depends on more than this scheduler's filters. */
function isMovable({ metadata, spec }: Pod): boolean {
  const annotations = Object.entries(metadata.annotations ?? {});
  return (
    !spec.volumes?.some(({ emptyDir }) => emptyDir !== undefined) &&
    !annotations.some(
      ([key, value]) => Object.hasOwn(FORBIDDING, key) && FORBIDDING[key]?.(value),
    ) &&
    !spec.resourceClaims?.length &&
    (spec.schedulerName ?? 'default-scheduler') === 'default-scheduler'
  );
}

function isDue(pod: Pod, { returnedMs, nowMs }: MoveInputs): boolean {
  const { creationTimestamp, annotations } = pod.metadata;
  const wasTried = nowMs - sinceMs(pod, annotations?.[MOVE_TRIED_AT], nowMs) < RETRY_MS;
  return !wasTried && sinceMs(pod, creationTimestamp, nowMs) <= returnedMs;
}

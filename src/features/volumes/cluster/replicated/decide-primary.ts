/** Decides which node has a volume open, and which pods have lost it. Pure. */

import { RETURN_WAIT_MS } from '../../../../../agents/common/volume-fail-over.ts';
import {
  copiesInSync,
  copyOn,
  type Primary,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { isFailed } from '../../../../resources/storage/replicated/summary.ts';
import { canScrub } from './decide-checks.ts';
import {
  type Action,
  best,
  isFencedFrom,
  isReady,
  isSilent,
  type NodeFacts,
  nodeOfPods,
  type PodFacts,
  type Situation,
  usableNodes,
  type VolumeFacts,
  warning,
  whyNotOpened,
  write,
} from './facts.ts';

/**
 * How long a fail-over waits if only the Skein process of a node is down. It is longer than a
 * restart or an upgrade of that process takes.
 */
const SKEIN_DOWN_MS = 15_000;
/** A fail-over that waits for a suspect node to answer is decided again this often. */
const SUSPECT_POLL_MS = 250;
/** A volume stays open this long for the next pod. */
const LINGER_MS = 10_000;
/**
 * How long the primary may take to close the volume. It is long because an unmount may have much
 * buffered data to write, which is lost if another copy is promoted.
 */
const CLOSE_MS_MAX = 60_000;
/**
 * A file system that cannot grow while mounted is mounted again to grow it. This is the shortest
 * time between two such mounts.
 */
const REMOUNT_MS = 15_000;
/**
 * A pod that has not started, on a node whose copy has failed, is deleted only at this age. Its
 * replacement may be bound to the same node, so deleting at once could loop.
 */
const START_MS_MAX = 30_000;
/** The scheduler may bind a pod this long after a node's Ready condition has changed. */
const BINDING_LAG_MS = 2000;

/** True if a pod or some work on the volume needs a primary. */
export function needsPrimary(facts: VolumeFacts): boolean {
  const { spec, status, pods } = facts;
  const hasPods = pods.some(({ node }) => node !== undefined);
  const isScrubbed = status.scrub?.requestedAt !== undefined && canScrub(facts);
  return hasPods || isScrubbed || hasCopyingToDo(facts) || status.fileSystemBytes < spec.sizeBytes;
}

/** A promotion, a rejection or a release, if one is due. */
export function decidePrimary(situation: Situation): Action | undefined {
  const { status, pods, isDue } = situation;
  const { primary } = status;
  const next = nextPrimary(situation);
  const isNeeded = needsPrimary(situation);
  if (primary === undefined) {
    if (next === undefined || !isNeeded || mustWaitForPods(situation)) return undefined;
    return write({ kind: 'promote', node: next });
  }
  // Fail over only if something needs the volume. Otherwise nothing is written, so both copies stay
  // in sync and either node can serve when it returns.
  if (next !== undefined && (isNeeded || pods.length > 0)) {
    const why = whyFailOver(situation, primary);
    if (why !== undefined) {
      const note = warning('FailedOver', `The copy on ${next} takes over, because ${why}`);
      return write({ kind: 'promote', node: next }, note);
    }
    // The primary cannot open the volume, so mark its copy as failed. The copy's warning alone
    // would not keep pods away, because the warning ends once the node is no longer the primary.
    if (!copyOn(status, primary.node)?.failedAt && whyNotOpened(situation)) {
      return write({ kind: 'reject', node: primary.node });
    }
  }
  const home = nodeOfPods(situation);
  if (primary.isClosing || home === primary.node) return undefined;
  const isOver =
    (next !== undefined && next === home) ||
    situation.nodes.get(primary.node)?.state === 'not-ready' ||
    needsRemount(situation, primary) ||
    (!isNeeded && isDue(situation.idleMs, LINGER_MS));
  return isOver ? write({ kind: 'release' }) : undefined;
}

/** Deletes the pods whose node has lost the volume, so that their controllers replace them. */
export function decidePods(situation: Situation): Action | undefined {
  const { status, isDue } = situation;
  const usable = usableNodes(situation);
  for (const [node, pods] of podsByNode(situation)) {
    if (usable.includes(node) || !isFencedFrom(status, node)) continue;
    const force = isSilent(situation, node);
    const copy = copyOn(status, node);
    const hasFailed = copy !== undefined && isFailed(copy);
    const mustGo = (pod: PodFacts) => {
      if (force) return isGivenUp(situation, node, [pod]) && !pod.writesElsewhere;
      if (pod.isTerminating) return false;
      if (pod.hasStarted) return hasFailed || copy?.state !== 'InSync';
      return hasFailed && isDue(pod.ageMs, START_MS_MAX);
    };
    const names = pods.filter(mustGo).map(({ name }) => name);
    if (names.length === 0) continue;
    const message = `Deleted pod ${names.join(', ')}: node ${node} can no longer write to the volume`;
    return { kind: 'delete-pods', pods: names, force, note: warning('PodDeleted', message) };
  }
  return undefined;
}

/** The best of the usable copies other than the primary's. */
function nextPrimary(facts: VolumeFacts): string | undefined {
  const home = nodeOfPods(facts) ?? facts.selectedNode ?? facts.wantedNode;
  const others = usableNodes(facts).filter((node) => node !== facts.status.primary?.node);
  return best(others, (name) => {
    const node = facts.nodes.get(name);
    return [name === home, !node?.lacks, !node?.isCordoned, !node?.repelsPod, node?.hasSibling];
  });
}

function whyFailOver(situation: Situation, { node, isClosing }: Primary): string | undefined {
  const { status, nodes, unchangedMs, isDue } = situation;
  const pods = situation.pods.filter((pod) => pod.node === node);
  if (nodes.get(node) === undefined) return `node ${node} was removed`;
  if (isSilent(situation, node)) {
    return isGivenUp(situation, node, pods) ? `node ${node} is unreachable` : undefined;
  }
  const copy = copyOn(status, node);
  if (copy && isFailed(copy) && !usableNodes(situation).includes(node))
    return `the copy on ${node} has failed`;
  const hangs = isClosing && pods.length === 0 && isDue(unchangedMs, CLOSE_MS_MAX);
  return hangs ? `node ${node} does not finish unmounting the volume` : undefined;
}

/** True if the volume may be taken from `pods` on the silent node `name`. */
function isGivenUp(situation: Situation, name: string, pods: readonly PodFacts[]): boolean {
  const { isDue, warn } = situation;
  const node = situation.nodes.get(name);
  if (node === undefined) return true;
  const isHostUp = node.state === 'skein-down';
  if (!(isHostUp ? isDue(node.stateMs, SKEIN_DOWN_MS) : isWaitOver(situation, node))) return false;
  const whyStays = (pod: PodFacts) => {
    if (pod.heldBy !== undefined || pod.isTerminating) return pod.heldBy;
    if (isHostUp) return 'only the Skein process is down, and the pod has not been evicted';
    // A pod that was bound after the node became unreachable is not deleted: its replacement would
    // be bound to the same node, and be deleted in turn.
    const cameLate = !pod.hasStarted && pod.ageMs + BINDING_LAG_MS < node.stateMs;
    if (cameLate) return 'it was bound to an unreachable node';
    return isDue(node.stateMs, pod.toleratesMs ?? 0) ? undefined : 'its tolerations say so';
  };
  return pods.every((pod) => {
    const why = whyStays(pod);
    if (why) warn('FailOverHeld', `Pod ${pod.name} stays on node ${name}: ${why}`);
    return why === undefined;
  });
}

/**
 * True if the volume no longer waits for the unreachable node `lost`. If the nodes of the other
 * copies are or were away too, the fault may be one that they share, such as a switch or the site's
 * power. `lost` may then be about to follow them back, so the wait counts from their return.
 */
function isWaitOver(situation: Situation, lost: NodeFacts): boolean {
  const others = usableNodes(situation).flatMap((name) => situation.nodes.get(name) ?? []);
  const othersReadyMs = Math.max(...others.map(({ stateMs }) => stateMs));
  if (lost.isClearlyGone && othersReadyMs > lost.stateMs) {
    if (!others.some(({ isSuspect }) => isSuspect)) return true;
    // No watch reports the end of a suspicion.
    situation.isDue(0, SUSPECT_POLL_MS);
  }
  const waitedMs = others.length > 0 ? Math.min(lost.stateMs, othersReadyMs) : lost.stateMs;
  return situation.isDue(waitedMs, RETURN_WAIT_MS);
}

/**
 * True if no primary should be named yet, because the volume's pods are on a node that is not ready
 * but not given up. Opening the volume elsewhere would make the copy on that node out of date.
 */
function mustWaitForPods(situation: Situation): boolean {
  if (nodeOfPods(situation) !== undefined || hasCopyingToDo(situation)) return false;
  return podsByNode(situation)
    .entries()
    .some(([node, pods]) => !isSilent(situation, node) || !isGivenUp(situation, node, pods));
}

/**
 * True if the volume needs a primary for a catch-up, a clone, a backup or a restore. It also needs
 * a primary if an in-sync copy is damaged or its node was removed, because only a primary can mark
 * that copy out of date.
 */
function hasCopyingToDo(facts: VolumeFacts): boolean {
  const canCatchUp = facts.status.copies.some(
    (copy) =>
      isReady(facts, copy.node) &&
      (copy.state === 'InSync' ? (copy.problem ?? copy.failure) !== undefined : !isFailed(copy)),
  );
  const hasOrphan = copiesInSync(facts.status).some(({ node }) => !facts.nodes.get(node));
  return canCatchUp || hasOrphan || facts.isBeingCloned === true || facts.isHeld === true;
}

function needsRemount(situation: Situation, { node, isMounted }: Primary): boolean {
  const { status, unchangedMs, isDue } = situation;
  if (!isMounted || status.fileSystemBytes >= status.deviceBytes) return false;
  if (copyOn(status, node)?.warning === undefined || hasCopyingToDo(situation)) return false;
  return isDue(unchangedMs, REMOUNT_MS);
}

function podsByNode({ pods }: VolumeFacts): ReadonlyMap<string, readonly PodFacts[]> {
  const groups = Map.groupBy(pods, ({ node = '' }) => node);
  groups.delete('');
  return groups;
}

/** Decides the controller's next action for one replicated volume. Pure. */

import {
  copiesInSync,
  DIVERGED,
  isInDoubt,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { decideChecks } from './decide-checks.ts';
import { decideCopies, decideOrphan, decideRetry } from './decide-copies.ts';
import { decideFirstCopy, decideSelectedNode, decideStartOver } from './decide-new-volume.ts';
import { decidePods, decidePrimary, needsPrimary } from './decide-primary.ts';
import {
  type Action,
  type Note,
  type Situation,
  usableNodes,
  type VolumeFacts,
  warning,
} from './facts.ts';

export type Decision = {
  readonly action: Action | undefined;
  /** What keeps the volume from the state that it should have. */
  readonly obstacles: readonly Note[];
  /** When to decide again even if nothing changes; Infinity for never. */
  readonly againMs: number;
  /** Something needs a primary. */
  readonly isNeeded: boolean;
};

/**
 * A new leader changes nothing for up to this long. After an election, the node lifecycle controller
 * needs 2.5 s and one write to correct stale Ready conditions.
 */
const ELECTION_GRACE_MS = 4000;

/** Returns at most one action. The caller must decide again after performing it. */
export function decideVolume(facts: VolumeFacts): Decision {
  const obstacles: Note[] = [];
  let againMs = Infinity;
  const action = decideAction({
    ...facts,
    isDue(elapsedMs, limitMs) {
      if (elapsedMs < limitMs) againMs = Math.min(againMs, limitMs - elapsedMs);
      return elapsedMs >= limitMs;
    },
    warn: (reason, message) => void obstacles.push(warning(reason, message)),
  });
  return { action, obstacles, againMs, isNeeded: needsPrimary(facts) };
}

function decideAction(situation: Situation): Action | undefined {
  const { status, cluster, warn } = situation;
  if (isInDoubt(status, cluster)) {
    const remedy =
      status.copies.length > 0
        ? 'Run "skein volume choose <namespace>/<claim>" to see the copies and choose one'
        : 'The volume had no copy then: delete the claim and create it again';
    const cause =
      status.cluster === DIVERGED
        ? 'A copy has writes of which the cluster has lost the record'
        : 'The cluster was restored or recovered, and does not know the newest copy';
    return warn('VolumeInDoubt', `${cause}. ${remedy}`);
  }
  if (!areNodesCurrent(situation)) return undefined;
  return (
    decideSelectedNode(situation) ??
    decideStartOver(situation) ??
    (status.seededAt === undefined ? decideFirstCopy(situation) : decideSeeded(situation))
  );
}

/** True once this leader has judged the nodes. A loss that it has declared itself shows that early. */
function areNodesCurrent({ status, nodes, leadingMs, isDue }: Situation): boolean {
  const hasJudged = status.copies
    .map(({ node }) => nodes.get(node))
    .some((node) => node?.isClearlyGone && node.stateMs < leadingMs);
  return hasJudged || isDue(leadingMs, ELECTION_GRACE_MS);
}

function decideSeeded(situation: Situation): Action | undefined {
  const { status, nodes, warn } = situation;
  if (usableNodes(situation).length > 0) {
    return (
      decidePrimary(situation) ??
      decidePods(situation) ??
      decideCopies(situation) ??
      decideOrphan(situation) ??
      decideChecks(situation)
    );
  }
  const inSync = copiesInSync(status);
  const isGone = (node: string) => (nodes.get(node)?.state ?? 'unreachable') === 'unreachable';
  if (inSync.every(({ node, problem }) => problem !== undefined || isGone(node))) {
    const names = inSync.map(({ node }) => node).join(' or ');
    warn(
      'VolumeUnavailable',
      `No copy that is in sync can be used. The volume waits for the copy on ${names}. If that is lost for good, run "skein volume choose <namespace>/<claim>"`,
    );
  }
  return decidePrimary(situation) ?? decideRetry(situation);
}

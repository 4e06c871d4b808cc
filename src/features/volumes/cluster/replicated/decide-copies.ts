/** Decides which copies of a seeded volume are added, removed and tried again. Pure. */

import { RETURN_WAIT_MS } from '../../../../../agents/common/volume-fail-over.ts';
import { backoffMs } from '../../../../lib/backoff.ts';
import {
  COPIES_MAX,
  COPIES_WANTED,
  type Copy,
  copyOn,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { isDisputed } from '../../../../resources/storage/replicated/scrub.ts';
import { failureOf, isFailed } from '../../../../resources/storage/replicated/summary.ts';
import { transition } from '../../kinds/transitions.ts';
import {
  type Action,
  best,
  isGood,
  isReady,
  msSince,
  nodeOfPods,
  normal,
  type Situation,
  usableNodes,
  whyNotOpened,
  write,
} from './facts.ts';
import { candidates, chooseNode, describeShortage, rankBeside, whyUnfit } from './placement.ts';

/**
 * The backoff before a node whose copy failed is tried again. It is long because each further
 * failure restarts the volume's pods.
 */
const RETRY = { initialMs: 600_000, factor: 6, maxMs: 86_400_000 };
/**
 * The backoff before a failed copy is repaired if its disk returned no error: the copy could not be
 * opened, or its file system failed.
 */
const REPAIR = { initialMs: 15_000, factor: 4, maxMs: RETRY.initialMs };
/**
 * A failed copy that had to become the primary counts as healthy again once it has stayed mounted
 * for this long.
 */
const PROBATION_MS = 120_000;
/** No rebuild begins on or from a node that takes part in this many catch-ups. */
const REBUILDS_MAX = 2;
const REBUILD_POLL_MS = 2000;
/**
 * A node has this long to fix a problem of its copy, for example by allocating a missing file
 * again.
 */
const PROBLEM_MS = 15_000;
/**
 * A catch-up may take at least this long for each percent, on top of the time that its rate limit
 * requires.
 */
const PERCENT_MS = 60_000;
/** The assumed rate at which a node reads its copy. It is the rate of a busy memory card. */
const SCAN_BYTES_PER_SECOND = 10 * 1024 ** 2;

/** The next change to the set of copies. The volume must have a usable copy. */
export function decideCopies(situation: Situation): Action | undefined {
  const { copies } = situation.status;
  const home = nodeOfPods(situation) ?? situation.selectedNode ?? situation.wantedNode;
  const causes = copies.map((copy) => whyLeaves(situation, copy, home));
  const staying = copies.filter((_, at) => causes[at] === undefined).map(({ node }) => node);
  const kept = bestCopies(situation, staying, home);
  const spare = copies.find((copy) => !kept.includes(copy));
  if (spare && kept.every((copy) => isGood(situation, copy))) return remove(situation, spare);
  const wish = moveToPod(situation, home) ?? replacement(situation, staying, causes.find(Boolean));
  if (wish === undefined) return decideRetry(situation);
  if (copies.length < COPIES_MAX) return add(situation, wish);
  const useless = copies.filter((copy) => copy.state === 'OutOfDate' && copy.node !== home);
  const givenUp = useless.find(({ node }) => !staying.includes(node));
  const room = givenUp ?? (spare && !isGood(situation, spare) ? spare : undefined);
  return (room && remove(situation, room)) ?? decideRetry(situation);
}

/**
 * Removes an out-of-date copy whose node was removed from the cluster. Otherwise any machine, even
 * an untrusted one, could join under that node's name and receive the volume's data.
 */
export function decideOrphan(situation: Situation): Action | undefined {
  const { status, nodes } = situation;
  const orphan = status.copies.find(({ node, state }) => state === 'OutOfDate' && !nodes.get(node));
  return orphan && remove(situation, orphan);
}

/** Allows another attempt with a failed copy that has not been replaced. */
export function decideRetry(situation: Situation): Action | undefined {
  const due = situation.status.copies.find((copy) => isRetryDue(situation, copy));
  if (due === undefined) return undefined;
  const note = normal('CopyRetried', `The failed copy on ${due.node} is tried again`);
  return write({ kind: 'retry', node: due.node }, note);
}

/**
 * The delay before a failed copy is tried again. The copy failed `failedMs` ago, and its node has
 * been ready for `readyMs`. A node that was down after the failure may have been repaired, so it
 * gets the shortest delay.
 */
export function retryDelayMs(retries: number, failedMs: number, readyMs: number): number {
  return backoffMs(readyMs < failedMs ? 0 : retries, RETRY);
}

/** Why the volume no longer counts on `copy`; undefined if it does. */
export function whyLost(situation: Situation, copy: Copy): string | undefined {
  const { spec, status, unchangedMs, isDue } = situation;
  const node = situation.nodes.get(copy.node);
  if (node === undefined) return `node ${copy.node} was removed`;
  if (copy.failedAt) return `the copy on ${copy.node} has failed: ${failureOf(copy)}`;
  const patienceMs = status.isProvisioned ? spec.replaceAfterSeconds * 1000 : RETURN_WAIT_MS;
  if (node.state !== 'ready') {
    return isDue(node.stateMs, patienceMs) ? `node ${copy.node} is not ready` : undefined;
  }
  if (copy.state === 'InSync') return undefined;
  const problem = copy.problem ?? (copy.diskId === undefined ? copy.warning : undefined);
  if (problem !== undefined && isDue(msSince(situation, copy.since), PROBLEM_MS)) {
    return `the copy on ${copy.node} cannot be used: ${problem}`;
  }
  if (!status.primary?.isMounted) return undefined;
  const stallMs = Math.max(patienceMs, stallMsMax(situation, copy));
  const isStalled = isDue(Math.min(unchangedMs, node.stateMs), stallMs);
  return isStalled ? `the copy on ${copy.node} does not catch up` : undefined;
}

function isRetryDue(situation: Situation, copy: Copy): boolean {
  const { status, nodes, pods, unchangedMs, isDue } = situation;
  const { primary } = status;
  const { state, failedAt, failure, retries = 0 } = copy;
  const node = nodes.get(copy.node);
  if (failedAt === undefined || node?.state !== 'ready') return false;
  const failedMs = msSince(situation, failedAt);
  const isDiskSound = failure !== undefined;
  if (isDiskSound && primary?.node === copy.node) {
    return primary.isMounted === true && isDue(Math.min(failedMs, unchangedMs), PROBATION_MS);
  }
  if (isDiskSound && state === 'OutOfDate') {
    // Unless a pod has moved to the primary's node, the pod may return to this node and fail there
    // again. So the delay grows with each retry until a pod has moved.
    const hasMoved = primary !== undefined && pods.some((pod) => pod.node === primary.node);
    return isDue(failedMs, backoffMs(hasMoved ? 0 : retries, REPAIR));
  }
  const isLastResort =
    state === 'InSync' && (usableNodes(situation).length === 0 || whyNotOpened(situation));
  return isDue(failedMs, retryDelayMs(isLastResort ? 0 : retries, failedMs, node.stateMs));
}

/** How long a working catch-up may show no progress before it counts as stalled. */
function stallMsMax(situation: Situation, copy: Copy): number {
  const { spec, status, nodes } = situation;
  const isTrying = (one: Copy) =>
    one.state === 'OutOfDate' &&
    !isFailed(one) &&
    isReady(situation, one.node) &&
    (one.receiver !== undefined || one.warning === undefined);
  if (!isTrying(copy)) return PERCENT_MS;
  // If two copies are both slow to catch up, the cause is the primary. Replacing them would not
  // help, because each new copy makes the primary restart its catch-up.
  if (status.copies.filter(isTrying).length > 1) return Infinity;
  const throttleSeconds = spec.sizeBytes / 100 / spec.rebuildBytesPerSecond;
  // Before data is sent, one node reads its whole copy and then the other does. This also happens
  // when an interrupted catch-up resumes.
  const scanSeconds = (2 * spec.sizeBytes) / SCAN_BYTES_PER_SECOND;
  const others = Math.max(...status.copies.map(({ node }) => nodes.get(node)?.rebuilds ?? 0));
  return (PERCENT_MS + (throttleSeconds + scanSeconds) * 1000) * (1 + others);
}

function whyLeaves(situation: Situation, copy: Copy, home: string | undefined): string | undefined {
  const lost = whyLost(situation, copy);
  if (lost !== undefined || copy.node === home || !situation.status.isProvisioned) return lost;
  const node = situation.nodes.get(copy.node);
  if (node?.isExcluded) return `the allowedTopologies of the StorageClass exclude ${copy.node}`;
  if (node?.isMetered && canAvoidMetered(situation, home))
    return `the link of ${copy.node} is metered`;
  const isDrained = node?.isCordoned && situation.pods.every((pod) => pod.node !== copy.node);
  return isDrained && !node.isRebooting ? `node ${copy.node} is cordoned` : undefined;
}

/**
 * True if the volume can keep all its copies on unmetered nodes. The copies of a volume without a
 * pod stay where they are: the next pod may need the metered node, and the whole volume would have
 * to be sent there again.
 */
function canAvoidMetered(situation: Situation, home: string | undefined): boolean {
  const { status, nodes } = situation;
  const unmetered = status.copies.filter(
    (copy) => !nodes.get(copy.node)?.isMetered && whyLeaves(situation, copy, home) === undefined,
  );
  if (!unmetered.some((copy) => copy.node === home && isGood(situation, copy))) return false;
  return unmetered.length >= COPIES_WANTED || candidates(situation).some((node) => !node.isMetered);
}

/** The two copies that the volume should end up with. */
function bestCopies(
  situation: Situation,
  staying: readonly string[],
  home: string | undefined,
): readonly Copy[] {
  const { status, nodes } = situation;
  const kept: Copy[] = [];
  while (kept.length < COPIES_WANTED) {
    const rest = status.copies.filter((copy) => !kept.includes(copy));
    const beside = kept.map(({ node }) => node);
    const next = best(rest, (copy) => [
      copy.node === home,
      staying.includes(copy.node),
      isGood(situation, copy),
      copy.state === 'InSync',
      ...rankBeside(situation, nodes.get(copy.node), beside),
      copy.node === status.primary?.node,
    ]);
    if (next === undefined) break;
    kept.push(next);
  }
  return kept;
}

type Wish = { readonly node: string; readonly why: string; readonly isUrgent?: boolean };

function moveToPod(situation: Situation, home: string | undefined): Wish | undefined {
  if (home === undefined || copyOn(situation.status, home)) return undefined;
  const unfit = whyUnfit(situation, home);
  if (unfit === undefined) return { node: home, why: 'a pod needs it there', isUrgent: true };
  const message = `A pod needs the volume on node ${home}, which cannot take a copy: ${unfit}`;
  return situation.warn('CopyNotPlaced', message);
}

function replacement(
  situation: Situation,
  staying: readonly string[],
  why = 'the volume has only one',
): Wish | undefined {
  if (staying.length >= COPIES_WANTED) return undefined;
  const node = chooseNode(situation, staying);
  if (node !== undefined) return { node, why };
  return situation.warn(
    situation.status.isProvisioned ? 'CopyNotPlaced' : 'ProvisioningFailed',
    `Another copy is needed, because ${why}, but no node can take it. ${describeShortage(situation)}`,
  );
}

function add(situation: Situation, { node, why, isUrgent }: Wish): Action | undefined {
  const { status, nodes, isDue } = situation;
  if (!status.isProvisioned) return write({ kind: 'add', node });
  const senders = status.primary ? [status.primary.node] : usableNodes(situation);
  const isBusy = (name: string) => (nodes.get(name)?.rebuilds ?? 0) >= REBUILDS_MAX;
  if (!isUrgent && [node, ...senders].some(isBusy)) return void isDue(0, REBUILD_POLL_MS);
  const note = normal('CopyAdded', `A copy is built on ${node}, because ${why}`);
  return write({ kind: 'add', node }, note);
}

/**
 * The action that removes `copy`. Undefined if the state machine refuses the removal, as it does
 * for the primary's copy, or if the copy is kept because a scrub found a difference.
 */
function remove({ status, cluster, nodes }: Situation, copy: Copy): Action | undefined {
  const { node } = copy;
  if (isDisputed(status, copy) && nodes.get(node)) return undefined;
  const change = { kind: 'remove', node } as const;
  if (transition(status, change, { cluster, now: '' }) === undefined) return undefined;
  return write(change, normal('CopyRemoved', `Removed the copy on ${node}`));
}

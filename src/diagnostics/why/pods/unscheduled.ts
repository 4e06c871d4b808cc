/** Explains a pod that has no node. */

import { resourceClaimsOf } from '../../../../agents/cluster/scheduler/devices/pod-claims.ts';
import { type PodInfo, podInfo } from '../../../../agents/cluster/scheduler/requests.ts';
import { claimsFor } from '../../../../agents/cluster/scheduler/storage.ts';
import type { Evidence } from '../../../contracts/diagnostics.ts';
import { endsStep, type Steps } from '../../../lib/event-loop/time-budget.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import { claimNamesOf } from '../../../resources/common/device-claims.ts';
import { claimsOf } from '../../../resources/common/protection.ts';
import { LACKS_ROOM } from '../cluster/bound-claim.ts';
import { isOfCopies } from '../cluster/copies.ts';
import { CLAIM_RECREATED } from '../cluster/kept-volumes.ts';
import { kubectlIn, patching } from '../common/commands.ts';
import {
  causedBy,
  type Finding,
  fine,
  isFault,
  isNew,
  msSince,
  PATIENCE_MS,
  unknown,
} from '../common/diagnosis.ts';
import { lookUp } from '../common/lookups.ts';
import { countOf, listOf, refOf, refTo, titleOf } from '../common/refs.ts';
import { similarName } from './config.ts';
import { describeObstacle } from './obstacles.ts';
import type { PodCase } from './pod-case.ts';
import { changeSpec } from './remedies.ts';
import { evaluateNodes, storageOf, type Verdict } from './verdicts.ts';

const DEFAULT_SCHEDULER = 'default-scheduler';
/** Nodes whose reasons are listed. */
const NODES_LISTED_MAX = 20;
const PROVIDE_DEVICES = {
  text: "No node has enough free devices that match the pod's ResourceClaims and whose taints they tolerate. Free or add devices, or change the claims. To see which nodes offer devices",
  command: 'kubectl get resourceslices',
};

/** The finding of a pod without `spec.nodeName`. */
export function* explainUnscheduled(of: PodCase): Steps<Finding> {
  const { world, pod, title } = of;
  const scheduled = findCondition(pod, 'PodScheduled');
  if (scheduled?.reason !== 'Unschedulable') return yield* explainUndecided(of);
  const nominated = pod.status?.nominatedNodeName;
  if (nominated && msSince(world, scheduled.lastTransitionTime) < PATIENCE_MS) {
    const cause = `${title} waits for pods of lower priority to leave node ${nominated}`;
    return fine('Preempting', cause);
  }
  const found =
    explainResourceClaims(of) ?? (yield* explainClaims(of)) ?? (yield* explainVerdicts(of));
  // If nothing was found, all filters pass: the pod needs devices, or the cluster has just changed.
  const cause = `${title} cannot be scheduled: ${scheduled.message?.split(' preemption:')[0]}`;
  const remedies = cause.includes('cannot allocate all claims') ? [PROVIDE_DEVICES] : [];
  return found ?? { severity: 'error', reason: 'Unschedulable', cause, remedies };
}

function* explainUndecided(of: PodCase): Steps<Finding> {
  const { world, pod, title } = of;
  const { schedulingGates = [], schedulerName = DEFAULT_SCHEDULER } = pod.spec;
  const isLate = !isNew(world, pod);
  if (schedulingGates.length > 0) {
    const text = 'Start the controller that owns the gate, or remove it';
    return {
      severity: isLate ? 'warning' : 'ok',
      reason: 'SchedulingGated',
      cause: `${title} is held by the scheduling gate ${listOf(schedulingGates.map(({ name }) => name))}`,
      remedies: [{ text, ...patching(refOf(pod), { spec: { schedulingGates: null } }) }],
    };
  }
  if (schedulerName !== DEFAULT_SCHEDULER) {
    const text = 'Start that scheduler, or use the built-in one';
    return {
      severity: isLate ? 'error' : 'ok',
      reason: 'UnknownScheduler',
      cause: `${title} asks for the scheduler ${schedulerName}, which has not looked at it`,
      remedies: [changeSpec(of, text, { schedulerName: DEFAULT_SCHEDULER })],
    };
  }
  // The scheduler binds a pod only after its volumes have been provisioned.
  const root = explainResourceClaims(of) ?? (yield* explainClaimFailure(of));
  if (root) return root;
  if (isLate && hasHiddenResourceClaim(of)) {
    const cause = `${title} may wait for one of its ResourceClaims, which you may not read`;
    return unknown('ClaimsHidden', cause);
  }
  const cause = `${title} waits for the scheduler, which runs on the leader`;
  const remedies = isLate
    ? [{ text: 'See whether there is a leader', command: 'skein status' }]
    : [];
  return { severity: isLate ? 'warning' : 'ok', reason: 'AwaitingScheduler', cause, remedies };
}

function hasHiddenResourceClaim({ world, pod }: PodCase): boolean {
  const { namespace } = pod.metadata;
  return claimNamesOf(pod).some((name) => !world.mayRead(refTo('ResourceClaim', namespace, name)));
}

/** The finding of a pod that waits for a ResourceClaim. The scheduler gives it no condition. */
function explainResourceClaims(of: PodCase): Finding | undefined {
  const { world, pod, title } = of;
  if (hasHiddenResourceClaim(of)) return undefined;
  const why = resourceClaimsOf(pod, {
    claim: (namespace, name) => world.client.informer('ResourceClaim').get({ namespace, name }),
  });
  if (typeof why !== 'string') return undefined;
  const cause = `${title} cannot be scheduled: ${why}`;
  return { severity: isNew(world, pod) ? 'ok' : 'error', reason: 'Unschedulable', cause };
}

/** The finding of a pod with a claim that no node can use. */
function* explainClaims(of: PodCase): Steps<Finding | undefined> {
  const { world, pod, title } = of;
  const { namespace } = pod.metadata;
  for (const { name: volume, persistentVolumeClaim: source } of pod.spec.volumes ?? []) {
    const kind = 'PersistentVolumeClaim';
    const name = source?.claimName ?? '';
    if (!source || lookUp(world, kind, { namespace, name }) !== 'missing') continue;
    const claimName = yield* similarName(world, refTo(kind, namespace, name));
    const volumes = [{ name: volume, persistentVolumeClaim: { claimName } }];
    const text = 'Create the claim, or use an existing claim. To list the claims';
    return {
      severity: 'error',
      reason: 'ClaimNotFound',
      cause: `${title} cannot be scheduled: ${kind} ${name} does not exist${claimName ? ` (did you mean ${claimName}?)` : ''}`,
      remedies: [
        claimName
          ? changeSpec(of, `Use the claim ${claimName}`, { volumes })
          : { text, command: kubectlIn(namespace, 'get', 'pvc') },
      ],
    };
  }
  const root = yield* explainClaimFailure(of);
  if (root || claimsOf(pod).length === 0) return root;
  const claims = claimsFor(pod, storageOf(world));
  if (claims.kind === 'usable') return undefined;
  const isLate = !isNew(world, pod);
  const cause = `${title} waits for its volumes: ${claims.reason}`;
  return { severity: isLate ? 'error' : 'ok', reason: 'ClaimNotBound', cause };
}

/** The finding of a pod with a claim whose own explanation names a problem. */
export function* explainClaimFailure({ world, pod, title }: PodCase): Steps<Finding | undefined> {
  for (const name of claimsOf(pod)) {
    const root = yield* world.explain(refTo('PersistentVolumeClaim', pod.metadata.namespace, name));
    if (!root || !isFault(root) || root.reason === CLAIM_RECREATED) continue;
    if (LACKS_ROOM.includes(root.reason)) continue;
    // A volume with one usable copy holds up no pod.
    if (root.severity === 'warning' && isOfCopies(root)) continue;
    return { ...causedBy(root, `${title} waits for its volume`), severity: 'error' };
  }
  return undefined;
}

/** The obstacle on the nodes that are closest to fitting; undefined if a node fits. */
export function* explainVerdicts(of: PodCase): Steps<Finding | undefined> {
  const { world, pod, title } = of;
  const info = podInfo(pod);
  const verdicts = yield* evaluateNodes(info, world);
  const refusal = verdicts[0]?.refusals[0];
  if (!refusal) return undefined;
  const alike = verdicts.filter(({ refusals }) => refusals[0]?.reason === refusal.reason);
  const visible: Verdict[] = [];
  for (const verdict of verdicts) {
    if (world.mayRead(refOf(verdict.node.node))) visible.push(verdict);
    if (endsStep()) yield;
  }
  const nodes = visible
    .filter(({ refusals }) => refusals[0]?.reason === refusal.reason)
    .map(({ node }) => node);
  const { reason, text, remedies, node } = describeObstacle({ ...of, info, refusal, nodes });
  const evidence = listVerdicts(of, info, visible);
  const effect = `${title} fits on no node`;
  const root = node && (yield* world.explain(refOf(node)));
  if (root && isFault(root)) return { ...causedBy(root, effect), severity: 'error', evidence };
  const others = verdicts.length - alike.length;
  const rest = others > 0 ? `; ${countOf(others, 'other node')} ruled out for other reasons` : '';
  return { severity: 'error', reason, cause: `${effect}: ${text}${rest}`, evidence, remedies };
}

function listVerdicts(of: PodCase, info: PodInfo, verdicts: readonly Verdict[]): Evidence[] {
  const listed = verdicts.slice(0, NODES_LISTED_MAX).map(({ node, refusals }) => {
    const texts = refusals.map(
      (refusal) => describeObstacle({ ...of, info, refusal, nodes: [node], isOne: true }).text,
    );
    return { text: `${titleOf(node.node)}: ${texts.join('; ')}`, object: refOf(node.node) };
  });
  const more = verdicts.length - listed.length;
  return more > 0 ? [...listed, { text: `and ${countOf(more, 'more node')}` }] : listed;
}

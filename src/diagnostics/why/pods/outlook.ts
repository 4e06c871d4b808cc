/**
 * Says when a pod whose node is away will be replaced, or why it will not. It applies the rules of
 * the controllers to objects that the user may be unable to get, so it quotes none of those.
 */

import { podsOn } from '../../../../agents/cluster/common/pod-index.ts';
import { isPodReady } from '../../../../agents/cluster/common/pods.ts';
import { standInWorld } from '../../../../agents/cluster/common/stand-in-rule.ts';
import { decideEviction } from '../../../../agents/cluster/node-lifecycle/decide-node-lifecycle.ts';
import { isEvictedByLease } from '../../../../agents/cluster/node-lifecycle/revocations.ts';
import { admitsNode } from '../../../../agents/common/node-selectors.ts';
import { controllerOf } from '../../../../agents/common/owners.ts';
import { mustEndFirst } from '../../../../agents/common/single-writer.ts';
import {
  areMostNodesLost,
  type NoStandIn,
  whyNoStandIn,
} from '../../../../agents/common/stand-ins.ts';
import { TAINT_OUT_OF_SERVICE } from '../../../../agents/common/taints.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import { leaseOf, nodeInstance } from '../../../resources/core/pod/fencing-lease.ts';
import type { Node, Pod } from '../../../resources/generated/kinds.ts';
import { confirmOff } from '../cluster/node.ts';
import { kubectl } from '../common/commands.ts';
import { isFault } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { lookUp, oncePerWorld } from '../common/lookups.ts';
import { refOf } from '../common/refs.ts';
import { standInOf } from '../common/stand-ins.ts';
import { failsJob, hasNamedNode } from '../common/successors.ts';
import { type Outlook, type Stranded, volumeOutlook } from './volume-outlook.ts';

/** Undefined where the pod's kind makes the reason plain. */
const NO_STAND_IN: Readonly<Record<NoStandIn, string | undefined>> = {
  setting: 'the cluster runs with --stand-ins off',
  'no-deployment': undefined,
  annotation: 'the annotation skein.io/stand-ins is off',
  recreate: 'its Deployment has the strategy Recreate',
  'no-surge': 'its Deployment has maxSurge 0',
  'fencing-lease': 'it has a fencing lease',
  'own-toleration': 'it has a toleration of its own',
  'node-name': 'its template names the node',
  'host-path': 'it has a hostPath volume',
  'single-node-volume': 'only one node may mount its volume',
};

const nodesOf = oncePerWorld(({ client }) => client.informer('Node').list());
const areMostLost = oncePerWorld((world) => areMostNodesLost(nodesOf(world)));

/** `node` is the pod's node, which must be away. */
export function* outlookOf(pod: Pod, node: Node, world: World): Steps<Outlook> {
  const standIn = standInOf(pod, world);
  if (standIn) return yield* standInOutlook(standIn, world);
  const of = { pod, node, world };
  return tiedOutlook(of) ?? (yield* volumeOutlook(of)) ?? controllerOutlook(of);
}

function* standInOutlook(standIn: Pod, world: World): Steps<Outlook> {
  const root = yield* world.explain(refOf(standIn));
  if (isPodReady(standIn)) {
    const which = root ? ` ${standIn.metadata.name} serves on ${standIn.spec.nodeName}` : ' serves';
    return { reason: 'ServedByStandIn', text: `its stand-in${which}` };
  }
  if (!root) return { reason: 'StandInStarting', text: 'its stand-in is not ready' };
  const reason = isFault(root) ? root.reason : 'StandInStarting';
  return { reason, text: `its stand-in ${root.cause}`, remedies: root.remedies };
}

/** The outlook of a pod that nothing would start on another node. */
function tiedOutlook({ pod, node, world }: Stranded): Outlook | undefined {
  const owner = controllerOf(pod);
  const tied = (reason: string, why: string): Outlook => {
    return { reason, text: `it is not replaced, because ${why}, so it waits for its node` };
  };
  if (owner === undefined) return tied('NoController', 'it has no controller');
  if (owner.kind === 'Node') return tied('TiedToNode', 'it is a static pod');
  if (owner.kind === 'DaemonSet') return tied('TiedToNode', 'it belongs to a DaemonSet');
  if (hasNamedNode(pod, world)) return tied('TiedToNode', 'its template has a nodeName');
  const others = nodesOf(world).filter(({ metadata }) => metadata.name !== node.metadata.name);
  if (others.length === 0) return tied('TiedToNode', 'the cluster has no other node');
  return others.some((other) => admitsNode(pod.spec, other))
    ? undefined
    : tied('TiedToNode', 'it selects no other node');
}

/** The outlook by the rules of the ReplicaSet and node lifecycle controllers. */
function controllerOutlook(of: Stranded): Outlook {
  const { pod, node, world } = of;
  const rules = standInWorld(world.client, world.standIns ?? true);
  const obstacle = whyNoStandIn(pod, rules);
  if (obstacle === undefined && !pod.metadata.deletionTimestamp) return awaitedStandIn(of);
  const isSilent = findCondition(node, 'Ready')?.status === 'Unknown';
  const isOff = node.spec.taints?.some(({ key }) => key === TAINT_OUT_OF_SERVICE);
  const lease = leaseOf(pod);
  if (lease?.instance === nodeInstance(node) && isEvictedByLease(pod, node.spec.taints ?? [])) {
    const text = `it is replaced when its fencing lease of ${lease.seconds} s has expired`;
    return { reason: 'WaitsForLease', text };
  }
  if (isSilent && !isOff && mustEndFirst(pod, rules.claim)) return unconfirmed(of);
  if (pod.metadata.deletionTimestamp)
    return { reason: 'Evicted', text: 'it is being deleted, so that its controller replaces it' };
  const outlook = tolerationOutlook(of);
  const why = obstacle && NO_STAND_IN[obstacle];
  return why
    ? { ...outlook, text: `it gets no stand-in, because ${why}; ${outlook.text}` }
    : outlook;
}

function awaitedStandIn({ pod, world }: Stranded): Outlook {
  if (areMostLost(world))
    return { reason: 'EvictionsHeld', text: 'no stand-in starts while most nodes are lost' };
  const key = { namespace: pod.metadata.namespace, name: controllerOf(pod)?.name ?? '' };
  const replicaSet = lookUp(world, 'ReplicaSet', key);
  const failure = typeof replicaSet === 'object' && findCondition(replicaSet, 'ReplicaFailure');
  return failure && failure.status === 'True'
    ? { reason: 'FailedCreate', text: `its stand-in cannot be created: ${failure.message}` }
    : { reason: 'StandInStarting', text: 'it gets a stand-in, which has not been created yet' };
}

function unconfirmed({ pod, node, world }: Stranded): Outlook {
  const risk =
    controllerOf(pod)?.kind === 'StatefulSet'
      ? 'a pod of a StatefulSet must not run twice'
      : 'only one node may write to its volume';
  const release = {
    text: 'Only if the machine is surely off, release the pod',
    command: kubectl('delete', refOf(pod), '--force', '--grace-period=0'),
  };
  return {
    reason: 'WaitsForConfirmation',
    text: `it is not replaced until you confirm that the machine is off, because ${risk}`,
    remedies: [world.mayRead(refOf(node)) ? confirmOff(node) : release],
  };
}

function tolerationOutlook({ pod, node, world }: Stranded): Outlook {
  const { taints = [] } = node.spec;
  const { nowMs, defaultTolerationSeconds = 300 } = world;
  const text = 'To replace it now, although it may still run';
  const remedies = [{ text, command: kubectl('delete', refOf(pod)) }];
  if (!taints.some(({ effect }) => effect === 'NoExecute')) {
    const text = 'it is not evicted yet, because evictions are held back while many nodes fail';
    return { reason: 'EvictionsHeld', text, remedies };
  }
  const eviction = decideEviction(pod, taints, { nowMs, defaultTolerationSeconds, mustEnd: false });
  if (eviction.kind === 'stays') {
    const text = 'it is not replaced, because it tolerates a failed node for ever';
    return { reason: 'ToleratesForEver', text, remedies };
  }
  if (failsJob(pod, podsOn(world.client.informer('Pod'), node.metadata.name), world))
    return { reason: 'JobFails', text: 'it is not replaced, because its eviction fails its Job' };
  return {
    reason: 'WaitsForToleration',
    text: 'it is replaced when its toleration ends',
    inMs: eviction.inMs,
    remedies,
  };
}

/** What the volumes of a pod on a lost node mean for its replacement. */

import { isNodeReady } from '../../../../agents/common/host-state.ts';
import { controllerOf } from '../../../../agents/common/owners.ts';
import { isForOneNode } from '../../../../agents/common/single-writer.ts';
import { TAINT_UNREACHABLE, toleratedSeconds } from '../../../../agents/common/taints.ts';
import { RETURN_WAIT_MS } from '../../../../agents/common/volume-fail-over.ts';
import { reaches } from '../../../../agents/common/volume-matching.ts';
import type { Remedy } from '../../../contracts/diagnostics.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import { claimsOf } from '../../../resources/common/protection.ts';
import { leaseOf, nodeInstance } from '../../../resources/core/pod/fencing-lease.ts';
import type { Node, PersistentVolume, Pod } from '../../../resources/generated/kinds.ts';
import { isUsable } from '../../../resources/storage/replicated/report.ts';
import { explainCopies, findReport, replicatedNameOf } from '../cluster/copies.ts';
import { kubectl } from '../common/commands.ts';
import { msSince } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { refOf } from '../common/refs.ts';

/** A pod whose node is away. */
export type Stranded = { readonly pod: Pod; readonly node: Node; readonly world: World };

/** When the pod will be replaced, or why it will not. */
export type Outlook = {
  readonly reason: string;
  /** A clause about "it", the pod. A time can be appended to it. */
  readonly text: string;
  /** The time until what `text` announces, if that is known. */
  readonly inMs?: number;
  readonly remedies?: readonly Remedy[];
};

/** Undefined if the volumes neither prevent a replacement nor bring it about. */
export function* volumeOutlook(of: Stranded): Steps<Outlook | undefined> {
  const { pod, world } = of;
  const { namespace, uid } = pod.metadata;
  const moving: string[] = [];
  let isHeld = false;
  for (const name of claimsOf(pod)) {
    const claim = world.client.informer('PersistentVolumeClaim').get({ namespace, name });
    if (!claim) continue;
    const volumeName = claim.spec.volumeName ?? '';
    const volume = world.client.informer('PersistentVolume').get({ name: volumeName });
    const replicated = volume && replicatedNameOf(volume);
    if (replicated !== undefined && hasOtherCopy(replicated, of)) moving.push(name);
    // A claim that the pod controls is ephemeral, so its replacement gets a new volume.
    else if (controllerOf(claim)?.uid === uid) continue;
    else if (replicated === undefined) {
      if (volume && isOnlyOnNode(volume, of)) return localOutlook(name);
      isHeld ||= isForOneNode(claim);
    } else {
      const root = yield* explainCopies(replicated, '', world);
      const text = `it is not replaced, because claim ${name} has no usable copy on a ready node`;
      return { reason: 'VolumeUnavailable', text, remedies: root?.remedies ?? [] };
    }
  }
  return moving[0] === undefined || isHeld ? undefined : failOverOutlook(moving[0], of);
}

function localOutlook(claim: string): Outlook {
  return {
    reason: 'LocalVolume',
    text: `it is not replaced, because only that node has the data of claim ${claim}`,
    remedies: [
      {
        text: 'Bring the machine back. If it is lost for good, restore the claim from a backup',
        command: 'skein backup list',
      },
    ],
  };
}

/** The rule of the controller of replicated volumes, which acts only on a node that is silent. */
function failOverOutlook(claim: string, { pod, node, world }: Stranded): Outlook | undefined {
  const ready = findCondition(node, 'Ready');
  if (ready?.status !== 'Unknown' || leaseOf(pod)?.instance === nodeInstance(node))
    return undefined;
  const { defaultTolerationSeconds = 300 } = world;
  const taint = { key: TAINT_UNREACHABLE, effect: 'NoExecute' };
  const seconds = toleratedSeconds(pod, taint, defaultTolerationSeconds);
  const isOwn = seconds !== defaultTolerationSeconds && !pod.metadata.deletionTimestamp;
  const remedies = [{ text: 'To fail over now', command: kubectl('delete', refOf(pod)) }];
  if (isOwn && seconds === undefined) {
    const text = `claim ${claim} does not fail over, because the pod tolerates a lost node for ever`;
    return { reason: 'ToleratesForEver', text, remedies };
  }
  const lostMs = msSince(world, ready.lastTransitionTime);
  const inMs = isOwn ? (seconds ?? 0) * 1000 - lostMs : 0;
  const text = `it is replaced as soon as claim ${claim} has failed over to its other copy`;
  if (inMs > 0) {
    const later = `${text}, which begins when the pod's toleration ends`;
    return { reason: 'WaitsForToleration', text: later, inMs, remedies };
  }
  // Only the leader knows whether the volume waits for the node's return.
  const atMost = lostMs < RETURN_WAIT_MS && { inMs: RETURN_WAIT_MS - lostMs };
  return atMost
    ? { reason: 'VolumeFailsOver', text: `${text}, which begins at the latest`, ...atMost }
    : { reason: 'VolumeFailsOver', text };
}

function hasOtherCopy(volume: string, { node, world }: Stranded): boolean {
  const { copies = [], health } = findReport(volume, world) ?? {};
  const isReady = (name: string) => isNodeReady(world.client.informer('Node').get({ name }) ?? {});
  return (
    health !== 'InDoubt' &&
    copies.some((copy) => copy.node !== node.metadata.name && isUsable(copy) && isReady(copy.node))
  );
}

function isOnlyOnNode(volume: PersistentVolume, { node, world }: Stranded): boolean {
  if (volume.spec.nodeAffinity === undefined) return false;
  const isOther = ({ metadata }: Node) => metadata.name !== node.metadata.name;
  return !world.client
    .informer('Node')
    .scan()
    .some((one) => isOther(one) && reaches(volume, one));
}

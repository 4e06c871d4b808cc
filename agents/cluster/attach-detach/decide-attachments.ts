/** Decides where one CSI volume is attached and detached. Pure. */

import { leaseOf, nodeInstance } from '../../../src/resources/core/pod/fencing-lease.ts';
import { attachedVolumes } from '../../../src/resources/storage/csi-volumes.ts';
import type { Node, PersistentVolume, Pod, VolumeAttachment } from '../../common/kinds.ts';
import { TAINT_NOT_READY, TAINT_OUT_OF_SERVICE, TAINT_UNREACHABLE } from '../../common/taints.ts';

/** A pod that needs the volume attached, and the PersistentVolume through which the pod uses it. */
export type User = { readonly pod: Pod; readonly volume: PersistentVolume };

/** One volume on one node. */
export type Placement = {
  readonly nodeName: string;
  readonly node: Node | undefined;
  readonly users: readonly User[];
  readonly attachment: VolumeAttachment | undefined;
};

/** The history of an attachment since its node stopped being ready, or was removed. */
export type Outage = {
  /**
   * Whether every pod that used the volume during the outage had a fencing lease. If so, a pod that
   * has been deleted is known to have stopped.
   */
  readonly isFenced: boolean;
  /**
   * Whether the node was unreachable when last seen. Removing an unreachable node declares it dead,
   * whereas any other removed node is still stopping its containers.
   */
  readonly isUnreachable: boolean;
  readonly unusedSinceMs?: number;
};

export type AttachStep = { readonly at: Placement } & (
  | { readonly kind: 'attach'; readonly volume: PersistentVolume }
  /** Adds the volume to the Node's volumesAttached, or removes it. */
  | { readonly kind: 'report'; readonly node: Node; readonly attached: boolean }
  | { readonly kind: 'detach'; readonly attachment: VolumeAttachment; readonly forced: boolean }
  | { readonly kind: 'warn'; readonly error: string }
  | { readonly kind: 'refuse'; readonly holder: Placement }
  | { readonly kind: 'wait'; readonly forMs: number }
);

/** How long to wait for a node that is not ready to unmount a volume, as upstream does. */
const FORCE_DETACH_MS = 6 * 60_000;

/**
 * Returns the steps, in order, for the volume with the unique `name`. `past.outages` is the
 * `outages` of the previous call for this volume, keyed by node name.
 */
export function decideAttachments(
  name: string,
  placements: readonly Placement[],
  past: { readonly outages: ReadonlyMap<string, Outage> | undefined; readonly nowMs: number },
): { readonly steps: readonly AttachStep[]; readonly outages: ReadonlyMap<string, Outage> } {
  const steps: AttachStep[] = [];
  const outages = new Map<string, Outage>();
  // A removed node can no longer report an unmount.
  const isInUse = ({ node, attachment }: Placement): boolean =>
    (node ? node.status?.volumesInUse?.includes(name) : attachment?.status?.attached) ?? false;
  let holder = placements.find(({ attachment }) => attachment !== undefined);
  // A node that has the volume mounted comes first, in case its VolumeAttachment was deleted by hand.
  for (const at of placements.toSorted((a, b) => Number(isInUse(b)) - Number(isInUse(a)))) {
    const {
      node,
      attachment,
      users: [user],
    } = at;
    const outage = outageOf(at, past.outages?.get(at.nodeName), past.nowMs);
    if (outage) outages.set(at.nodeName, outage);
    const isLive = attachment !== undefined && !attachment.metadata.deletionTimestamp;
    const waitMs = isInUse(at) ? msUntilForced(node, outage, past.nowMs) : 0;
    const detaches = isLive && !user && waitMs <= 0;
    const attached = isLive && !detaches && attachment.status?.attached === true;
    if (node && attached !== attachedVolumes(node).includes(name)) {
      steps.push({ kind: 'report', at, node, attached });
    }
    if (detaches) {
      steps.push({ kind: 'detach', at, attachment, forced: isInUse(at) });
    } else if (!user) {
      if (isLive && Number.isFinite(waitMs)) steps.push({ kind: 'wait', at, forMs: waitMs });
    } else if (attachment) {
      const error = attachment.status?.[isLive ? 'attachError' : 'detachError']?.message;
      if (error && !attached) steps.push({ kind: 'warn', at, error });
    } else if (holder && ![...at.users, ...holder.users].every(allowsManyNodes)) {
      steps.push({ kind: 'refuse', at, holder });
    } else if (node) {
      holder ??= at;
      steps.push({ kind: 'attach', at, volume: user.volume });
    }
  }
  return { steps, outages };
}

/**
 * The event message for a pod that has to wait because the volume is attached at `holder`. Pods of
 * other namespaces are counted but not named.
 */
export function multiAttachMessage({ pod, volume }: User, holder: Placement): string {
  const start = `Multi-Attach error for volume "${volume.metadata.name}" Volume is already`;
  if (holder.users.length === 0)
    return `${start} exclusively attached to one node and can't be attached to another`;
  const near = holder.users.filter(
    (other) => other.pod.metadata.namespace === pod.metadata.namespace,
  );
  if (near.length === 0)
    return `${start} used by ${holder.users.length} pod(s) in different namespaces`;
  return `${start} used by pod(s) ${near.map((other) => other.pod.metadata.name).join(', ')}`;
}

function allowsManyNodes({ volume }: User): boolean {
  return (volume.spec.accessModes ?? []).some((mode) => mode.endsWith('Many'));
}

function outageOf(
  { node, users, attachment }: Placement,
  earlier: Outage | undefined,
  nowMs: number,
): Outage | undefined {
  if (!attachment || (node && !hasTaint(node, TAINT_UNREACHABLE, TAINT_NOT_READY)))
    return undefined;
  const isUnreachable = node ? hasTaint(node, TAINT_UNREACHABLE) : earlier?.isUnreachable === true;
  if (users.length === 0)
    return { isFenced: false, unusedSinceMs: nowMs, ...earlier, isUnreachable };
  if (!node) return { isFenced: false, isUnreachable };
  const haveLeases = users.every(({ pod }) => leaseOf(pod)?.instance === nodeInstance(node));
  return { isFenced: haveLeases && earlier?.isFenced !== false, isUnreachable };
}

function msUntilForced(node: Node | undefined, outage: Outage | undefined, nowMs: number): number {
  if (outage?.unusedSinceMs === undefined) return Number.POSITIVE_INFINITY;
  if (hasTaint(node, TAINT_OUT_OF_SERVICE)) return 0;
  if (outage.isUnreachable && (outage.isFenced || !node)) return 0;
  return outage.unusedSinceMs + FORCE_DETACH_MS - nowMs;
}

function hasTaint(node: Node | undefined, ...keys: readonly string[]): boolean {
  return node?.spec.taints?.some(({ key }) => keys.includes(key)) ?? false;
}

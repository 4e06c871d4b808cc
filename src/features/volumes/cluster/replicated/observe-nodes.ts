/** Turns Nodes into the facts by which one volume's copies are placed. */

import { allowsNode } from '../../../../../agents/cluster/common/provisioners.ts';
import { isHostUp, isNodeReady, lacksPodNetwork } from '../../../../../agents/common/host-state.ts';
import type { Node } from '../../../../../agents/common/kinds.ts';
import { isCordonedForReboot } from '../../../../../agents/common/node-maintenance.ts';
import { ROLE_LABEL } from '../../../../../agents/common/node-role.ts';
import { deadlineStartMs } from '../../../../../agents/common/times.ts';
import { failOverWaitMs } from '../../../../../agents/common/volume-fail-over.ts';
import { volumeSpaceOf } from '../../../../../agents/common/volume-space.ts';
import type { Client } from '../../../../client/types.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import {
  copyOn,
  type ReplicatedVolume,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { isFailed } from '../../../../resources/storage/replicated/summary.ts';
import type { NodeFacts, VolumeFacts } from './facts.ts';
import { type Context, changingVolumesOn, classOf } from './objects.ts';

const ZONE_LABEL = 'topology.kubernetes.io/zone';
/** A new leader has declared every node that it has not heard lost within this time. */
const FIRST_VERDICTS_MS = 15_000;

/** The nodes as `volume` sees them, each read at first use. `more` adds to a node's facts. */
export function observeNodes(
  context: Context,
  { metadata, spec }: ReplicatedVolume,
  more: (node: Node) => Partial<NodeFacts> = () => ({}),
): VolumeFacts['nodes'] {
  const { client, clock } = context;
  const nodes = client.informer('Node');
  const isSnapshot = spec.owner.kind === 'VolumeSnapshot';
  const storageClass = classOf(client, (isSnapshot && spec.source) || metadata.name);
  const known = new Map<string, NodeFacts>();
  const read = (node: Node): NodeFacts => {
    const { name, labels = {} } = node.metadata;
    const others = changingVolumesOn(client, name).filter(
      (one) => one.metadata.name !== metadata.name,
    );
    const promisedBytes = others.reduce((sum, one) => sum + unallocatedBytes(one, name), 0);
    return {
      name,
      state: stateOf(node),
      stateMs: stateMsOf(node, clock.nowMs()),
      isClearlyGone: isClearlyGone(context, node),
      isSuspect: context.isSuspect?.(name) === true,
      freeBytes: Math.max(0, (volumeSpaceOf(node)?.freeBytes ?? 0) - promisedBytes),
      zone: labels[ZONE_LABEL],
      lacks: lackOf(node),
      isCordoned: node.spec.unschedulable === true,
      isRebooting: isCordonedForReboot(node),
      isUntrusted: labels[ROLE_LABEL] === 'untrusted-worker',
      isMetered: volumeSpaceOf(node)?.metered === true,
      isExcluded: storageClass !== undefined && !allowsNode(storageClass, node, () => false),
      rebuilds: others.filter((one) => isRebuilding(context, one)).length,
      ...more(node),
    };
  };
  const factsOf = (node: Node): NodeFacts => {
    const facts = known.get(node.metadata.name) ?? read(node);
    known.set(facts.name, facts);
    return facts;
  };
  return {
    get(name) {
      const node = nodes.get({ name });
      return node && factsOf(node);
    },
    values: () => nodes.scan().map(factsOf),
  };
}

/** A text that changes whenever a Node's facts do. */
export function nodeMark(node: Node): string {
  const { metadata, spec } = node;
  return JSON.stringify([stateOf(node), lackOf(node), volumeSpaceOf(node), metadata.labels, spec]);
}

/** The time since `stamp`, or without one since the object's creation. */
export function ageMs(
  object: Pick<Node, 'metadata'>,
  stamp: string | null | undefined,
  nowMs: number,
): number {
  return nowMs - deadlineStartMs(object, stamp ?? object.metadata.creationTimestamp, nowMs);
}

/** The time since the node's Ready condition changed. */
export function stateMsOf(node: Node, nowMs: number): number {
  return ageMs(node, findCondition(node, 'Ready')?.lastTransitionTime, nowMs);
}

/** True if the node `name` exists and is ready. */
export function isNamedNodeReady(client: Client, name: string): boolean {
  return isNodeReady(client.informer('Node').get({ name }) ?? {});
}

function stateOf(node: Node): NodeFacts['state'] {
  if (isNodeReady(node)) return 'ready';
  if (findCondition(node, 'Ready')?.status !== 'Unknown') return 'not-ready';
  return isHostUp(node) ? 'skein-down' : 'unreachable';
}

/**
 * A node that this process has never seen alive may just be slower to boot than the rest of its
 * site. The age of the leadership cannot tell that alone, since the leader's death also starts one.
 */
function isClearlyGone({ clock, startedMs, hasHadLink }: Context, node: Node): boolean {
  if (stateOf(node) !== 'unreachable' || failOverWaitMs(node) > 0) return false;
  const ledBeforeMs = clock.monotonicMs() - startedMs - stateMsOf(node, clock.nowMs());
  return ledBeforeMs > FIRST_VERDICTS_MS || hasHadLink?.(node.metadata.name) === true;
}

function lackOf(node: Node): string | undefined {
  const space = volumeSpaceOf(node);
  if (space === undefined) return 'it reports no room for volumes; upgrade Skein there';
  return space.lacks ?? (lacksPodNetwork(node) ? 'its pod network is unavailable' : undefined);
}

function unallocatedBytes({ spec, status }: ReplicatedVolume, node: string): number {
  const copy = copyOn(status, node);
  if (status === undefined || copy?.diskId === undefined) return spec.sizeBytes;
  return Math.max(0, spec.sizeBytes - (copy.receiver?.sizeBytes ?? status.deviceBytes));
}

/**
 * True if the volume has a catch-up that can make progress. A stuck catch-up does not count, so
 * that it does not block the rebuilds of other volumes.
 */
function isRebuilding({ client, clusterId }: Context, { status }: ReplicatedVolume): boolean {
  if (status?.cluster !== clusterId) return false;
  const working = status.copies.filter(
    (copy) => !isFailed(copy) && !copy.warning && isNamedNodeReady(client, copy.node),
  );
  return new Set(working.map(({ state }) => state)).size > 1;
}

/** What the explanations of claims, volumes and pods need to know of replicated volumes. */

import { isHostAlive, isNodeReady } from '../../../../agents/common/host-state.ts';
import { volumeSpaceOf } from '../../../../agents/common/volume-space.ts';
import type { ObjectRef, Remedy } from '../../../contracts/diagnostics.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { Node, PersistentVolume } from '../../../resources/generated/kinds.ts';
import { SIZE_BYTES_MIN } from '../../../resources/storage/replicated/parameters.ts';
import {
  COPIES_WANTED,
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { reportVolume, type VolumeReport } from '../../../resources/storage/replicated/report.ts';
import { causedBy, type Finding } from '../common/diagnosis.ts';
import type { WhyContext, World } from '../common/explainer.ts';
import { mayReadAll, readable } from '../common/lookups.ts';

type Cluster = Pick<WhyContext, 'client' | 'clusterId'>;

/** The volume that needs nodes for its copies. */
type Need = {
  readonly sizeBytes: number;
  /** The nodes that have a copy. */
  readonly holders: readonly string[];
  /**
   * True if a smaller claim could replace the volume's claim: no pod has used the volume yet, and it
   * is not filled from a source, whose size it would need. Default false.
   */
  readonly mayBeSmaller?: boolean;
};

const NODES_SHOWN_MAX = 5;
const REQUEST_LESS = { text: 'Delete the claim, and create it again with a smaller request' };
const ADD_NODE = { text: 'Let another machine join', command: 'skein token create' };

/** The name of the ReplicatedVolume behind a PersistentVolume, if there is one. */
export function replicatedNameOf({ spec: { csi } }: PersistentVolume): string | undefined {
  return csi?.driver === REPLICATED_DRIVER ? csi.volumeHandle : undefined;
}

/** The finding of an object that relies on the volume `name`; undefined if that is missing or hidden. */
export function* explainCopies(
  name: string | undefined,
  effect: string,
  world: World,
): Steps<Finding | undefined> {
  if (name === undefined) return undefined;
  const root = yield* world.explain({ apiVersion: 'skein.io/v1', kind: 'ReplicatedVolume', name });
  return root && causedBy(root, effect);
}

/** True for a finding that stems from a replicated volume. */
export function isOfCopies({ culprit }: { readonly culprit?: ObjectRef }): boolean {
  return culprit?.kind === 'ReplicatedVolume';
}

/** The report of the volume `name`; undefined if there is none. */
export function findReport(name: string, cluster: Cluster): VolumeReport | undefined {
  const { client } = cluster;
  if (!client.definitionOutlines().get({ name: REPLICATED_VOLUMES })) return undefined;
  const volume = client.informer(REPLICATED_VOLUMES).get({ name });
  return volume && reportOf(volume, cluster);
}

/**
 * The finding that too few nodes can hold a copy of `sizeBytes`, besides `holders`, which have one.
 * Undefined if there are enough, or the user may not get the nodes.
 */
export function* explainTooFewNodes(
  effect: string,
  { sizeBytes, holders, mayBeSmaller = false }: Need,
  world: World,
): Steps<Finding | undefined> {
  if (!mayReadAll(world, 'Node')) return undefined;
  const nodes = yield* readable(world, 'Node');
  const obstacles: { name: string; text: string; lacksOnlyRoom: boolean; fitsSmallest: boolean }[] =
    [];
  for (const node of nodes) {
    const { name } = node.metadata;
    const obstacle = holders.includes(name) ? undefined : obstacleOf(node, sizeBytes);
    if (obstacle) {
      const lacksOnlyRoom = obstacleOf(node, 0) === undefined;
      // A class may demand xfs, whose smallest volume is larger than that of ext4.
      const fitsSmallest = obstacleOf(node, SIZE_BYTES_MIN.xfs) === undefined;
      obstacles.push({ name, text: `node ${name} ${obstacle}`, lacksOnlyRoom, fitsSmallest });
    }
    yield;
  }
  if (nodes.length - obstacles.length >= COPIES_WANTED) return undefined;
  const [first] = obstacles;
  const unfit = obstacles.filter(({ fitsSmallest }) => !fitsSmallest);
  const isTooLarge = mayBeSmaller && nodes.length - unfit.length >= COPIES_WANTED;
  return {
    severity: 'error',
    reason: 'TooFewNodesForCopies',
    cause: `${effect}: it needs two nodes for its copies, and ${first?.text ?? 'the cluster has only one'}`,
    evidence: obstacles.slice(0, NODES_SHOWN_MAX).map(({ text }) => ({ text })),
    remedies: [
      ...(isTooLarge ? [REQUEST_LESS] : []),
      ...(first ? [remedyOn(first.name, first.lacksOnlyRoom)] : []),
      ADD_NODE,
    ],
  };
}

function remedyOn(node: string, lacksOnlyRoom: boolean): Remedy {
  return lacksOnlyRoom
    ? {
        text: `Make room for volumes on node ${node}. To see which volumes have a copy there`,
        command: 'skein volume list',
      }
    : { text: `Fix node ${node}. To see what it lacks, run there`, command: 'skein doctor' };
}

function obstacleOf(node: Node, sizeBytes: number): string | undefined {
  const space = volumeSpaceOf(node);
  if (!isNodeReady(node)) return 'is not ready';
  if (space === undefined) return 'has not reported its room for volumes; it may need an upgrade';
  if (space.lacks) return `cannot hold a copy: ${space.lacks}`;
  if (node.spec?.unschedulable) return 'is cordoned';
  if (space.freeBytes >= sizeBytes) return undefined;
  return `has room for only ${Math.floor(space.freeBytes / 2 ** 20)} MiB`;
}

/** The report of `volume`, with the state that its nodes have now. */
export function reportOf(volume: ReplicatedVolume, { client, clusterId }: Cluster): VolumeReport {
  const isNodeUp = (name: string) => isHostAlive(client.informer('Node').get({ name }));
  return reportVolume(volume, { cluster: clusterId, isNodeUp });
}

/** What a pod needs of a second node, and which node keeps its images. Pure. */

import { hash } from 'node:crypto';
import { featuresOfPod, missingFeatures } from '../../../src/resources/core/declared-features.ts';
import { canonicalName } from '../../../src/resources/core/pod/image-name.ts';
import { isNodeReady } from '../../common/host-state.ts';
import type { Node, PersistentVolume, Pod } from '../../common/kinds.ts';
import { isWorker } from '../../common/node-role.ts';
import { admitsNode } from '../../common/node-selectors.ts';
import { firstUntolerated, TAINT_UNSCHEDULABLE } from '../../common/taints.ts';
import { reaches } from '../../common/volume-matching.ts';
import { volumeSpaceOf } from '../../common/volume-space.ts';
import { listedImages } from '../common/node-images.ts';
import { imagesToStart } from '../common/pod-images.ts';

export type NeededImage = {
  readonly name: string;
  readonly isOnlyMounted: boolean;
  /** False for the pull policy `Never`. */
  readonly mayPull: boolean;
};

/** The images of a pod, and what limits its nodes. Pods with equal needs share one keeper. */
export type Need = {
  readonly images: readonly NeededImage[];
  readonly namespace: string;
  readonly pullSecrets: readonly string[];
  readonly placement: Pick<Pod['spec'], 'nodeSelector' | 'affinity' | 'tolerations'>;
  readonly features: readonly string[];
  /** The extended resources that it asks for, such as GPUs. */
  readonly devices: readonly string[];
  readonly claims: readonly string[];
};

/** The volume of a claim. `copiesOn` is set if it is replicated. */
export type BoundVolume = {
  readonly volume: PersistentVolume;
  readonly copiesOn?: readonly string[];
};

const ARCHITECTURE = 'kubernetes.io/arch';
/** These bound an entry, so that one pod cannot make its keeper's list too large to send. */
const NAMES_LENGTH_MAX = 2_048;
const VERSION_LENGTH_MAX = 64;

/**
 * The need of a pod, and the `imageID` of each image ('' for a volume). Undefined until every
 * container has got its image.
 */
export function needOf(pod: Pod): { need: Need; versions: readonly string[] } | undefined {
  const { metadata, spec } = pod;
  const containers = [...(spec.initContainers ?? []), ...spec.containers];
  const images = new Map<string, { image: NeededImage; version: string }>();
  for (const { name, policy, isVolume, imageId = '' } of imagesToStart(pod)) {
    if (!isVolume && imageId === '') return undefined;
    if (isVolume && images.has(name)) continue;
    const image = { name, isOnlyMounted: isVolume, mayPull: policy !== 'Never' };
    images.set(name, { image, version: imageId.slice(-VERSION_LENGTH_MAX) });
  }
  const { nodeSelector, affinity: { nodeAffinity } = {}, tolerations } = spec;
  const need = {
    images: [...images.values()].map(({ image }) => image),
    namespace: metadata.namespace ?? '',
    pullSecrets: (spec.imagePullSecrets ?? []).flatMap(({ name }) => name || []),
    placement: {
      ...(nodeSelector && { nodeSelector }),
      ...(nodeAffinity && { affinity: { nodeAffinity } }),
      ...(tolerations && { tolerations }),
    },
    features: featuresOfPod(spec),
    devices: containers.flatMap(({ resources }) =>
      Object.entries(resources?.limits ?? {}).flatMap(([name, amount]) =>
        name.includes('/') && String(amount) !== '0' ? name : [],
      ),
    ),
    claims: (spec.volumes ?? []).flatMap((one) => one.persistentVolumeClaim?.claimName ?? []),
  };
  const namesLength = Buffer.byteLength(JSON.stringify(need.pullSecrets));
  if (images.keys().some((name) => namesLength + name.length > NAMES_LENGTH_MAX)) return undefined;
  return { need, versions: [...images.values()].map(({ version }) => version) };
}

/**
 * True if a pod with this need could be scheduled to the node, given room. Room is left out because
 * it changes with every pod, and a pod that goes to a third node copies the image from the keeper.
 */
export function couldRunOn(need: Need, volumes: readonly BoundVolume[], node: Node): boolean {
  const { placement, features, devices } = need;
  const { taints = [], unschedulable } = node.spec;
  const cordon = unschedulable ? [{ key: TAINT_UNSCHEDULABLE, effect: 'NoSchedule' }] : [];
  const effects = ['NoSchedule', 'NoExecute'];
  return (
    volumes.every(
      ({ volume, copiesOn }) =>
        reaches(volume, node) && (copiesOn?.includes(node.metadata.name) ?? true),
    ) &&
    admitsNode({ ...placement, containers: [] }, node) &&
    isNodeReady(node) &&
    !firstUntolerated([...taints, ...cordon], placement.tolerations ?? [], effects) &&
    missingFeatures(node, features).length === 0 &&
    devices.every((name) => String(node.status?.allocatable?.[name] ?? 0) !== '0')
  );
}

/** No image crosses a metered link, unless the link already carries the pod's replicated volume. */
export function mayUseLink(volumes: readonly BoundVolume[], node: Node): boolean {
  const carriesVolume = volumes.some(({ copiesOn }) => copiesOn?.includes(node.metadata.name));
  return carriesVolume || volumeSpaceOf(node)?.metered !== true;
}

/** A sender unpacks the image twice on its own disk, which must not get its pods evicted. */
export function hasRoomToSend(node: Node, sizeBytes: number): boolean {
  return (volumeSpaceOf(node)?.freeBytes ?? Number.POSITIVE_INFINITY) >= 2 * sizeBytes;
}

/**
 * The best of the candidates: the one that has the most of the images, then one of the architecture
 * of `usedOn`, then a replica, since only replicas pass images on. A hash breaks ties, so that
 * images spread over the nodes and every leader chooses alike.
 */
export function decideKeeper(
  { images }: Need,
  usedOn: Node,
  candidates: readonly Node[],
): Node | undefined {
  const names = images.map(({ name }) => canonicalName(name));
  const architectureOf = ({ metadata }: Node) => metadata.labels?.[ARCHITECTURE];
  const rankOf = (node: Node) =>
    4 * names.filter((name) => listedImages(node).has(name)).length +
    2 * Number(architectureOf(node) === architectureOf(usedOn)) +
    Number(!isWorker(node)) +
    hash('sha256', `${names.at(-1)} ${node.metadata.name}`, 'buffer').readUInt32BE() / 2 ** 32;
  const ranked = candidates.map((node) => ({ node, rank: rankOf(node) }));
  return ranked.sort((a, b) => b.rank - a.rank)[0]?.node;
}

/**
 * Annotations and finalizers of PersistentVolumes, PersistentVolumeClaims and StorageClasses: the
 * binder, the scheduler and provisioners communicate through these only. Also their shared table
 * cells. Pure.
 */

import { type Quantity, quantityOf } from '../../common/quantity.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../generated/kinds.ts';
import type { KubeObject } from '../../types.ts';

/** Fields of a PersistentVolume's spec other than its source. */
export const VOLUME_SETTINGS: ReadonlySet<string> = new Set([
  'accessModes',
  'capacity',
  'claimRef',
  'mountOptions',
  'nodeAffinity',
  'persistentVolumeReclaimPolicy',
  'storageClassName',
  'volumeAttributesClassName',
  'volumeMode',
]);
/** On a claim: it is completely bound to its volume. */
export const BIND_COMPLETED = 'pv.kubernetes.io/bind-completed';
/** On a claim or volume: a controller chose its counterpart; the user did not name it. */
export const BOUND_BY_CONTROLLER = 'pv.kubernetes.io/bound-by-controller';
/** On a volume: the provisioner that created it, and therefore deletes it. */
export const PROVISIONED_BY = 'pv.kubernetes.io/provisioned-by';
/** On a claim: the node that the scheduler selected for its first pod. */
export const SELECTED_NODE = 'volume.kubernetes.io/selected-node';
/** On a claim: the provisioner that is to create its volume. */
export const STORAGE_PROVISIONER = 'volume.kubernetes.io/storage-provisioner';
/** The older name of STORAGE_PROVISIONER, which provisioners from before Kubernetes 1.23 read. */
export const STORAGE_PROVISIONER_BETA = 'volume.beta.kubernetes.io/storage-provisioner';
/** Finalizer of dynamically provisioned volumes: the object is deleted after its data. */
export const PROVISIONER_FINALIZER = 'external-provisioner.volume.kubernetes.io/finalizer';
/** Annotations of the default StorageClass; the second is older. */
export const DEFAULT_CLASS_ANNOTATIONS: readonly string[] = [
  'storageclass.kubernetes.io/is-default-class',
  'storageclass.beta.kubernetes.io/is-default-class',
];

/** The provisioner built into every node: directories on the node's disk. */
export const LOCAL_PROVISIONER = 'skein.io/local';
const HOSTNAME = 'kubernetes.io/hostname';

/**
 * The annotation that named the storage class of a claim or volume before the field
 * `storageClassName` existed.
 */
export const CLASS_ANNOTATION = 'volume.beta.kubernetes.io/storage-class';

const SHORT_MODES = [
  ['ReadWriteOnce', 'RWO'],
  ['ReadOnlyMany', 'ROX'],
  ['ReadWriteMany', 'RWX'],
  ['ReadWriteOncePod', 'RWOP'],
] as const;

/**
 * The storage class of a claim or volume, by annotation or field; undefined if unset, '' for no
 * class.
 */
export function storageClassOf({
  metadata,
  spec,
}: PersistentVolumeClaim | PersistentVolume): string | undefined {
  return metadata.annotations?.[CLASS_ANNOTATION] ?? spec.storageClassName;
}

/** The storage that a claim requests. */
export function requestedStorage({ spec }: PersistentVolumeClaim): Quantity {
  return quantityOf(spec.resources?.requests?.['storage']);
}

/** True for the default StorageClass. */
export function isDefaultClass({ metadata }: StorageClass): boolean {
  return DEFAULT_CLASS_ANNOTATIONS.some((name) => metadata.annotations?.[name] === 'true');
}

/**
 * True once a claim is bound and its phase is Bound, which is written last and which nodes check.
 */
export function isFullyBound({ metadata, spec, status }: PersistentVolumeClaim): boolean {
  const isComplete = metadata.annotations?.[BIND_COMPLETED] !== undefined;
  return Boolean(spec.volumeName) && isComplete && status?.phase === 'Bound';
}

/** Node affinity of a volume whose data is on one node. */
export function affinityTo(node: string): NonNullable<PersistentVolume['spec']['nodeAffinity']> {
  const expression = { key: HOSTNAME, operator: 'In', values: [node] };
  return { required: { nodeSelectorTerms: [{ matchExpressions: [expression] }] } };
}

/** The node whose disk holds a volume of LOCAL_PROVISIONER; undefined for other volumes. */
export function nodeOfLocalVolume({ metadata, spec }: PersistentVolume): string | undefined {
  if (metadata.annotations?.[PROVISIONED_BY] !== LOCAL_PROVISIONER) return undefined;
  const [term] = spec.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  const expression = term?.matchExpressions?.find(({ key }) => key === HOSTNAME);
  return expression?.values?.[0];
}

/** spec.mountOptions, with comma-separated items split. */
export function mountOptionsOf({ spec }: PersistentVolume): string[] {
  return (spec?.mountOptions ?? []).flatMap((text) => text.split(',')).map((one) => one.trim());
}

/** Access modes as `kubectl get` shows them: `RWO,ROX`. */
export function accessModesCell(modes: readonly string[] | undefined): string {
  return SHORT_MODES.filter(([mode]) => modes?.includes(mode))
    .map(([, short]) => short)
    .join(',');
}

/** The storage class of a volume or claim, by annotation or field. */
export function storageClassCell(
  object: KubeObject & { spec?: { storageClassName?: string | undefined } | undefined },
): string {
  return object.metadata.annotations?.[CLASS_ANNOTATION] ?? object.spec?.storageClassName ?? '';
}

/** The phase of a volume or claim; Terminating once deletionTimestamp is set. */
export function phaseCell(
  object: KubeObject & { status?: { phase?: string | undefined } | undefined },
): string {
  return object.metadata.deletionTimestamp === undefined
    ? (object.status?.phase ?? '')
    : 'Terminating';
}

/**
 * True for a StatefulSet's claim that belongs to its pod, `<set>-<ordinal>`, because a scale-down
 * is about to remove both. Unlike an ephemeral claim it holds lasting data, and scaling up again
 * takes it back.
 */
export function isScaledAway({ metadata }: Pick<KubeObject, 'metadata'>): boolean {
  return (metadata.ownerReferences ?? []).some(
    ({ kind, name }) => kind === 'Pod' && /-\d+$/.test(name) && metadata.name.endsWith(`-${name}`),
  );
}

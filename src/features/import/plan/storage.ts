/**
 * Decides how storage classes, claims and volumes change when they move. A class keeps its name and
 * gets one of Skein's provisioners. A new name would not work, since a chart's upgrade cannot
 * change the class of a claim or StatefulSet. Pure.
 */

import { CLAIMS } from '../../../extension/portable.ts';
import { isRecord } from '../../../lib/is-record.ts';
import { sameMeaning } from '../../../resources/common/equality.ts';
import { KEEP_ANNOTATION } from '../../../resources/core/volumes/retention.ts';
import {
  DEFAULT_CLASS_ANNOTATIONS,
  LOCAL_PROVISIONER,
  storageClassOf,
} from '../../../resources/core/volumes/storage.ts';
import type {
  KindMap,
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../../resources/generated/kinds.ts';
import { REPLICATED_DRIVER } from '../../../resources/storage/replicated/replicated-volume.ts';
import type { Inventory } from '../clusters/inventory.ts';
import type { Both } from '../clusters/read-clusters.ts';
import { STORAGE_CLASSES, VOLUMES } from '../clusters/resources.ts';
import { usersFinalizersOf } from './content.ts';
import { patched } from './switches.ts';

/** A merge patch of an object's content, and what to tell the user if the copy then differs. */
export type Change = { readonly patch: object; readonly reason: string };

const LONGHORN = 'driver.longhorn.io';
const SKEINS = [LOCAL_PROVISIONER, REPLICATED_DRIVER];
/** Provisioners and CSI drivers of file servers. They move like any workload. */
const OF_FILE_SERVERS = /nfs|smb/;
const LOCAL_CLASS = 'local';

/** True for a volume on a file server outside the old cluster, which Skein can mount as it is. */
export function isShared({ spec }: PersistentVolume, source: Inventory): boolean {
  const { driver = '', volumeAttributes: attributes = {} } = spec.csi ?? {};
  const ofDriver = OF_FILE_SERVERS.test(driver) && (attributes['server'] ?? attributes['source']);
  const server = spec.nfs?.server ?? ofDriver;
  if (!server || /\.svc\b/.test(server)) return false;
  return !source.all<KindMap['Service']>('services').some(({ spec }) => spec.clusterIP === server);
}

/** The claim's volume, if `isShared` holds for it. */
export function sharedVolumeOf({ spec }: PersistentVolumeClaim, source: Inventory) {
  const volume = source.find<PersistentVolume>(VOLUMES, spec.volumeName ?? '');
  return volume && isShared(volume, source) ? volume : undefined;
}

export function changeOfClass(old: StorageClass, { target }: Both<Inventory>): Change | undefined {
  const provisioner = provisionerOf(old, target);
  // Skein has a default class already.
  const annotations = Object.fromEntries(DEFAULT_CLASS_ANNOTATIONS.map((key) => [key, null]));
  if (provisioner === old.provisioner) return undefined;
  const patch = {
    metadata: { annotations: { ...annotations, defaultVolumeType: null } },
    provisioner,
    volumeBindingMode: 'WaitForFirstConsumer',
    parameters: null,
    mountOptions: null,
    allowedTopologies: null,
  };
  const isSingle = old.provisioner === LONGHORN && provisioner === LOCAL_PROVISIONER;
  const copies = isSingle ? ', with one copy of each volume' : '';
  return { patch, reason: `its provisioner is ${provisioner}${copies}, and it is not the default` };
}

export function changeOfClaim(
  claim: PersistentVolumeClaim,
  { source, target }: Both<Inventory>,
): Change {
  const { name, namespace } = claim.metadata;
  const { volumeName } = claim.spec;
  const live = target.find<PersistentVolumeClaim>(CLAIMS, name, namespace);
  if (sharedVolumeOf(claim, source)) {
    // These fields are immutable, and a copy that 0.5.0 has created lacks them.
    const { selector, dataSource, dataSourceRef } = (live ?? claim).spec;
    const spec = {
      volumeName,
      ...(selector && { selector }),
      ...(dataSource && { dataSource }),
      ...(dataSourceRef && { dataSourceRef }),
    };
    return { patch: { spec }, reason: 'it keeps its volume on the file server' };
  }
  const storageClassName = live ? storageClassOf(live) : classOf(claim, { source, target });
  if (storageClassName === storageClassOf(claim))
    return { patch: {}, reason: 'it gets a new volume' };
  const reason = `it gets a new volume of the class ${storageClassName}`;
  return { patch: { spec: { storageClassName } }, reason };
}

/**
 * The merge patch that gives the `fresh` volume of a copied claim the protections of the `old`
 * volume, which its class may lack. Undefined if it has them.
 */
export function protectionsOf(old: PersistentVolume, fresh: PersistentVolume): object | undefined {
  const keptFor = old.metadata.annotations?.[KEEP_ANNOTATION];
  const finalizers = new Set([...(fresh.metadata.finalizers ?? []), ...usersFinalizersOf(old)]);
  const isRetained = old.spec.persistentVolumeReclaimPolicy === 'Retain';
  const patch = {
    metadata: {
      resourceVersion: fresh.metadata.resourceVersion,
      finalizers: [...finalizers],
      ...(keptFor !== undefined && { annotations: { [KEEP_ANNOTATION]: keptFor } }),
    },
    ...(isRetained && { spec: { persistentVolumeReclaimPolicy: 'Retain' } }),
  };
  return sameMeaning(patched(fresh, patch), fresh) ? undefined : patch;
}

/** True if the volume itself keeps pods from writing, whatever they ask for. */
export function isReadOnly({ spec }: PersistentVolume): boolean {
  const hasFlag = (part: unknown) => isRecord(part) && part['readOnly'] === true;
  return spec.mountOptions?.includes('ro') === true || Object.values(spec).some(hasFlag);
}

/** Both clusters have the volume, so neither may delete its data with a claim. */
export function changeOfVolume({ metadata, spec }: PersistentVolume): Change | undefined {
  if (spec.persistentVolumeReclaimPolicy === 'Retain') return undefined;
  const patch = { spec: { persistentVolumeReclaimPolicy: 'Retain' } };
  const danger = `set that on ${metadata.name} in the old cluster too, or deleting the old claim deletes the data`;
  return { patch, reason: `its reclaim policy is Retain; ${danger}` };
}

/**
 * The provisioner that the class gets in Skein. That field is immutable, so a class that exists in
 * Skein already keeps its provisioner.
 */
function provisionerOf(old: StorageClass, target: Inventory): string {
  const { metadata, provisioner, parameters } = old;
  const live = target.find<StorageClass>(STORAGE_CLASSES, metadata.name);
  if (live) return live.provisioner;
  if (SKEINS.includes(provisioner) || OF_FILE_SERVERS.test(provisioner)) return provisioner;
  const isReplicated = provisioner === LONGHORN && parameters?.['numberOfReplicas'] !== '1';
  return isReplicated && target.all('nodes').length > 1 ? REPLICATED_DRIVER : LOCAL_PROVISIONER;
}

/** The class for the claim in Skein: its own, or `local` if its own could not provide a volume. */
function classOf(claim: PersistentVolumeClaim, { source, target }: Both<Inventory>) {
  const name = storageClassOf(claim);
  const { volumeName, accessModes = [] } = claim.spec;
  const old = source.find<StorageClass>(STORAGE_CLASSES, name ?? '');
  const live = target.find<StorageClass>(STORAGE_CLASSES, name ?? '');
  const provisioner = live?.provisioner ?? (old && provisionerOf(old, target));
  if (provisioner === REPLICATED_DRIVER)
    return accessModes.some((mode) => mode.endsWith('Many')) ? LOCAL_CLASS : name;
  const isUsable = provisioner !== undefined && !OF_FILE_SERVERS.test(provisioner);
  return isUsable || !volumeName ? name : LOCAL_CLASS;
}

/**
 * Admission plugins for storage: DefaultStorageClass, PersistentVolumeClaimResize and
 * StorageObjectInUseProtection.
 */

import { PROTECTION } from '../../resources/common/protection.ts';
import { compareQuantities } from '../../resources/common/quantity.ts';
import {
  DEFAULT_CLASS_ANNOTATIONS,
  requestedStorage,
  storageClassOf,
} from '../../resources/core/volumes/storage.ts';
import type { PersistentVolumeClaim, StorageClass } from '../../resources/generated/kinds.ts';
import { objectKey } from '../../store/keys.ts';
import { defaultClasses, findCurrent } from './look-up.ts';
import { type AdmissionPlugin, type AdmissionRequest, refuse, writing } from './types.ts';

const CLASSES = { group: 'storage.k8s.io', plural: 'storageclasses' };

const FINALIZERS: Readonly<Record<string, string | undefined>> = PROTECTION;

export const defaultStorageClass: AdmissionPlugin = {
  name: 'DefaultStorageClass',
  handles: writing('', 'PersistentVolumeClaim', 'create'),
  mutate({ verbs, object }) {
    const claim = object as PersistentVolumeClaim;
    // An empty storageClassName is set as well: no class.
    if (storageClassOf(claim) !== undefined) return;
    const [newest] = defaultClasses(verbs, CLASSES, DEFAULT_CLASS_ANNOTATIONS);
    if (newest !== undefined) claim.spec.storageClassName = newest.metadata.name;
  },
};

export const claimResize: AdmissionPlugin = {
  name: 'PersistentVolumeClaimResize',
  handles: writing('', 'PersistentVolumeClaim', 'update'),
  validate(request) {
    const old = request.old as PersistentVolumeClaim;
    const claim = request.object as PersistentVolumeClaim;
    if (compareQuantities(requestedStorage(claim), requestedStorage(old)) <= 0) return;
    if (old.status?.phase !== 'Bound') {
      refuse(request, 'Only bound persistent volume claims can be expanded');
    }
    return checkClass(request, storageClassOf(claim) ?? '', storageClassOf(old) ?? '');
  },
};

async function checkClass(request: AdmissionRequest, name: string, before: string): Promise<void> {
  const key = objectKey({ ...CLASSES, name });
  const found = name === '' || name !== before ? undefined : await findCurrent(request, key);
  if ((found?.object as StorageClass | undefined)?.allowVolumeExpansion === true) return;
  refuse(
    request,
    'only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize',
  );
}

/**
 * StorageObjectInUseProtection: adds the finalizers to PersistentVolumes, PersistentVolumeClaims
 * and VolumeAttributesClasses; the controller `storage-protection` removes them when they are no
 * longer in use.
 */
export const storageProtection: AdmissionPlugin = {
  name: 'StorageObjectInUseProtection',
  handles: ({ kind, subresource }, operation) =>
    operation === 'create' &&
    kind.custom === undefined &&
    subresource === undefined &&
    FINALIZERS[kind.kind] !== undefined,
  mutate({ target, object: { metadata } }) {
    const finalizer = FINALIZERS[target.kind.kind] ?? '';
    const present = metadata.finalizers ?? [];
    if (!present.includes(finalizer)) metadata.finalizers = [...present, finalizer];
  },
};

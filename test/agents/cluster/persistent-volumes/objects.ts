/** Volumes, claims and classes as the tests of storage need them. */

import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../../../agents/common/kinds.ts';
import {
  BIND_COMPLETED,
  LOCAL_PROVISIONER,
  SELECTED_NODE,
} from '../../../../src/resources/core/volumes/storage.ts';

type VolumeOptions = Partial<PersistentVolume['spec']> & {
  readonly size?: string;
  readonly phase?: string;
  readonly labels?: Record<string, string>;
  readonly annotations?: Record<string, string>;
};

/** A free volume of 1Gi for one node at a time, unless the options say otherwise. */
export function volume(name: string, options: VolumeOptions = {}): PersistentVolume {
  const { size = '1Gi', phase = 'Available', labels = {}, annotations = {}, ...spec } = options;
  return {
    metadata: { name, labels, annotations },
    spec: {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: size },
      hostPath: { path: `/tmp/${name}` },
      persistentVolumeReclaimPolicy: 'Retain',
      ...spec,
    },
    status: { phase },
  };
}

type ClaimOptions = Partial<PersistentVolumeClaim['spec']> & {
  readonly size?: string;
  readonly uid?: string;
  readonly phase?: string;
  readonly capacity?: string;
  readonly annotations?: Record<string, string>;
  /** Has had its volume before. */
  readonly bound?: boolean;
  /** The node of its first pod. */
  readonly node?: string;
};

/** A claim for 1Gi without a class, unless the options say otherwise; its uid is `uid-<name>`. */
export function claim(name: string, options: ClaimOptions = {}): PersistentVolumeClaim {
  const { size = '1Gi', uid = `uid-${name}`, phase, capacity, bound, node, ...rest } = options;
  const { annotations = {}, ...spec } = rest;
  return {
    metadata: {
      name,
      namespace: 'default',
      uid,
      annotations: {
        ...annotations,
        ...(bound && { [BIND_COMPLETED]: 'yes' }),
        ...(node !== undefined && { [SELECTED_NODE]: node }),
      },
    },
    spec: {
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: size } },
      storageClassName: '',
      ...spec,
    },
    status: {
      phase: phase ?? (bound ? 'Bound' : 'Pending'),
      ...(capacity === undefined ? {} : { capacity: { storage: capacity } }),
    },
  };
}

/** The claimRef of a volume; without a uid it is only reserved. */
export function referenceTo(
  name: string,
  uid?: string,
): NonNullable<PersistentVolume['spec']['claimRef']> {
  return { kind: 'PersistentVolumeClaim', namespace: 'default', name, ...(uid && { uid }) };
}

/** A class of directories on nodes, bound at once unless the options say otherwise. */
export function storageClass(name: string, options: Partial<StorageClass> = {}): StorageClass {
  return { metadata: { name }, provisioner: LOCAL_PROVISIONER, ...options };
}

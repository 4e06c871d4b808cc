/** The declarations of the kinds of snapshots, with the fields and rules of upstream's v1. */

import * as v from 'valibot';
import { AGE_COLUMN, declareCustomKind, rootSchema } from '../../../resources/declared/kind.ts';
import {
  about,
  annotated,
  checked,
  choice,
  dateTime,
  flag,
  integer,
  intOrString,
  map,
  object,
  rule,
  type Schema,
  text,
} from '../../../resources/declared/schema.ts';
import type { ValidationRule } from '../../../resources/generated/kinds.ts';
import { SNAPSHOT_KINDS } from '../../../resources/storage/volume-snapshot.ts';

type Column = readonly [name: string, jsonPath: string, type?: string];

const APPROVAL = 'https://github.com/kubernetes-csi/external-snapshotter/pull/814';
/** A CRD in a group under k8s.io needs the annotation `api-approved.kubernetes.io`. */
const AS_UPSTREAM = {
  annotations: { 'api-approved.kubernetes.io': APPROVAL },
  hasEmptySubresources: true,
};
const READY: Column = ['ReadyToUse', '.status.readyToUse', 'boolean'];

const string = text();
const time = dateTime();
/** The API keeps an integer beyond 2^53 as a bigint. */
const int64 = annotated(
  { type: 'integer', format: 'int64' },
  v.custom<number | bigint>((value) => typeof value === 'bigint' || Number.isInteger(value)),
);
const driver = about(
  "The name of the CSI driver that takes the snapshots. For Skein's replicated volumes it is replicated.skein.io.",
  string,
);
const deletionPolicy = about(
  "Whether the VolumeSnapshotContent and the snapshot's data are deleted (Delete) or kept (Retain) when the VolumeSnapshot is deleted.",
  choice('Delete', 'Retain'),
);
const readyToUse = about(
  'True once a PersistentVolumeClaim can be restored from this snapshot.',
  flag,
);
const error = about(
  'The error that keeps this snapshot from becoming ready. The operation that failed is retried.',
  object({ message: string, time }),
);

export const CLASS_KIND = declareCustomKind({
  ...AS_UPSTREAM,
  name: SNAPSHOT_KINDS.VolumeSnapshotClass,
  kind: 'VolumeSnapshotClass',
  shortNames: ['vsclass', 'vsclasses'],
  schema: rootSchema('The settings with which a driver takes snapshots.', {
    'driver!': driver,
    'deletionPolicy!': deletionPolicy,
    parameters: about('Settings that the driver defines.', map(string)),
  }),
  columns: columnsOf(['Driver', '.driver'], ['DeletionPolicy', '.deletionPolicy']),
});

export const SNAPSHOT_KIND = declareCustomKind({
  ...AS_UPSTREAM,
  name: SNAPSHOT_KINDS.VolumeSnapshot,
  kind: 'VolumeSnapshot',
  scope: 'Namespaced',
  shortNames: ['vs'],
  schema: rootSchema('The data of a PersistentVolumeClaim at one moment.', {
    'spec!': object({
      'source!': eitherOf(
        object({
          persistentVolumeClaimName: about(
            'The claim in this namespace to take a snapshot of.',
            string,
          ),
          volumeSnapshotContentName: about(
            'The name of an existing VolumeSnapshotContent to bind to. Its spec.volumeSnapshotRef must name this VolumeSnapshot.',
            string,
          ),
        }),
      ),
      volumeSnapshotClassName: about(
        "The name of the VolumeSnapshotClass for this snapshot. Default: the default class of the driver that provides the claim's volume.",
        text(1),
      ),
    }),
    status: object({
      boundVolumeSnapshotContentName: about(
        "The name of the VolumeSnapshotContent that holds this snapshot's data.",
        string,
      ),
      creationTime: about("The point in time that this snapshot's data shows.", time),
      readyToUse,
      restoreSize: about(
        'The minimum size of a PersistentVolumeClaim that is restored from this snapshot.',
        intOrString,
      ),
      error,
      volumeGroupSnapshotName: about(
        'The name of the VolumeGroupSnapshot to which this snapshot belongs.',
        string,
      ),
    }),
  }),
  columns: columnsOf(
    READY,
    ['SourcePVC', '.spec.source.persistentVolumeClaimName'],
    ['SourceSnapshotContent', '.spec.source.volumeSnapshotContentName'],
    ['RestoreSize', '.status.restoreSize'],
    ['SnapshotClass', '.spec.volumeSnapshotClassName'],
    ['SnapshotContent', '.status.boundVolumeSnapshotContentName'],
    ['CreationTime', '.status.creationTime', 'date'],
  ),
});

const SNAPSHOT_REFERENCE = object({
  apiVersion: string,
  kind: string,
  'namespace!': string,
  'name!': string,
  uid: string,
  resourceVersion: string,
  fieldPath: string,
});

const CONTENT_SPEC = object({
  'driver!': driver,
  'deletionPolicy!': deletionPolicy,
  'source!': eitherOf(
    object({
      volumeHandle: about("The driver's name of the volume to take a snapshot of.", string),
      snapshotHandle: about("The driver's name of a snapshot that exists.", string),
    }),
  ),
  sourceVolumeMode: about(
    'The volumeMode of the volume from which this snapshot was taken.',
    string,
  ),
  volumeSnapshotClassName: about(
    'The name of the VolumeSnapshotClass with which this snapshot was taken.',
    string,
  ),
  'volumeSnapshotRef!': about(
    'The only VolumeSnapshot that may be bound to this VolumeSnapshotContent.',
    annotated({ 'x-kubernetes-map-type': 'atomic' }, SNAPSHOT_REFERENCE),
  ),
});

const CONTENT_STATUS = object({
  snapshotHandle: about("The driver's name of the snapshot.", string),
  creationTime: about(
    "The point in time that this snapshot's data shows, in nanoseconds since 1970.",
    int64,
  ),
  readyToUse,
  restoreSize: about(
    'The minimum size, in bytes, of a volume that is restored from this snapshot.',
    annotated({ format: 'int64' }, integer(0)),
  ),
  error,
  volumeGroupSnapshotHandle: about(
    "The driver's name of the group snapshot to which this snapshot belongs.",
    string,
  ),
});

export const CONTENT_KIND = declareCustomKind({
  ...AS_UPSTREAM,
  name: SNAPSHOT_KINDS.VolumeSnapshotContent,
  kind: 'VolumeSnapshotContent',
  shortNames: ['vsc', 'vscs'],
  schema: rootSchema(
    'The stored data of a VolumeSnapshot. It relates to the VolumeSnapshot as a PersistentVolume relates to its claim.',
    {
      'spec!': checked(CONTENT_SPEC, immutableOnceSet('sourceVolumeMode')),
      status: CONTENT_STATUS,
    },
  ),
  columns: columnsOf(
    READY,
    ['RestoreSize', '.status.restoreSize', 'integer'],
    ['DeletionPolicy', '.spec.deletionPolicy'],
    ['Driver', '.spec.driver'],
    ['VolumeSnapshotClass', '.spec.volumeSnapshotClassName'],
    ['VolumeSnapshot', '.spec.volumeSnapshotRef.name'],
    ['VolumeSnapshotNamespace', '.spec.volumeSnapshotRef.namespace'],
  ),
});

function columnsOf(...columns: Column[]) {
  return [
    ...columns.map(([name, jsonPath, type = 'string']) => ({ name, jsonPath, type })),
    AGE_COLUMN,
  ];
}

/** The object with the rule that exactly one of two fields is set, and cannot change. */
function eitherOf<S extends Schema & { readonly entries: object }>(schema: S): S {
  const names = Object.keys(schema.entries);
  return checked(
    schema,
    rule(`set either ${names.join(' or ')}`, names.map((name) => `has(self.${name})`).join(' != ')),
    ...names.map(immutableOnceSet),
  );
}

function immutableOnceSet(field: string): ValidationRule {
  return rule(
    `${field} cannot be changed; create a new object`,
    `!has(oldSelf.${field}) || (has(self.${field}) && self.${field} == oldSelf.${field})`,
  );
}

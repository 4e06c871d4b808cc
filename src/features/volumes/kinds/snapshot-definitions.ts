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
const driver = about('The CSI driver; replicated.skein.io for replicated volumes.', string);
const deletionPolicy = about(
  'Whether the content and its data are deleted with the VolumeSnapshot.',
  choice('Delete', 'Retain'),
);
const readyToUse = about('True once a claim can be restored from it.', flag);
const error = about(
  'What keeps it from being ready. Attempts go on.',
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
            'An existing content that names this VolumeSnapshot.',
            string,
          ),
        }),
      ),
      volumeSnapshotClassName: about("Default: the default class of the claim's driver.", text(1)),
    }),
    status: object({
      boundVolumeSnapshotContentName: about('The content that holds its data.', string),
      creationTime: about('The moment whose data it has.', time),
      readyToUse,
      restoreSize: about('The least size of a claim that is restored from it.', intOrString),
      error,
      volumeGroupSnapshotName: about('The group snapshot that it is part of.', string),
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
  sourceVolumeMode: about('The volumeMode of the source.', string),
  volumeSnapshotClassName: about('The class with which it was taken.', string),
  'volumeSnapshotRef!': about(
    'The only VolumeSnapshot that may use it.',
    annotated({ 'x-kubernetes-map-type': 'atomic' }, SNAPSHOT_REFERENCE),
  ),
});

const CONTENT_STATUS = object({
  snapshotHandle: about("The driver's name of the snapshot.", string),
  creationTime: about('The moment whose data it has, in nanoseconds since 1970.', int64),
  readyToUse,
  restoreSize: about(
    'The least size of a restored volume, in bytes.',
    annotated({ format: 'int64' }, integer(0)),
  ),
  error,
  volumeGroupSnapshotHandle: about("The driver's name of its group snapshot.", string),
});

export const CONTENT_KIND = declareCustomKind({
  ...AS_UPSTREAM,
  name: SNAPSHOT_KINDS.VolumeSnapshotContent,
  kind: 'VolumeSnapshotContent',
  shortNames: ['vsc', 'vscs'],
  schema: rootSchema(
    'The stored data of a VolumeSnapshot, as a PersistentVolume is that of a claim.',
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

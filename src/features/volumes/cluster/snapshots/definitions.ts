/** The CustomResourceDefinitions of snapshots, with the fields and rules of upstream's v1. */

import type {
  CustomResourceDefinition,
  ValidationRule,
} from '../../../../../agents/common/kinds.ts';
import {
  about,
  checked,
  choice,
  type Fields,
  map,
  object,
  rule,
  type Schema,
} from '../../../../resources/apiextensions/schema-builders.ts';
import {
  SNAPSHOT_GROUP,
  SNAPSHOT_KINDS,
  type SnapshotKind,
} from '../../../../resources/storage/volume-snapshot.ts';

type Column = readonly [name: string, jsonPath: string, type?: string];

type KindSchema = {
  readonly description: string;
  readonly shortNames: string[];
  readonly fields: Fields;
  readonly columns: readonly Column[];
};

const APPROVAL = 'https://github.com/kubernetes-csi/external-snapshotter/pull/814';
const AGE: Column = ['Age', '.metadata.creationTimestamp', 'date'];
const READY: Column = ['ReadyToUse', '.status.readyToUse', 'boolean'];

const string: Schema = { type: 'string' };
const time: Schema = { type: 'string', format: 'date-time' };
const int64: Schema = { type: 'integer', format: 'int64' };
const driver = about('The CSI driver; replicated.skein.io for replicated volumes.', string);
const deletionPolicy = about(
  'Whether the content and its data are deleted with the VolumeSnapshot.',
  choice('Delete', 'Retain'),
);
const readyToUse = about('True once a claim can be restored from it.', { type: 'boolean' });
const error = about(
  'What keeps it from being ready. Attempts go on.',
  object({ message: string, time }),
);

const KINDS: Readonly<Record<SnapshotKind, KindSchema>> = {
  VolumeSnapshotClass: {
    description: 'The settings with which a driver takes snapshots.',
    shortNames: ['vsclass', 'vsclasses'],
    fields: {
      'driver!': driver,
      'deletionPolicy!': deletionPolicy,
      parameters: about('Settings that the driver defines.', map(string)),
    },
    columns: [
      ['Driver', '.driver'],
      ['DeletionPolicy', '.deletionPolicy'],
    ],
  },
  VolumeSnapshot: {
    description: 'The data of a PersistentVolumeClaim at one moment.',
    shortNames: ['vs'],
    fields: {
      'spec!': object({
        'source!': sourceOf({
          persistentVolumeClaimName: 'The claim in this namespace to take a snapshot of.',
          volumeSnapshotContentName: 'An existing content that names this VolumeSnapshot.',
        }),
        volumeSnapshotClassName: about("Default: the default class of the claim's driver.", {
          ...string,
          minLength: 1,
        }),
      }),
      status: object({
        boundVolumeSnapshotContentName: about('The content that holds its data.', string),
        creationTime: about('The moment whose data it has.', time),
        readyToUse,
        restoreSize: about('The least size of a claim that is restored from it.', {
          'x-kubernetes-int-or-string': true,
        }),
        error,
        volumeGroupSnapshotName: about('The group snapshot that it is part of.', string),
      }),
    },
    columns: [
      READY,
      ['SourcePVC', '.spec.source.persistentVolumeClaimName'],
      ['SourceSnapshotContent', '.spec.source.volumeSnapshotContentName'],
      ['RestoreSize', '.status.restoreSize'],
      ['SnapshotClass', '.spec.volumeSnapshotClassName'],
      ['SnapshotContent', '.status.boundVolumeSnapshotContentName'],
      ['CreationTime', '.status.creationTime', 'date'],
    ],
  },
  VolumeSnapshotContent: {
    description: 'The stored data of a VolumeSnapshot, as a PersistentVolume is that of a claim.',
    shortNames: ['vsc', 'vscs'],
    fields: {
      'spec!': checked(
        object({
          'driver!': driver,
          'deletionPolicy!': deletionPolicy,
          'source!': sourceOf({
            volumeHandle: "The driver's name of the volume to take a snapshot of.",
            snapshotHandle: "The driver's name of a snapshot that exists.",
          }),
          sourceVolumeMode: about('The volumeMode of the source.', string),
          volumeSnapshotClassName: about('The class with which it was taken.', string),
          'volumeSnapshotRef!': about('The only VolumeSnapshot that may use it.', {
            ...object({
              apiVersion: string,
              kind: string,
              'namespace!': string,
              'name!': string,
              uid: string,
              resourceVersion: string,
              fieldPath: string,
            }),
            'x-kubernetes-map-type': 'atomic',
          }),
        }),
        keeps('sourceVolumeMode'),
      ),
      status: object({
        snapshotHandle: about("The driver's name of the snapshot.", string),
        creationTime: about('The moment whose data it has, in nanoseconds since 1970.', int64),
        readyToUse,
        restoreSize: about('The least size of a restored volume, in bytes.', {
          ...int64,
          minimum: 0,
        }),
        error,
        volumeGroupSnapshotHandle: about("The driver's name of its group snapshot.", string),
      }),
    },
    columns: [
      READY,
      ['RestoreSize', '.status.restoreSize', 'integer'],
      ['DeletionPolicy', '.spec.deletionPolicy'],
      ['Driver', '.spec.driver'],
      ['VolumeSnapshotClass', '.spec.volumeSnapshotClassName'],
      ['VolumeSnapshot', '.spec.volumeSnapshotRef.name'],
      ['VolumeSnapshotNamespace', '.spec.volumeSnapshotRef.namespace'],
    ],
  },
};

/** The definition of a kind. It shares its parts with others, and must not be modified. */
export function definitionOf(kind: SnapshotKind): CustomResourceDefinition {
  const { description, shortNames, fields, columns } = KINDS[kind];
  const name = SNAPSHOT_KINDS[kind];
  const root = object({
    apiVersion: string,
    kind: string,
    metadata: { type: 'object' },
    ...fields,
  });
  const printed = [...columns, AGE].map(([name, jsonPath, type = 'string']) => ({
    name,
    jsonPath,
    type,
  }));
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name, annotations: { 'api-approved.kubernetes.io': APPROVAL } },
    spec: {
      group: SNAPSHOT_GROUP,
      scope: kind === 'VolumeSnapshot' ? 'Namespaced' : 'Cluster',
      names: { kind, plural: name.slice(0, name.indexOf('.')), shortNames },
      versions: [
        {
          name: 'v1',
          served: true,
          storage: true,
          additionalPrinterColumns: printed,
          schema: { openAPIV3Schema: about(description, root) },
          subresources: 'status' in fields ? { status: {} } : {},
        },
      ],
    },
  };
}

/** An immutable choice between two fields, which are given with their descriptions. */
function sourceOf(descriptions: Readonly<Record<string, string>>): Schema {
  const names = Object.keys(descriptions);
  const fields = Object.entries(descriptions).map(([name, text]) => [name, about(text, string)]);
  return checked(
    object(Object.fromEntries(fields)),
    rule(`set either ${names.join(' or ')}`, names.map((name) => `has(self.${name})`).join(' != ')),
    ...names.map(keeps),
  );
}

function keeps(field: string): ValidationRule {
  return rule(
    `${field} cannot be changed; create a new object`,
    `!has(oldSelf.${field}) || (has(self.${field}) && self.${field} == oldSelf.${field})`,
  );
}

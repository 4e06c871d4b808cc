/**
 * The fields that `skein import` had to change in an object, such as the class of a claim. The
 * user's manifest still has their former values, and most of these fields are immutable. So
 * the API ignores those values (`src/api/verbs/imported-values.ts`). Pure.
 */

import { isRecord } from '../lib/is-record.ts';
import { jsonOrUndefined } from '../lib/json-or-undefined.ts';
import { isConditionTrue } from './common/conditions.ts';
import { CLASS_ANNOTATION, DEFAULT_CLASS_ANNOTATIONS } from './core/volumes/storage.ts';
import type { Job } from './generated/kinds.ts';
import type { KubeObject } from './types.ts';

/** A field, and its value in the old cluster. The value is absent if the field was. */
export type FormerValue = { readonly path: readonly string[]; readonly value?: unknown };

/** The copy has another value in a `replaced` field, and no value in a `removed` field. */
export type Treatment = 'replaced' | 'removed';

type Kind = { readonly group: string; readonly kind: string };

/** An annotation with a list of FormerValue in JSON. */
export const FORMER_VALUES = 'skein.io/import-former-values';

const annotation = (key: string): string => `metadata.annotations.${key}`;

/**
 * The only fields on which the annotation has an effect, by `<group>/<kind>`. Anybody who may edit
 * an object can write the annotation. With any field, a tenant could undo the writes of controllers
 * and administrators, such as the removal of a finalizer.
 */
const FIELDS: Readonly<Record<string, Partial<Record<Treatment, readonly string[]>>>> = {
  '/PersistentVolume': { replaced: ['spec.persistentVolumeReclaimPolicy'] },
  '/PersistentVolumeClaim': {
    replaced: ['spec.volumeName', 'spec.storageClassName'],
    removed: [
      'spec.selector',
      'spec.dataSource',
      'spec.dataSourceRef',
      annotation(CLASS_ANNOTATION),
    ],
  },
  '/Pod': { replaced: ['spec.nodeName'] },
  '/Service': { replaced: ['spec.clusterIP', 'spec.clusterIPs'] },
  'batch/Job': { replaced: ['spec.suspend'], removed: ['spec.ttlSecondsAfterFinished'] },
  'gateway.networking.k8s.io/GatewayClass': {
    replaced: ['spec.controllerName'],
    removed: ['spec.parametersRef'],
  },
  'networking.k8s.io/IngressClass': { replaced: ['spec.controller'], removed: ['spec.parameters'] },
  'storage.k8s.io/StorageClass': {
    replaced: ['provisioner', 'volumeBindingMode'],
    removed: [
      'parameters',
      'mountOptions',
      'allowedTopologies',
      ...[...DEFAULT_CLASS_ANNOTATIONS, 'defaultVolumeType'].map(annotation),
    ],
  },
};
const ENTRIES_MAX = 100;

/** What the import does to a field. Undefined if the field can have no former value. */
export function treatmentOf({ group, kind }: Kind, path: readonly string[]): Treatment | undefined {
  const fields = FIELDS[`${group}/${kind}`];
  const name = path.join('.');
  return (['replaced', 'removed'] as const).find((one) => fields?.[one]?.includes(name));
}

/** The entries of the object's annotation that are valid and in effect. */
export function formerValuesOf(kind: Kind, object: KubeObject): FormerValue[] {
  const text = object.metadata.annotations?.[FORMER_VALUES];
  if (text === undefined || FIELDS[`${kind.group}/${kind.kind}`] === undefined) return [];
  const list = jsonOrUndefined(text);
  if (!Array.isArray(list)) return [];
  const applies = (path: unknown) =>
    Array.isArray(path) &&
    path.every((key) => typeof key === 'string') &&
    treatmentOf(kind, path) !== undefined &&
    (path.join('.') !== 'spec.suspend' || isHeldBack(object as Job));
  return list.slice(0, ENTRIES_MAX).filter((one) => isRecord(one) && applies(one['path']));
}

/** The former `suspend` keeps the copy of a finished Job suspended until it has its final status. */
function isHeldBack(job: Job): boolean {
  const isFinished = isConditionTrue(job, 'Complete') || isConditionTrue(job, 'Failed');
  return job.spec.suspend === true && !isFinished;
}

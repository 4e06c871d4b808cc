/**
 * Decides whether an object moves unchanged, by comparing the original with its copy. Every
 * difference counts, unless this file knows that a cluster has generated the field. So a field that
 * another part of the import drops, or that Skein's API does not store, is always reported. Pure.
 */

import { CLAIMS, OF_THE_OLD_VOLUME, type Saved } from '../../../extension/portable.ts';
import { isRecord } from '../../../lib/is-record.ts';
import { JOB_UID_LABELS } from '../../../resources/batch/job-indexes.ts';
import { sameMeaning } from '../../../resources/common/equality.ts';
import { BOUND_BY_CONTROLLER, CLASS_ANNOTATION } from '../../../resources/core/volumes/storage.ts';
import type { FormerValue } from '../../../resources/imported-fields.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { JOBS, VOLUMES } from '../clusters/resources.ts';
import { isBookkeeping, usersFinalizersOf } from './content.ts';
import { patched } from './switches.ts';

export type Verdict = {
  readonly fate: 'unchanged' | 'changed';
  readonly reason?: string;
  /** The fields in which the copy differs from the original. */
  readonly fields?: readonly string[];
};

/** A content as the import has sent it, and as Skein's API has stored it. */
export type Storing = { readonly sent: KubeObject; readonly stored: KubeObject };

/** Owner references are not compared, since they are written after the owners exist. */
const OF_EVERY_OBJECT =
  /^(status|metadata\.(uid|resourceVersion|generation|generateName|selfLink|managedFields|ownerReferences|(creation|deletion)Timestamp|deletionGracePeriodSeconds))$/;
/** Fields that a cluster fills in. A user may have chosen some of them: see `isChosen`. */
const ASSIGNED: Readonly<Record<string, RegExp>> = {
  services: /^spec\.clusterIPs?$/,
  pods: /^spec\.nodeName$/,
  serviceaccounts: /^secrets$/,
  'clusterroles.rbac.authorization.k8s.io': /^rules$/,
  [CLAIMS]: /^spec\.volumeName$/,
  [VOLUMES]: /^spec\.claimRef\.(uid|resourceVersion)$/,
  [JOBS]: /^spec\.selector$/,
};
const ASSIGNED_KEYS: readonly string[] = [
  ...JOB_UID_LABELS,
  ...OF_THE_OLD_VOLUME.filter((key) => key !== CLASS_ANNOTATION),
  'kubernetes.io/service-account.uid',
];
const NOT_KEPT = 'Skein cannot keep all of its fields';

/** The fields in which `copy` differs from `original`, with their values in `original`. */
export function changesOf(original: Saved, copy: KubeObject): FormerValue[] {
  const comparable = (object: KubeObject) =>
    patched(object, { metadata: { finalizers: usersFinalizersOf(object) } });
  return differences(comparable(original.object), comparable(copy), []).filter(
    ({ path }) => !isGenerated(original, path),
  );
}

/** `reason` explains the fields, if there are any. */
export function verdictOf(fields: readonly string[], reason = NOT_KEPT): Verdict {
  return fields.length === 0 ? { fate: 'unchanged' } : { fate: 'changed', reason, fields };
}

/**
 * Adds to a verdict the fields that Skein's API has dropped or altered. Fields that the API has
 * only added are defaults, and do not count.
 */
export function afterStoring<T extends Omit<Verdict, 'fate'>>(
  verdict: T,
  storing: Storing | undefined,
): T {
  const lost = losses(storing?.sent, storing?.stored, []).map((path) => path.join('.'));
  if (lost.length === 0) return verdict;
  const fields = [...new Set([...(verdict.fields ?? []), ...lost])];
  return { ...verdict, ...verdictOf(fields, verdict.reason) };
}

function differences(before: unknown, after: unknown, path: readonly string[]): FormerValue[] {
  const [one, other] = isTextMap(path) ? [before ?? {}, after ?? {}] : [before, after];
  if (isRecord(one) && isRecord(other)) {
    const keys = new Set([...Object.keys(one), ...Object.keys(other)]);
    return [...keys].flatMap((key) => differences(one[key], other[key], [...path, key]));
  }
  const isSame = sameMeaning(one, other) || (one === undefined && isEmptyMap(other));
  return isSame ? [] : [{ path, value: one }];
}

function losses(sent: unknown, stored: unknown, path: readonly string[]): (readonly string[])[] {
  if (sameMeaning(sent, stored) || sameMeaning(sent, undefined)) return [];
  if (typeof sent !== 'object' || sent === null) return [path];
  const parts = (stored ?? {}) as Record<string, unknown>;
  return Object.entries(sent).flatMap(([key, part]) => losses(part, parts[key], [...path, key]));
}

function isGenerated(original: Saved, path: readonly string[]): boolean {
  const [name, key = ''] = [path.join('.'), path.at(-1)];
  if (isTextMap(path.slice(0, -1)))
    return isBookkeeping(original, key) || ASSIGNED_KEYS.includes(key);
  if (OF_EVERY_OBJECT.test(name)) return true;
  return ASSIGNED[original.resource]?.test(name) === true && !isChosen(original, key);
}

/** True if a user has set a field that the cluster would otherwise have assigned. */
function isChosen({ resource, object }: Saved, key: string): boolean {
  const { annotations = {}, managedFields = [] } = object.metadata;
  if (resource === CLAIMS) return !(BOUND_BY_CONTROLLER in annotations);
  const { spec } = object as { readonly spec?: Record<string, unknown> };
  if (!['services', 'pods'].includes(resource) || spec?.['clusterIP'] === 'None') return false;
  return JSON.stringify(managedFields).includes(`"f:${key}"`);
}

const isTextMap = (path: readonly string[]): boolean =>
  path.at(-2) === 'metadata' && ['labels', 'annotations'].includes(path.at(-1) ?? '');

const isEmptyMap = (value: unknown): boolean => isRecord(value) && Object.keys(value).length === 0;

/**
 * Lookups for admission plugins: the objects that configure them (LimitRanges, quotas, classes),
 * and the pod template of a workload.
 */

import type { PodSpec } from '../../resources/generated/kinds.ts';
import type { KubeObject, ResourceKind } from '../../resources/types.ts';
import { namespacePrefix, objectKey, resourcePrefix } from '../../store/keys.ts';
import type { Key, StoredObject } from '../../store/types.ts';
import { type DefinitionOutline, outlineOf } from '../custom/outline.ts';
import type { ApiContext } from '../objects/context.ts';
import { barrier } from '../objects/freshness.ts';
import type { AdmissionRequest } from './types.ts';

export { barrier };

/** A resource by its group and plural. */
type Resource = { readonly group: string; readonly plural: string };

const NONE: readonly StoredObject[] = [];

/** By group and kind: the path to the template. */
const TEMPLATES: Readonly<Record<string, readonly string[]>> = {
  '/PodTemplate': ['template'],
  '/ReplicationController': ['spec', 'template'],
  'apps/DaemonSet': ['spec', 'template'],
  'apps/Deployment': ['spec', 'template'],
  'apps/ReplicaSet': ['spec', 'template'],
  'apps/StatefulSet': ['spec', 'template'],
  'batch/CronJob': ['spec', 'jobTemplate', 'spec', 'template'],
  'batch/Job': ['spec', 'template'],
};

/** The core objects `plural` in the object's namespace. */
export function rulesOf(
  verbs: ApiContext,
  plural: string,
  { metadata }: KubeObject,
): readonly StoredObject[] {
  return objectsOf(verbs, { group: '', plural }, metadata.namespace ?? '');
}

/** The object at `key`, even if it was created through another node a moment ago. */
export async function findCurrent(
  request: AdmissionRequest,
  key: Key,
): Promise<StoredObject | undefined> {
  const { verbs } = request;
  const found = verbs.store.get(key);
  if (found !== undefined) return found;
  await barrier(request);
  return verbs.store.get(key);
}

/** Classes with the annotation that marks the default class, the newest first. */
export function defaultClasses(
  verbs: ApiContext,
  resource: Resource,
  annotations: readonly string[],
): readonly KubeObject[] {
  const marked = objectsOf(verbs, resource)
    .map(({ object }) => object as KubeObject)
    .filter(({ metadata }) => annotations.some((name) => metadata.annotations?.[name] === 'true'));
  const madeAt = ({ metadata }: KubeObject) => metadata.creationTimestamp ?? '';
  // Classes created in the same second are ordered by name, like the list.
  return marked.sort((a, b) => (madeAt(a) === madeAt(b) ? 0 : madeAt(a) < madeAt(b) ? 1 : -1));
}

/**
 * All objects of a resource, or those of one namespace. Takes nanoseconds if there are none: every
 * write looks for objects that most clusters do not have.
 */
export function objectsOf(
  { store }: ApiContext,
  { group, plural }: Resource,
  namespace?: string,
): readonly StoredObject[] {
  const all = resourcePrefix(group, plural);
  if (store.changedAt(all) === 0) return NONE;
  const prefix = namespace === undefined ? all : namespacePrefix(group, plural, namespace);
  if (store.count(prefix) === 0) return NONE;
  const listed = store.list(prefix);
  return listed.kind === 'listed' ? listed.items : NONE;
}

/** The path to the pod template in objects of the kind; undefined if it has none. */
export function templatePath({
  group,
  kind,
}: Pick<ResourceKind, 'group' | 'kind'>): readonly string[] | undefined {
  return TEMPLATES[`${group}/${kind}`];
}

/** The pod template of an object; undefined if it has none. */
export function templateIn(
  kind: Pick<ResourceKind, 'group' | 'kind'>,
  object: KubeObject,
): { readonly spec?: PodSpec } | undefined {
  let found: unknown = object;
  for (const name of templatePath(kind) ?? []) {
    found = (found as Readonly<Record<string, unknown>> | undefined)?.[name];
  }
  return found === object ? undefined : (found as { readonly spec?: PodSpec } | undefined);
}

/** The CustomResourceDefinition `name` without its schemas; undefined if there is none. */
export function definitionNamed(
  { store }: ApiContext,
  name: string,
): DefinitionOutline | undefined {
  const resource = { group: 'apiextensions.k8s.io', plural: 'customresourcedefinitions' };
  const stored = store.get(objectKey({ ...resource, name }));
  return stored && outlineOf(stored);
}

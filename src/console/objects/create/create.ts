/** Creates the objects of a text in their order, but only after all have passed a dry run. */

import { collectionPath, kindOf, loadKinds } from '../../api/discovery.ts';
import { hasCode } from '../../api/errors.ts';
import { refOf } from '../../api/refs.ts';
import { REAL_TIMING } from '../../api/retry.ts';
import type { KindRef, KubeObject, ObjectRef } from '../../api/types.ts';
import { groupKindOf, isFields, valueAt } from '../common/values.ts';
import { type Manifest, type Problem, readManifests } from '../editor/manifests.ts';
import { problemsOf, write } from '../editor/writes.ts';

export type Item = Manifest & { readonly value: KubeObject };

/** Discovery is polled, because a new CRD's kind is served only a moment after its creation. */
const DISCOVERY_ATTEMPTS_MAX = 20;
const DISCOVERY_PAUSE_MS = 250;
/**
 * Fields that refer to other objects. Admission looks those objects up, and refuses a dry run if
 * they do not exist yet.
 */
const REFERENCES = [
  'spec.serviceAccountName',
  'spec.priorityClassName',
  'spec.runtimeClassName',
  'roleRef.name',
];

/**
 * Creates the objects in `text`. `namespace` is used for objects that name none. If a write fails
 * midway, the result has both `created` objects and `problems`.
 */
export async function createAll(
  text: string,
  namespace: string,
): Promise<{ created: ObjectRef[]; problems: Problem[] }> {
  const { items, problems } = itemsOf(text);
  const created: ObjectRef[] = [];
  if (problems.length > 0) return { created, problems };
  const objects = items.map(({ value }) => value);
  for (const [index, item] of items.entries()) {
    await tryOut(item.value, objects.slice(0, index), namespace).catch((error: unknown) =>
      problems.push(...problemsOf(error, item)),
    );
  }
  for (const item of items) {
    if (problems.length > 0) break;
    try {
      await awaitKind(item.value);
      created.push(refOf(await post(item.value, namespaceOf(item.value, namespace), false)));
    } catch (error) {
      problems.push(...problemsOf(error, item));
    }
  }
  return { created, problems };
}

/** The objects of a text, also those in a `List`. */
export function itemsOf(text: string): { items: Item[]; problems: Problem[] } {
  const { manifests, problems } = readManifests(text);
  const all = manifests.flatMap((manifest): Manifest[] => {
    const listed = valueAt(manifest.value, 'items');
    if (valueAt(manifest.value, 'kind') !== 'List' || !Array.isArray(listed)) return [manifest];
    return listed.map((value: unknown, index) => ({
      value,
      problemAt: (field, message) => manifest.problemAt(`items[${index}].${field}`, message),
    }));
  });
  for (const { value, problemAt } of all) {
    const typed = ['apiVersion', 'kind'].every((name) => typeof valueAt(value, name) === 'string');
    if (typed && isFields(valueAt(value, 'metadata'))) continue;
    problems.push(problemAt('', 'An object needs apiVersion, kind and metadata.'));
  }
  if (all.length + problems.length === 0) {
    problems.push({ from: 0, to: 0, message: 'The text holds no object.' });
  }
  return { items: all as Item[], problems };
}

/**
 * Does a dry run of `object`. The `earlier` objects of the same text do not exist yet, so errors
 * that their absence may cause are ignored.
 */
export async function tryOut(
  object: KubeObject,
  earlier: KubeObject[],
  fallback: string,
): Promise<void> {
  const { name } = object.metadata;
  const namespace = namespaceOf(object, fallback);
  const namesakes = (wanted: unknown) => earlier.filter((one) => one.metadata.name === wanted);
  const isTwin = (one: KubeObject) =>
    groupKindOf(one) === groupKindOf(object) && namespaceOf(one, fallback) === namespace;
  if (name && namesakes(name).some(isTwin))
    throw new Error(`${object.kind} ${name} is given twice.`);
  const defines = (one: KubeObject) =>
    `${valueAt(one, 'spec.names.kind')}.${valueAt(one, 'spec.group')}` === groupKindOf(object);
  if (kindOf(object) === undefined && earlier.some(defines)) return;
  // If the same text creates the object's namespace, do the dry run in `default`. That validates
  // the fields, but a 403, 404 or 409 from there means nothing.
  const elsewhere = namespace && namesakes(namespace).some(({ kind }) => kind === 'Namespace');
  const refers = REFERENCES.map((path) => valueAt(object, path)).some(
    (referred) => referred !== undefined && namesakes(referred).length > 0,
  );
  await post(object, elsewhere ? 'default' : namespace, true).catch((error: unknown) => {
    const premature = (elsewhere || refers) && hasCode(error, 403, 404);
    if (!premature && !(elsewhere && hasCode(error, 409))) throw error;
  });
}

export function namespaceOf(object: KubeObject, fallback: string): string | undefined {
  return kindOf(object)?.namespaced ? object.metadata.namespace || fallback : undefined;
}

async function post(object: KubeObject, namespace: string | undefined, dryRun: boolean) {
  const placed = { ...object, metadata: { ...object.metadata, namespace } };
  return write(collectionPath(object, namespace), placed, { method: 'POST', dryRun });
}

/** Waits for discovery to have the kind, which an earlier object may just have defined. */
export async function awaitKind(object: KindRef): Promise<void> {
  for (let attempt = 0; !kindOf(object) && attempt < DISCOVERY_ATTEMPTS_MAX; attempt++) {
    await REAL_TIMING.sleep(DISCOVERY_PAUSE_MS, new AbortController().signal);
    await loadKinds();
  }
}

/** Patches and server-side apply in two steps: a review by dry run, then the writes. */

import type { ObjectPatch } from '../../../contracts/diagnostics.ts';
import { kindOf, objectPath } from '../../api/discovery.ts';
import { ApiError, hasCode, messageOf } from '../../api/errors.ts';
import type { KubeObject, ObjectRef } from '../../api/types.ts';
import { FIELD_MANAGER, type Fields, isSame } from '../common/values.ts';
import { awaitKind, itemsOf, namespaceOf, tryOut } from '../create/create.ts';
import { essenceOf, readExactly } from '../editor/edit.ts';
import { problemsOf, write } from '../editor/writes.ts';

type Change = Omit<ObjectPatch, 'type'> & { readonly type: ObjectPatch['type'] | 'apply' };

export type Reviewed = Change & {
  /** Undefined for an object that does not exist yet. */
  readonly before: Fields | undefined;
  readonly after: Fields;
  /** Fields that an apply takes over from other managers. */
  readonly conflicts: readonly string[];
  readonly warnings: readonly string[];
};

const MEDIA_TYPES: Readonly<Record<Change['type'], string>> = {
  apply: 'application/apply-patch+yaml',
  json: 'application/json-patch+json',
  merge: 'application/merge-patch+json',
  strategic: 'application/strategic-merge-patch+json',
};

/** Tries a change on the object as it is now. Throws the API's refusal. */
export async function reviewChange(change: Change): Promise<Reviewed> {
  const before = essenceOf(await readExactly(change.object), ['status']);
  const warnings = new Set<string>();
  const dryRun = (force: boolean) =>
    send(change, { dryRun: true, force, onWarning: (text) => void warnings.add(text) });
  let conflicts: string[] = [];
  const result = await dryRun(false).catch((error: unknown) => {
    if (change.type !== 'apply' || !(error instanceof ApiError && error.code === 409)) throw error;
    conflicts = error.causes
      .filter(({ message = '' }) => !message.includes(`"${FIELD_MANAGER}"`))
      .map(({ field, message }) => `${field} (${message})`);
    return dryRun(true);
  });
  const after = essenceOf(result, ['status']);
  return { ...change, before, after, conflicts, warnings: [...warnings] };
}

/** Reviews the apply of each object in a text. `fallback` is the namespace of those without one. */
export async function reviewText(text: string, fallback: string) {
  const { items, problems } = itemsOf(text);
  const reviewed: Reviewed[] = [];
  if (problems.length > 0) return { reviewed, problems };
  const objects = items.map(({ value }) => value);
  for (const [index, item] of items.entries()) {
    await reviewObject(item.value, objects.slice(0, index), fallback).then(
      (one) => reviewed.push(one),
      (error: unknown) => problems.push(...problemsOf(error, item)),
    );
  }
  return { reviewed, problems };
}

async function reviewObject(body: KubeObject, earlier: KubeObject[], fallback: string) {
  const { apiVersion, kind, metadata } = body;
  if (!metadata.name) throw new Error('An object that is applied needs metadata.name.');
  // The scope of a kind that the same text defines is not known yet, so assume a namespace. The
  // request path omits the namespace if the kind turns out to be cluster-scoped.
  const namespace = kindOf(body) ? namespaceOf(body, fallback) : metadata.namespace || fallback;
  const object = { apiVersion, kind, name: metadata.name, ...(namespace && { namespace }) };
  const change = { object, type: 'apply', body } as const;
  if ((await readIfThere(object)) !== undefined) return reviewChange(change);
  await tryOut(body, earlier, fallback);
  return { ...change, before: undefined, after: essenceOf(body, []), conflicts: [], warnings: [] };
}

/**
 * Writes the changes in order, unless an object has changed since its review. If a write fails, the
 * error names the objects that were already applied.
 */
export async function applyChanges(changes: readonly Reviewed[]): Promise<void> {
  for (const { object, before } of changes) {
    const live = await readIfThere(object);
    if (isSame(live && essenceOf(live, ['status']), before)) continue;
    throw new Error(
      `${nameOf(object)} changed during your review, so nothing was applied. Review it again.`,
    );
  }
  for (const [index, change] of changes.entries()) {
    try {
      await awaitKind(change.object);
      // The review has shown the conflicts and the warnings.
      const quiet = change.before !== undefined && { onWarning: () => {} };
      await send(change, { dryRun: false, force: change.type === 'apply', ...quiet });
    } catch (error) {
      const done = changes.slice(0, index).map(({ object }) => nameOf(object));
      const only = done.length > 0 ? ` Applied only ${done.join(', ')}.` : '';
      throw new Error(`${nameOf(change.object)}: ${messageOf(error)}${only}`, { cause: error });
    }
  }
}

export const nameOf = ({ kind, name }: ObjectRef): string => `${kind} ${name}`;

type Sending = { dryRun: boolean; force: boolean; onWarning?: (text: string) => void };

function send({ object, type, body }: Change, options: Sending): Promise<KubeObject> {
  return write(objectPath(object), body, {
    method: 'PATCH',
    contentType: MEDIA_TYPES[type],
    ...options,
  });
}

function readIfThere(object: ObjectRef): Promise<KubeObject | undefined> {
  return readExactly(object).catch((error: unknown) => {
    if (!hasCode(error, 404)) throw error;
    return undefined;
  });
}

/** References to objects, and how sentences give names, counts and times. */

import type { KindName } from '../../../client/types.ts';
import type { ObjectRef } from '../../../contracts/diagnostics.ts';
import { allKinds } from '../../../resources/registry.ts';
import type { KubeObject } from '../../../resources/types.ts';

/** Names listed in one sentence. */
const NAMES_MAX = 3;

/** The reference to a stored object. */
export function refOf({ apiVersion = '', kind = '', metadata }: KubeObject): ObjectRef {
  const { namespace, name } = metadata;
  return { apiVersion, kind, ...(namespace && { namespace }), name };
}

/** The reference to an object of a built-in kind, which need not exist. */
export function refTo(kind: KindName, namespace: string | undefined, name: string): ObjectRef {
  const { group = '', version = 'v1' } = allKinds.find((one) => one.kind === kind) ?? {};
  const apiVersion = group === '' ? version : `${group}/${version}`;
  return { apiVersion, kind, ...(namespace && { namespace }), name };
}

/** The API group; '' for the core group. */
export function groupOf({ apiVersion }: Pick<ObjectRef, 'apiVersion'>): string {
  return apiVersion.slice(0, Math.max(0, apiVersion.indexOf('/')));
}

/** Equal for references to one object, whatever their API version. */
export function identityOf(ref: ObjectRef): string {
  return `${groupOf(ref)}/${ref.kind}/${ref.namespace ?? ''}/${ref.name}`;
}

/** `Service shop/web`, `Node a`. */
export function titleOf(object: ObjectRef | KubeObject): string {
  const { kind, namespace, name } = 'metadata' in object ? refOf(object) : object;
  return `${kind} ${namespace ? `${namespace}/` : ''}${name}`;
}

/** `a, b, c and 7 more`. */
export function listOf(names: readonly string[]): string {
  const more = names.length - NAMES_MAX;
  return names.slice(0, NAMES_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

/** `1 pod`, `2 pods`. */
export function countOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/** `2026-11-20 20:20 UTC`. */
export function timeText(time: Date | number): string {
  return `${new Date(time).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}

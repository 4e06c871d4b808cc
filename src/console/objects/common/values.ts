/** Reads and compares values of objects whose kind is not known when the console is built. */

import type { KindRef } from '../../api/types.ts';

export type Fields = Record<string, unknown>;

/** The name under which `managedFields` records the console's writes. */
export const FIELD_MANAGER = 'skein-console';
/** kubectl's annotation with a copy of the whole object. For a Secret it contains the values. */
export const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

/** Whether the value is a JSON object. */
export function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The value at a path such as `spec.replicas`, or undefined. The caller vouches for its type. */
export function valueAt<T = unknown>(object: unknown, path: string): T | undefined {
  let value = object;
  for (const name of path.split('.')) value = isFields(value) ? value[name] : undefined;
  return (value ?? undefined) as T | undefined;
}

/** Whether two JSON values are equal, whatever the order of their fields. */
export function isSame(a: unknown, b: unknown): boolean {
  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((item, index) => isSame(item, b[index]));
  }
  if (!isFields(a) || !isFields(b)) return a === b;
  return [...Object.keys(a), ...Object.keys(b)].every((name) => isSame(a[name], b[name]));
}

/** A copy without these fields. */
export function without<T>(fields: Record<string, T> | undefined, ...names: readonly string[]) {
  return Object.fromEntries(Object.entries(fields ?? {}).filter(([name]) => !names.includes(name)));
}

/** `Deployment.apps`, or `Pod` in the core group: a custom kind may have a built-in kind's name. */
export function groupKindOf({ apiVersion, kind }: KindRef): string {
  return apiVersion.includes('/') ? `${kind}.${apiVersion.split('/')[0]}` : kind;
}

/** `1 pod`, `2 pods`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/**
 * The annotation by which an object lets other namespaces use the object, or its hosts or address.
 */

import type { KubeObject } from '../types.ts';

/** Names of namespaces, separated by commas, or `*` for all. */
export const SHARE_ANNOTATION = 'skein.io/share-with';

/** True if the object's annotation names the namespace. */
export function sharesWith(object: KubeObject | undefined, namespace: string): boolean {
  const names = object?.metadata.annotations?.[SHARE_ANNOTATION]?.split(/[\s,]+/) ?? [];
  return names.includes(namespace) || names.includes('*');
}

/** Tells the object's owner how to share it with `namespace`. The text ends an error message. */
export function howToShare({ kind = '', metadata }: KubeObject, namespace: string): string {
  const present = metadata.annotations?.[SHARE_ANNOTATION];
  const object = `${kind.toLowerCase()} ${metadata.name}`;
  return present === undefined
    ? `kubectl -n ${metadata.namespace} annotate ${object} ${SHARE_ANNOTATION}=${namespace}`
    : `add ${namespace} to the annotation ${SHARE_ANNOTATION} of ${object} in ${metadata.namespace}`;
}

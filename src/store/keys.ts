/**
 * The format of keys: `/<group>/<plural>/<namespace>/<name>`. The core group is written `core`, a
 * cluster-scoped object has an empty namespace. Every prefix ends in a slash, so that the prefix of
 * one namespace never matches another that begins with the same letters.
 */

import type { Check, Key, StoredObject, StoreReader } from './types.ts';

/** Identifies one object; `group` is empty for the core group, `namespace` for cluster scope. */
export type ObjectName = {
  readonly group: string;
  readonly plural: string;
  readonly namespace?: string | undefined;
  readonly name: string;
};

/** Prefix of internal keys, which are never served. */
export const INTERNAL_PREFIX = '/skein/';

/** Prefix of the ReplicatedVolumes, which are also read without a client. */
export const REPLICATED_VOLUMES_PREFIX = '/skein.io/replicatedvolumes/';

/** `/apps/deployments/default/web`. */
export function objectKey(of: ObjectName): Key {
  return `${resourcePrefix(of.group, of.plural)}${of.namespace ?? ''}/${of.name}`;
}

/** `/apps/deployments/`: every object of one resource. */
export function resourcePrefix(group: string, plural: string): string {
  return `/${group === '' ? 'core' : group}/${plural}/`;
}

/** `/apps/deployments/default/`: one namespace of one resource; an empty namespace means cluster scope. */
export function namespacePrefix(group: string, plural: string, namespace: string): string {
  return `${resourcePrefix(group, plural)}${namespace}/`;
}

/** Returns an internal key: `/skein/<area>//<name>`. */
export function internalKey(area: string, name: string): Key {
  return `${INTERNAL_PREFIX}${area}//${name}`;
}

/** Returns the check that `key` is still as it was `found`, or still absent. */
export function checkUnchanged(key: Key, found: StoredObject | undefined): Check {
  return found ? { key, is: 'at', revision: found.revision } : { key, is: 'absent' };
}

/** The newest objects under `prefix`, in key order. Only a list of a past revision can fail. */
export function listNewest(
  store: Pick<StoreReader, 'list'>,
  prefix: string,
): readonly StoredObject[] {
  const listed = store.list(prefix);
  return listed.kind === 'listed' ? listed.items : [];
}

/** Parses a key (`group` is empty for core); undefined if it is malformed. */
export function parseKey(key: Key): Required<ObjectName> | undefined {
  if (!key.startsWith('/')) return undefined;
  const groupEnd = key.indexOf('/', 1);
  const pluralEnd = groupEnd < 0 ? -1 : key.indexOf('/', groupEnd + 1);
  const namespaceEnd = pluralEnd < 0 ? -1 : key.indexOf('/', pluralEnd + 1);
  if (namespaceEnd < 0) return undefined;
  const group = key.slice(1, groupEnd);
  const plural = key.slice(groupEnd + 1, pluralEnd);
  const name = key.slice(namespaceEnd + 1);
  if (group === '' || plural === '' || name === '') return undefined;
  return {
    group: group === 'core' ? '' : group,
    plural,
    namespace: key.slice(pluralEnd + 1, namespaceEnd),
    name,
  };
}

/** Returns `/<group>/<plural>/` of a key, or the whole key if it has no such part. */
export function resourcePrefixOf(key: Key): string {
  const pluralEnd = key.indexOf('/', key.indexOf('/', 1) + 1);
  return pluralEnd < 0 ? key : key.slice(0, pluralEnd + 1);
}

/** Returns every prefix that covers `key`, shortest first, and the key itself. */
export function coveringPrefixes(key: Key): string[] {
  const prefixes: string[] = [];
  for (let at = key.indexOf('/'); at >= 0 && prefixes.length < 4; at = key.indexOf('/', at + 1)) {
    prefixes.push(key.slice(0, at + 1));
  }
  prefixes.push(key);
  return prefixes;
}

/**
 * True if a watch or list of `prefix` includes `key`: a prefix that ends in a slash matches many
 * keys, any other one exactly itself.
 */
export function covers(prefix: string, key: Key): boolean {
  return prefix.endsWith('/') ? key.startsWith(prefix) : key === prefix;
}

/**
 * Returns the smallest string after all strings that start with `prefix`; undefined if there is
 * none.
 */
export function prefixEnd(prefix: string): string | undefined {
  if (prefix === '') return undefined;
  const last = prefix.charCodeAt(prefix.length - 1);
  return prefix.slice(0, -1) + String.fromCharCode(last + 1);
}

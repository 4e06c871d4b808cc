/** The objects that were read from one cluster, indexed for look-ups. Pure. */

import type { Saved } from '../../../extension/portable.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { keyOf } from './resources.ts';

/** A resource, or a whole version of an API group, that could not be listed. */
export type Unread = { readonly resource: string; readonly reason: string };

export type Reading = {
  /** The uid of the namespace kube-system. */
  readonly id: string;
  readonly objects: readonly Saved[];
  /** The versions of each resource that can be listed and created, the preferred one first. */
  readonly versions: ReadonlyMap<string, readonly string[]>;
  readonly unread: readonly Unread[];
};

export type Inventory = Reading & {
  all<T = KubeObject>(resource: string): readonly T[];
  find<T = KubeObject>(resource: string, name: string, namespace?: string): T | undefined;
  /** This cluster's object with the same resource, namespace and name as `saved`. */
  counterpart(saved: Saved): KubeObject | undefined;
};

/** Indexes the objects of a reading. */
export function inventoryOf(reading: Reading): Inventory {
  const byKey = new Map(reading.objects.map((saved) => [keyOf(saved), saved.object]));
  const byResource = Map.groupBy(reading.objects, ({ resource }) => resource);
  return {
    ...reading,
    all: <T>(resource: string) => (byResource.get(resource) ?? []).map(({ object }) => object as T),
    find: <T>(resource: string, name: string, namespace?: string) =>
      byKey.get(keyOf({ resource, object: { metadata: { name, namespace } } })) as T | undefined,
    counterpart: (saved) => byKey.get(keyOf(saved)),
  };
}

/**
 * Index of informers by controller: finds an owner's objects, and those that it may adopt, without
 * a scan of the namespace.
 */

import type { Informer } from '../../../src/client/types.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { LabelSelector, Pod } from '../../common/kinds.ts';
import { controllerOf } from '../../common/owners.ts';
import type { ControllerContext } from './controller.ts';

type Label = readonly [key: string, value: string];

/** Objects by the uid of their controller; orphans by namespace and each label. */
const OWNER_INDEX = 'cluster/controller-uid';

/** Registers the index. Idempotent. */
export function addOwnerIndex<T extends KubeObject>(informer: Informer<T>): void {
  informer.addIndex(OWNER_INDEX, ownerIndex);
}

/** The objects that `owner` controls, parsed lazily. */
export function ownedBy<T extends KubeObject>(
  informer: Informer<T>,
  owner: Pick<KubeObject, 'metadata'>,
): IteratorObject<T> {
  return informer.scanIndex(OWNER_INDEX, owner.metadata.uid ?? '');
}

/** The approximate number of objects that `owner` controls. Reads none of them. */
export function countOwned<T extends KubeObject>(
  informer: Informer<T>,
  owner: Pick<KubeObject, 'metadata'>,
): number {
  return informer.countByIndex(OWNER_INDEX, owner.metadata.uid ?? '');
}

/** The pods that `owner` controls, read under a time budget. */
export function ownedPods(
  context: Pick<ControllerContext, 'client' | 'clock' | 'signal'>,
  owner: Pick<KubeObject, 'metadata'>,
): Promise<Pod[]> {
  return runInSharedBudget(context, collect(ownedBy(context.client.informer('Pod'), owner)));
}

/**
 * The candidates that `owner` may claim: the objects that it controls, and orphans in its
 * namespace. The orphans include all that match `selector`, and possibly others.
 */
export function* claimable<T extends KubeObject>(
  informer: Informer<T>,
  owner: Pick<KubeObject, 'metadata'>,
  selector: LabelSelector,
): Iterable<T> {
  const { namespace = '' } = owner.metadata;
  const labels = Object.entries(selector.matchLabels ?? {});
  const values = labels.map((label) => orphansWith(namespace, label));
  const orphaned = rarest(informer, OWNER_INDEX, [orphans(namespace), ...values]);
  yield* ownedBy(informer, owner);
  yield* orphaned;
}

/** `object`, and all others with the same controller. */
export function siblingsOf<T extends KubeObject>(
  informer: Informer<T>,
  object: Pick<KubeObject, 'metadata'>,
): readonly Pick<T, 'metadata'>[] {
  const parent = controllerOf(object as KubeObject);
  return parent === undefined ? [object] : informer.byIndex(OWNER_INDEX, parent.uid);
}

/**
 * Scans the objects under whichever of the index `values` has the fewest objects. The result is a
 * superset of the objects that have all of the values.
 */
export function rarest<T extends KubeObject>(
  informer: Informer<T>,
  index: string,
  values: readonly string[],
): IteratorObject<T> {
  const counted = values.map((value) => ({ value, count: informer.countByIndex(index, value) }));
  const [first] = counted.sort((a, b) => a.count - b.count);
  return first === undefined ? [].values() : informer.scanIndex(index, first.value);
}

function ownerIndex(object: KubeObject): readonly string[] {
  const owner = controllerOf(object);
  if (owner) return [owner.uid];
  const { namespace = '', labels = {} } = object.metadata;
  return [orphans(namespace), ...Object.entries(labels).map((one) => orphansWith(namespace, one))];
}

const orphans = (namespace: string) => `orphans of ${namespace}`;
const orphansWith = (namespace: string, [key, value]: Label) =>
  `${orphans(namespace)} with ${key}=${value}`;

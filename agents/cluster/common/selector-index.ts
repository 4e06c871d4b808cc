/**
 * Index of informers by selector: finds the objects whose selector matches an object's labels,
 * without a scan of all selectors of its namespace.
 */

import type { Informer } from '../../../src/client/types.ts';
import { matchesLabelSelector } from '../../../src/resources/common/labels.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { LabelSelector } from '../../common/kinds.ts';

type Label = readonly [key: string, value: string];
/** Kinds with a LabelSelector, such as Deployments and PodDisruptionBudgets. */
type Selecting = KubeObject & { readonly spec: { readonly selector?: LabelSelector | undefined } };
/** Services and ReplicationControllers, whose selector is a plain map. */
type PlainSelecting = KubeObject & {
  readonly spec: { readonly selector?: Readonly<Record<string, string>> | undefined };
};

const SELECTORS = 'cluster/selector';
const PLAIN_SELECTORS = 'cluster/plain-selector';

type Labels = Readonly<Record<string, string>>;

/** Registers the index of a kind with a `LabelSelector`. Idempotent. */
export function addSelectorIndex<T extends Selecting>(informer: Informer<T>): void {
  informer.addIndex(SELECTORS, selectorIndex);
}

/** The objects in the namespace of `object` whose selector matches it. */
export function selecting<T extends Selecting>(
  informer: Informer<T>,
  { metadata }: Pick<KubeObject, 'metadata'>,
): readonly T[] {
  return candidates(informer, SELECTORS, metadata).filter(({ spec }) =>
    matchesLabelSelector(spec.selector, metadata.labels),
  );
}

/** Registers the index of a kind whose selector is a map of labels. Idempotent. */
export function addPlainSelectorIndex<T extends PlainSelecting>(informer: Informer<T>): void {
  informer.addIndex(PLAIN_SELECTORS, plainSelectorIndex);
}

/**
 * Like `selecting`, for a kind whose selector is a map of labels. An absent or empty selector
 * selects nothing.
 */
export function plainSelecting<T extends PlainSelecting>(
  informer: Informer<T>,
  { metadata }: Pick<KubeObject, 'metadata'>,
): readonly T[] {
  return candidates(informer, PLAIN_SELECTORS, metadata).filter(({ spec }) =>
    matchesLabels(spec.selector ?? {}, metadata.labels),
  );
}

/**
 * The sets of label names seen in selectors, such as {app} or {name, instance}. There are few sets,
 * so a lookup tries each of them with the object's labels. Sets are never removed, because an
 * object's index keys must not change over time.
 */
const keySets = new Map<string, readonly string[]>();
/** Maximum of such sets. Selectors beyond it are indexed by their first label. */
const KEY_SETS_MAX = 256;

function candidates<T>(
  informer: Informer<T>,
  index: string,
  { namespace = '', labels = {} }: KubeObject['metadata'],
): readonly T[] {
  const values = new Set([underNone(namespace)]);
  for (const [key, value] of Object.entries(labels)) values.add(under(namespace, [[key, value]]));
  for (const keys of keySets.values()) {
    if (!keys.every((key) => Object.hasOwn(labels, key))) continue;
    values.add(
      under(
        namespace,
        keys.map((key) => [key, labels[key] ?? '']),
      ),
    );
  }
  return [...values].flatMap((value) => informer.byIndex(index, value));
}

function selectorIndex({ metadata, spec }: Selecting): readonly string[] {
  if (spec.selector === undefined) return [];
  const { namespace = '' } = metadata;
  const labels = distinctiveLabels(spec.selector.matchLabels ?? {});
  return [labels.length === 0 ? underNone(namespace) : under(namespace, labels)];
}

function plainSelectorIndex({ metadata, spec }: PlainSelecting): readonly string[] {
  const labels = distinctiveLabels(spec.selector ?? {});
  return labels.length === 0 ? [] : [under(metadata.namespace ?? '', labels)];
}

/**
 * The labels by which a selector is indexed, sorted: all of them, or one if the maximum of sets is
 * exceeded.
 */
function distinctiveLabels(labels: Readonly<Record<string, string>>): readonly Label[] {
  const sorted = Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1));
  if (sorted.length < 2) return sorted;
  const keys = sorted.map(([key]) => key);
  const set = keys.join();
  if (!keySets.has(set)) {
    if (keySets.size >= KEY_SETS_MAX) return sorted.slice(0, 1);
    keySets.set(set, keys);
  }
  return sorted;
}

const under = (namespace: string, labels: readonly Label[]) =>
  `${namespace} ${labels.map(([key, value]) => `${key}=${value}`).join()}`;
const underNone = (namespace: string) => `${namespace} any`;

/** True when `labels` has every pair of `selector`; an empty selector matches everything. */
export function matchesLabels(selector: Labels, labels: Labels | undefined): boolean {
  return Object.entries(selector).every(([key, value]) => labels?.[key] === value);
}

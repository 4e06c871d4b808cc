/**
 * CustomResourceDefinitions without their schemas. Names, routes, discovery, and controllers that
 * list kinds need nothing else. Schemas are nearly all of a definition's text; with hundreds of
 * large ones, parsing all of them after every change would be too expensive.
 */

import type { Clock } from '../../lib/clock.ts';
import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import type { CustomResourceDefinition } from '../../resources/generated/kinds.ts';
import { listNewest, resourcePrefix } from '../../store/keys.ts';
import type { Key, StoredObject, StoreReader } from '../../store/types.ts';

/** Key prefix of definitions. */
export const DEFINITIONS = resourcePrefix('apiextensions.k8s.io', 'customresourcedefinitions');

/** A definition whose versions have no schema. Must not be written back. */
export type DefinitionOutline = CustomResourceDefinition;

const outlines = new WeakMap<StoredObject, DefinitionOutline>();

/**
 * The outline of a stored definition. The text is parsed once for each version of the object; the
 * outline must not be modified.
 */
export function outlineOf(item: StoredObject): DefinitionOutline {
  let outline = outlines.get(item);
  if (outline === undefined) {
    outline = withoutSchemas(item.glance() as CustomResourceDefinition);
    outlines.set(item, outline);
  }
  return outline;
}

/** The outlines of all definitions, by name. */
export function definitionOutlines(store: Pick<StoreReader, 'list'>): DefinitionOutline[] {
  return listNewest(store, DEFINITIONS).map(outlineOf);
}

/**
 * Creates the outlines of a store's definitions under a time budget, now and after each change. A
 * lookup of a kind needs all of them, and a start or a leader's snapshot brings hundreds at once.
 */
export class OutlineReader {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'soon'>;
  readonly #store: Pick<StoreReader, 'get'>;
  readonly #unread = new Set<Key>();
  #pending: Promise<void> | undefined;

  constructor(
    store: Pick<StoreReader, 'get' | 'view' | 'watch'>,
    clock: Pick<Clock, 'monotonicMs' | 'soon'>,
  ) {
    this.#store = store;
    this.#clock = clock;
    this.#add(store.view(DEFINITIONS).values());
    store.watch(DEFINITIONS, undefined, (events) => this.#add(events.map(({ object }) => object)));
  }

  /** The round of parsing that is under way; undefined if every definition has its outline. */
  get pending(): Promise<void> | undefined {
    return this.#pending;
  }

  #add(items: Iterable<StoredObject>): void {
    for (const { key } of items) this.#unread.add(key);
    if (this.#unread.size > 0) this.#pending ??= this.#read();
  }

  async #read(): Promise<void> {
    const timeBudget = new TimeBudget(this.#clock);
    await timeBudget.yieldNow();
    // Work on a snapshot of the keys, and leave later changes to the next round. Requests wait for
    // the current round, so a steady stream of changes must not prolong it.
    for (const key of [...this.#unread]) {
      this.#unread.delete(key);
      const item = this.#store.get(key);
      if (item !== undefined) outlineOf(item);
      if (timeBudget.isSpent) await timeBudget.yieldNow();
    }
    this.#pending = this.#unread.size > 0 ? this.#read() : undefined;
  }
}

function withoutSchemas(definition: CustomResourceDefinition): DefinitionOutline {
  const { metadata, spec } = definition;
  // managedFields name every field of every schema again, as does the annotation of `kubectl
  // apply`.
  const { managedFields: _owners, annotations: _notes, ...kept } = metadata;
  const versions = spec.versions.map(({ schema: _schema, ...version }) => version);
  return { ...definition, metadata: kept, spec: { ...spec, versions } };
}

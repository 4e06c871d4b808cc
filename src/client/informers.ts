/** The informers of one process, one per kind, started on first use and shared by every client. */

import { DEFINITIONS, outlineOf } from '../api/custom/outline.ts';
import type { Clock } from '../lib/clock.ts';
import { TimeBudget } from '../lib/event-loop/time-budget.ts';
import { invariant } from '../lib/invariant.ts';
import type { KubeObject, ResourceKind } from '../resources/types.ts';
import { resourcePrefix } from '../store/keys.ts';
import { type InformerComponents, StoreInformer } from './informer.ts';
import type { Informer, KindMap, KindName, ObjectKey } from './types.ts';

/** The resource of each built-in kind, by the kind's name. */
type Resources = ReadonlyMap<string, Pick<ResourceKind, 'group' | 'plural'>>;

/** Creates and caches the informer of each kind. */
export class InformerSet {
  readonly #components: InformerComponents;
  readonly #kinds: Resources;
  readonly #started = new Map<string, StoreInformer<KubeObject>>();
  #outlines: StoreInformer<KindMap['CustomResourceDefinition']> | undefined;

  constructor(components: InformerComponents, kinds: Resources) {
    this.#components = components;
    this.#kinds = kinds;
  }

  informer<K extends KindName>(name: K): Informer<KindMap[K]> {
    let informer = this.#started.get(name);
    if (informer === undefined) {
      informer = new StoreInformer(this.#components, this.#prefixOf(name));
      this.#started.set(name, informer);
    }
    // Objects under a kind's prefix have that kind's type: only the API's verbs write there.
    return informer as unknown as Informer<KindMap[K]>;
  }

  /**
   * CustomResourceDefinitions without their schemas. From the first call on they are parsed as they
   * arrive.
   */
  definitionOutlines(): Informer<KindMap['CustomResourceDefinition']> {
    if (this.#outlines === undefined) {
      const reading = { keep: outlineOf, glance: outlineOf, isCheap: true } as const;
      this.#outlines = new StoreInformer(this.#components, DEFINITIONS, reading);
      readAhead(this.#outlines, this.#components.clock);
    }
    return this.#outlines;
  }

  /**
   * Returns the store's key prefix of a kind. A custom resource is named after its
   * CustomResourceDefinition, such as `crontabs.example.com`, which gives the plural and the group.
   */
  #prefixOf(name: string): string {
    const [plural = '', ...group] = name.split('.');
    if (group.length > 0) return resourcePrefix(group.join('.'), plural);
    const kind = this.#kinds.get(name);
    invariant(kind !== undefined, 'an informer is asked for a declared kind', { name });
    return resourcePrefix(kind.group, kind.plural);
  }

  /** Stops every informer. */
  stop(): void {
    for (const informer of this.#started.values()) informer.stop();
    this.#outlines?.stop();
  }
}

/**
 * Parses objects soon after they change, so that they are cached when a controller needs all of
 * them at once. Runs in the slices that informers share, so it delays neither an apply nor other
 * work. Runs as long as the informer. The parse cache keeps the results.
 */
function readAhead(informer: Informer<unknown>, clock: Clock): void {
  const timeBudget = TimeBudget.shared(clock, 'readers');
  const waiting = new Map<string, ObjectKey>();
  let isReading = false;
  const read = async () => {
    isReading = true;
    // Never in the turn in which the object was written.
    await new Promise<void>((resolve) => clock.soon(resolve));
    for (const [name, key] of waiting) {
      while (timeBudget.isSpent) await timeBudget.yieldNow();
      waiting.delete(name);
      informer.get(key);
    }
    isReading = false;
  };
  informer.subscribe(({ type, key }) => {
    if (type === 'deleted') return;
    waiting.set(`${key.namespace ?? ''}/${key.name}`, key);
    if (!isReading) void read();
  });
}

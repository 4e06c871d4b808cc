/**
 * The currently served kinds: built-in ones, and those of the replicated CustomResourceDefinitions.
 * There are no notifications: reading the generation checks the store's newest state, on every
 * node, and after a restart as well. Only changed definitions are read, and only their outline,
 * until an object is handled.
 */

import type { Logger } from '../../lib/logger.ts';
import { isEstablished } from '../../resources/apiextensions/names.ts';
import { servesSameKinds } from '../../resources/apiextensions/validate.ts';
import { customKind } from '../../resources/custom/kind.ts';
import type { CustomResourceDefinition } from '../../resources/generated/kinds.ts';
import type { ResourceKind } from '../../resources/types.ts';
import type { Store, StoredObject } from '../../store/types.ts';
import type { KindSource } from '../discovery/catalog.ts';
import { DEFINITIONS, type OutlineReader, outlineOf } from './outline.ts';

export type LiveKindsComponents = {
  readonly store: Pick<Store, 'changedAt' | 'list' | 'readBarrier'>;
  /** These take precedence over a definition with the same names. */
  readonly builtIn: readonly ResourceKind[];
  readonly logger: Logger;
  /** Default: definitions are parsed by the lookup that needs them. */
  readonly outlines?: OutlineReader;
};

/** The resource of a definition. */
export type CustomResource = {
  /** One kind for each served version. */
  readonly kinds: readonly ResourceKind[];
  /** The kind of the storage version, served or not. */
  readonly stored: ResourceKind;
};

/** A definition that has been read. */
type CachedDefinition = {
  /** The newest equivalent version: the kinds read their schemas from it when needed. */
  item: StoredObject;
  /** Absent while the definition is not Established, or cannot be served. */
  readonly resource: CustomResource | undefined;
};

/**
 * Maximum wait for the cluster's newest state when a kind is unknown; a partitioned node continues
 * with its own.
 */
const REFRESH_DEADLINE_MS = 1_000;

/** The kinds of one process. */
export class LiveKinds implements KindSource {
  readonly #components: LiveKindsComponents;
  readonly #paths: ReadonlySet<string>;
  /** Revision of the newest definition that has been read. */
  #seen = -1;
  #generation = 0;
  /** By the definition's name. */
  #known = new Map<string, CachedDefinition>();
  #kinds: readonly ResourceKind[];

  constructor(components: LiveKindsComponents) {
    this.#components = components;
    this.#kinds = components.builtIn;
    this.#paths = new Set(components.builtIn.flatMap(pathsOf));
  }

  get generation(): number {
    this.#follow();
    return this.#generation;
  }

  get pending(): Promise<void> | undefined {
    return this.#components.outlines?.pending;
  }

  kinds(): readonly ResourceKind[] {
    this.#follow();
    return this.#kinds;
  }

  /** The resource of the definition with that name, if it is Established. */
  customResource(definition: string): CustomResource | undefined {
    this.#follow();
    return this.#known.get(definition)?.resource;
  }

  async refresh(signal?: AbortSignal): Promise<void> {
    const wait = { deadlineMs: REFRESH_DEADLINE_MS };
    try {
      await this.#components.store.readBarrier(signal === undefined ? wait : { ...wait, signal });
    } catch {
      // Without a quorum, continue with the local state.
    }
    await this.pending;
  }

  #follow(): void {
    const { store, builtIn } = this.#components;
    const changedAt = store.changedAt(DEFINITIONS);
    if (changedAt === this.#seen) return;
    this.#seen = changedAt;
    const listed = store.list(DEFINITIONS);
    const before = this.#known;
    const after = new Map<string, CachedDefinition>();
    for (const item of listed.kind === 'listed' ? listed.items : []) {
      const name = item.key.slice(item.key.lastIndexOf('/') + 1);
      after.set(name, this.#look(before.get(name), item));
    }
    this.#known = after;
    if (sameResources(before, after)) return;
    const custom = [...after.values()].flatMap(({ resource }) => resource?.kinds ?? []);
    this.#kinds = [...builtIn, ...custom];
    this.#generation += 1;
  }

  /** Keeps the kinds if the new version would yield the same ones. */
  #look(known: CachedDefinition | undefined, item: StoredObject): CachedDefinition {
    if (known !== undefined && known.item.revision === item.revision) return known;
    if (!isEstablished(outlineOf(item))) return { item, resource: undefined };
    if (known?.resource === undefined || !isSame(known.item, item)) return this.#make(item);
    known.item = item;
    return known;
  }

  #make(item: StoredObject): CachedDefinition {
    const source = { item };
    try {
      return Object.assign(source, { resource: this.#resourceOf(source) });
    } catch (error) {
      // Validation refuses definitions that cannot be served, but one of another release may have
      // passed.
      this.#components.logger.error({ error, key: item.key }, 'a definition cannot be served');
      return { item, resource: undefined };
    }
  }

  #resourceOf(source: { readonly item: StoredObject }): CustomResource | undefined {
    const outline = outlineOf(source.item);
    const { versions } = outline.spec;
    const kinds = versions.map((version, index) =>
      customKind(outline, version, () => {
        const { spec } = source.item.object as CustomResourceDefinition;
        return spec.versions[index]?.schema?.openAPIV3Schema;
      }),
    );
    const stored = kinds[versions.findIndex(({ storage }) => storage)];
    if (stored === undefined) return undefined;
    const served = kinds.filter(
      (kind, index) =>
        versions[index]?.served === true && !pathsOf(kind).some((path) => this.#paths.has(path)),
    );
    return { stored, kinds: served };
  }
}

/** True if two versions of a definition yield the same kinds. An equal generation settles it. */
function isSame(before: StoredObject, after: StoredObject): boolean {
  const [old, now] = [outlineOf(before), outlineOf(after)];
  if (old.metadata.uid !== now.metadata.uid || !servesSameKinds(old, now)) return false;
  if (old.metadata.generation === now.metadata.generation && now.metadata.generation) return true;
  // A deletion that waits for finalizers increments the generation, too, and changes nothing.
  const [whole, other] = [before.glance(), after.glance()] as CustomResourceDefinition[];
  return whole !== undefined && other !== undefined && servesSameKinds(whole, other);
}

function sameResources(
  before: ReadonlyMap<string, CachedDefinition>,
  after: ReadonlyMap<string, CachedDefinition>,
): boolean {
  for (const [name, { resource }] of after) {
    if (before.get(name)?.resource !== resource) return false;
  }
  for (const [name, { resource }] of before) {
    if (resource !== undefined && !after.has(name)) return false;
  }
  return true;
}

function pathsOf({ group, version, plural, served }: ResourceKind): string[] {
  return [{ group, version }, ...served].map((one) => `${one.group}/${one.version}/${plural}`);
}

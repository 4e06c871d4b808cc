/** Lookups of the built-in kinds for tests, by request path and by apiVersion and kind. */

import { compareGroups, compareVersions } from '../../src/api/discovery/catalog.ts';
import { invariant } from '../../src/lib/invariant.ts';
import type { KindMap } from '../../src/resources/generated/kinds.ts';
import { allKinds } from '../../src/resources/registry.ts';
import type { ResourceKind, ServedVersion } from '../../src/resources/types.ts';

/** A kind as one group version serves it; `served` is absent for the storage version. */
export type FoundKind = { readonly kind: ResourceKind; readonly served?: ServedVersion };

/** One group version with all it serves, for discovery. */
export type GroupVersionKinds = {
  readonly group: string;
  readonly version: string;
  readonly kinds: readonly FoundKind[];
};

/** Lookups over a set of kinds. */
export interface KindRegistry {
  /** All kinds, in the order of registration. */
  readonly kinds: readonly ResourceKind[];
  byGroupVersionResource(group: string, version: string, plural: string): FoundKind | undefined;
  byGroupVersionKind(group: string, version: string, kind: string): FoundKind | undefined;
  /** By storage group and plural: the two parts of a storage key. */
  byStorageResource(group: string, plural: string): ResourceKind | undefined;
  /** A kind by its bare name: 'Pod'. The first registered wins. */
  byKind(kind: string): ResourceKind | undefined;
  /** As byKind for a built-in kind, typed. */
  builtIn<K extends keyof KindMap>(kind: K): ResourceKind<KindMap[K]>;
  /** Every group version served, core first, then by group; the preferred version of a group first. */
  groupVersions(): readonly GroupVersionKinds[];
}

/** A registry over `kinds`. Default: all built-in kinds. Two kinds may not serve the same resource. */
export function createKindRegistry(kinds: readonly ResourceKind[] = allKinds): KindRegistry {
  const byResource = new Map<string, FoundKind>();
  const byKind = new Map<string, FoundKind>();
  const byName = new Map<string, ResourceKind>();
  const byStorage = new Map<string, ResourceKind>();
  for (const kind of kinds) {
    for (const found of versionsOf(kind)) {
      const { group, version } = found.served ?? kind;
      const resource = `${group}/${version}/${kind.plural}`;
      invariant(!byResource.has(resource), 'each resource is served by one kind', { resource });
      byResource.set(resource, found);
      byKind.set(`${group}/${version}/${kind.kind}`, found);
    }
    if (!byName.has(kind.kind)) byName.set(kind.kind, kind);
    byStorage.set(`${kind.group}/${kind.plural}`, kind);
  }
  const groups = collectGroups(kinds);
  return {
    kinds,
    byGroupVersionResource: (group, version, plural) =>
      byResource.get(`${group}/${version}/${plural}`),
    byGroupVersionKind: (group, version, kind) => byKind.get(`${group}/${version}/${kind}`),
    byStorageResource: (group, plural) => byStorage.get(`${group}/${plural}`),
    byKind: (kind) => byName.get(kind),
    builtIn: <K extends keyof KindMap>(name: K) => {
      const kind = byName.get(name);
      invariant(kind !== undefined, 'a built-in kind is registered', { name });
      return kind as unknown as ResourceKind<KindMap[K]>;
    },
    groupVersions: () => groups,
  };
}

function versionsOf(kind: ResourceKind): FoundKind[] {
  return [{ kind }, ...kind.served.map((served) => ({ kind, served }))];
}

function collectGroups(kinds: readonly ResourceKind[]): readonly GroupVersionKinds[] {
  const groups = new Map<string, FoundKind[]>();
  for (const found of kinds.flatMap(versionsOf)) {
    const { group, version } = found.served ?? found.kind;
    const key = `${group}/${version}`;
    const list = groups.get(key);
    if (list === undefined) groups.set(key, [found]);
    else list.push(found);
  }
  return [...groups]
    .map(([key, list]) => {
      const [group = '', version = ''] = key.split('/');
      return { group, version, kinds: list };
    })
    .sort((a, b) =>
      a.group === b.group ? compareVersions(a.version, b.version) : compareGroups(a.group, b.group),
    );
}

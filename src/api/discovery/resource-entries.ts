/**
 * The resources of a group version for discovery: each resource with its names and verbs, followed
 * by its subresources. Both discovery formats (legacy and aggregated) are built from these.
 */

import { createHash } from 'node:crypto';
import { scaleFormOf } from '../../resources/apps/scale-forms.ts';
import { CHAOS_MESH_GROUP, UNSUPPORTED_KINDS } from '../../resources/foreign/chaos-mesh.ts';
import type { ResourceKind, ServedVersion } from '../../resources/types.ts';
import { REVIEW_RESOURCES } from '../auth/reviews.ts';
import { compareGroups, type KindCatalog, REPLACED_GROUP, type Serving } from './catalog.ts';

export type SubresourceEntry = {
  readonly name: string;
  /** Group and version of its kind; both empty if they are those of the resource. */
  readonly group: string;
  readonly version: string;
  readonly kind: string;
  readonly verbs: readonly string[];
};

export type ResourceEntry = {
  readonly name: string;
  readonly singular: string;
  readonly namespaced: boolean;
  readonly kind: string;
  readonly verbs: readonly string[];
  readonly shortNames: readonly string[];
  readonly categories: readonly string[];
  readonly subresources: readonly SubresourceEntry[];
  /** Identifies the storage version; absent for kinds that are not stored. */
  readonly storageVersionHash?: string;
};

const ALL_VERBS = [
  'create',
  'delete',
  'deletecollection',
  'get',
  'list',
  'patch',
  'update',
  'watch',
];
const READ_VERBS = ['get', 'list', 'watch'];
const STATUS_VERBS = ['get', 'patch', 'update'];

/** The resources of a group version, sorted by name; empty if there is none. */
export function resourceEntries(
  catalog: KindCatalog,
  group: string,
  version: string,
): readonly ResourceEntry[] {
  const entries = catalog.servings(group, version).map((serving) => entryOf(serving));
  for (const resource of REVIEW_RESOURCES) {
    if (resource.group !== group || !resource.versions.includes(version)) continue;
    entries.push({
      name: resource.plural,
      singular: resource.singular,
      namespaced: resource.namespaced,
      kind: resource.kind,
      verbs: ['create'],
      shortNames: [],
      categories: [],
      subresources: [],
    });
  }
  if (group === '' && version === 'v1' && catalog.find('', 'v1', 'pods') !== undefined) {
    entries.push({
      name: 'bindings',
      singular: 'binding',
      namespaced: true,
      kind: 'Binding',
      verbs: ['create'],
      shortNames: [],
      categories: [],
      subresources: [],
    });
  }
  if (group === CHAOS_MESH_GROUP && entries.length > 0) entries.push(...unsupportedBeside(entries));
  return entries.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * Entries without verbs for the Chaos Mesh kinds that Skein does not support. kubectl sends no
 * request for a kind that discovery does not list, and so would never show the server's refusal.
 */
function unsupportedBeside(served: readonly ResourceEntry[]): ResourceEntry[] {
  return UNSUPPORTED_KINDS.filter(({ kind }) => !served.some((one) => one.kind === kind)).map(
    ({ kind, plural, namespaced }) => ({
      name: plural,
      singular: kind.toLowerCase(),
      namespaced,
      kind,
      verbs: [],
      shortNames: [],
      categories: [],
      subresources: [],
    }),
  );
}

/** Groups with their versions: of kinds and of reviews. */
export function allGroups(
  catalog: KindCatalog,
): readonly { readonly group: string; readonly versions: readonly string[] }[] {
  const groups = [...catalog.groups()];
  for (const { group, versions } of REVIEW_RESOURCES) {
    if (!groups.some((known) => known.group === group)) groups.push({ group, versions });
  }
  return groups.sort((a, b) => compareGroups(a.group, b.group));
}

/**
 * If only a subresource is served here, the resource itself is a placeholder, which upstream calls
 * a dummy.
 */
function entryOf({ kind, served, only }: Serving): ResourceEntry {
  const entry = kindEntry(kind, served);
  if (only === undefined) return entry;
  return {
    ...entry,
    singular: '',
    kind: `${kind.kind}Dummy`,
    verbs: [],
    subresources: entry.subresources.filter(({ name }) => name === only),
  };
}

function kindEntry(kind: ResourceKind, served: ServedVersion | undefined): ResourceEntry {
  const { group, version } = served ?? kind;
  const subresources: SubresourceEntry[] = kind.subresources.map((subresource) => ({
    name: subresource.name,
    group: subresource.group ?? '',
    version: subresource.version ?? '',
    kind: subresource.kind,
    verbs: subresource.verbs,
  }));
  const has = (name: string) => subresources.some((subresource) => subresource.name === name);
  if (kind.hasStatus && !has('status')) {
    subresources.push({
      name: 'status',
      group: '',
      version: '',
      kind: kind.kind,
      verbs: STATUS_VERBS,
    });
  }
  if (kind.scale !== undefined && !has('scale')) {
    const scale = scaleFormOf(group, version);
    subresources.push({
      name: 'scale',
      group: scale.group,
      version: scale.version,
      kind: scale.kind,
      verbs: STATUS_VERBS,
    });
  }
  return {
    name: kind.plural,
    singular: kind.singular,
    namespaced: kind.namespaced,
    kind: kind.kind,
    verbs: verbsOf(kind),
    // A replaced group must not compete for short names, nor list the same objects twice in the
    // category `all`.
    shortNames: group === REPLACED_GROUP ? [] : kind.shortNames,
    categories: group === REPLACED_GROUP ? [] : kind.categories,
    subresources: subresources.sort((a, b) => (a.name < b.name ? -1 : 1)),
    ...(kind.computed === undefined ? { storageVersionHash: storageVersionHash(kind) } : {}),
  };
}

function verbsOf(kind: ResourceKind): readonly string[] {
  if (kind.computed !== undefined) return ['get', 'list'];
  if (kind.writesRefused !== undefined) return READ_VERBS;
  return kind.deletedSingly === true
    ? ALL_VERBS.filter((verb) => verb !== 'deletecollection')
    : ALL_VERBS;
}

/** The hash that upstream computes: storage version migration compares it. */
function storageVersionHash({ group, version, kind }: ResourceKind): string {
  const digest = createHash('sha256').update(`${group}/${version}/${kind}`).digest();
  return digest.subarray(0, 8).toString('base64');
}

const verbTables = new WeakMap<ResourceKind, ReadonlyMap<string, readonly string[]>>();

/**
 * The verbs of a kind (`subresource` empty) or of a subresource; undefined if the kind does not
 * have it.
 */
export function verbsServed(
  kind: ResourceKind,
  subresource: string,
): readonly string[] | undefined {
  let table = verbTables.get(kind);
  if (table === undefined) {
    const entry = kindEntry(kind, undefined);
    table = new Map([
      ['', entry.verbs],
      ...entry.subresources.map(({ name, verbs }) => [name, verbs] as const),
    ]);
    verbTables.set(kind, table);
  }
  return table.get(subresource);
}

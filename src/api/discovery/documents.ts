/**
 * The discovery documents, encoded once per generation of the catalog: /api, /apis, /apis/<group>,
 * the resource lists of group versions, and the aggregated form, which contains everything in one
 * document.
 */

import { createHash } from 'node:crypto';
import { invariant } from '../../lib/invariant.ts';
import { encodeProtobuf } from '../protobuf/envelope.ts';
import {
  compareGroups,
  compareVersions,
  type GroupVersion,
  type KindCatalog,
  priorityOf,
} from './catalog.ts';
import { isRemovedVersion } from './removed-versions.ts';
import { allGroups, type ResourceEntry, resourceEntries } from './resource-entries.ts';

/** A document and its ETag. */
export type Document = { readonly bytes: Buffer; readonly etag: string };

export type AggregatedVersion = 'v2' | 'v2beta1';

/** A group version of an aggregated API; it hides a local one of that name. */
export type RemoteVersion = GroupVersion & {
  readonly spec: { readonly groupPriorityMinimum: number; readonly versionPriority: number };
  /**
   * Undefined while the aggregated API is unavailable, or its resource list has not been fetched.
   */
  readonly entries: readonly ResourceEntry[] | undefined;
};

type Group = { readonly group: string; readonly versions: readonly string[] };

/** The versionPriority of local versions: that of upstream's custom resources. */
const LOCAL_VERSION_PRIORITY = 100;

/** Serves discovery for a catalog and the aggregated APIs. */
export class DiscoveryDocuments {
  readonly #catalog: KindCatalog;
  readonly #made = new Map<string, Document | undefined>();
  readonly #encoded = new WeakMap<Document, Document>();
  readonly #remote: () => readonly RemoteVersion[];
  /** What the documents were made of, compared by identity. */
  #sources: readonly unknown[] = [];
  readonly #listsRemoved: boolean;

  /** `listsRemoved`: the lists of groups and versions include those of `isRemovedVersion`. */
  constructor(
    catalog: KindCatalog,
    remote: () => readonly RemoteVersion[],
    { listsRemoved }: { readonly listsRemoved: boolean },
  ) {
    this.#catalog = catalog;
    this.#remote = remote;
    this.#listsRemoved = listsRemoved;
  }

  /**
   * /api: APIVersions. `serverAddress` is the address that the client used. It is one of this
   * host's own addresses, so only a few variants of the document are cached.
   */
  coreVersions(serverAddress: string): Document {
    return this.#document(`versions ${serverAddress}`, () => ({
      kind: 'APIVersions',
      versions: ['v1'],
      serverAddressByClientCIDRs: [{ clientCIDR: '0.0.0.0/0', serverAddress }],
    }));
  }

  /** /apis: APIGroupList. */
  groups(): Document {
    return this.#document('groups', () => ({
      kind: 'APIGroupList',
      apiVersion: 'v1',
      groups: this.namedGroups().map(groupBody),
    }));
  }

  /** /apis/<group>: APIGroup, or undefined. */
  group(group: string): Document | undefined {
    const found = this.namedGroups().find((one) => one.group === group);
    if (found === undefined) return undefined;
    return this.#document(`group ${group}`, () => ({
      kind: 'APIGroup',
      apiVersion: 'v1',
      ...groupBody(found),
    }));
  }

  /** /api/v1 and /apis/<group>/<version>: APIResourceList, or undefined. */
  resources(group: string, version: string): Document | undefined {
    const entries = resourceEntries(this.#catalog, group, version);
    if (entries.length === 0) return undefined;
    return this.#document(`resources ${group}/${version}`, () => ({
      kind: 'APIResourceList',
      apiVersion: 'v1',
      groupVersion: group === '' ? version : `${group}/${version}`,
      resources: entries.flatMap((entry) => legacyEntries(entry)),
    }));
  }

  /** /api (`core`) or /apis in the aggregated form. */
  aggregated(core: boolean, version: AggregatedVersion): Document {
    return this.#document(`aggregated ${core} ${version}`, () => ({
      kind: 'APIGroupDiscoveryList',
      apiVersion: `apidiscovery.k8s.io/${version}`,
      metadata: {},
      items: this.#listedGroups()
        .filter(({ group }) => (group === '') === core)
        .map(({ group, versions }) => ({
          metadata: group === '' ? {} : { name: group },
          versions: versions.map((one) => this.#aggregatedVersion(group, one)),
        })),
    }));
  }

  /** One of the documents above in protobuf, encoded at most once. */
  inProtobuf(document: Document): Document {
    let encoded = this.#encoded.get(document);
    if (encoded === undefined) {
      // APIVersions has no apiVersion in JSON, but clients need one in protobuf.
      const value: Record<string, unknown> = {
        apiVersion: 'v1',
        ...JSON.parse(document.bytes.toString()),
      };
      const bytes = encodeProtobuf(value);
      invariant(bytes !== undefined, 'every document of discovery has a message', value);
      encoded = documentOf(bytes);
      this.#encoded.set(document, encoded);
    }
    return encoded;
  }

  /** All groups but the core group, in order. */
  namedGroups(): readonly Group[] {
    return this.#listedGroups().filter(({ group }) => group !== '');
  }

  #listedGroups(): readonly Group[] {
    const local = allGroups(this.#catalog).flatMap(({ group, versions }) => {
      const listed = versions.filter(
        (version) => this.#listsRemoved || !isRemovedVersion(this.#catalog, group, version),
      );
      return listed.length === 0 ? [] : [{ group, versions: listed }];
    });
    return mergeGroups(local, this.#remote());
  }

  #aggregatedVersion(group: string, version: string): object {
    const remote = this.#remote().find((one) => one.group === group && one.version === version);
    const entries = remote ? remote.entries : resourceEntries(this.#catalog, group, version);
    if (entries === undefined) return { version, freshness: 'Stale' };
    return { version, resources: entries.map(aggregatedEntry), freshness: 'Current' };
  }

  #document(id: string, make: () => object): Document {
    const remote = this.#remote().flatMap((one) => [one, one.entries]);
    const sources = [this.#catalog.generation, remote.length, ...remote];
    if (sources.some((source, index) => source !== this.#sources[index])) {
      this.#sources = sources;
      this.#made.clear();
    }
    let document = this.#made.get(id);
    if (document === undefined) {
      document = documentOf(make());
      this.#made.set(id, document);
    }
    return document;
  }
}

/** A value as JSON bytes (or bytes unchanged) with a hash as its ETag. */
export function documentOf(value: object): Document {
  const bytes = Buffer.isBuffer(value) ? value : Buffer.from(JSON.stringify(value));
  const etag = createHash('sha256').update(bytes).digest('hex').slice(0, 64).toUpperCase();
  return { bytes, etag };
}

/** Adds the remote versions, and orders groups and versions by their priorities. */
function mergeGroups(local: readonly Group[], remote: readonly RemoteVersion[]): readonly Group[] {
  if (remote.length === 0) return local;
  const specs = new Map<string, Map<string, RemoteVersion['spec']>>();
  for (const { group, versions } of local) {
    const spec = {
      groupPriorityMinimum: priorityOf(group),
      versionPriority: LOCAL_VERSION_PRIORITY,
    };
    specs.set(group, new Map(versions.map((version) => [version, spec])));
  }
  for (const { group, version, spec } of remote) {
    specs.set(group, new Map(specs.get(group)).set(version, spec));
  }
  const groups = [...specs].map(([group, versions]) => ({
    group,
    priority: Math.max(...[...versions.values()].map((spec) => spec.groupPriorityMinimum)),
    versions: [...versions]
      .sort(
        ([a, ofA], [b, ofB]) => ofB.versionPriority - ofA.versionPriority || compareVersions(a, b),
      )
      .map(([version]) => version),
  }));
  return groups.sort((a, b) => b.priority - a.priority || compareGroups(a.group, b.group));
}

function groupBody({ group, versions }: Group) {
  const all = versions.map((version) => ({ groupVersion: `${group}/${version}`, version }));
  return { name: group, versions: all, preferredVersion: all[0] };
}

function legacyEntries(entry: ResourceEntry): readonly object[] {
  const main = {
    name: entry.name,
    singularName: entry.singular,
    namespaced: entry.namespaced,
    kind: entry.kind,
    verbs: entry.verbs,
    ...(entry.shortNames.length === 0 ? {} : { shortNames: entry.shortNames }),
    ...(entry.categories.length === 0 ? {} : { categories: entry.categories }),
    ...(entry.storageVersionHash === undefined
      ? {}
      : { storageVersionHash: entry.storageVersionHash }),
  };
  const below = entry.subresources.map((subresource) => ({
    name: `${entry.name}/${subresource.name}`,
    singularName: '',
    namespaced: entry.namespaced,
    ...(subresource.group === '' ? {} : { group: subresource.group, version: subresource.version }),
    kind: subresource.kind,
    verbs: subresource.verbs,
  }));
  return [main, ...below];
}

function aggregatedEntry(entry: ResourceEntry): object {
  return {
    resource: entry.name,
    // Empty group and version stand for those of the surrounding list.
    responseKind: { group: '', version: '', kind: entry.kind },
    scope: entry.namespaced ? 'Namespaced' : 'Cluster',
    singularResource: entry.singular,
    verbs: entry.verbs,
    ...(entry.shortNames.length === 0 ? {} : { shortNames: entry.shortNames }),
    ...(entry.categories.length === 0 ? {} : { categories: entry.categories }),
    ...(entry.subresources.length === 0
      ? {}
      : {
          subresources: entry.subresources.map((subresource) => ({
            subresource: subresource.name,
            responseKind: {
              group: subresource.group,
              version: subresource.version,
              kind: subresource.kind,
            },
            verbs: subresource.verbs,
          })),
        }),
  };
}

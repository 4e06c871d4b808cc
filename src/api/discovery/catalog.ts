/**
 * The kinds by URL path. Several group versions may serve one kind; the catalog knows the
 * declaration and conversion for each group version and plural.
 */

import { CHAOS_MESH_GROUP } from '../../resources/foreign/chaos-mesh.ts';
import type { ResourceKind, ServedVersion } from '../../resources/types.ts';

/** A kind as one group version serves it; `served` is absent for the storage version. */
export type Serving = {
  readonly kind: ResourceKind;
  readonly served?: ServedVersion;
  /** The only subresource that this group version serves; absent: it serves the whole resource. */
  readonly only?: 'scale';
};

export type GroupVersion = { readonly group: string; readonly version: string };

/** The source of the kinds. `generation` changes whenever `kinds` does (custom resources). */
export interface KindSource {
  readonly generation: number;
  kinds(): readonly ResourceKind[];
  /**
   * Set while definitions are being parsed in the background. Reading `generation` or `kinds`
   * before it resolves would do the remaining work in one turn of the event loop.
   */
  readonly pending?: Promise<void> | undefined;
  /**
   * Catches up with the cluster: an unknown kind may have been defined through another node a
   * moment ago. Never rejects.
   */
  refresh?(signal?: AbortSignal): Promise<void>;
}

/**
 * Upstream's order, since kubectl takes the first group that has a resource of a name. Other groups
 * follow by name.
 */
const GROUP_ORDER = [
  '',
  'apiregistration.k8s.io',
  'apps',
  'events.k8s.io',
  'authentication.k8s.io',
  'authorization.k8s.io',
  'autoscaling',
  'batch',
  'certificates.k8s.io',
  'networking.k8s.io',
  'policy',
  'rbac.authorization.k8s.io',
  'storage.k8s.io',
  'admissionregistration.k8s.io',
  'apiextensions.k8s.io',
  'scheduling.k8s.io',
  'coordination.k8s.io',
  'node.k8s.io',
  'discovery.k8s.io',
  'resource.k8s.io',
  'storagemigration.k8s.io',
  'flowcontrol.apiserver.k8s.io',
];

/**
 * Other groups now serve all resources of this group. kubectl takes the first group that matches,
 * so this group must be listed last.
 */
export const REPLACED_GROUP = 'extensions';

/** Looks kinds up by path; follows the source. */
export class KindCatalog {
  readonly #source: KindSource;
  #generation = -1;
  /** By group version (`apps/v1`), then by plural. */
  #byVersion = new Map<string, Map<string, Serving>>();
  #versions = new Map<string, string[]>();

  constructor(source: KindSource) {
    this.#source = source;
  }

  /** Changes whenever the catalog does. */
  get generation(): number {
    return this.#source.generation;
  }

  /** If defined, await it before a lookup, which would otherwise hold the event loop. */
  get pending(): Promise<void> | undefined {
    return this.#source.pending;
  }

  /** Resolves when the catalog reflects the cluster's newest state, or cannot. */
  async refresh(signal?: AbortSignal): Promise<void> {
    await this.#source.refresh?.(signal);
  }

  /** The kind at `/apis/<group>/<version>/<plural>`, or undefined. */
  find(group: string, version: string, plural: string): Serving | undefined {
    this.#follow();
    return this.#byVersion.get(`${group}/${version}`)?.get(plural);
  }

  /** The kind that objects of this `apiVersion` and `kind` have, or undefined. */
  findByKind(apiVersion: string, kind: string): ResourceKind | undefined {
    this.#follow();
    const servings = this.#byVersion.get(apiVersion.includes('/') ? apiVersion : `/${apiVersion}`);
    return servings?.values().find((serving) => serving.kind.kind === kind)?.kind;
  }

  /** All kinds of a group version, by plural; empty if it has none. */
  servings(group: string, version: string): readonly Serving[] {
    this.#follow();
    const found = [...(this.#byVersion.get(`${group}/${version}`) ?? [])];
    return found.sort(([a], [b]) => (a < b ? -1 : 1)).map(([, serving]) => serving);
  }

  /** The groups with kinds, and their versions, preferred first. */
  groups(): readonly { readonly group: string; readonly versions: readonly string[] }[] {
    this.#follow();
    return [...this.#versions]
      .map(([group, versions]) => ({ group, versions }))
      .sort((a, b) => compareGroups(a.group, b.group));
  }

  #follow(): void {
    if (this.#generation === this.#source.generation) return;
    this.#generation = this.#source.generation;
    this.#byVersion = new Map();
    this.#versions = new Map();
    for (const kind of this.#source.kinds()) {
      this.#add(kind.group, kind.version, { kind });
      for (const served of kind.served) this.#add(served.group, served.version, { kind, served });
      for (const served of kind.scaleVersions ?? []) {
        this.#add(served.group, served.version, { kind, served, only: 'scale' });
      }
    }
    for (const versions of this.#versions.values()) versions.sort(compareVersions);
  }

  #add(group: string, version: string, serving: Serving): void {
    const name = `${group}/${version}`;
    let servings = this.#byVersion.get(name);
    if (servings === undefined) {
      servings = new Map();
      this.#byVersion.set(name, servings);
      const versions = this.#versions.get(group) ?? [];
      this.#versions.set(group, [...versions, version]);
    }
    servings.set(serving.kind.plural, serving);
  }
}

/** A source that never changes. */
export function fixedKinds(kinds: readonly ResourceKind[]): KindSource {
  return { generation: 0, kinds: () => kinds };
}

/** True for the groups of Kubernetes' own API server. */
export function isBuiltInGroup(group: string): boolean {
  return group === REPLACED_GROUP || GROUP_ORDER.includes(group);
}

/** Orders groups as they are listed. */
export function compareGroups(a: string, b: string): number {
  return rank(a) - rank(b) || (a < b ? -1 : 1);
}

/** The groupPriorityMinimum of a local group, about upstream's: custom resources have 1000. */
export function priorityOf(group: string): number {
  if (group === REPLACED_GROUP) return 0;
  if (group === CHAOS_MESH_GROUP) return 900;
  return GROUP_ORDER.includes(group) ? 18_000 - 100 * rank(group) : 1000;
}

function rank(group: string): number {
  if (group === REPLACED_GROUP) return GROUP_ORDER.length + 2;
  // Every cluster has Chaos Mesh's group. It comes after other custom groups, so that kubectl still
  // resolves `schedules` to Velero and `workflows` to Argo.
  if (group === CHAOS_MESH_GROUP) return GROUP_ORDER.length + 1;
  const index = GROUP_ORDER.indexOf(group);
  return index < 0 ? GROUP_ORDER.length : index;
}

/**
 * Orders versions as Kubernetes does: v2, v1, v2beta1, v1beta2, v1alpha1, then the rest by name.
 */
export function compareVersions(a: string, b: string): number {
  const left = parseVersion(a);
  const right = parseVersion(b);
  if (left === undefined || right === undefined) {
    if (left !== undefined) return -1;
    if (right !== undefined) return 1;
    return a < b ? -1 : a > b ? 1 : 0;
  }
  return right.stability - left.stability || right.major - left.major || right.minor - left.minor;
}

function parseVersion(version: string) {
  const match = /^v(\d+)(?:(alpha|beta)(\d+))?$/.exec(version);
  if (match === null) return undefined;
  const stability = match[2] === undefined ? 2 : match[2] === 'beta' ? 1 : 0;
  return { stability, major: Number(match[1]), minor: Number(match[3] ?? 0) };
}

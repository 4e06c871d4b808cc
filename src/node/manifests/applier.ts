/** Writes the objects of one file by server-side apply, and deletes those that have left it. */

import type { KindCatalog } from '../../api/discovery/catalog.ts';
import type { ApiVerbs, RequestContext, Target } from '../../api/types.ts';
import type { Informer } from '../../client/types.ts';
import { messageOf } from '../../lib/errors.ts';
import type { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { adviceForGroup } from '../../resources/foreign/object-settings.ts';
import type { KubeObject } from '../../resources/types.ts';
import { objectKey, parseKey } from '../../store/keys.ts';
import type { Key, Revision, StoreReader } from '../../store/types.ts';
import type { ManifestObject } from './documents.ts';
import { claims, type Manifest } from './record.ts';

export type ApplierComponents = {
  readonly verbs: ApiVerbs;
  readonly catalog: KindCatalog;
  readonly store: StoreReader;
  readonly manifests: Informer<Manifest>;
  readonly timeBudget: TimeBudget;
  /** Called before an object is first applied. */
  readonly watch: (key: Key) => void;
};

/** The folder has an administrator's rights: its files may grant any role. */
export const MANIFESTS_USER = {
  name: 'system:skein:manifests',
  groups: ['system:masters', 'system:authenticated'],
};

const OWNER = 'skein.io/manifest';
/** Deleting these destroys data, or objects that are in no file. */
const NEVER_PRUNED = [
  'Namespace',
  'Node',
  'CustomResourceDefinition',
  'PersistentVolume',
  'PersistentVolumeClaim',
];
/** Files from `kubectl get -o yaml` have them; they would act as preconditions. */
const SERVER_FIELDS = [
  'uid',
  'resourceVersion',
  'generation',
  'creationTimestamp',
  'managedFields',
];

/** One content of one file. Calls must not overlap. */
export class Applier {
  readonly #components: ApplierComponents;
  readonly #name: string;
  readonly #objects: readonly ManifestObject[];
  /** The revision of each object after its last successful apply. */
  readonly #applied = new Map<Key, Revision | undefined>();
  /** What the API said at that apply; kubectl would have printed it. */
  readonly #warnings = new Map<Key, readonly string[]>();

  /** `name` is that of the file's Manifest. */
  constructor(components: ApplierComponents, name: string, objects: readonly ManifestObject[]) {
    this.#components = components;
    this.#name = name;
    this.#objects = objects;
  }

  has(key: Key): boolean {
    return this.#applied.has(key);
  }

  /** The API's warnings, each with the kind and name of its object. */
  get warnings(): string[] {
    return [...this.#warnings.values()].flat();
  }

  /** Applies the objects that have changed since the last call; one error stops no other object. */
  async apply(signal: AbortSignal): Promise<{ keys: ReadonlySet<Key>; errors: string[] }> {
    const { timeBudget, catalog } = this.#components;
    const keys = new Set<Key>();
    const errors: string[] = [];
    for (const object of this.#objects) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      await catalog.pending;
      signal.throwIfAborted();
      try {
        const target = targetOf(catalog, object);
        const { group, plural } = target.kind;
        const key = objectKey({ group, plural, namespace: target.namespace, name: object.name });
        if (keys.has(key)) throw new Error('it is in this file twice');
        keys.add(key);
        await this.#applyOne({ key, target, json: object.json }, signal);
      } catch (error) {
        errors.push(`${object.kind} ${object.name}: ${messageOf(error)}`);
      }
    }
    return { keys, errors };
  }

  /** Deletes those of the objects that still belong to this file. Returns the ones that stay. */
  async prune(
    keys: readonly Key[],
    signal: AbortSignal,
  ): Promise<{ kept: Key[]; errors: string[] }> {
    const { catalog, manifests, verbs, timeBudget } = this.#components;
    const kept: Key[] = [];
    const errors: string[] = [];
    for (const key of keys.toReversed()) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      const { annotations, uid = '' } = this.#metadataOf(key) ?? {};
      const target = targetAt(catalog, key);
      if (target === undefined || annotations?.[OWNER] !== this.#name) continue;
      const others = manifests.list().filter(({ metadata }) => metadata.name !== this.#name);
      if (others.some((other) => claims(other, key))) continue;
      const options = { preconditions: { uid }, propagationPolicy: 'Background' } as const;
      try {
        if (NEVER_PRUNED.includes(target.kind.kind)) kept.unshift(key);
        else await verbs.delete(contextOf(signal), target, options);
      } catch (error) {
        kept.unshift(key);
        errors.push(`deleting ${key}: ${messageOf(error)}`);
      }
    }
    return { kept, errors };
  }

  async #applyOne(
    { key, target, json }: { key: Key; target: Target; json: string },
    signal: AbortSignal,
  ): Promise<void> {
    const { store, verbs, manifests, watch } = this.#components;
    const revision = store.get(key)?.revision;
    if (revision !== undefined && revision === this.#applied.get(key)) return;
    this.#applied.set(key, undefined);
    watch(key);
    const name = this.#metadataOf(key)?.annotations?.[OWNER] ?? this.#name;
    const owner = name === this.#name ? undefined : manifests.get({ name });
    if (owner !== undefined && claims(owner, key)) {
      throw new Error(`it is also in ${owner.status.file}; remove it from one of the files`);
    }
    const body = parseJson(json) as Record<string, unknown> & { metadata: Record<string, unknown> };
    // Such roles ship with `rules: []`: restoring that would revoke their permissions every second.
    if (target.kind.kind === 'ClusterRole' && body['aggregationRule']) delete body['rules'];
    const { metadata } = body;
    for (const field of [...SERVER_FIELDS, 'namespace']) delete metadata[field];
    const annotations = metadata['annotations'] ?? {};
    if (typeof annotations !== 'object' || Array.isArray(annotations)) {
      throw new Error('metadata.annotations must be a map');
    }
    metadata['annotations'] = { ...annotations, [OWNER]: this.#name };
    const patch = { type: 'apply', body, force: true } as const;
    const context = contextOf(signal);
    const { item } = await verbs.patch(context, target, patch);
    const named = context.warnings.map((text) => `${target.kind.kind} ${target.name}: ${text}`);
    if (named.length > 0) this.#warnings.set(key, named);
    else this.#warnings.delete(key);
    this.#applied.set(key, item?.revision);
  }

  #metadataOf(key: Key): KubeObject['metadata'] | undefined {
    return (this.#components.store.get(key)?.object as KubeObject | undefined)?.metadata;
  }
}

function contextOf(signal: AbortSignal): RequestContext {
  const fieldManager = 'skein-manifests';
  return { user: MANIFESTS_USER, signal, warnings: [], fieldManager, fieldValidation: 'Strict' };
}

function targetOf(catalog: KindCatalog, object: ManifestObject): Target {
  const { apiVersion, namespace, name } = object;
  const [version = '', group = ''] = apiVersion.split('/').toReversed();
  const serving = catalog
    .servings(group, version)
    .find(({ kind, only }) => kind.kind === object.kind && !only && !kind.computed);
  if (serving) return { ...serving, name, ...(serving.kind.namespaced && { namespace }) };
  const isDefined = catalog.groups().some((one) => one.group === group);
  const advice = isDefined ? undefined : adviceForGroup(group);
  if (advice !== undefined) throw new Error(advice);
  throw new Error(
    `${apiVersion} has no such kind; correct apiVersion or kind, or add its CustomResourceDefinition`,
  );
}

function targetAt(catalog: KindCatalog, key: Key): Target | undefined {
  const { group = '', plural = '', namespace, name = '' } = parseKey(key) ?? {};
  const versions = catalog.groups().find((one) => one.group === group)?.versions ?? [];
  const [serving] = versions.flatMap((version) => catalog.find(group, version, plural) ?? []);
  return serving && { kind: serving.kind, name, ...(namespace && { namespace }) };
}

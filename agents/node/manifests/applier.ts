/** Writes the objects of one file by server-side apply, and deletes those that have left it. */

import type { Informer } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { TimeBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { parseJson } from '../../../src/lib/exact-json.ts';
import { adviceForGroup } from '../../../src/resources/foreign/object-settings.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { ManifestObject } from './documents.ts';
import type { ApiObject, ObjectApi } from './object-api.ts';
import { claims, type Manifest } from './record.ts';

export type ApplierComponents = {
  readonly objectApi: ObjectApi;
  readonly manifests: Informer<Manifest>;
  readonly timeBudget: TimeBudget;
  /** Called before an object is first applied. */
  readonly watch: (key: string) => void;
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
  readonly #applied = new Map<string, number | undefined>();
  /** What the API said at that apply; kubectl would have printed it. */
  readonly #warnings = new Map<string, readonly string[]>();

  /** `name` is that of the file's Manifest. */
  constructor(components: ApplierComponents, name: string, objects: readonly ManifestObject[]) {
    this.#components = components;
    this.#name = name;
    this.#objects = objects;
  }

  has(key: string): boolean {
    return this.#applied.has(key);
  }

  /** The API's warnings, each with the kind and name of its object. */
  get warnings(): string[] {
    return [...this.#warnings.values()].flat();
  }

  /** Applies the objects that have changed since the last call; one error stops no other object. */
  async apply(signal: AbortSignal): Promise<{ keys: ReadonlySet<string>; errors: string[] }> {
    const { timeBudget, objectApi } = this.#components;
    const keys = new Set<string>();
    const errors: string[] = [];
    for (const object of this.#objects) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      await objectApi.pending;
      signal.throwIfAborted();
      try {
        const target = targetOf(objectApi, object);
        if (keys.has(target.key)) throw new Error('it is in this file twice');
        keys.add(target.key);
        await this.#applyOne(target, object, signal);
      } catch (error) {
        errors.push(`${object.kind} ${object.name}: ${messageOf(error)}`);
      }
    }
    return { keys, errors };
  }

  /** Deletes those of the objects that still belong to this file. Returns the ones that stay. */
  async prune(
    keys: readonly string[],
    signal: AbortSignal,
  ): Promise<{ kept: string[]; errors: string[] }> {
    const { objectApi, manifests, timeBudget } = this.#components;
    const kept: string[] = [];
    const errors: string[] = [];
    for (const key of keys.toReversed()) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      const { annotations, uid = '' } = this.#metadataOf(key) ?? {};
      const target = objectApi.findByKey(key);
      if (target === undefined || annotations?.[OWNER] !== this.#name) continue;
      const others = manifests.list().filter(({ metadata }) => metadata.name !== this.#name);
      if (others.some((other) => claims(other, key))) continue;
      try {
        if (NEVER_PRUNED.includes(target.kind)) kept.unshift(key);
        else await target.delete(uid, signal);
      } catch (error) {
        kept.unshift(key);
        errors.push(`deleting ${key}: ${messageOf(error)}`);
      }
    }
    return { kept, errors };
  }

  async #applyOne(target: ApiObject, object: ManifestObject, signal: AbortSignal): Promise<void> {
    const { objectApi, manifests, watch } = this.#components;
    const { key } = target;
    const revision = objectApi.stored(key)?.revision;
    if (revision !== undefined && revision === this.#applied.get(key)) return;
    this.#applied.set(key, undefined);
    watch(key);
    const name = this.#metadataOf(key)?.annotations?.[OWNER] ?? this.#name;
    const owner = name === this.#name ? undefined : manifests.get({ name });
    if (owner !== undefined && claims(owner, key)) {
      throw new Error(`it is also in ${owner.status.file}; remove it from one of the files`);
    }
    const body = parseJson(object.json) as Record<string, unknown> & {
      metadata: Record<string, unknown>;
    };
    // Such roles ship with `rules: []`: restoring that would revoke their permissions every second.
    if (target.kind === 'ClusterRole' && body['aggregationRule']) delete body['rules'];
    const { metadata } = body;
    for (const field of [...SERVER_FIELDS, 'namespace']) delete metadata[field];
    const annotations = metadata['annotations'] ?? {};
    if (typeof annotations !== 'object' || Array.isArray(annotations)) {
      throw new Error('metadata.annotations must be a map');
    }
    metadata['annotations'] = { ...annotations, [OWNER]: this.#name };
    const applied = await target.apply(body, signal);
    const named = applied.warnings.map((text) => `${target.kind} ${object.name}: ${text}`);
    if (named.length > 0) this.#warnings.set(key, named);
    else this.#warnings.delete(key);
    this.#applied.set(key, applied.revision);
  }

  #metadataOf(key: string): KubeObject['metadata'] | undefined {
    return (this.#components.objectApi.stored(key)?.object as KubeObject | undefined)?.metadata;
  }
}

function targetOf(api: ObjectApi, object: ManifestObject): ApiObject {
  const target = api.find(object);
  if (target !== undefined) return target;
  const { apiVersion } = object;
  const group = apiVersion.split('/').at(-2) ?? '';
  const advice = api.hasGroup(group) ? undefined : adviceForGroup(group);
  if (advice !== undefined) throw new Error(advice);
  throw new Error(
    `${apiVersion} has no such kind; correct apiVersion or kind, or add its CustomResourceDefinition`,
  );
}

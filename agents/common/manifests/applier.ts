/** Writes the objects of a file, a Bundle or a chart by server-side apply. */

import { isTransient } from '../../../src/client/errors.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { TimeBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { parseJson } from '../../../src/lib/exact-json.ts';
import { whyUnsupported } from '../../../src/resources/foreign/chaos-mesh.ts';
import { adviceForGroup } from '../../../src/resources/foreign/object-settings.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { ContestedFields } from './contested-fields.ts';
import type { ManifestObject } from './documents.ts';
import { objectAt } from './kept.ts';
import type { ApiObject, ObjectApi, ObjectName, Unready } from './object-api.ts';
import { type Exemptions, Sequence } from './sequence.ts';

export type ApplierComponents = {
  readonly objectApi: ObjectApi;
  readonly timeBudget: TimeBudget;
  /** Called before an object is first applied. */
  readonly watch: (key: string) => void;
};

/** The file, Bundle or chart that objects belong to. */
export type Owner = {
  readonly noun: string;
  /** The annotation that marks the owner's objects. Its value is `name`. */
  readonly annotation: string;
  readonly name: string;
  /**
   * Returns why this owner must not write the object, or undefined if it may. `holder` is the value
   * of `annotation` on the stored object.
   */
  conflict(key: string, holder: string | undefined): string | undefined;
  isClaimedByOther(key: string): boolean;
  /** The part of a body to apply now; undefined leaves the object alone. Default: all of it. */
  select?(key: string, body: KubeObject): object | undefined;
};

export type ApplyOptions = Exemptions & {
  /** The keys of objects to leave alone. Default: none. */
  readonly spared?: ReadonlySet<string>;
};

export type ApplyResult = {
  readonly keys: ReadonlySet<string>;
  /** Each begins with the kind and name of its object. */
  readonly errors: readonly string[];
  /** The errors that are not transient, that is, not due to a busy or unreachable server. */
  readonly refusals: readonly Refusal[];
  /** Kind and name of the objects that were missing, or differed from their manifests. */
  readonly changed: readonly string[];
  /**
   * Set if the only problem is that later stages wait for a hook or wave that is not ready. Its
   * message is then also the only entry of `errors`.
   */
  readonly awaited?: Unready;
};

/** `write` resolves with true if it has changed the object. */
type Write = (target: ApiObject, object: ManifestObject) => Promise<boolean>;

type Tally = { keys: Set<string>; errors: string[]; refusals: Refusal[]; changed: string[] };

export type Refusal = { readonly object: ManifestObject; readonly error: unknown };

/**
 * Metadata that the server sets. Files from `kubectl get -o yaml` contain these fields. They are
 * removed before an apply, where they would act as preconditions.
 */
const SERVER_FIELDS = [
  'uid',
  'resourceVersion',
  'generation',
  'creationTimestamp',
  'managedFields',
];

/** Applies one version of one owner's objects. Calls must not overlap. */
export class Applier {
  readonly #components: ApplierComponents;
  readonly #owner: Owner;
  readonly #objects: readonly ManifestObject[];
  readonly #contested: ContestedFields;
  readonly #sequence: Sequence;
  /** The revision of each object after its last successful apply. */
  readonly #applied = new Map<string, number | undefined>();
  /** The API's warnings from each object's last apply, which kubectl would have printed. */
  readonly #warnings = new Map<string, readonly string[]>();

  constructor(components: ApplierComponents, owner: Owner, objects: readonly ManifestObject[]) {
    this.#components = components;
    this.#owner = owner;
    this.#objects = objects.filter(({ otherHook }) => !otherHook);
    this.#contested = new ContestedFields(this.#objects);
    this.#sequence = new Sequence(components, this.#objects);
    const skipped = objects
      .filter(({ otherHook }) => otherHook)
      .map(
        ({ kind, name, otherHook }) => `${kind} ${name}: not applied, since it has ${otherHook}`,
      );
    const kept = this.#objects
      .filter(({ hook }) => hook?.deletePolicy)
      .map(
        ({ kind, name, hook }) =>
          `${kind} ${name}: it stays when the hook has ended, despite ${hook?.deletePolicy}`,
      );
    this.#warnings.set('hooks', [...skipped, ...kept]);
  }

  /** Returns the objects by key. Objects of kinds that the API does not serve are left out. */
  async byKey(objects = this.#objects): Promise<Map<string, ManifestObject>> {
    const { timeBudget, objectApi } = this.#components;
    const found = new Map<string, ManifestObject>();
    for (const object of objects) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      await objectApi.pending;
      const key = objectApi.find(object)?.key;
      if (key !== undefined) found.set(key, object);
    }
    return found;
  }

  /**
   * Returns the first object that is missing from `found`, a result of `byKey`, because the API
   * does not serve its kind.
   */
  unknownBeside(found: ReadonlyMap<string, ManifestObject>): ManifestObject | undefined {
    const known = new Set(found.values());
    return this.#objects.find((one) => !known.has(one) && !this.#components.objectApi.find(one));
  }

  has(key: string): boolean {
    return this.#applied.has(key);
  }

  /** The API's warnings, each with the kind and name of its object. */
  get warnings(): string[] {
    return [...this.#warnings.values()].flat();
  }

  /**
   * Applies the objects that have changed since the last call, up to the first stage that is not ready.
   * One error stops no other object of its stage. The keys include those of later stages.
   */
  async apply(signal: AbortSignal, options: ApplyOptions = {}): Promise<ApplyResult> {
    const { spared } = options;
    const { stages } = this.#sequence;
    const reached = await this.#sequence.reached();
    const tally: Tally = { keys: new Set(), errors: [], refusals: [], changed: [] };
    const ending: string[] = [];
    const write: Write = async (target, object) => {
      if (spared?.has(target.key)) return false;
      if (await this.#makeRoom(target, object, signal))
        return this.#applyOne(target, object, signal);
      ending.push(`${object.kind} ${object.name}: its last run has not ended yet`);
      return false;
    };
    let awaited: Unready | undefined;
    for (const [at, stage] of stages.entries()) {
      if (at > reached && tally.errors.length + ending.length === 0)
        awaited ??= await this.#sequence.obstacleIn(at - 1, options);
      if (at <= reached || (!awaited && tally.errors.length + ending.length === 0))
        await this.#forEach(stage, write, { tally, signal });
      else for (const key of (await this.byKey(stage)).keys()) tally.keys.add(key);
    }
    if (ending[0] !== undefined) awaited = { message: ending[0] };
    return awaited && tally.errors.length === 0
      ? { ...tally, errors: [awaited.message], awaited }
      : tally;
  }

  /** True if a dry run shows that the object needs no change. Rejects if the dry run fails. */
  async matches(object: ManifestObject, signal: AbortSignal): Promise<boolean> {
    const target = targetOf(this.#components.objectApi, object);
    const body = this.#selectedOf(target, object);
    return body !== undefined && !(await target.dryRun(body, signal)).isChanged;
  }

  /** Finds the errors of an apply of each object, and writes nothing. */
  async dryRun(signal: AbortSignal): Promise<ApplyResult> {
    const tally: Tally = { keys: new Set(), errors: [], refusals: [], changed: [] };
    const write: Write = async (target, object) => {
      const body = this.#bodyOf(target, object);
      // Skip a hook whose previous run still exists. A dry run would be validated as an update of
      // that run, whereas the real apply deletes the run first.
      if (!(await this.#sequence.isOldRun({ object, target, body }, signal)))
        await target.dryRun(body, signal);
      return false;
    };
    await this.#forEach(this.#objects, write, { tally, signal });
    return tally;
  }

  async #forEach(
    objects: readonly ManifestObject[],
    write: Write,
    { tally, signal }: { readonly tally: Tally; readonly signal: AbortSignal },
  ): Promise<void> {
    const { timeBudget, objectApi } = this.#components;
    const { keys, errors, refusals, changed } = tally;
    for (const object of objects) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      await objectApi.pending;
      signal.throwIfAborted();
      try {
        const target = targetOf(objectApi, object);
        if (keys.has(target.key)) throw new Error(`it is in this ${this.#owner.noun} twice`);
        keys.add(target.key);
        if (await write(target, object)) changed.push(`${object.kind} ${object.name}`);
      } catch (error) {
        errors.push(`${object.kind} ${object.name}: ${messageOf(error)}`);
        if (!isTransient(error)) refusals.push({ object, error });
      }
    }
  }

  /**
   * If the object is a hook, deletes the Job or Pod that ran it for another version of the
   * manifests. Resolves with false until that run has ended.
   */
  async #makeRoom(
    target: ApiObject,
    object: ManifestObject,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (!object.hook) return true;
    const body = this.#bodyOf(target, object);
    const { annotation, name } = this.#owner;
    const isOwn =
      objectAt(this.#components, target.key)?.metadata.annotations?.[annotation] === name;
    if (isOwn && (await this.#sequence.isOldRun({ object, target, body }, signal)))
      await this.#sequence.deleteRun(target, signal);
    return !(await this.#sequence.isEnding(object, target.key));
  }

  async #applyOne(
    target: ApiObject,
    object: ManifestObject,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { objectApi, watch } = this.#components;
    const { key } = target;
    const revision = objectApi.stored(key)?.revision;
    if (revision !== undefined && revision === this.#applied.get(key)) return false;
    this.#applied.set(key, undefined);
    watch(key);
    const body = this.#selectedOf(target, object);
    if (body === undefined) return false;
    const applied = await target.apply(body, signal);
    const named = applied.warnings.map((text) => `${target.kind} ${object.name}: ${text}`);
    if (named.length > 0) this.#warnings.set(key, named);
    else this.#warnings.delete(key);
    this.#applied.set(key, applied.revision);
    return applied.isChanged;
  }

  #selectedOf(target: ApiObject, object: ManifestObject): object | undefined {
    const whole = this.#bodyOf(target, object);
    return this.#owner.select ? this.#owner.select(target.key, whole as KubeObject) : whole;
  }

  /** Builds the body to apply. Throws if the object belongs to another owner. */
  #bodyOf(target: ApiObject, object: ManifestObject): object {
    const { annotation, name } = this.#owner;
    const live = this.#components.objectApi.stored(target.key)?.object as KubeObject | undefined;
    const holder = live?.metadata.annotations?.[annotation];
    const conflict = this.#owner.conflict(target.key, holder);
    if (conflict !== undefined) throw new Error(conflict);
    const body = parseJson(object.json) as Record<string, unknown> & {
      metadata: Record<string, unknown>;
    };
    for (const text of this.#contested.drop(object, body, live))
      this.#warnings.set(`${target.key} ${text}`, [`${target.kind} ${object.name}: ${text}`]);
    const { metadata } = body;
    for (const field of [...SERVER_FIELDS, 'namespace']) delete metadata[field];
    const annotations = metadata['annotations'] ?? {};
    if (typeof annotations !== 'object' || Array.isArray(annotations)) {
      throw new Error('metadata.annotations must be a map');
    }
    metadata['annotations'] = { ...annotations, ...this.#sequence.annotations, [annotation]: name };
    return body;
  }
}

/** Throws with advice if the API does not serve the kind. */
export function targetOf(api: ObjectApi, object: ObjectName): ApiObject {
  const target = api.find(object);
  if (target !== undefined) return target;
  const { apiVersion, kind } = object;
  const group = apiVersion.split('/').at(-2) ?? '';
  const advice =
    whyUnsupported(group, kind) ?? (api.hasGroup(group) ? undefined : adviceForGroup(group));
  if (advice !== undefined) throw new Error(advice);
  throw new Error(
    `${apiVersion} has no such kind; correct apiVersion or kind, or add its CustomResourceDefinition`,
  );
}

/** Repairs the live objects of one revision of a release, and checks their health. */

import { Applier } from '../../../../agents/common/manifests/applier.ts';
import { asksForNoRepair } from '../../../../agents/common/manifests/directives.ts';
import type { ManifestObject } from '../../../../agents/common/manifests/documents.ts';
import {
  annotatedPaths,
  type IgnoreRule,
  ignoredPaths,
  WHOLE_OBJECT,
  withoutIgnoredDrift,
} from '../../../../agents/common/manifests/ignored-fields.ts';
import { holdersOfData, isDataKind, objectAt } from '../../../../agents/common/manifests/kept.ts';
import type { ObjectName } from '../../../../agents/common/manifests/object-api.ts';
import type { ApplierComponents } from '../../../../agents/common/manifests/object-writer.ts';
import { ApiError, isConflict, isForbidden, isTransient } from '../../../client/errors.ts';
import { findTrouble, type Trouble, whyUnready } from '../../../extension/releases/health.ts';
import { messageOf } from '../../../lib/errors.ts';
import { RELEASE_NAME, RELEASE_NAMESPACE } from '../../../resources/foreign/helm-releases.ts';
import type { Job, Pod, StatefulSet } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { UPGRADE_RULES } from '../../maintenance/index.ts';
import type { Fights } from './fights.ts';
import { documentsOf, nameOf } from './record-documents.ts';
import { dropCededFields, isEditedByHand, isStoppedWithClaims } from './repair-body.ts';

export type Repair = {
  /** Kind and name of each repaired object. */
  readonly changed: readonly string[];
  /** Why a deleted or edited object could not be repaired. The text may quote the manifest. */
  readonly failure?: string | undefined;
  /** Kind and name of the objects whose manifests cannot be applied. */
  readonly unfit: readonly string[];
  /** The objects of `RepairLimits.unrepaired` that still differ: kind and name by key. */
  readonly unrepaired: ReadonlyMap<string, string>;
  readonly needsRetry: boolean;
};

type RepairLimits = {
  /** True to write only in the namespace of the release. */
  readonly isConfined: boolean;
  /** The keys of objects that are left alone until they match their manifests. */
  readonly unrepaired: readonly string[];
  readonly fights: Fights;
  /** The keys of objects that another source has, and that are left to that source. */
  readonly ceded: readonly string[];
};

type Revision = {
  readonly name: string;
  readonly namespace: string;
  readonly revision: number;
  readonly ignoreRules: readonly IgnoreRule[];
};
type Member = ObjectName & {
  readonly runsOnce: boolean;
  readonly isOutline: boolean;
  /** True if the object's deletion is no drift, and so no trouble. */
  readonly mayBeMissing: boolean;
  readonly replicas: number | undefined;
};

/** The `objectApi` of the components must have the chart's rights. Calls must not overlap. */
export class DeployedObjects {
  readonly #components: ApplierComponents;
  readonly #release: Revision;
  readonly #members: readonly Member[];
  readonly #applier: Applier;
  readonly #watched = new Set<string>();

  /** Rejects if the names in a document cannot be read. */
  static async read(
    components: ApplierComponents,
    release: Revision,
    manifest: string,
  ): Promise<DeployedObjects> {
    const { objectApi, timeBudget } = components;
    const members: Member[] = [];
    const repairable: ManifestObject[] = [];
    for await (const { object, isOutline } of documentsOf(manifest, objectApi)) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      const id = nameOf(object, release.namespace);
      if (id.name === '') continue;
      const replicas = (object as Partial<StatefulSet>).spec?.replicas;
      const mayBeMissing = isLeftAlone(object, id, release.ignoreRules);
      members.push({ ...id, isOutline, mayBeMissing, replicas, runsOnce: runsOnce(object) });
      // Objects that hold data, and those that run once, are never repaired. A recreated claim
      // would hide the loss of its data, and a rerun Job might empty a database.
      if (!isOutline && !mayBeMissing && !isDataKind(id.kind) && !runsOnce(object))
        repairable.push({ ...id, json: JSON.stringify(object) });
    }
    return new DeployedObjects(components, release, { members, repairable });
  }

  private constructor(
    components: ApplierComponents,
    release: Revision,
    { members, repairable }: { members: Member[]; repairable: ManifestObject[] },
  ) {
    this.#components = components;
    this.#release = release;
    this.#members = members;
    const owner = {
      noun: 'chart',
      annotation: RELEASE_NAME,
      name: release.name,
      conflict: () => undefined,
      select: (key: string, body: KubeObject) => this.#select(key, body),
    };
    this.#applier = new Applier(components, owner, repairable);
  }

  get count(): number {
    return this.#members.length;
  }

  /** True if a change of this object may be drift, or change the health. */
  concerns(key: string): boolean {
    return this.#applier.writer.has(key) || this.#watched.has(key);
  }

  /** The keys of all objects that the chart may read. */
  async allKeys(): Promise<string[]> {
    const { objectApi, timeBudget } = this.#components;
    const keys = new Set<string>();
    for (const member of this.#members) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      await objectApi.pending;
      const target = objectApi.find(member);
      if (target && (await target.allows('get'))) keys.add(target.key);
    }
    return [...keys];
  }

  /** The keys of the objects that can be repaired. */
  async keys(): Promise<string[]> {
    return [...(await this.#applier.byKey()).keys()];
  }

  /** Applies the objects that have changed since the last call. */
  async repair(signal: AbortSignal, limits: RepairLimits): Promise<Repair> {
    const { isConfined, fights } = limits;
    const objects = await this.#applier.byKey();
    const { unrepaired, isUnsure } = await this.#stillDiffering(objects, limits.unrepaired, signal);
    const spared = await holdersOfData(this.#components, [...objects.keys()]);
    for (const key of limits.ceded) spared.add(key);
    const paused = new Set(fights.paused.map(({ title }) => title));
    const missing = new Set<string>();
    for (const [key, object] of objects) {
      const isOutside = isConfined && key.split('/')[3] !== this.#release.namespace;
      if (isOutside || unrepaired.has(key) || paused.has(titleOf(object))) spared.add(key);
      if (!this.#components.objectApi.stored(key)) missing.add(titleOf(object));
    }
    const { changed, errors, refusals } = await this.#applier.apply(signal, { spared });
    signal.throwIfAborted();
    for (const title of new Set(changed))
      fights.noteRepair(title, { wasMissing: missing.has(title) });
    // A conflict needs no report or retry: the write that caused it triggers the next repair.
    const lasting = refusals.filter(({ error }) => !isConflict(error));
    let failed: (typeof lasting)[number] | undefined;
    for (const refusal of lasting) {
      const target = this.#components.objectApi.find(refusal.object);
      if (!target || !(await target.allows('get'))) continue;
      const live = objectAt(this.#components, target.key);
      if (live !== undefined && !(isEditedByHand(live) && isRefusedChange(refusal.error))) continue;
      failed = refusal;
      break;
    }
    const outlines = this.#members.filter(({ isOutline }) => isOutline);
    return {
      changed,
      failure: failed && `${titleOf(failed.object)} cannot be repaired: ${messageOf(failed.error)}`,
      unfit: [...outlines, ...lasting.map(({ object }) => object)].map(titleOf),
      unrepaired,
      needsRetry: isUnsure || errors.length > refusals.length,
    };
  }

  /**
   * Checks the health of the objects for which `counts` is true.
   *
   * `wereUnfinished` is the `unfinished` that the last call returned. A deleted Job or run-once pod
   * is a problem only if it is in that list, since it may otherwise have succeeded.
   */
  async observe(
    wereUnfinished: readonly string[],
    counts: (member: ObjectName) => boolean = () => true,
  ): Promise<{ trouble: Trouble | undefined; unfinished: string[]; missing: string[] }> {
    const { objectApi, timeBudget, watch } = this.#components;
    const present: string[] = [];
    const unfinished: string[] = [];
    const missing: string[] = [];
    let unseen: Trouble | undefined;
    for (const member of this.#members) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      await objectApi.pending;
      if (!counts(member)) continue;
      const target = objectApi.find(member);
      if (!target || !(await target.allows('get'))) {
        unseen ??= target ? forbidden(member) : this.#withoutKind(member);
        continue;
      }
      const { key } = target;
      this.#watched.add(key);
      watch(key);
      if (member.mayBeMissing && !objectApi.stored(key)) continue;
      if (member.runsOnce) {
        const run = objectAt(this.#components, key);
        const isGone = run === undefined || run.metadata.deletionTimestamp !== undefined;
        if (isGone ? wereUnfinished.includes(key) : isUnfinished(objectApi.prefixOf(key), run))
          unfinished.push(key);
        else if (isGone) continue;
      }
      if (member.replicas && isStoppedWithClaims(objectAt(this.#components, key)))
        unseen ??= stopped(member);
      if (objectApi.stored(key)) present.push(key);
      else {
        missing.push(key);
        unseen ??= this.#missing(member);
      }
    }
    const trouble = unseen ?? (await findTrouble(this.#components, present, UPGRADE_RULES));
    return { trouble, unfinished, missing };
  }

  async #stillDiffering(
    objects: ReadonlyMap<string, ManifestObject>,
    keys: readonly string[],
    signal: AbortSignal,
  ) {
    const { objectApi, timeBudget } = this.#components;
    const unrepaired = new Map<string, string>();
    let isUnsure = false;
    const failed = (error: unknown): boolean => {
      isUnsure ||= isTransient(error) || isConflict(error);
      return false;
    };
    for (const key of keys) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      const object = objects.get(key);
      if (
        !object ||
        !objectApi.stored(key) ||
        !(await this.#applier.writer.matches(object, signal).catch(failed))
      )
        unrepaired.set(key, object ? titleOf(object) : key);
    }
    return { unrepaired, isUnsure };
  }

  #select(key: string, whole: KubeObject): object | undefined {
    const { name, namespace, ignoreRules } = this.#release;
    const stored = this.#components.objectApi.stored(key);
    const live = stored?.object as KubeObject | undefined;
    const body = asksForNoRepair(whole, live)
      ? undefined
      : withoutIgnoredDrift(whole, live, ignoreRules);
    if (body === undefined) return undefined;
    const { metadata } = body;
    if (stored !== undefined && live !== undefined) {
      const { annotations = {}, deletionTimestamp } = live.metadata;
      const isOwn =
        (annotations[RELEASE_NAME] ?? name) === name &&
        (annotations[RELEASE_NAMESPACE] ?? namespace) === namespace;
      if (!isOwn || deletionTimestamp) return undefined;
      if ([live, body].some(losesClaimsWhenScaled)) return undefined;
      // The user may be replacing a claim. If the StatefulSet were scaled up now, its controller
      // would create an empty claim in place of the deleted one, and start a pod on it.
      if (isStoppedWithClaims(live)) return undefined;
      dropCededFields(body, live);
      // Make the apply conflict if a program takes over another field in the meantime.
      metadata.resourceVersion = String(stored.revision);
    }
    // Helm adds these to the manifest, and refuses to upgrade an object that lacks them.
    metadata.labels = { ...metadata.labels, 'app.kubernetes.io/managed-by': 'Helm' };
    metadata.annotations = { ...metadata.annotations, [RELEASE_NAMESPACE]: namespace };
    return body;
  }

  /**
   * The problem to report for an object whose kind is unknown. There is none if an aggregated API
   * server serves the kind, because the objects of such a server are not in the store.
   */
  #withoutKind(member: Member): Trouble | undefined {
    const service = member.apiVersion.split('/').reverse().join('.');
    const stored = this.#components.objectApi.stored(
      `/apiregistration.k8s.io/apiservices//${service}`,
    );
    if ((stored?.object as { spec?: { service?: object } } | undefined)?.spec?.service)
      return undefined;
    const message = `${titleOf(member)}: ${member.apiVersion} has no such kind`;
    return { reason: 'ObjectMissing', message, remedy: 'add its CustomResourceDefinition' };
  }

  #missing(member: Member): Trouble {
    const { name, namespace, revision } = this.#release;
    const what = member.runsOnce ? 'it was deleted, and has not succeeded' : 'it is missing';
    const undelete =
      member.kind === 'PersistentVolumeClaim'
        ? `run skein volume undelete ${member.namespace}/${member.name}, `
        : '';
    const how = isDataKind(member.kind)
      ? `${undelete}restore it, or create it empty`
      : 'create it again';
    return {
      reason: member.runsOnce ? 'ObjectFailed' : 'ObjectMissing',
      isFinal: member.runsOnce,
      message: `${titleOf(member)}: ${what}`,
      remedy: `${how} with: helm rollback -n ${namespace} ${name} ${revision}`,
    };
  }
}

const titleOf = ({ kind, name }: ObjectName): string => `${kind} ${name}`;

const stopped = (member: Member): Trouble => ({
  reason: 'ScaledToZero',
  message: `${titleOf(member)}: it was scaled to zero by hand, and stays so since it has claims`,
  remedy: `once the claims have their data, run: kubectl scale -n ${member.namespace} statefulset/${member.name} --replicas=${member.replicas}`,
});

const forbidden = (member: Member): Trouble => ({
  reason: 'Forbidden',
  message: `${titleOf(member)}: the chart may not read it`,
  remedy: 'grant the HelmChart the rights with which it was installed',
});

/**
 * True if the API has refused the change itself. Other errors come from a manifest that only
 * client-side apply accepts, such as one with an unknown field.
 */
const isRefusedChange = (error: unknown): boolean =>
  isForbidden(error) || (error instanceof ApiError && error.reason === 'Invalid');

const losesClaimsWhenScaled = (object: KubeObject): boolean =>
  (object as Partial<StatefulSet>).spec?.persistentVolumeClaimRetentionPolicy?.whenScaled ===
  'Delete';

/** True if the object's marks or the HelmChart's rules exempt all of it from repairs. */
function isLeftAlone(
  object: Partial<KubeObject>,
  id: ObjectName,
  rules: readonly IgnoreRule[],
): boolean {
  if (ignoredPaths(rules, id).includes(WHOLE_OBJECT)) return true;
  try {
    return (
      asksForNoRepair(object as KubeObject, undefined) ||
      annotatedPaths(object).includes(WHOLE_OBJECT)
    );
  } catch {
    // The repair of the object reports the malformed annotation.
    return false;
  }
}

function runsOnce(object: Partial<KubeObject>): boolean {
  const policy = (object as Partial<Pod>).spec?.restartPolicy ?? 'Always';
  return object.kind === 'Job' || (object.kind === 'Pod' && policy !== 'Always');
}

/**
 * True if the Job or pod has failed or has yet to succeed. A Job with `ttlSecondsAfterFinished`
 * counts only once it has failed, because it may succeed and be deleted between two checks.
 */
function isUnfinished(prefix: string, run: KubeObject): boolean {
  const unready = whyUnready(prefix, run);
  const expires = (run as Partial<Job>).spec?.ttlSecondsAfterFinished !== undefined;
  return unready !== undefined && (unready.isFinal === true || !expires);
}

/**
 * Keeps helm from deleting objects that the pruner would keep, such as claims. Helm does the
 * deleting itself, so before each run the guard edits what helm reads: the annotations of objects,
 * and the records of revisions.
 */

import type { ManifestObject } from '../../../../agents/common/manifests/documents.ts';
import {
  HELM_POLICY,
  holdersOfData,
  objectAt,
  type Reader,
} from '../../../../agents/common/manifests/kept.ts';
import type { Owner } from '../../../../agents/common/manifests/ownership.ts';
import { planRemoval, type RemovalPlan } from '../../../../agents/common/manifests/pruner.ts';
import type { History, ReleaseHook, ReleaseRecord, ReleaseRevision } from './history.ts';
import { documentsOf, nameOf } from './record-documents.ts';

export type GuardComponents = Reader & {
  readonly owner: Owner;
  readonly history: History;
  readonly signal: AbortSignal;
};

/**
 * An object of a manifest. `key` is undefined if helm cannot delete the object. The guard then does
 * not look it up, so that a chart learns nothing about objects beyond its rights.
 */
export type Entry = ManifestObject & {
  readonly key: string | undefined;
  readonly text: string;
  readonly isOutline: boolean;
};

/**
 * Guards one release. The `objectApi` of the components must have the chart's rights. Methods
 * reject with the errors of that API.
 */
export class ReleaseGuard {
  readonly #components: GuardComponents;
  readonly #namespace: string;

  constructor(components: GuardComponents, namespace: string) {
    this.#components = components;
    this.#namespace = namespace;
  }

  /** Returns the objects of a revision, and those of its hooks for `event`. */
  async objectsOf(
    record: ReleaseRecord,
    event: string,
  ): Promise<Record<'objects' | 'hooks', Entry[]>> {
    const hooks: Entry[] = [];
    for (const hook of record.hooks ?? [])
      if (hook.events?.some((one) => one.endsWith(event)))
        hooks.push(...(await this.#entriesOf(hook)));
    return { objects: await this.#entriesOf(record), hooks };
  }

  /** Returns the objects that an upgrade starts from. */
  async presentObjects(revisions: readonly ReleaseRevision[]): Promise<Entry[]> {
    const base = baseOf(revisions);
    return base ? this.entriesAt(base.revision) : [];
  }

  /** Returns what a change from `present` to `next` would remove, keep and hand over. */
  plan(present: readonly Entry[], next: readonly Entry[] = []): Promise<RemovalPlan> {
    const after = new Map(next.flatMap((one) => (one.key ? [[one.key, one] as const] : [])));
    const { owner } = this.#components;
    return planRemoval(this.#components, { before: keysOf(present), after, owner });
  }

  /**
   * Gives the objects to keep the annotation `helm.sh/resource-policy: keep`. `helm upgrade` reads
   * that policy from the live object. `helm uninstall` does not, so an explicit uninstall still
   * removes the whole release.
   */
  async beforeUpgrade({ kept }: RemovalPlan): Promise<void> {
    const { objectApi, signal } = this.#components;
    for (const key of kept) await objectApi.findByKey(key)?.annotate(HELM_POLICY, 'keep', signal);
  }

  /**
   * Edits the newest record for a rollback, and drops the target's hooks that would destroy data.
   *
   * Helm deletes the objects that only the newest record lists, so the objects to keep are removed
   * from that record. Helm fails on an existing object that only the target lists, such as a claim
   * that the upgrade has spared, so such objects are added to the newest record.
   *
   * `adopted` has the keys of objects that existed before the upgrade took them over. Returns the
   * keys of the objects that stay although the target lacks them.
   */
  async beforeRollback(
    newest: number,
    target: number,
    adopted: readonly string[],
  ): Promise<string[]> {
    const [current, wanted] = [await this.entriesAt(newest), await this.entriesAt(target)];
    const [had, wants] = [new Set(keysOf(current)), new Set(keysOf(wanted))];
    const { kept, handedOver } = await this.plan(current, wanted);
    const staying = [...kept, ...handedOver, ...adopted.filter((key) => !wants.has(key))];
    const spared = wanted.filter(({ key }) => key && !had.has(key) && this.exists(key));
    if (staying.length + spared.length > 0)
      await this.#rewrite(newest, [...current, ...spared], staying);
    await this.#dropDataHooks(target, 'rollback');
    return staying;
  }

  /**
   * Removes the objects that stay from the newest record, which is the only one that an uninstall
   * reads. With `keepsData`, also the hooks that would destroy data.
   */
  async beforeUninstall(
    newest: number,
    { staying, keepsData }: { readonly staying: readonly string[]; readonly keepsData: boolean },
  ): Promise<void> {
    if (staying.length > 0) await this.#rewrite(newest, await this.entriesAt(newest), staying);
    if (keepsData) await this.#dropDataHooks(newest, 'delete');
  }

  /**
   * Returns the hooks of an event, each with the keys of the data that it would destroy. Helm
   * deletes a hook's existing object before creating it again, whatever its resource policy.
   */
  async hooksOf({ hooks }: ReleaseRecord, event: string): Promise<Map<ReleaseHook, string[]>> {
    const found = new Map<ReleaseHook, string[]>();
    for (const hook of hooks ?? []) {
      if (!hook.events?.some((one) => one.endsWith(event))) continue;
      // An object that helm deletes as soon as the hook succeeds holds only temporary data.
      const isScratch = hook.delete_policies?.includes('hook-succeeded');
      const keys = isScratch ? [] : keysOf(await this.#entriesOf(hook));
      found.set(hook, [...(await holdersOfData(this.#components, keys))]);
    }
    return found;
  }

  /**
   * Returns the keys of the objects that pre-install hooks have created, if the installation failed
   * before it created anything else. No application has used those objects, so the next try may
   * replace them.
   */
  async unusedHookObjects(latest: ReleaseRevision | undefined): Promise<string[]> {
    if (latest?.status !== 'failed') return [];
    const record = await this.#components.history.record(latest.revision);
    const begun = record.hooks?.filter((hook) => hook.last_run?.phase) ?? [];
    const hasGoneOn =
      begun.some(({ events }) => !events?.includes('pre-install')) ||
      keysOf(await this.#entriesOf(record)).some((key) => this.exists(key));
    if (hasGoneOn) return [];
    const manifest = begun.map((hook) => hook.manifest).join('\n---\n');
    return keysOf(await this.#entriesOf({ manifest }));
  }

  /**
   * True if an earlier installation may have left a claim, volume or namespace that is a hook's
   * object, or a claim that such an object owns.
   */
  mayMeetHookData(): boolean {
    const { objectApi } = this.#components;
    const marks = {
      [`/core/persistentvolumeclaims/${this.#namespace}/`]: /"(helm\.sh\/hook|ownerReferences)"/,
      '/core/persistentvolumes/': /"helm\.sh\/hook"/,
      '/core/namespaces/': /"helm\.sh\/hook"/,
    };
    return Object.entries(marks).some(([prefix, mark]) =>
      Iterator.from(objectApi.storedBelow(prefix)).some(({ bytes }) => mark.test(String(bytes))),
    );
  }

  /** True if the object exists and is not being deleted. */
  exists(key: string): boolean {
    const object = objectAt(this.#components, key);
    return object !== undefined && object.metadata.deletionTimestamp === undefined;
  }

  async #dropDataHooks(revision: number, event: string): Promise<void> {
    const { history } = this.#components;
    const record = await history.record(revision);
    const found = await this.hooksOf(record, event);
    const hooks = record.hooks?.filter((hook) => !found.get(hook)?.length) ?? [];
    if (hooks.length < (record.hooks?.length ?? 0)) await history.edit(revision, { hooks });
  }

  #rewrite(revision: number, entries: readonly Entry[], kept: readonly string[]): Promise<void> {
    const listed = entries.filter(({ key = '' }) => !kept.includes(key));
    const manifest = listed.map(({ text }) => `---\n${text.replace(/^---/, '')}\n`).join('');
    return this.#components.history.edit(revision, { manifest });
  }

  async entriesAt(revision: number): Promise<Entry[]> {
    return this.#entriesOf(await this.#components.history.record(revision));
  }

  async #entriesOf({ manifest = '' }: { readonly manifest?: string }): Promise<Entry[]> {
    const { objectApi, timeBudget } = this.#components;
    const entries: Entry[] = [];
    for await (const { object, text, isOutline } of documentsOf(manifest, objectApi)) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      await objectApi.pending;
      const id = nameOf(object, this.#namespace);
      const target = id.name === '' ? undefined : objectApi.find(id);
      const key = target && (await target.allows('delete')) ? target.key : undefined;
      entries.push({ ...id, key, text, isOutline, json: JSON.stringify(object) });
    }
    return entries;
  }
}

/** The revision from which helm upgrades: the deployed one, or the newest if none is deployed. */
export const baseOf = (revisions: readonly ReleaseRevision[]): ReleaseRevision | undefined =>
  revisions.findLast(({ status }) => status === 'deployed') ?? revisions.at(-1);

export const keysOf = (entries: readonly Entry[]): string[] =>
  entries.flatMap(({ key }) => key ?? []);

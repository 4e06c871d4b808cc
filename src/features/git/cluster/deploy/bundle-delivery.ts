/** Writes the folders of a commit as Bundles, after the checks of `skein fleet apply`. */

import type { ManifestObject } from '../../../../../agents/common/manifests/documents.ts';
import { targetOf } from '../../../../../agents/common/manifests/object-writer.ts';
import { isConflict, isTransient } from '../../../../client/errors.ts';
import type { Trouble } from '../../../../extension/releases/health.ts';
import { messageOf, SkeinError } from '../../../../lib/errors.ts';
import {
  BUNDLES,
  type Bundle,
  type BundleSpec,
  canonicalText,
  chooseImages,
  completeSpec,
  confirmationsFor,
  dependenciesOf,
  digestOfText,
  imagesUsedBy,
  linksOf,
  manifestOf,
  planSubmission,
  type Site,
  type SubmissionPlan,
  withConfirmations,
  withImages,
} from '../../../fleet/index.ts';
import type { StoredFolder } from '../folder-store.ts';
import type { Delay, Delivered, Delivery, DeliveryComponents, Rehearsal } from './delivery.ts';
import { whyNotRolledOut } from './rollout-health.ts';

type Write = {
  readonly folder: StoredFolder;
  readonly old: Bundle | undefined;
  readonly spec: BundleSpec;
  readonly plan: SubmissionPlan;
  /** The texts of the losses that need a confirmation. */
  readonly losses: readonly string[];
};

/**
 * The annotation on a Bundle with three digests: of its folder, of the spec that was written, and
 * of the folder's own spec. The Bundle's spec is not written again while the first or the third is
 * unchanged, so that this controller does not revert an undo by the hub or by a person. The first
 * also covers the folder's warnings, which may change with another folder or with an upgrade.
 * Release 0.5.0 knows only the first two.
 */
const FOLDER_ANNOTATION = 'skein.io/git-folder';
const LIST_SITES = { verb: 'list', group: 'skein.io', resource: 'sites' };

const keyOfBundle = (name: string): string => `/skein.io/bundles//${name}`;

export class BundleDelivery implements Delivery {
  /**
   * When a Bundle is renamed, a site lets the new Bundle take over the objects only after the old
   * Bundle is removed. So pruning must not wait for the new Bundle to be ready.
   */
  readonly prunesAtOnce = true;
  readonly verb = 'update';
  readonly #components: DeliveryComponents;
  readonly #folders: readonly StoredFolder[];
  readonly #warnings = new Map<string, readonly string[]>();

  constructor(components: DeliveryComponents, folders: readonly StoredFolder[]) {
    this.#components = components;
    this.#folders = dependenciesFirst(folders, components.owner);
  }

  get warnings(): readonly string[] {
    return this.#folders.flatMap(({ name, warnings }) => [
      ...warnings,
      ...(this.#warnings.get(name) ?? []),
    ]);
  }

  async byKey(): Promise<Map<string, ManifestObject>> {
    const { apiVersion, kind } = BUNDLES;
    return new Map(
      this.#folders.map(({ name }) => [
        keyOfBundle(name),
        manifestOf({ apiVersion, kind, namespace: '', name }),
      ]),
    );
  }

  concerns(key: string): boolean {
    return this.#folders.some(({ name }) => keyOfBundle(name) === key);
  }

  describe(): string {
    const progress = this.#folders.map(
      ({ name }) => `${name} at ${this.#find(name)?.status?.progress} sites`,
    );
    return `rolled out: ${progress.join(', ')}`;
  }

  async rehearse(_removed: readonly string[], signal: AbortSignal): Promise<Rehearsal> {
    const losses: string[] = [];
    const trouble = await this.#forEachWrite(signal, async (write) => {
      await this.#write(write, { dryRun: true }, signal);
      losses.push(...write.losses.map((text) => `Bundle ${write.folder.name}: ${text}`));
    });
    return { trouble, losses };
  }

  async apply(signal: AbortSignal): Promise<Delivered> {
    const keys = new Set((await this.byKey()).keys());
    for (const key of keys) this.#components.watch(key);
    await this.#renewDigests(signal);
    const changed: string[] = [];
    const trouble = await this.#forEachWrite(signal, async (write) => {
      await this.#write(write, { dryRun: false }, signal);
      changed.push(`Bundle ${write.folder.name}`);
    });
    return { keys, changed, trouble, isRefused: trouble !== undefined };
  }

  async health(): Promise<Delay | undefined> {
    const delays: Delay[] = [];
    for (const { name } of this.#folders) {
      const { timeBudget } = this.#components;
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      const bundle = this.#find(name);
      const isEdited = bundle && digestsOf(bundle)[1] !== digestOfSpec(bundle.spec);
      const delay = isEdited ? edited(name) : whyNotRolledOut(name, bundle);
      if (delay) delays.push(delay);
    }
    return delays.find(({ isFinal }) => isFinal) ?? delays[0];
  }

  #isMadeOf(bundle: Bundle | undefined, folder: StoredFolder): boolean {
    const { owner } = this.#components;
    if (bundle?.metadata.annotations?.[owner.annotation] !== owner.name) return false;
    const [ofFolder, , ofOwnSpec] = digestsOf(bundle);
    return ofFolder === folder.digest || ofOwnSpec === digestOfOwnSpec(folder);
  }

  /** Updates only the annotation of the Bundles whose specs need no write. */
  async #renewDigests(signal: AbortSignal): Promise<void> {
    const { timeBudget } = this.#components;
    for (const folder of this.#folders) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      const bundle = this.#find(folder.name);
      const [ofFolder, ofWritten = '', ofOwnSpec] = digestsOf(bundle);
      if (ofFolder === folder.digest && ofOwnSpec !== undefined) continue;
      if (bundle === undefined || !this.#isMadeOf(bundle, folder)) continue;
      const annotations = { ...bundle.metadata.annotations, ...annotationOf(folder, ofWritten) };
      const renewed = { ...bundle, metadata: { ...bundle.metadata, annotations } };
      // The Bundle itself is up to date, so a refusal is no trouble. The next apply tries again.
      await this.#put(renewed, { dryRun: false }, signal).catch((error: unknown) => {
        if (!(error instanceof SkeinError) || isConflict(error)) throw error;
      });
    }
  }

  /** Calls `act` for each Bundle that is missing or outdated, and stops at the first trouble. */
  async #forEachWrite(
    signal: AbortSignal,
    act: (write: Write) => Promise<void>,
  ): Promise<Trouble | undefined> {
    const { owner, timeBudget } = this.#components;
    let sites: readonly Site[] | undefined;
    for (const folder of this.#folders) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      signal.throwIfAborted();
      const old = this.#find(folder.name);
      if (this.#isMadeOf(old, folder)) continue;
      const failed = (reason: string, problem: string, remedy: string): Trouble => ({
        reason,
        message: `Bundle ${folder.name}: ${problem}`,
        remedy,
      });
      const conflict = owner.conflict(keyOfBundle(folder.name));
      if (conflict) return failed('NotApplicable', conflict, 'give it another name in fleet.yaml');
      if (old?.metadata.deletionTimestamp)
        return failed('NotApplicable', 'it is being deleted', 'wait until it is gone');
      sites ??= await this.#sites();
      if (sites === undefined)
        return failed('Forbidden', 'the account may not list Sites', 'grant it that right');
      try {
        await act(await this.#plan(folder, old, sites));
      } catch (error) {
        if (!(error instanceof SkeinError) || isConflict(error)) throw error;
        const remedy = isTransient(error)
          ? 'if this lasts, run skein status'
          : 'push a corrected commit';
        return failed('ApplyFailed', messageOf(error), remedy);
      }
    }
    return undefined;
  }

  async #plan(
    folder: StoredFolder,
    old: Bundle | undefined,
    sites: readonly Site[],
  ): Promise<Write> {
    const { carried, doubts } = await this.#withImages(folder.spec);
    const { paused, attempt } = old?.spec ?? {};
    // If sites are ahead, the hub was restored, and even an unchanged spec differs from what they
    // run. Raising `attempt` makes the hub roll the spec out again.
    const isRetry = Boolean(old?.status?.sites?.ahead);
    const spec = completeSpec({
      paused,
      attempt: isRetry ? (attempt ?? 0) + 1 : attempt,
      ...folder.spec,
      ...carried,
    });
    const plan = await planSubmission(folder.name, spec, { old, sites });
    this.#warnings.set(
      folder.name,
      [...plan.warnings, ...doubts].map((text) => `Bundle ${folder.name}: ${text}`),
    );
    // If the hub has undone a commit, the sites already run the former revision. A commit that
    // returns to that revision takes nothing from any site, and needs no confirmation.
    const isRunning = plan.revision === old?.status?.revision && plan.dropped.length === 0;
    const losses = isRunning ? [] : plan.losses.filter(({ needsConsent }) => needsConsent);
    return { folder, old, spec, plan, losses: losses.map(({ text }) => text.replace(/\.$/, '')) };
  }

  /**
   * Adds the images that are loaded at the hub now. The lines that describe the choice are returned
   * as `doubts` only if a node has not answered, since the choice may then be wrong.
   */
  async #withImages(spec: BundleSpec) {
    const used = await imagesUsedBy(spec);
    const nodes = used.flat().length > 0 ? await this.#components.images.list() : [];
    const choices = used.map((names) => chooseImages({ nodes }, { used: names, given: [] }));
    const carried = withImages(
      spec,
      choices.map(({ images }) => images),
    );
    const isSure = nodes.every((node) => 'images' in node);
    return { carried, doubts: isSure ? [] : new Set(choices.flatMap(({ lines }) => lines)) };
  }

  /**
   * Writes one Bundle. Its losses are marked as confirmed on the Bundle, because a commit is
   * applied only after they were confirmed on the GitRepository.
   */
  async #write(
    { folder, old, spec, plan, losses }: Write,
    options: { readonly dryRun: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const { owner } = this.#components;
    const { name } = folder;
    // The status has often changed since `old` was read. To avoid a needless conflict, build on the
    // newest object as long as its generation is the same.
    const fresh = this.#find(name);
    const base = fresh?.metadata.generation === old?.metadata.generation ? fresh : old;
    const own = { [owner.annotation]: owner.name, ...annotationOf(folder, digestOfSpec(spec)) };
    const metadata = withConfirmations(
      { ...base?.metadata, name, annotations: { ...base?.metadata.annotations, ...own } },
      confirmationsFor(old, { ...plan, spec, hasConsent: losses.length > 0 }),
    );
    await this.#put({ ...base, metadata, spec }, options, signal);
  }

  async #put(
    bundle: Pick<Bundle, 'metadata' | 'spec'>,
    options: { readonly dryRun: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const { apiVersion, kind } = BUNDLES;
    const id = { apiVersion, kind, namespace: '', name: bundle.metadata.name };
    const target = targetOf(this.#components.grant.objectApi, id);
    await target.put({ ...bundle, apiVersion, kind }, options, signal);
  }

  /**
   * Returns undefined if the account may not list Sites, since warnings would reveal their names.
   */
  async #sites(): Promise<Site[] | undefined> {
    const { client, grant, timeBudget } = this.#components;
    if (!(await grant.allows(LIST_SITES))) return undefined;
    const sites: Site[] = [];
    for (const site of client.informer('sites.skein.io').scan()) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      sites.push(site);
    }
    return sites;
  }

  #find(name: string): Bundle | undefined {
    return this.#components.client.informer(BUNDLES.name).get({ name });
  }
}

/** A person may pause, resume and retry a roll-out without changing what is rolled out. */
const digestOfSpec = ({ paused: _paused, attempt: _attempt, ...rest }: BundleSpec): string =>
  digestOfText(canonicalText(rest));

const digestOfOwnSpec = ({ spec }: StoredFolder): string => digestOfText(canonicalText(spec));

const annotationOf = (folder: StoredFolder, ofWritten: string): Record<string, string> => ({
  [FOLDER_ANNOTATION]: `${folder.digest} ${ofWritten} ${digestOfOwnSpec(folder)}`,
});

const digestsOf = (bundle: Bundle | undefined): string[] =>
  bundle?.metadata.annotations?.[FOLDER_ANNOTATION]?.split(' ') ?? [];

const edited = (name: string): Delay => ({
  reason: 'BundleEdited',
  message: `Bundle ${name} was changed at the hub, and stays so until its folder changes`,
  remedy: `push that change, or return to the commit with: kubectl annotate bundle ${name} ${FOLDER_ANNOTATION}-`,
  isFinal: true,
});

/**
 * Sorts the folders so that a Bundle is written after its dependencies. Otherwise a site could
 * mistake the old revision of a dependency for the new one. Cycles are left for the hub to report.
 */
function dependenciesFirst(
  folders: readonly StoredFolder[],
  owner: DeliveryComponents['owner'],
): StoredFolder[] {
  const annotations = { [owner.annotation]: owner.name };
  const links = new Map(
    folders.map(({ name, spec }) => [name, linksOf({ metadata: { name, annotations }, spec })]),
  );
  const unvisited = new Map(folders.map((folder) => [folder.name, folder]));
  const visit = (name: string): StoredFolder[] => {
    const folder = unvisited.get(name);
    unvisited.delete(name);
    if (folder === undefined) return [];
    return [
      ...dependenciesOf(name, links).flatMap(({ bundles }) => bundles.flatMap(visit)),
      folder,
    ];
  };
  return folders.flatMap(({ name }) => visit(name));
}

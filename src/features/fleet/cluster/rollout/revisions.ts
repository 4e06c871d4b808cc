/**
 * Manages the hub's BundleRevisions: keeps an outline of each in memory, prunes old ones, and
 * creates tombstones. A tombstone is an empty revision that records the deletion of a Bundle.
 */

import { createUnlessPresent, deleteIfPresent } from '../../../../../agents/common/writes.ts';
import type { Informer } from '../../../../client/types.ts';
import { TimeBudget } from '../../../../lib/event-loop/time-budget.ts';
import { parseJson } from '../../../../lib/exact-json.ts';
import type { Artifacts } from '../../kinds/artifacts.ts';
import type { RevisionSettings, RolloutState } from '../../kinds/bundle.ts';
import {
  BUNDLE_REVISIONS,
  type BundleRevision,
  makeRevision,
  type RevisionSource,
} from '../../kinds/bundle-revision.ts';
import { type ContentChanges, withChanges } from '../../kinds/content-changes.ts';
import { settingsBySite } from '../../kinds/site-settings.ts';
import type { HubContext } from '../common/context.ts';
import type { SignedContent } from '../common/revision-fetch.ts';
import { type Revision, revisionOf, type Variant } from './plan.ts';

type Signed = Pick<BundleRevision['spec'], 'digest' | 'signature'>;
type SignedVariant = Variant & SignedContent;

type Outline = Revision & {
  readonly bundle: string;
  readonly variants: readonly SignedVariant[];
  /** Set only for a tombstone: the round in which the Bundle was deleted. */
  readonly removedInRound: number | undefined;
};

/**
 * This many newest tombstones are kept even if no site reports their Bundles, because a site may
 * have a Bundle that it has never reported.
 */
const TOMBSTONES_MAX = 100;
const TOMBSTONE = {
  files: [{ name: 'deleted', text: '# Sites that still have this Bundle remove it.' }],
};

export class Revisions {
  readonly #context: HubContext;
  readonly #outlines = new Map<string, Outline>();

  constructor(context: HubContext) {
    this.#context = context;
  }

  get #informer(): Informer<BundleRevision> {
    return this.#context.client.informer(BUNDLE_REVISIONS.name);
  }

  /** Resolves once all BundleRevisions are known, and keeps watching until the context ends. */
  async watch(onChange: (bundle: string) => void): Promise<void> {
    const { signal } = this.#context;
    const unsubscribe = this.#informer.subscribe(({ type, key, object }) => {
      if (type === 'deleted') this.#outlines.delete(key.name);
      else this.#remember(object);
      onChange(object.spec.bundle);
    });
    signal.addEventListener('abort', unsubscribe);
    await this.#informer.whenSynced(signal);
  }

  get(name: string): Revision | undefined {
    return this.#outlines.get(name);
  }

  /** The revision's content of this digest. */
  variant(name: string, digest: string | undefined): SignedVariant | undefined {
    return this.#outlines.get(name)?.variants.find((one) => one.digest === digest);
  }

  bundles(): string[] {
    return [...this.#outlines.values()].map(({ bundle }) => bundle);
  }

  artifacts(): Artifacts[] {
    return [...this.#outlines.values()].flatMap(({ variants }) =>
      variants.map((one) => one.artifacts),
    );
  }

  /** The round in which a Bundle of this name was last deleted. */
  removedInRound(bundle: string): number | undefined {
    return this.#tombstones().find((one) => one.bundle === bundle)?.removedInRound;
  }

  async create(source: RevisionSource): Promise<void> {
    const timeBudget = new TimeBudget(this.#context.clock);
    const revision = await makeRevision(source, async (text) => {
      // Yield between signatures, since the whole content is hashed for each overlay.
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      return this.#context.sign(text);
    });
    await createUnlessPresent(this.#context.client, BUNDLE_REVISIONS.name, revision);
    this.#remember(revision);
  }

  createTombstone(bundle: string, removedInRound: number): Promise<void> {
    return this.create({ bundle, content: TOMBSTONE, settings: { removedInRound } });
  }

  /**
   * Deletes the Bundle's revisions that its stored state does not name. A site may still run one of
   * them, but has its own copy.
   */
  prune(bundle: string, { revision, request, goodRevisions }: RolloutState): Promise<void> {
    const needed = [revision, request.revision, ...goodRevisions];
    return this.#delete((one) => one.bundle === bundle && !needed.includes(one.name));
  }

  /**
   * Deletes all revisions of a deleted Bundle except its tombstone. Also deletes the tombstones
   * beyond `TOMBSTONES_MAX` whose Bundles no site reports.
   */
  pruneDeleted(bundle: string, isReported: (bundle: string) => boolean): Promise<void> {
    const all = this.#tombstones();
    const own = all.find((one) => one.bundle === bundle);
    const old = all.slice(TOMBSTONES_MAX).filter((one) => !isReported(one.bundle));
    return this.#delete((one) => old.includes(one) || (one.bundle === bundle && one !== own));
  }

  async #delete(isObsolete: (one: Outline) => boolean): Promise<void> {
    for (const { name } of [...this.#outlines.values()].filter(isObsolete)) {
      await deleteIfPresent(this.#context.client, BUNDLE_REVISIONS.name, { metadata: { name } });
      this.#outlines.delete(name);
    }
  }

  /** The newest first. */
  #tombstones(): Outline[] {
    const all = [...this.#outlines.values()].filter((one) => one.removedInRound !== undefined);
    return all.sort((a, b) => Number(b.removedInRound) - Number(a.removedInRound));
  }

  #remember({ metadata: { name }, spec }: BundleRevision): void {
    if (this.#outlines.has(name)) return;
    const { removedInRound, ...settings } = settingsOf(spec.settings);
    const variantOf = (
      changes: ContentChanges | undefined,
      { digest, signature }: Signed,
    ): SignedVariant => {
      const { images = [], packages = [], releaseName, chart } = withChanges(spec.content, changes);
      const read = () => {
        const stored = this.#informer.get({ name })?.spec.content;
        return stored && withChanges(stored, changes);
      };
      return {
        digest,
        signature,
        read,
        artifacts: { images, packages },
        releaseName: chart && releaseName,
      };
    };
    const base = variantOf(undefined, spec);
    const variants = new Map<string, SignedVariant>();
    for (const { name: overlay, content } of settings.overlays ?? []) {
      if (content === undefined) continue;
      const signed = spec.overlays?.find((one) => one.name === overlay);
      // Without a signature for this overlay, treat the whole revision as missing. Otherwise the
      // overlay's sites would get the base content.
      if (signed === undefined) return;
      variants.set(overlay, variantOf(content, signed));
    }
    this.#outlines.set(name, {
      ...revisionOf({ name, settings }, base, variants),
      bundle: spec.bundle,
      variants: [base, ...variants.values()],
      removedInRound,
    });
  }
}

/**
 * Parses a revision's settings, or returns none if they are malformed. A BundleRevision that was
 * written by hand may hold anything. No Bundle names such a revision, so it will be pruned.
 */
function settingsOf(json: string): RevisionSettings & { readonly removedInRound?: number } {
  try {
    const settings: RevisionSettings = parseJson(json) ?? {};
    // Called only to validate the settings: it throws if their rules are malformed.
    settingsBySite(settings);
    return settings;
  } catch {
    return {};
  }
}

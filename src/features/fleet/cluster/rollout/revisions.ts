/** The hub's BundleRevisions: an outline of each in memory, their history, and tombstones. */

import { createUnlessPresent, deleteIfPresent } from '../../../../../agents/common/writes.ts';
import type { Informer } from '../../../../client/types.ts';
import { parseJson } from '../../../../lib/exact-json.ts';
import type { Artifacts } from '../../kinds/artifacts.ts';
import type { RevisionSettings, RolloutState } from '../../kinds/bundle.ts';
import {
  BUNDLE_REVISIONS,
  type BundleRevision,
  makeRevision,
  type RevisionSource,
} from '../../kinds/bundle-revision.ts';
import type { HubContext } from '../common/context.ts';
import { type Revision, sharedValues } from './plan.ts';

type Outline = Revision & {
  readonly bundle: string;
  /** Of a tombstone. */
  readonly removedInRound: number | undefined;
};

/** Tombstones kept beyond those of reported Bundles: a site may have one that it never reported. */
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

  /** Resolves once all are known, and follows them until the context ends. */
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

  whole(name: string): BundleRevision | undefined {
    return this.#informer.get({ name });
  }

  bundles(): string[] {
    return [...this.#outlines.values()].map(({ bundle }) => bundle);
  }

  artifacts(): Artifacts[] {
    return [...this.#outlines.values()].map(({ artifacts }) => artifacts);
  }

  /** The round in which a Bundle of this name was last deleted. */
  removedInRound(bundle: string): number | undefined {
    return this.#tombstones().find((one) => one.bundle === bundle)?.removedInRound;
  }

  async create(source: RevisionSource): Promise<void> {
    const revision = await makeRevision(source, (text) => this.#context.sign(text));
    await createUnlessPresent(this.#context.client, BUNDLE_REVISIONS.name, revision);
    this.#remember(revision);
  }

  createTombstone(bundle: string, removedInRound: number): Promise<void> {
    return this.create({ bundle, content: TOMBSTONE, settings: { removedInRound } });
  }

  /** Keeps those that the stored state names. A site has its own copy of what it runs. */
  prune(bundle: string, { revision, request, goodRevisions }: RolloutState): Promise<void> {
    const needed = [revision, request.revision, ...goodRevisions];
    return this.#delete((one) => one.bundle === bundle && !needed.includes(one.name));
  }

  /** Leaves only the tombstone of a deleted Bundle, and drops the oldest that no site needs. */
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
    const {
      bundle,
      digest,
      content: { images = [], packages = [] },
    } = spec;
    const { removedInRound, ...settings } = settingsOf(spec.settings);
    const valuesFor = sharedValues(settings);
    this.#outlines.set(name, {
      name,
      bundle,
      digest,
      settings,
      valuesFor,
      removedInRound,
      artifacts: { images, packages },
    });
  }
}

/** One that was written by hand may hold anything. No Bundle names it, and so it is pruned. */
function settingsOf(json: string): RevisionSettings & { readonly removedInRound?: number } {
  try {
    return parseJson(json) ?? {};
  } catch {
    return {};
  }
}

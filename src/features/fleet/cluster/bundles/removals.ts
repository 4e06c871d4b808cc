/**
 * Decides which objects a Bundle may delete, which deletions need a confirmation, and which objects
 * are left for other Bundles to take over.
 */

import {
  CHARTS_PREFIX,
  objectAt,
  type Reader,
} from '../../../../../agents/common/manifests/kept.ts';
import type { Owner } from '../../../../../agents/common/manifests/ownership.ts';
import { planChange } from '../../../../../agents/common/manifests/plan.ts';
import { heldFault } from '../../../../../agents/common/manifests/pruner.ts';
import type { Trouble } from '../../../../extension/releases/health.ts';
import {
  CONFIRM_REMOVAL,
  confirmationsOf,
  type HeldRemoval,
  isConfirmed,
  removalToken,
} from '../../../../resources/common/removal.ts';
import type { HelmChart } from '../../../charts/index.ts';
import type { BundleProgress, Release, SiteBundle } from '../../kinds/site-bundle.ts';
import type { BundleStore } from './bundle-store.ts';
import { isSameVersion, type Verdict } from './decide-bundle.ts';
import type { ReleaseObjects } from './release-objects.ts';

/** The state of one Bundle at one moment of a reconcile, and the means to delete its objects. */
export type Remover = Reader & {
  readonly store: BundleStore;
  readonly owner: Owner;
  readonly bundle: SiteBundle;
  readonly progress: BundleProgress;
  readonly signal: AbortSignal;
};

/** Returns what the API would refuse, or else a verdict if the release needs a confirmation. */
export async function checkRelease(
  remover: Remover,
  release: Release,
  versions: { readonly previous: ReleaseObjects | undefined; readonly next: ReleaseObjects },
): Promise<{ readonly denied?: Trouble; readonly held?: Verdict | undefined }> {
  const { owner, progress, signal } = remover;
  const own = {
    objects: withoutAdopted(progress, progress.objects),
    obsolete: withoutAdopted(progress, progress.obsolete),
  };
  const { checked, large } = await planChange(remover, { owner, ...own, ...versions }, signal);
  if (checked) return { denied: checked };
  return {
    held: large && !isUndo(remover, release) ? unlessConfirmed(remover, release, large) : undefined,
  };
}

/**
 * Leaves out the keys in `status.adopted`. Those objects are never deleted: they existed before the
 * Bundle, and have only been in a release that failed.
 */
export const withoutAdopted = (
  { adopted }: BundleProgress,
  keys: readonly string[] = [],
): string[] => [...new Set(keys).difference(new Set(adopted))];

/**
 * A HelmChart of the applied release may itself be holding back a large removal. Annotates the
 * chart with the confirmation if the Bundle has one, or if this is a rollback. Otherwise returns
 * the verdict that asks for the confirmation.
 */
export async function confirmCharts(
  remover: Remover,
  applied: Release,
): Promise<Verdict | undefined> {
  const { objectApi, progress, signal } = remover;
  for (const key of progress.objects?.filter((one) => one.startsWith(CHARTS_PREFIX)) ?? []) {
    const { metadata, status } = (objectAt(remover, key) ?? {}) as Partial<HelmChart>;
    const held = status?.attempt?.held;
    if (!held || !metadata || isConfirmed(held.token, confirmationsOf(metadata))) continue;
    if (status.conditions?.[0]?.observedGeneration !== metadata.generation) continue;
    const isReturn =
      isUndo(remover, applied) ||
      (isSameVersion(applied, progress.lastGood) && progress.phase !== 'Settled');
    const verdict = isReturn ? undefined : unlessConfirmed(remover, applied, held);
    if (verdict !== undefined) return verdict;
    await objectApi.findByKey(key)?.annotate(CONFIRM_REMOVAL, held.token, signal);
  }
  return undefined;
}

/**
 * Returns a verdict that postpones this Bundle's removal while a new Bundle's content is still
 * being downloaded. The new Bundle may be this one renamed, and would then take over its objects.
 */
export function awaitHeir({ store }: Remover): Verdict | undefined {
  const heir = store.bundles.list().find(({ metadata, spec, status }) => {
    const release = spec.assignment?.release;
    const isComing = release && !status?.applied && status?.report?.state !== 'Failed';
    return isComing && store.content(metadata.name, release) === undefined;
  });
  const message = `it waits for the content of ${heir?.metadata.name}, which may take over its objects`;
  return heir && { state: 'Waiting', reason: 'Fetching', message };
}

/**
 * True if the hub has assigned this release to undo a roll-out. An undo needs no confirmation,
 * because it happens with nobody present to give one. The hub's `isUndo` flag stays set afterwards,
 * so it is ignored once that revision is the last good one. Otherwise it would also cover a later
 * change of the site's values.
 */
function isUndo({ bundle: { spec }, progress }: Remover, release: Release): boolean {
  return (
    spec.assignment?.isUndo === true &&
    isSameVersion(spec.assignment.release, release) &&
    release.revision !== progress.lastGood?.revision
  );
}

/**
 * Returns a Held verdict unless the removal was confirmed at the hub or on the SiteBundle. The
 * token depends only on the objects and the revision, so one confirmation covers all sites that
 * would lose the same objects.
 */
function unlessConfirmed(
  { bundle: { metadata, spec } }: Remover,
  release: Release,
  { objects }: HeldRemoval,
): Verdict | undefined {
  const token = removalToken(objects, release.revision);
  const { release: assigned, confirmations = [] } = spec.assignment ?? {};
  const ofHub = isSameVersion(assigned, release) ? confirmations : [];
  if (isConfirmed(token, [...ofHub, ...confirmationsOf(metadata)])) return undefined;
  const { reason, problem, remedy } = heldFault({ token, objects }, `sitebundle/${metadata.name}`);
  return { state: 'Held', reason, message: `${problem}; ${remedy}`, removalToken: token };
}

/**
 * Stores the hub's assignment of one Bundle in its SiteBundle, unless the site already has an
 * assignment with a higher sequence.
 */

import { deleteIfPresent, sameStatus } from '../../../../../agents/common/writes.ts';
import { canonicalText, digestOfText } from '../../kinds/bundle-content.ts';
import { assignmentId, type BundleAssignment } from '../../kinds/bundle-sections.ts';
import { SITE_BUNDLES, type SiteBundle, type StoredAssignment } from '../../kinds/site-bundle.ts';
import type { SiteContext } from '../common/context.ts';
import { hubOf } from '../common/site-objects.ts';
import { type BundleStore, SITE_BUNDLE_TYPE } from './bundle-store.ts';
import type { SiteInputs } from './render.ts';

/**
 * How many SiteBundles of removed Bundles are kept. They remain only so that the site can refuse
 * older assignments from a restored hub.
 */
const REMOVED_MAX = 64;

/** Writes nothing if the assignment is already stored. Calls for one Bundle must not overlap. */
export async function storeAssignment(
  context: SiteContext,
  { store, canUseVariants }: { readonly store: BundleStore; readonly canUseVariants: boolean },
  assignment: BundleAssignment,
): Promise<void> {
  const { name, sequence } = assignment;
  const hubUid = hubOf(context.client)?.metadata.uid;
  const known = store.bundles.get({ name });
  if (hubUid === undefined || (known === undefined && 'removed' in assignment)) return;
  const bundle = known ?? (await create(context, store, name));
  const before = bundle.spec.assignment;
  if (before?.hubUid === hubUid && sequence < before.sequence) {
    const message =
      'the hub assigns something older than the site has, as after a restore; apply the Bundle there again';
    context.events.event(bundle, 'Warning', 'StaleAssignment', message);
    return;
  }
  const write = async (fields: Partial<StoredAssignment>): Promise<void> => {
    const stored = { id: assignmentId(assignment), hubUid, sequence, ...fields };
    if (!sameStatus(stored, before)) await store.write(bundle, '/spec/assignment', stored);
  };
  if ('removed' in assignment) return write({});
  const { revision, deadlineSeconds, labels = {}, values = {}, replicas = [] } = assignment;
  const inputs = canonicalText({
    site: { name: context.site, labels },
    values,
  } satisfies SiteInputs);
  // Using per-architecture variants changes the image names in the objects, which would replace the
  // pods. So content that is applied, or is the last good one, keeps its earlier setting.
  const begun = [bundle.status?.applied, bundle.status?.lastGood].find(
    (one) => one?.contentDigest === assignment.digest,
  );
  const usesVariants = begun ? begun.usesVariants : canUseVariants;
  const release = {
    sequence,
    revision,
    replicas,
    deadlineSeconds,
    contentDigest: assignment.digest,
    inputsDigest: digestOfText(inputs),
    keepFailed: assignment.keepFailed ?? false,
    ...(usesVariants && { usesVariants }),
  };
  const { isUndo = false, staged = false, confirmations } = assignment;
  await store.put(bundle, inputs, () =>
    write({ release, isUndo, staged, ...(confirmations && { confirmations }) }),
  );
}

async function create(
  { client }: SiteContext,
  store: BundleStore,
  name: string,
): Promise<SiteBundle> {
  const sequenceOf = ({ spec }: SiteBundle): number => spec.assignment?.sequence ?? 0;
  const removed = store.bundles
    .list()
    .filter(({ spec, status }) => status?.report?.state === 'Removed' && !spec.assignment?.release)
    .sort((one, other) => sequenceOf(other) - sequenceOf(one));
  for (const old of removed.slice(REMOVED_MAX))
    await deleteIfPresent(client, SITE_BUNDLES.name, old);
  const object = { ...SITE_BUNDLE_TYPE, metadata: { name }, spec: {} };
  return await client.create(SITE_BUNDLES.name, object);
}

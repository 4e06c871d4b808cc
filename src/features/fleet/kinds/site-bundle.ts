/** The kind SiteBundle: a site's copy of a Bundle. Pure. */

import { HEALTHY_COLUMN } from '../../../extension/kinds/conditions.ts';
import type { Infer } from '../../../lib/schema.ts';
import {
  AGE_COLUMN,
  declareCustomKind,
  rootSchema,
  type Written,
} from '../../../resources/declared/kind.ts';
import {
  about,
  choice,
  flag,
  int64,
  list,
  object,
  orElse,
  text,
} from '../../../resources/declared/schema.ts';
import { BUNDLE_REPORT_SCHEMA } from './bundle-sections.ts';
import { FULL_CONDITIONS } from './conditions.ts';

export type SiteBundle = Written<typeof SITE_BUNDLES>;
export type SiteBundleStatus = Infer<typeof STATUS>;
export type StoredAssignment = NonNullable<SiteBundle['spec']['assignment']>;
/** A revision with one site's values and replicas. */
export type Release = Infer<typeof RELEASE>;
/** The part of the status that a new leader needs in order to continue applying the Bundle. */
export type BundleProgress = Omit<SiteBundleStatus, 'report' | 'conditions'>;

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [SITE_BUNDLES.name]: SiteBundle;
  }
}

const count = int64(0);

const RELEASE = object({
  'sequence!': count,
  'revision!': text(),
  'contentDigest!': text(),
  'inputsDigest!': about(
    "A digest of this site's name, labels and values, with which the revision's content is rendered.",
    text(),
  ),
  'replicas!': list(
    object({ 'kind!': text(), namespace: text(), 'name!': text(), 'replicas!': count }),
  ),
  'deadlineSeconds!': count,
  'keepFailed!': flag,
  usesVariants: about(
    "True if this site uses the per-architecture variants of the revision's images. Absent if it ignores them, as Skein 0.4.0 does.",
    flag,
  ),
});

const SPEC = object({
  hold: about(
    'If true, this site postpones every change that the hub requests for this Bundle. Objects that are edited or deleted at the site are still repaired.',
    orElse(false, flag),
  ),
  assignment: about(
    "The hub's latest request for this Bundle at this site: a revision to run, or the Bundle's removal. Skein writes this field.",
    object({
      'id!': text(),
      'hubUid!': about(
        "The uid of this cluster's Hub object when the request arrived. Sequence numbers are compared only between requests with the same uid.",
        text(),
      ),
      'sequence!': about(
        "A number that orders the hub's requests for this Bundle. The site refuses a request with a lower number, such as one from a hub that was restored from a backup.",
        count,
      ),
      release: about(
        "The revision that the hub wants this site to run, with the site's own settings. Absent if the hub wants the Bundle removed.",
        RELEASE,
      ),
      isUndo: flag,
      confirmations: about(
        'The tokens of the large removals of objects that were confirmed at the hub, or "always" if all are confirmed.',
        list(text()),
      ),
      staged: about(
        "True if this site may only download the revision so far. The site applies the revision once the hub's roll-out reaches the site.",
        flag,
      ),
    }),
  ),
});

const STATUS = object({
  report: about(
    'The state of the Bundle at this site, as the site reports it to the hub.',
    BUNDLE_REPORT_SCHEMA,
  ),
  applied: about(
    "The revision that this site currently keeps applied, with the site's own settings.",
    RELEASE,
  ),
  phase: about(
    'The progress of the revision in status.applied. Applying: some objects are not written yet. Applied: all objects were written. Settled: all objects have become ready.',
    choice('Applying', 'Applied', 'Settled'),
  ),
  unreadySeconds: about(
    'For how many seconds the applied revision has not been ready, updated every 30 seconds. A new revision fails at this site when this time reaches its deadlineSeconds. A revision that had already become ready is reported as Degraded after 30 seconds.',
    count,
  ),
  failedJobs: about(
    'The uids of failed Jobs that the site still has to delete and create again, so that they run again in this attempt to apply the revision.',
    list(text()),
  ),
  wasUnready: about(
    "True if the Bundle was already not ready at this site before the latest attempt to apply a revision. A failure of that attempt then does not count against the Bundle's toleratedFailures.",
    flag,
  ),
  lastGood: about(
    "The latest revision that became ready at this site, with the site's own settings. The site rolls back to it if a new revision fails, unless the Bundle's spec.rollout.onFailure is Stop.",
    RELEASE,
  ),
  formerRevision: about(
    'The name of the revision that was ready at this site before the revision in status.lastGood. An undo to either revision does not wait for a maintenance window.',
    text(),
  ),
  failure: about(
    'The revision that failed at this site and was rolled back, and the reason. The site tries that revision again only if the hub requests a retry.',
    object({ 'release!': RELEASE, 'reason!': text(), 'message!': text() }),
  ),
  objects: about(
    'The objects of the applied revision, each as /group/resource/namespace/name.',
    list(text()),
  ),
  obsolete: about(
    'The objects that only earlier revisions define, and that have not been deleted yet.',
    list(text()),
  ),
  claims: about(
    'The objects that the revision requested by the hub will add. If a manifest file, HelmChart, GitRepository or other Bundle drops one of these objects, the object is not pruned.',
    list(text()),
  ),
  adopted: about(
    'The objects that existed at this site before the Bundle took them over, in a revision that has not become ready yet. A rollback does not delete them.',
    list(text()),
  ),
  conditions: FULL_CONDITIONS,
});

export const SITE_BUNDLES = declareCustomKind({
  name: 'sitebundles.skein.io',
  kind: 'SiteBundle',
  schema: rootSchema(
    "The local copy of a Bundle that the hub has sent to this cluster, and the Bundle's state here. The cluster keeps the Bundle applied even while the hub is unreachable.",
    { 'spec!': SPEC, status: STATUS },
  ),
  columns: [
    { name: 'Applied', type: 'string', jsonPath: '.status.applied.revision' },
    { name: 'State', type: 'string', jsonPath: '.status.report.state' },
    { name: 'Reason', type: 'string', jsonPath: '.status.report.reason' },
    { name: 'Hold', type: 'boolean', jsonPath: '.spec.hold' },
    HEALTHY_COLUMN,
    AGE_COLUMN,
    { name: 'Message', type: 'string', jsonPath: '.status.report.message', priority: 1 },
  ],
});

/** What a hub and a site tell each other about Bundles. Pure. */

import { hash } from 'node:crypto';
import * as v from 'valibot';
import { DRIFT_CHARACTERS_MAX, DRIFT_MAX } from '../../../extension/releases/drift-list.ts';
import { type Infer, listOf, matching } from '../../../lib/schema.ts';
import {
  about,
  anyObject,
  choice,
  flag,
  int64,
  list,
  object,
  text,
} from '../../../resources/declared/schema.ts';
import { DIGEST } from './artifacts.ts';
import { canonicalText } from './bundle-content.ts';
import { count, type Labels, type Section } from './messages.ts';

/** This site's replicas of one workload. The namespace defaults to that of the content. */
export type ReplicaShare = Infer<typeof REPLICA_SHARE>;
export type RevisionAssignment = Omit<Infer<typeof REVISION_ASSIGNMENT>, 'removed'>;
/** A Bundle without an assignment is left as it is. */
export type BundleAssignment = RevisionAssignment | Infer<typeof REMOVAL>;
export type BundleReport = Infer<typeof BUNDLE_REPORT_SCHEMA>;
export type BundleState = BundleReport['state'];

/**
 * `Degraded` means that the Bundle was Ready and no longer is. A site reports `Removed` only if the
 * hub's assignment is older than the removal.
 */
export const BUNDLE_STATES = [
  'Waiting',
  'Held',
  'Progressing',
  'Ready',
  'Degraded',
  'Failed',
  'Removed',
] as const;

export const BUNDLES_PER_SITE_MAX = 64;
/** The length limit of a Helm release's name, which defaults to the Bundle's name. */
export const BUNDLE_NAME_CHARACTERS_MAX = 53;
export const MESSAGE_CHARACTERS_MAX = 512;

const NAME = text(0, 253);
const BUNDLE_NAME = text(0, BUNDLE_NAME_CHARACTERS_MAX);
const DRIFT = text(0, DRIFT_CHARACTERS_MAX);

/** A site refuses a `sequence` lower than it has seen for the Bundle, but accepts an equal one. */
const ORDERED = { 'name!': BUNDLE_NAME, 'sequence!': count };

const REMOVAL = object({ ...ORDERED, 'removed!': v.literal(true) });
const REPLICA_SHARE = object({ 'kind!': NAME, namespace: NAME, 'name!': NAME, 'replicas!': count });

const REVISION_ASSIGNMENT = object({
  ...ORDERED,
  removed: v.never(),
  // The name of the BundleRevision, and the digest of its content.
  'revision!': NAME,
  'digest!': DIGEST,
  // The values, labels and replicas of this site. Default: none.
  values: anyObject(),
  labels: anyObject<Labels>(),
  replicas: v.array(REPLICA_SHARE),
  // How long the revision may take to become Ready, from when the site begins to apply it.
  'deadlineSeconds!': count,
  // True if a site stays on this revision when it fails. Default: it returns to its last good one.
  keepFailed: flag,
  // True for an undo. A site then does not wait for a maintenance window, if this is its last good
  // revision or the good one before that.
  isUndo: flag,
  // True if the site is only to fetch the revision, and to report the reason Staged once it is able
  // to apply it.
  staged: flag,
  // The tokens of the large removals that the site may carry out, or `always`. Default: none.
  confirmations: v.array(NAME),
});

const REPORT_FIELDS = {
  'name!': NAME,
  'sequence!': int64(),
  // The `assignmentId` of what the state describes.
  'assignment!': about(
    "A digest of the hub's request (the revision, values and replicas for this site) to which this report refers.",
    text(0, 64),
  ),
  revision: about('The name of the BundleRevision to which the reported state refers.', NAME),
  applied: about('The name of the BundleRevision that this site currently keeps applied.', NAME),
  'state!': choice(...BUNDLE_STATES),
  'reason!': text(0, 64),
  'message!': text(0, MESSAGE_CHARACTERS_MAX),
  staged: about(
    "True if this site may only download the revision so far, because the hub's roll-out has not reached the site yet.",
    flag,
  ),
  // Set if the site was already unready before this revision, or has itself caused the failure.
  excused: about(
    "True if a failure at this site does not count against the Bundle's toleratedFailures, because the Bundle was already unready here, or the site lacks something such as a permission or a value.",
    flag,
  ),
  // Present with the reason RemovalHeld.
  removalToken: about(
    'Present while this site holds back a large removal of objects. To confirm the removal, put this token into the annotation skein.io/confirm-removal of the SiteBundle at the site, or of the Bundle at the hub.',
    text(0, 64),
  ),
  drift: about(
    'The objects that this site has recently applied again, because they had been edited or deleted.',
    list(DRIFT),
  ),
};

/** A report as the site stores it in its SiteBundle. */
export const BUNDLE_REPORT_SCHEMA = object(REPORT_FIELDS);

/** A report as the hub accepts it, with stricter limits than those of the stored report. */
const RECEIVED_REPORT = object({
  ...REPORT_FIELDS,
  ...ORDERED,
  // Restricted, because the token becomes part of a command that the hub's users paste.
  removalToken: matching(/^r\w{1,63}$/),
  drift: listOf(DRIFT, DRIFT_MAX),
});

/** From the hub to a site. */
export const BUNDLE_ASSIGNMENTS: Section<readonly BundleAssignment[]> = {
  name: 'bundles',
  schema: listOf(v.union([REMOVAL, REVISION_ASSIGNMENT]), BUNDLES_PER_SITE_MAX),
};

/** From a site to the hub, sorted by name. */
export const BUNDLE_REPORTS: Section<readonly BundleReport[]> = {
  name: 'bundles',
  schema: listOf(RECEIVED_REPORT, BUNDLES_PER_SITE_MAX),
};

/** Differs for any two assignments that differ. */
export const assignmentId = (assignment: BundleAssignment): string =>
  hash('sha256', canonicalText(assignment)).slice(0, 16);

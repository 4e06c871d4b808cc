/** What a hub and a site tell each other about Bundles. Pure. */

import { hash } from 'node:crypto';
import { DRIFT_CHARACTERS_MAX, DRIFT_MAX } from '../../../extension/releases/drift-list.ts';
import { isRecord } from '../../../lib/is-record.ts';
import { listOf, optional, type Shape, withFields } from '../../../lib/shapes.ts';
import {
  about,
  choice,
  list,
  object,
  text,
} from '../../../resources/apiextensions/schema-builders.ts';
import { canonicalText } from './bundle-content.ts';

/** This site's replicas of one workload. The namespace defaults to that of the content. */
export type ReplicaShare = {
  readonly kind: string;
  readonly namespace?: string;
  readonly name: string;
  readonly replicas: number;
};

/** A site refuses a lower `sequence` than it has seen for the Bundle, and takes an equal one. */
type Ordered = { readonly name: string; readonly sequence: number };

export type RevisionAssignment = Ordered & {
  /** The name of the BundleRevision, and the digest of its content. */
  readonly revision: string;
  readonly digest: string;
  /** This site's own. Default: none. */
  readonly values?: Readonly<Record<string, unknown>>;
  readonly labels?: Readonly<Record<string, string>>;
  readonly replicas?: readonly ReplicaShare[];
  /** How long it may take to become Ready, from when the site begins to apply it. */
  readonly deadlineSeconds: number;
  /** True if a site stays on this revision when it fails. Default: it returns to its last good one. */
  readonly keepFailed?: boolean;
  /** True for an undo: a site that ran this revision last does not wait for a window. */
  readonly isUndo?: boolean;
  /** True if the site is only to fetch it, and to report the reason Staged when it could begin. */
  readonly staged?: boolean;
  /** The tokens of the large removals that the site may carry out, or `always`. Default: none. */
  readonly confirmations?: readonly string[];
};

/** A Bundle without an assignment is left as it is. */
export type BundleAssignment = RevisionAssignment | (Ordered & { readonly removed: true });

export type BundleState = (typeof BUNDLE_STATES)[number];

export type BundleReport = Ordered & {
  /** The `assignmentId` of what the state describes. */
  readonly assignment: string;
  /** The assigned revision, and the one that the site keeps applied. */
  readonly revision?: string;
  readonly applied?: string;
  readonly state: BundleState;
  readonly reason: string;
  readonly message: string;
  /** Objects that somebody at the site has changed lately, and that were repaired. */
  readonly drift?: readonly string[];
  /** That of the assignment. */
  readonly staged?: boolean;
  /** True if a failure says nothing about the revision: the site was unready before, or is its cause. */
  readonly excused?: boolean;
  /** With the reason RemovalHeld: what confirms that removal. */
  readonly removalToken?: string;
};

/** `Degraded` has been Ready. `Removed` is reported only to a hub that assigns something older. */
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
/** That of a Helm release. */
export const BUNDLE_NAME_CHARACTERS_MAX = 53;
export const MESSAGE_CHARACTERS_MAX = 512;

/** Differs for any two assignments that differ. */
export const assignmentId = (assignment: BundleAssignment): string =>
  hash('sha256', canonicalText(assignment)).slice(0, 16);

const textOf =
  (lengthMax: number): Shape =>
  (value) =>
    typeof value === 'string' && value.length <= lengthMax;
const isName = textOf(253);
const isCount: Shape = (value) => Number.isSafeInteger(value) && (value as number) >= 0;
const isFlag = optional((value) => typeof value === 'boolean');
const ORDERED = { name: textOf(BUNDLE_NAME_CHARACTERS_MAX), sequence: isCount };

const isRemoval = withFields({ ...ORDERED, removed: (value) => value === true });
const isRevision = withFields({
  ...ORDERED,
  removed: (value) => value === undefined,
  revision: isName,
  digest: (value) => typeof value === 'string' && /^sha256:[0-9a-f]{64}$/.test(value),
  values: optional(isRecord),
  labels: optional(isRecord),
  replicas: optional(
    listOf(
      withFields({ kind: isName, namespace: optional(isName), name: isName, replicas: isCount }),
    ),
  ),
  deadlineSeconds: isCount,
  keepFailed: isFlag,
  isUndo: isFlag,
  staged: isFlag,
  confirmations: optional(listOf(isName)),
});

type ListSection<T> = {
  readonly name: string;
  readonly shape: Shape;
  readonly value?: readonly T[];
};

/** From the hub to a site. */
export const BUNDLE_ASSIGNMENTS: ListSection<BundleAssignment> = {
  name: 'bundles',
  shape: listOf((value) => isRemoval(value) || isRevision(value), BUNDLES_PER_SITE_MAX),
};

/** From a site to the hub, sorted by name. */
export const BUNDLE_REPORTS: ListSection<BundleReport> = {
  name: 'bundles',
  shape: listOf(
    withFields({
      ...ORDERED,
      assignment: textOf(64),
      revision: optional(isName),
      applied: optional(isName),
      state: (value) => BUNDLE_STATES.includes(value as BundleState),
      reason: textOf(64),
      message: textOf(MESSAGE_CHARACTERS_MAX),
      drift: optional(listOf(textOf(DRIFT_CHARACTERS_MAX), DRIFT_MAX)),
      staged: isFlag,
      excused: isFlag,
      // It becomes part of a command that the hub's users paste.
      removalToken: optional((value) => typeof value === 'string' && /^r\w{1,63}$/.test(value)),
    }),
    BUNDLES_PER_SITE_MAX,
  ),
};

export const BUNDLE_REPORT_SCHEMA = object({
  'name!': text(0, 253),
  'sequence!': { type: 'integer', format: 'int64' },
  'assignment!': about('Identifies the revision, values and replicas.', text(0, 64)),
  revision: about('The revision that the state describes.', text(0, 253)),
  applied: about('The revision that the site keeps applied.', text(0, 253)),
  'state!': choice(...BUNDLE_STATES),
  'reason!': text(0, 64),
  'message!': text(0, MESSAGE_CHARACTERS_MAX),
  staged: about('Its wave has not begun.', { type: 'boolean' }),
  excused: about('A failure here says nothing about the revision.', { type: 'boolean' }),
  removalToken: about('Confirms the removal that the site holds.', text(0, 64)),
  drift: about('Objects that were repaired lately.', list(text(0, DRIFT_CHARACTERS_MAX))),
});

/** SiteBundle (`skein.io/v1`): a Bundle at a site. Its definition describes the fields. Pure. */

import type { Condition } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { BundleReport, ReplicaShare } from './bundle-sections.ts';

/** A revision with one site's values and replicas. */
export type Release = {
  readonly sequence: number;
  readonly revision: string;
  readonly contentDigest: string;
  readonly inputsDigest: string;
  readonly replicas: readonly ReplicaShare[];
  readonly deadlineSeconds: number;
  readonly keepFailed: boolean;
};

export type StoredAssignment = {
  readonly id: string;
  readonly hubUid: string;
  readonly sequence: number;
  /** Absent for a removal. */
  readonly release?: Release;
  readonly isUndo?: boolean;
  readonly staged?: boolean;
  readonly confirmations?: readonly string[];
};

/** What a new leader needs in order to go on. */
export type BundleProgress = {
  readonly applied?: Release | undefined;
  readonly phase?: 'Applying' | 'Applied' | 'Settled' | undefined;
  readonly unreadySeconds?: number | undefined;
  readonly failedJobs?: readonly string[] | undefined;
  readonly wasUnready?: boolean | undefined;
  readonly lastGood?: Release | undefined;
  readonly formerRevision?: string | undefined;
  readonly failure?:
    | { readonly release: Release; readonly reason: string; readonly message: string }
    | undefined;
  readonly objects?: readonly string[];
  readonly obsolete?: readonly string[];
  readonly adopted?: readonly string[] | undefined;
};

export type SiteBundleStatus = BundleProgress & {
  readonly report?: BundleReport;
  readonly conditions?: readonly Condition[];
};

export type SiteBundle = KubeObject & {
  readonly spec: { readonly hold?: boolean; readonly assignment?: StoredAssignment };
  readonly status?: SiteBundleStatus;
};

/** The names of the definitions. */
export const SITE_BUNDLES = 'sitebundles.skein.io';
export const BUNDLE_REVISIONS = 'bundlerevisions.skein.io';

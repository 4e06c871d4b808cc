/** Site (`skein.io/v1`): a cluster as its hub knows it. `site-definition.ts` describes the fields. Pure. */

import type { Condition } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';

export type SiteSpec = { readonly key: string; readonly offlineToleranceSeconds?: number };

/** A position of the ratchet by which a hub tells a site from its copies. */
export type RatchetPosition = { readonly count: number; readonly mark: string };

export type SiteStatus = {
  readonly version?: string;
  /** Absent while the site is connected. */
  readonly lastContactTime?: string;
  readonly ratchet?: RatchetPosition;
  readonly copy?: { readonly mark: string; readonly address: string; readonly key?: string };
  readonly formerKeys?: readonly string[];
  readonly hubKey?: string;
  /** Both are set after a restore of the hub, until the site has connected again. */
  readonly readmission?: (typeof READMISSIONS)[number];
  readonly laterLabels?: Readonly<Record<string, string>>;
  readonly digests?: Readonly<Record<string, string>>;
  readonly refusedReports?: Readonly<Record<string, string>>;
  readonly conditions?: readonly Condition[];
};

/** `Reports` adds the sections of the status that the caller reads. */
export type Site<Reports = unknown> = KubeObject & {
  readonly spec: SiteSpec;
  readonly status?: SiteStatus & Partial<Reports>;
};

/** The name of the definition. */
export const SITES = 'sites.skein.io';

export const READMISSIONS = ['Pending', 'Accepted', 'LabelsAccepted'] as const;

/** The condition of a Site, and of a Hub, that follows their connection. */
export const CONNECTED = 'Connected';

export const OFFLINE_TOLERANCE_SECONDS = 600;

/** How often a site may replace its key, and how many rotations of its hub it may miss. */
export const ROTATIONS_MAX = 128;

/** The peer id of an Ed25519 key. */
export const PUBLIC_KEY_PATTERN = '^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$';

/** True if the site runs release 0.4.0, which reports 0.3 or 0.4. */
export const runsRelease04 = ({ status }: Site): boolean =>
  /^0\.[34]\./.test(status?.version ?? '');

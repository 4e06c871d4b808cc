/** The kind Site: a cluster as its hub knows it. Pure. */

import { SITE_NAME_PATTERN } from '../../../contracts/site-access.ts';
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
  annotated,
  checked,
  choice,
  dateTime,
  int32,
  list,
  map,
  object,
  orElse,
  rule,
  text,
} from '../../../resources/declared/schema.ts';
import type { BundleReport } from './bundle-sections.ts';
import { CONNECTED_COLUMN, FULL_CONDITIONS, MESSAGE_COLUMN } from './conditions.ts';
import type { ServicesReport } from './services.ts';
import type { SiteSummary } from './summary.ts';

export type Site = Omit<Written<typeof SITES>, 'status'> & { readonly status?: SiteStatus };

/** The schema's status, plus the sections that the site has reported. */
export type SiteStatus = Infer<typeof STATUS> & {
  readonly summary?: SiteSummary;
  readonly bundles?: readonly BundleReport[];
  readonly services?: ServicesReport;
};

/**
 * The hub's state of the ratchet: a count and a random mark. A restored or copied site has the same
 * key as the original, so the hub tells them apart by this. See ../cluster/sites/README.md.
 */
export type RatchetPosition = NonNullable<SiteStatus['ratchet']>;

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [SITES.name]: Site;
  }
}

export const OFFLINE_TOLERANCE_SECONDS = 600;

/** How often a site may replace its key, and how many rotations of its hub it may miss. */
export const ROTATIONS_MAX = 128;

/** The peer id of an Ed25519 key. */
export const PUBLIC_KEY_PATTERN = '^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$';

const SPEC = object({
  'key!': about(
    'The public key with which the site identifies itself to the hub. The site shows this key in status.siteKey of its Hub object.',
    text(1, 64, PUBLIC_KEY_PATTERN),
  ),
  offlineToleranceSeconds: about(
    'How many seconds the site may be disconnected from the hub and still count as healthy.',
    orElse(OFFLINE_TOLERANCE_SECONDS, int32(0)),
  ),
});

/**
 * Unknown fields are preserved, because the site's reports are stored here too. They need no schema
 * in the CRD, since the hub checks each report when it arrives.
 */
const STATUS = annotated(
  { 'x-kubernetes-preserve-unknown-fields': true },
  object({
    version: about("The version of Skein that runs on the site's leader node.", text()),
    lastContactTime: about(
      "When the site's last connection to the hub ended. Absent while the site is connected.",
      dateTime(),
    ),
    ratchet: about(
      'A counter and a random value that the site renews with the hub from time to time. They let the hub tell the real site from a clone or a restored backup, which has the same key.',
      object({ 'count!': int32(0), 'mark!': text() }),
    ),
    copy: about(
      'Present if the hub has refused another cluster that has this site\'s current or former key, such as a clone or a restored backup. If that cluster is the right one, run "skein fleet accept".',
      object({ 'mark!': text(), 'address!': text(), key: text() }),
    ),
    formerKeys: about(
      'The public keys that the site used before its key was rotated.',
      list(text(1, 64), 2 * ROTATIONS_MAX),
    ),
    hubKey: about(
      "The hub's public key at the site's latest connection. Set only after the hub's key was rotated, to show whether the site has learned the new key.",
      text(),
    ),
    // `readmission` and `laterLabels` are set until the site has connected again.
    readmission: about(
      'Whether the site may connect again after the hub was restored from a backup. Pending: it is refused until you run "skein fleet accept". Accepted: you have accepted the site. LabelsAccepted: you have also accepted that its labels differ from status.laterLabels.',
      choice('Pending', 'Accepted', 'LabelsAccepted'),
    ),
    laterLabels: about(
      "After the hub was restored from a backup: the newer labels that this Site had before the restore, as the site reports them. The site is refused until the Site's labels match these, or you accept the difference.",
      map(text()),
    ),
    digests: about(
      "A digest of each report that the site has sent, by the report's name, such as summary or bundles. The site does not send a report again while its digest is unchanged.",
      map(text()),
    ),
    refusedReports: about(
      "The site's reports that the hub has refused to store. Each key is a report's name, such as summary or bundles, and its value is the reason.",
      map(text()),
    ),
    conditions: FULL_CONDITIONS,
  }),
);

export const SITES = declareCustomKind({
  name: 'sites.skein.io',
  kind: 'Site',
  schema: checked(
    rootSchema(
      "A cluster that has joined this hub, and that the hub manages. Deleting the Site revokes that cluster's access to the hub.",
      {
        'spec!': SPEC,
        status: STATUS,
      },
    ),
    rule(
      'the name must be a DNS label such as shop-12, other than "hub"',
      `self.metadata.name.matches('${SITE_NAME_PATTERN}') && self.metadata.name != 'hub'`,
    ),
    {
      fieldPath: '.spec.key',
      ...rule(
        'cannot change; run "skein fleet rotate site" at the site, or revoke it and join it with a new token',
        'self.spec.key == oldSelf.spec.key || has(oldSelf.status) && has(oldSelf.status.formerKeys) && oldSelf.spec.key in oldSelf.status.formerKeys',
      ),
    },
  ),
  columns: [
    CONNECTED_COLUMN,
    HEALTHY_COLUMN,
    { name: 'Version', type: 'string', jsonPath: '.status.summary.versions' },
    { name: 'Nodes', type: 'string', jsonPath: '.status.summary.nodes' },
    { name: 'Problems', type: 'integer', jsonPath: '.status.summary.problemCount' },
    { name: 'Last Backup', type: 'date', jsonPath: '.status.summary.lastBackupTime' },
    { name: 'Drift', type: 'string', jsonPath: '.status.bundles[?(@.drift[0])].name' },
    { name: 'Offline', type: 'date', jsonPath: '.status.lastContactTime' },
    AGE_COLUMN,
    MESSAGE_COLUMN,
  ],
});

/** True if the site runs release 0.4.0, which reports its version as 0.3.x or 0.4.x. */
export const runsRelease04 = ({ status }: Site): boolean =>
  /^0\.[34]\./.test(status?.version ?? '');

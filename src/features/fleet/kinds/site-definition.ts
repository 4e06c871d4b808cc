/** The CustomResourceDefinition of Site. It must not be modified. */

import { SITE_NAME_PATTERN } from '../../../contracts/site-access.ts';
import {
  CONDITIONS_SCHEMA,
  HEALTHY_COLUMN,
} from '../../../resources/apiextensions/condition-schema.ts';
import {
  AGE_COLUMN,
  ownDefinition,
  rootSchema,
} from '../../../resources/apiextensions/own-definition.ts';
import {
  about,
  checked,
  choice,
  int32,
  list,
  map,
  object,
  orElse,
  rule,
  type Schema,
  text,
} from '../../../resources/apiextensions/schema-builders.ts';
import {
  CONNECTED,
  OFFLINE_TOLERANCE_SECONDS,
  PUBLIC_KEY_PATTERN,
  READMISSIONS,
  ROTATIONS_MAX,
} from './site.ts';

const string: Schema = { type: 'string' };

const SPEC = object({
  'key!': about(
    "The site's public key: status.siteKey of its Hub object.",
    text(1, 64, PUBLIC_KEY_PATTERN),
  ),
  offlineToleranceSeconds: about(
    'How long the site may be offline and still count as healthy.',
    orElse(OFFLINE_TOLERANCE_SECONDS, int32(0)),
  ),
});

const STATUS: Schema = {
  ...object({
    version: about("The release of Skein on the site's leader.", string),
    lastContactTime: about('When the connection ended. Absent while the site is connected.', {
      type: 'string',
      format: 'date-time',
    }),
    ratchet: about(
      'Tells the site from its copies.',
      object({ 'count!': int32(0), 'mark!': string }),
    ),
    copy: about(
      'A restored or copied cluster that has the key of this site, or had a former one, and is refused.',
      object({ 'mark!': string, 'address!': string, key: string }),
    ),
    formerKeys: about('The keys that the site has replaced.', list(text(1, 64), 2 * ROTATIONS_MAX)),
    hubKey: about(
      "After a rotation of the hub's key: the one that the site last connected to.",
      string,
    ),
    readmission: about(
      'After a restore of the hub: whether the site may return.',
      choice(...READMISSIONS),
    ),
    laterLabels: about('Those that the Site had in a state that the hub has lost.', map(string)),
    digests: about('Of each report, so that the site need not send it again.', map(string)),
    refusedReports: about('Why the newest report of a section was not stored.', map(string)),
    conditions: CONDITIONS_SCHEMA,
  }),
  // Reports are checked when they arrive, by the part that accepts them.
  'x-kubernetes-preserve-unknown-fields': true,
};

export const CONNECTED_COLUMN = {
  name: 'Connected',
  type: 'string',
  jsonPath: `.status.conditions[?(@.type=="${CONNECTED}")].status`,
};

export const MESSAGE_COLUMN = {
  name: 'Message',
  type: 'string',
  jsonPath: '.status.conditions[?(@.type=="Healthy")].message',
  priority: 1,
};

export const SITE_DEFINITION = ownDefinition('Site', {
  schema: checked(
    rootSchema('A cluster that has joined this hub. Deleting it revokes the site.', {
      'spec!': SPEC,
      status: STATUS,
    }),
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

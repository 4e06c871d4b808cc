/** The kind Hub: a site's policy towards its hub. Pure. */

import { SITE_NAME_PATTERN } from '../../../contracts/site-access.ts';
import { HEALTHY_COLUMN } from '../../../resources/declared/conditions.ts';
import {
  AGE_COLUMN,
  declareCustomKind,
  rootSchema,
  type Written,
} from '../../../resources/declared/kind.ts';
import {
  about,
  checked,
  choice,
  flag,
  list,
  map,
  object,
  orElse,
  rule,
  text,
} from '../../../resources/declared/schema.ts';
import { WINDOW_SCHEMA } from '../../maintenance/index.ts';
import { CONNECTED_COLUMN, FULL_CONDITIONS, MESSAGE_COLUMN } from './conditions.ts';
import { HUB_NAME, SERVICE_SHARING } from './names.ts';

export type Hub = Written<typeof HUBS>;
export type HubSpec = Hub['spec'];

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [HUBS.name]: Hub;
  }
}

/** `host:port`, with an IPv6 address in brackets. */
export const ADDRESS_PATTERN = String.raw`^([A-Za-z0-9][-A-Za-z0-9.]{0,252}|\[[0-9A-Fa-f:.]{2,45}\]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])$`;
export const ADDRESSES_MAX = 8;
/** The number of labels that a site may ask for when it joins. */
export const LABELS_MAX = 32;

const ADDRESS = checked(
  text(1, 260),
  rule(
    'must be a host and a port, such as hub.example.com:7945',
    `self.matches(r'${ADDRESS_PATTERN}')`,
  ),
);

const SPEC = object({
  'addresses!': about('Where the hub listens.', list(ADDRESS, ADDRESSES_MAX, 1)),
  'site!': checked(
    about("The name of this cluster's Site at the hub.", text(1, 63)),
    rule(
      'must be a DNS label such as shop-12, other than "hub"',
      `self.matches('${SITE_NAME_PATTERN}') && self != 'hub'`,
    ),
    rule('cannot change; run "skein fleet leave", and join again', 'self == oldSelf'),
  ),
  labels: about('The labels that the site asks for when it joins.', map(text(0, 63), LABELS_MAX)),
  'serviceAccount!': about(
    'The hub has the rights of this account here, and no others.',
    object({
      'namespace!': text(1, 63, SITE_NAME_PATTERN),
      'name!': text(1, 253, '^[a-z0-9][-a-z0-9.]*$'),
    }),
  ),
  access: about(
    'Whether users of the hub reach this API, as hub:<name>. Default: they do not.',
    object({ 'enabled!': flag }),
  ),
  maintenanceWindows: about(
    'When a new revision of a Bundle may be applied. Default: at any time.',
    list(about('Some hours of the week.', WINDOW_SCHEMA), 16),
  ),
  services: about(
    'Whether this site uses the Services that others export, and may export its own.',
    orElse('ImportAndExport', choice(...SERVICE_SHARING)),
  ),
});

const STATUS = object({
  hubKey: about('The public key that the hub has to prove.', text()),
  siteKey: about('The public key of this site.', text()),
  announcedAddresses: about('Further addresses, which the hub has sent.', list(text())),
  conditions: FULL_CONDITIONS,
});

export const HUBS = declareCustomKind({
  name: 'hubs.skein.io',
  kind: 'Hub',
  schema: checked(
    rootSchema(
      'Makes this cluster a site of a hub. Whoever may write it can grant the rights of any service account.',
      { 'spec!': SPEC, status: STATUS },
    ),
    rule(
      `the name must be "${HUB_NAME}": a cluster has one hub`,
      `self.metadata.name == '${HUB_NAME}'`,
    ),
    {
      fieldPath: '.spec.labels',
      ...rule(
        'the site has joined; change its labels at the hub, with kubectl label',
        '!oldSelf.?status.?hubKey.hasValue() || !has(self.spec.labels) || has(oldSelf.spec.labels) && self.spec.labels == oldSelf.spec.labels',
      ),
    },
  ),
  columns: [
    { name: 'Site', type: 'string', jsonPath: '.spec.site' },
    { name: 'Address', type: 'string', jsonPath: '.spec.addresses[0]' },
    CONNECTED_COLUMN,
    HEALTHY_COLUMN,
    AGE_COLUMN,
    MESSAGE_COLUMN,
  ],
});

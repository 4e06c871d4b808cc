/** The kind Hub: a site's policy towards its hub. Pure. */

import { SITE_NAME_PATTERN } from '../../../contracts/site-access.ts';
import { HEALTHY_COLUMN } from '../../../extension/kinds/conditions.ts';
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
  'addresses!': about(
    'The addresses at which this cluster connects to the hub, each as host:port.',
    list(ADDRESS, ADDRESSES_MAX, 1),
  ),
  'site!': checked(
    about(
      'The name of the Site object that represents this cluster at the hub. Immutable.',
      text(1, 63),
    ),
    rule(
      'must be a DNS label such as shop-12, other than "hub"',
      `self.matches('${SITE_NAME_PATTERN}') && self != 'hub'`,
    ),
    rule('cannot change; run "skein fleet leave", and join again', 'self == oldSelf'),
  ),
  labels: about(
    'The labels that this cluster requests for its Site object when it joins the hub. After the join, change the labels on the Site at the hub.',
    map(text(0, 63), LABELS_MAX),
  ),
  'serviceAccount!': about(
    'The ServiceAccount in this cluster as which the hub acts, for example to apply Bundles. The hub has only the permissions of this account.',
    object({
      'namespace!': text(1, 63, SITE_NAME_PATTERN),
      'name!': text(1, 253, '^[a-z0-9][-a-z0-9.]*$'),
    }),
  ),
  access: about(
    "Whether users of the hub may reach this cluster's API through the hub. They appear here with the user name hub:<name>. Default: they may not.",
    object({ 'enabled!': flag }),
  ),
  maintenanceWindows: about(
    'The hours of the week in which this cluster may apply a new revision of a Bundle. Default: at any time.',
    list(
      about(
        'One maintenance window: the days and the times of day at which changes may begin.',
        WINDOW_SCHEMA,
      ),
      16,
    ),
  ),
  services: about(
    'How this cluster shares Services with the other clusters of the fleet. Import: it uses the Services that they export. Export: it may export its own Services. ImportAndExport: both. None: neither.',
    orElse('ImportAndExport', choice(...SERVICE_SHARING)),
  ),
});

const STATUS = object({
  hubKey: about(
    "The hub's public key. This cluster connects only to a hub that proves that it has the matching private key.",
    text(),
  ),
  siteKey: about('The public key with which this cluster identifies itself to the hub.', text()),
  announcedAddresses: about(
    'Additional addresses of the hub, which the hub has announced. This cluster tries them as well as spec.addresses.',
    list(text()),
  ),
  conditions: FULL_CONDITIONS,
});

export const HUBS = declareCustomKind({
  name: 'hubs.skein.io',
  kind: 'Hub',
  schema: checked(
    rootSchema(
      'Connects this cluster, as a site, to the hub that manages a fleet of clusters. Whoever may write this object can give the hub the permissions of any ServiceAccount in this cluster.',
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

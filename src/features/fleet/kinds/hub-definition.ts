/** The CustomResourceDefinition of Hub. It must not be modified. */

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
  list,
  map,
  object,
  rule,
  type Schema,
  text,
} from '../../../resources/apiextensions/schema-builders.ts';
import { toOpenApi } from '../../../resources/declared/schema.ts';
import { WINDOW_SCHEMA } from '../../maintenance/index.ts';
import { ADDRESS_PATTERN, ADDRESSES_MAX, HUB_NAME, LABELS_MAX } from './hub.ts';
import { SERVICE_SHARING_SCHEMA } from './services.ts';
import { CONNECTED_COLUMN, MESSAGE_COLUMN } from './site-definition.ts';

const string: Schema = { type: 'string' };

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
    object({ 'enabled!': { type: 'boolean' } }),
  ),
  maintenanceWindows: about(
    'When a new revision of a Bundle may be applied. Default: at any time.',
    list({ ...toOpenApi(WINDOW_SCHEMA), description: 'Some hours of the week.' }, 16),
  ),
  services: SERVICE_SHARING_SCHEMA,
});

const STATUS = object({
  hubKey: about('The public key that the hub has to prove.', string),
  siteKey: about('The public key of this site.', string),
  announcedAddresses: about('Further addresses, which the hub has sent.', list(string)),
  conditions: CONDITIONS_SCHEMA,
});

export const HUB_DEFINITION = ownDefinition('Hub', {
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

/** GatewayClass, Gateway and ListenerSet. */

import { AGE_COLUMN } from '../../../../src/resources/declared/kind.ts';
import {
  about,
  annotated,
  checked,
  choice,
  int32,
  keyedBy,
  list,
  map,
  object,
  orElse,
  rule,
  type Schema,
  text,
} from '../../../../src/resources/declared/schema.ts';
import { GATEWAY_GROUP } from '../../../common/routing/gateway/kinds.ts';
import { distinct, sameOptional } from './rules.ts';
import {
  ANNOTATION_VALUE,
  CONDITIONS,
  CONTROLLER_NAME,
  column,
  conditionColumn,
  DOMAIN,
  DOMAIN_PATH,
  GROUP,
  HOSTNAME,
  KIND,
  type KindSchema,
  LOCAL_REFERENCE,
  NAME,
  NAMESPACE,
  PORT,
  pendingStatus,
  referenceTo,
  SECTION_NAME,
} from './shared.ts';

const ANY_REFERENCE = object({ ...LOCAL_REFERENCE, namespace: NAMESPACE });
const SECRET_REFERENCE = object(referenceTo('Secret'));
const ROUTE_KINDS = list(object({ group: orElse(GATEWAY_GROUP, GROUP), 'kind!': KIND }), 8);

const LABEL_SELECTOR = annotated(
  { 'x-kubernetes-map-type': 'atomic' },
  object({
    matchLabels: map(text()),
    matchExpressions: list(object({ 'key!': text(), 'operator!': text(), values: list(text()) })),
  }),
);

/** A choice of namespaces. */
function namespaces(byDefault: string, values: readonly string[]): Schema {
  const from = orElse(byDefault, choice(...values));
  return orElse({ from: byDefault }, object({ from, selector: LABEL_SELECTOR }));
}

const LISTENER_TLS = checked(
  object({
    mode: orElse('Terminate', choice('Terminate', 'Passthrough')),
    certificateRefs: about('Secrets of type kubernetes.io/tls.', list(SECRET_REFERENCE, 64)),
    options: map(ANNOTATION_VALUE, 16),
  }),
  rule(
    'mode Terminate needs certificateRefs or options',
    "self.mode != 'Terminate' || has(self.certificateRefs) && size(self.certificateRefs) > 0 || has(self.options) && size(self.options) > 0",
  ),
);

const LISTENER = object({
  'name!': SECTION_NAME,
  hostname: about('Only requests for this host; may begin with `*.`. Default: all.', HOSTNAME),
  'port!': PORT,
  'protocol!': about(
    'HTTP, HTTPS, TLS, TCP or UDP.',
    text(1, 255, String.raw`^[a-zA-Z0-9]([-a-zA-Z0-9]*[a-zA-Z0-9])?$|${DOMAIN}\/[A-Za-z0-9]+$`),
  ),
  tls: LISTENER_TLS,
  allowedRoutes: about(
    'The namespaces and kinds of the routes that may attach.',
    orElse(
      { namespaces: { from: 'Same' } },
      object({ namespaces: namespaces('Same', ['All', 'Selector', 'Same']), kinds: ROUTE_KINDS }),
    ),
  ),
});

const LISTENERS = checked(
  about('The ports and hostnames that accept traffic.', keyedBy('name', list(LISTENER, 64, 1))),
  rule(
    'a listener of protocol HTTP, TCP or UDP must not have tls',
    "self.all(l, !has(l.tls) || !(l.protocol in ['HTTP', 'TCP', 'UDP']))",
  ),
  rule(
    'a listener of protocol HTTPS must have tls.mode Terminate',
    "self.all(l, l.protocol != 'HTTPS' || !has(l.tls) || l.tls.mode == 'Terminate')",
  ),
  rule(
    'a listener of protocol TLS must have tls.mode',
    "self.all(l, l.protocol != 'TLS' || has(l.tls))",
  ),
  rule(
    'a listener of protocol TCP or UDP must not have a hostname',
    "self.all(l, !has(l.hostname) || !(l.protocol in ['TCP', 'UDP']))",
  ),
  rule(
    'listeners must differ in port, protocol or hostname',
    distinct(`a.port == b.port && a.protocol == b.protocol && ${sameOptional('hostname')}`),
  ),
);

const LISTENER_STATUSES = keyedBy(
  'name',
  list(
    object({
      'name!': SECTION_NAME,
      supportedKinds: ROUTE_KINDS,
      'attachedRoutes!': int32(),
      'conditions!': CONDITIONS,
    }),
    64,
  ),
);

/** The schema of an address. `value` declares its field `value`, as required or optional. */
function address(value: Record<string, Schema>): Schema {
  const type = text(1, 253, `^Hostname|IPAddress|NamedAddress|${DOMAIN_PATH}$`);
  const isIp = { anyOf: [{ format: 'ipv4' }, { format: 'ipv6' }] };
  const oneOf = [
    { properties: { type: { enum: ['IPAddress'] }, value: isIp } },
    { properties: { type: { not: { enum: ['IPAddress'] } } } },
  ];
  return checked(
    annotated({ oneOf }, object({ type: orElse('IPAddress', type), ...value })),
    rule(
      'the value of type Hostname must be a DNS name in lower case',
      String.raw`self.type != 'Hostname' || !has(self.value) || self.value.matches(r'^(\*\.)?${DOMAIN}$')`,
    ),
  );
}

const ADDRESSES = checked(
  about('The addresses that the Gateway asks for.', list(address({ value: text(0, 253) }), 16)),
  rule(
    'an IPAddress or Hostname must not be listed twice',
    "self.all(a, !has(a.value) || !(a.type in ['IPAddress', 'Hostname']) || self.exists_one(b, a.type == b.type && has(b.value) && a.value == b.value))",
  ),
);

/** Labels or annotations. */
function metadataMap(values: Schema, entriesMax: number): Schema {
  return checked(
    map(values, entriesMax),
    rule(
      'a key must be a name of up to 63 characters, after an optional DNS name and a slash',
      `self.all(key, key.matches(r'^(${DOMAIN}/)?([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]$'))`,
    ),
    rule(
      'the prefix of a key must be shorter than 253 characters',
      "self.all(key, key.split('/')[0].size() < 253)",
    ),
  );
}

const INFRASTRUCTURE = object({
  labels: metadataMap(text(0, 63, '^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$'), 8),
  annotations: metadataMap(ANNOTATION_VALUE, 16),
  parametersRef: object(LOCAL_REFERENCE),
});

const CLIENT_VALIDATION = object({
  validation: object({
    'caCertificateRefs!': list(ANY_REFERENCE, 16, 1),
    mode: orElse('AllowValidOnly', choice('AllowValidOnly', 'AllowInsecureFallback')),
  }),
});

const GATEWAY_TLS = object({
  backend: about(
    'The certificate that the Gateway presents to backends.',
    object({ clientCertificateRef: SECRET_REFERENCE }),
  ),
  frontend: about(
    "The validation of clients' certificates on HTTPS listeners.",
    object({
      'default!': CLIENT_VALIDATION,
      perPort: keyedBy('port', list(object({ 'port!': PORT, 'tls!': CLIENT_VALIDATION }), 64)),
    }),
  ),
});

const GATEWAY_SPEC = object({
  'gatewayClassName!': NAME,
  'listeners!': LISTENERS,
  addresses: ADDRESSES,
  infrastructure: about('Settings of the objects that are made for the Gateway.', INFRASTRUCTURE),
  allowedListeners: about(
    'The namespaces whose ListenerSets may attach. Default: none.',
    object({ namespaces: namespaces('None', ['All', 'Selector', 'Same', 'None']) }),
  ),
  tls: GATEWAY_TLS,
});

const CLASS_SPEC = object({
  'controllerName!': checked(
    about('The controller that serves Gateways of this class.', CONTROLLER_NAME),
    rule('field is immutable', 'self == oldSelf'),
  ),
  parametersRef: ANY_REFERENCE,
  description: text(0, 64),
});

export const GatewayClass: KindSchema = {
  description: 'A class of Gateways, which one controller serves.',
  isClusterScoped: true,
  shortName: 'gc',
  columns: [
    column('Controller', '.spec.controllerName'),
    conditionColumn('Accepted'),
    AGE_COLUMN,
    { ...column('Description', '.spec.description'), priority: 1 },
  ],
  specs: { v1: CLASS_SPEC, v1beta1: CLASS_SPEC },
  status: pendingStatus(['Accepted'], {
    supportedFeatures: keyedBy('name', list(object({ 'name!': text() }), 64)),
  }),
};

export const Gateway: KindSchema = {
  description: 'Addresses and listeners at which traffic enters the cluster.',
  shortName: 'gtw',
  columns: [
    column('Class', '.spec.gatewayClassName'),
    column('Address', '.status.addresses[*].value'),
    conditionColumn('Programmed'),
    AGE_COLUMN,
  ],
  specs: { v1: GATEWAY_SPEC, v1beta1: GATEWAY_SPEC },
  status: pendingStatus(['Accepted', 'Programmed'], {
    addresses: list(address({ 'value!': text(1, 253) }), 16),
    listeners: LISTENER_STATUSES,
    attachedListenerSets: int32(),
  }),
};

export const ListenerSet: KindSchema = {
  description: 'Further listeners of a Gateway whose allowedListeners admit them.',
  shortName: 'lset',
  columns: [conditionColumn('Accepted'), conditionColumn('Programmed'), AGE_COLUMN],
  specs: {
    v1: object({
      'parentRef!': object(referenceTo('Gateway', GATEWAY_GROUP)),
      'listeners!': LISTENERS,
    }),
  },
  status: pendingStatus(['Accepted', 'Programmed'], { listeners: LISTENER_STATUSES }),
};

/** The CustomResourceDefinitions of CertificateIssuer and TLSCertificate. */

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
  int32,
  list,
  map,
  object,
  orElse,
  rule,
  type Schema,
  text,
} from '../../../resources/apiextensions/schema-builders.ts';
import { HOSTS_MAX } from './kinds.ts';

const string: Schema = { type: 'string' };
const boolean: Schema = { type: 'boolean' };
const time: Schema = { type: 'string', format: 'date-time' };
const name = text(1, 253, '^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$');
const hosts = list(text(1, 253), HOSTS_MAX);
const note = { 'reason!': string, 'message!': string };

const PROGRESS = {
  conditions: CONDITIONS_SCHEMA,
  errors: about('The attempts in a row that have failed.', int32(0)),
  pause: about(
    'The server is asked nothing in this time.',
    object({ 'since!': time, 'until!': time, ...note }),
  ),
};

const ACME = object({
  'server!': about(
    "The URL of the directory. Naming it accepts the server's terms of service.",
    checked(
      text(1, 2048),
      rule(
        'must be the https:// URL of an ACME directory, without a user',
        "isURL(self) && self.matches('^https://[^/@]+(/|$)')",
      ),
    ),
  ),
  email: about("The account's contact.", text(3, 254, '^[^\\s@,:]+@[^\\s@,]+$')),
  caBundle: about(
    "The CAs of the server's own certificate. Default: the public ones.",
    checked(
      text(1, 30_000),
      rule(
        'must be certificates in PEM, not encoded in base64',
        "self.contains('-----BEGIN CERTIFICATE-----')",
      ),
    ),
  ),
  externalAccountBinding: object({
    'keyID!': text(1, 1024),
    'secretName!': about('A Secret in kube-system with the key hmac-key.', name),
  }),
  dns01: about(
    'Proves the hosts of some zones by DNS updates (RFC 2136), as wildcards need it.',
    object({
      'secretName!': about(
        'A Secret in kube-system with the keys server, zones, tsig-key-name and tsig-secret.',
        name,
      ),
      propagationSeconds: about(
        'The time that a record takes to reach all secondary servers.',
        orElse(60, int32(0, 3600)),
      ),
    }),
  ),
  weeklyCertificatesPerNamespace: about(
    'The limit on new certificates. Renewals do not count.',
    orElse(20, int32(1, 100_000)),
  ),
});

const ISSUER_SPEC = checked(
  object({
    acme: about('Gets certificates from an ACME server.', ACME),
    clusterCA: about('Signs certificates with a CA that the cluster makes for this issuer.', {
      type: 'object',
    }),
    domains: about(
      'It issues only for these names and those below them. Default: for all.',
      list(name, 100, 1),
    ),
    namespaces: about('It issues only to these. Default: to all.', list(name, 1000, 1)),
  }),
  rule('set either acme or clusterCA', 'has(self.acme) != has(self.clusterCA)'),
  rule(
    "set domains: clients that trust the cluster's CA would accept it for every name",
    '!has(self.clusterCA) || has(self.domains)',
  ),
);

const ISSUER_STATUS = object({
  ...PROGRESS,
  caCertificate: about('What clients have to trust, in PEM.', string),
  account: about('The URL of the ACME account.', string),
  settingsDigest: about('Of the settings that the account and the pause are about.', string),
  budgets: about(
    'By namespace: how many of its weekly certificates were spent at some time.',
    map(object({ 'spent!': int32(0), 'since!': time })),
  ),
});

const CERTIFICATE_STATUS = object({
  ...PROGRESS,
  notAfter: time,
  renewAt: time,
  certificateDigest: about('Of the certificate in the Secret.', string),
  requestDigest: about(
    'Of the hosts and the server that the order and the pause are about.',
    string,
  ),
  isCounted: about("Further orders take nothing from the namespace's budget.", boolean),
  http01: about(
    'The proxies answer challenges for these hosts.',
    object({ 'thumbprint!': text(43, 43, '^[-_A-Za-z0-9]+$'), 'hosts!': hosts }),
  ),
  order: about(
    'The order in flight.',
    object({
      'url!': string,
      'startedAt!': time,
      records: about(
        'Its TXT records.',
        list(object({ 'host!': name, 'value!': text(1, 64) }), HOSTS_MAX),
      ),
      isPublished: about('The primary DNS server has the records.', boolean),
    }),
  ),
  failedOrders: about('Since the last certificate.', int32(0)),
  lastFailure: about('Why the last of these failed.', object(note)),
});

const column = (name: string, jsonPath: string, priority = 0) => ({
  name,
  type: 'string',
  jsonPath,
  priority,
});
const ofCondition = (type: string, field: string) =>
  `.status.conditions[?(@.type=="${type}")].${field}`;

const LAST_COLUMNS = [
  HEALTHY_COLUMN,
  column('Reason', ofCondition('Healthy', 'reason')),
  AGE_COLUMN,
];

export const CERTIFICATE_ISSUER_DEFINITION = ownDefinition('CertificateIssuer', {
  schema: rootSchema(
    'A source of certificates. The one named default serves the annotation kubernetes.io/tls-acme.',
    { 'spec!': ISSUER_SPEC, status: ISSUER_STATUS },
  ),
  columns: [
    column('Server', '.spec.acme.server'),
    column('Domains', '.spec.domains'),
    ...LAST_COLUMNS,
  ],
});

export const TLS_CERTIFICATE_DEFINITION = ownDefinition('TLSCertificate', {
  scope: 'Namespaced',
  schema: rootSchema(
    'The state of the Secret of this name. Skein keeps it while an Ingress or Gateway asks for that Secret.',
    {
      'spec!': object({
        'issuer!': string,
        'hosts!': about('Those asked for that are permitted.', hosts),
      }),
      status: CERTIFICATE_STATUS,
    },
  ),
  columns: [
    column('Ready', ofCondition('Ready', 'status')),
    column('Expires', '.status.notAfter'),
    column('Issuer', '.spec.issuer'),
    column('Hosts', '.spec.hosts', 1),
    column('Paused until', '.status.pause.until', 1),
    ...LAST_COLUMNS,
  ],
});

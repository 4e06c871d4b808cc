/** The kind TLSCertificate. Each has the namespace and name of its Secret. */

import type { Infer } from '../../../lib/schema.ts';
import { declareCustomKind, rootSchema, type Stored } from '../../../resources/declared/kind.ts';
import { about, flag, int32, list, object, text } from '../../../resources/declared/schema.ts';
import { column, DNS_NAME, LAST_COLUMNS, NOTE, PROGRESS, TIME } from './common.ts';

export type TlsCertificate = Stored<typeof TLS_CERTIFICATES>;
export type CertificateStatus = Infer<typeof STATUS>;
export type OrderInFlight = Infer<typeof ORDER>;
export type ChallengeRecord = Infer<typeof RECORD>;

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [TLS_CERTIFICATES.name]: TlsCertificate;
  }
}

/** The most hosts in one certificate, which is also the limit of Let's Encrypt. */
export const HOSTS_MAX = 100;

const HOSTS = list(text(1, 253), HOSTS_MAX);

const SPEC = object({
  'issuer!': text(),
  'hosts!': about(
    'The host names for the certificate. These are the hosts that Ingresses and Gateways request for the Secret, without any that Skein has refused.',
    HOSTS,
  ),
});

/** The TXT record of a DNS-01 challenge. For a wildcard, `host` is the name without `*.`. */
const RECORD = object({ 'host!': DNS_NAME, 'value!': text(1, 64) });

const ORDER = object({
  'url!': text(),
  'startedAt!': TIME,
  records: about(
    'The TXT records for the DNS-01 challenges of this ACME order.',
    list(RECORD, HOSTS_MAX),
  ),
  isPublished: about(
    'Whether the TXT records of this ACME order have been written to the primary DNS server.',
    flag,
  ),
});

const STATUS = object({
  ...PROGRESS,
  notAfter: TIME,
  renewAt: TIME,
  certificateDigest: about('A digest of the certificate that is now in the TLS Secret.', text()),
  requestDigest: about(
    "A digest of the requested hosts and of the issuer's server and account. When it changes, Skein drops the ACME order in progress and forgets earlier failures.",
    text(),
  ),
  isCounted: about(
    "Whether this certificate has already been counted against the namespace's weekly limit of new certificates. If true, retries and renewals are not counted again.",
    flag,
  ),
  // The core reads this field, in agents/common/routing/issuance/challenge-answers.ts.
  http01: about(
    "The hosts for which the ingress proxies answer HTTP-01 challenges, and the thumbprint of the ACME account's key, which is part of each answer.",
    object({ 'thumbprint!': text(43, 43, '^[-_A-Za-z0-9]+$'), 'hosts!': HOSTS }),
  ),
  order: about('The order for a certificate that is in progress at the ACME server.', ORDER),
  failedOrders: about(
    'The number of ACME orders that have failed since a certificate was last issued.',
    int32(0),
  ),
  lastFailure: about(
    'The reason and message of the latest failed ACME order. Cleared once a certificate is issued.',
    object(NOTE),
  ),
});

export const TLS_CERTIFICATES = declareCustomKind({
  name: 'tlscertificates.skein.io',
  kind: 'TLSCertificate',
  scope: 'Namespaced',
  schema: rootSchema(
    'Shows how the certificate in the TLS Secret of the same name is issued and renewed. Skein creates this object, and keeps it while an Ingress or Gateway requests a certificate for that Secret.',
    { 'spec!': SPEC, status: STATUS },
  ),
  columns: [
    column('Ready', '.status.conditions[?(@.type=="Ready")].status'),
    column('Expires', '.status.notAfter'),
    column('Issuer', '.spec.issuer'),
    column('Hosts', '.spec.hosts', 1),
    column('Paused until', '.status.pause.until', 1),
    ...LAST_COLUMNS,
  ],
});

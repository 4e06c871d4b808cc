/** The kind CertificateIssuer: an ACME server, or a CA of the cluster. */

import * as v from 'valibot';
import type { Infer } from '../../../lib/schema.ts';
import { declareCustomKind, rootSchema, type Stored } from '../../../resources/declared/kind.ts';
import {
  about,
  annotated,
  checked,
  int32,
  list,
  map,
  object,
  orElse,
  rule,
  text,
} from '../../../resources/declared/schema.ts';
import { column, DNS_NAME, LAST_COLUMNS, PROGRESS, TIME } from './common.ts';

export type CertificateIssuer = Stored<typeof CERTIFICATE_ISSUERS>;
export type AcmeSpec = Infer<typeof ACME>;
export type Budgets = NonNullable<Infer<typeof STATUS>['budgets']>;

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [CERTIFICATE_ISSUERS.name]: CertificateIssuer;
  }
}

const ACME = object({
  'server!': about(
    "The URL of the ACME server's directory. By setting this field you accept the server's terms of service.",
    checked(
      text(1, 2048),
      rule(
        'must be the https:// URL of an ACME directory, without a user',
        "isURL(self) && self.matches('^https://[^/@]+(/|$)')",
      ),
    ),
  ),
  email: about(
    'The email address that is registered as the contact of the ACME account.',
    text(3, 254, '^[^\\s@,:]+@[^\\s@,]+$'),
  ),
  caBundle: about(
    "The CA certificates, in PEM, with which Skein verifies the ACME server's own TLS certificate. Default: the CAs that the machine trusts.",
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
    'secretName!': about(
      'The name of a Secret in kube-system whose key hmac-key holds the HMAC key for the external account binding, in base64 as the CA has issued it.',
      DNS_NAME,
    ),
  }),
  dns01: about(
    'Enables DNS-01 challenges, which wildcard certificates need. Skein publishes TXT records by dynamic DNS updates (RFC 2136) for hosts in the zones that the Secret lists. Other hosts still use HTTP-01.',
    object({
      'secretName!': about(
        'The name of a Secret in kube-system that describes the DNS server to update. It needs the keys server, zones, tsig-key-name and tsig-secret.',
        DNS_NAME,
      ),
      propagationSeconds: about(
        "How many seconds Skein waits after publishing a challenge's TXT record, so that the record can reach all secondary DNS servers.",
        orElse(60, int32(0, 3600)),
      ),
    }),
  ),
  weeklyCertificatesPerNamespace: about(
    'How many new certificates each namespace may order from this issuer in a week. Renewals do not count.',
    orElse(20, int32(1, 100_000)),
  ),
});

const SPEC = checked(
  object({
    acme: about('Gets certificates from an ACME server.', ACME),
    clusterCA: about(
      'Set this to {} to sign certificates with a CA that the cluster creates for this issuer, instead of using an ACME server. It requires spec.domains.',
      annotated({ type: 'object' }, v.unknown()),
    ),
    domains: about(
      'The DNS domains for which this issuer issues certificates, including their subdomains. Required with clusterCA. Default: all domains.',
      list(DNS_NAME, 100, 1),
    ),
    namespaces: about(
      'The namespaces that may get certificates from this issuer. Default: all namespaces.',
      list(DNS_NAME, 1000, 1),
    ),
  }),
  rule('set either acme or clusterCA', 'has(self.acme) != has(self.clusterCA)'),
  rule(
    "set domains: clients that trust the cluster's CA would accept it for every name",
    '!has(self.clusterCA) || has(self.domains)',
  ),
);

const STATUS = object({
  ...PROGRESS,
  caCertificate: about(
    "For an issuer with clusterCA: the CA's certificate in PEM. Clients must trust it to accept the certificates of this issuer.",
    text(),
  ),
  account: about('The URL of the ACME account.', text()),
  settingsDigest: about(
    'A digest of the ACME settings and the account key. When it changes, Skein registers the account again and ends any wait in status.pause.',
    text(),
  ),
  budgets: about(
    'How much of spec.acme.weeklyCertificatesPerNamespace each namespace has used: the count "spent", as of the time "since". The count falls steadily, by the whole limit in a week.',
    map(object({ 'spent!': int32(0), 'since!': TIME })),
  ),
});

export const CERTIFICATE_ISSUERS = declareCustomKind({
  name: 'certificateissuers.skein.io',
  kind: 'CertificateIssuer',
  schema: rootSchema(
    'A source of TLS certificates for Ingresses and Gateways: an ACME server, or a CA of the cluster. The issuer named "default" is used for objects with the annotation kubernetes.io/tls-acme.',
    { 'spec!': SPEC, status: STATUS },
  ),
  columns: [
    column('Server', '.spec.acme.server'),
    column('Domains', '.spec.domains'),
    ...LAST_COLUMNS,
  ],
});

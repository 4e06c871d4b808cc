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
  'hosts!': about('Those asked for that are permitted.', HOSTS),
});

/** The TXT record of a DNS-01 challenge. For a wildcard, `host` is the name without `*.`. */
const RECORD = object({ 'host!': DNS_NAME, 'value!': text(1, 64) });

const ORDER = object({
  'url!': text(),
  'startedAt!': TIME,
  records: about('Its TXT records.', list(RECORD, HOSTS_MAX)),
  isPublished: about('The primary DNS server has the records.', flag),
});

const STATUS = object({
  ...PROGRESS,
  notAfter: TIME,
  renewAt: TIME,
  certificateDigest: about('Of the certificate in the Secret.', text()),
  requestDigest: about(
    'Of the hosts and the server that the order and the pause are about.',
    text(),
  ),
  isCounted: about("Further orders take nothing from the namespace's budget.", flag),
  // The core reads this field, in agents/common/routing/issuance/challenge-answers.ts.
  http01: about(
    'The proxies answer challenges for these hosts.',
    object({ 'thumbprint!': text(43, 43, '^[-_A-Za-z0-9]+$'), 'hosts!': HOSTS }),
  ),
  order: about('The order in flight.', ORDER),
  failedOrders: about('Since the last certificate.', int32(0)),
  lastFailure: about('Why the last of these failed.', object(NOTE)),
});

export const TLS_CERTIFICATES = declareCustomKind({
  name: 'tlscertificates.skein.io',
  kind: 'TLSCertificate',
  scope: 'Namespaced',
  schema: rootSchema(
    'The state of the Secret of this name. Skein keeps it while an Ingress or Gateway asks for that Secret.',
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

/** ReferenceGrant and BackendTLSPolicy. */

import {
  about,
  checked,
  choice,
  list,
  map,
  object,
  rule,
  text,
} from '../../../../src/resources/declared/schema.ts';
import { GATEWAY_GROUP } from '../../../common/routing/gateway/kinds.ts';
import { memberOf, sectionRules } from './rules.ts';
import {
  ANNOTATION_VALUE,
  DOMAIN,
  GROUP,
  HOSTNAME,
  KIND,
  type KindSchema,
  LOCAL_REFERENCE,
  NAME,
  NAMESPACE,
  PRECISE_HOSTNAME,
  SECTION_NAME,
  statusFor,
} from './shared.ts';

const GRANT_SPEC = object({
  'from!': about(
    'The kinds and namespaces of the objects that may refer.',
    list(object({ 'group!': GROUP, 'kind!': KIND, 'namespace!': NAMESPACE }), 16, 1),
  ),
  'to!': about(
    'The objects of this namespace that they may refer to; without a name, all of the kind.',
    list(object({ 'group!': GROUP, 'kind!': KIND, name: NAME }), 16, 1),
  ),
});

export const ReferenceGrant: KindSchema = {
  description: 'Allows references from other namespaces to objects of this one.',
  shortName: 'refgrant',
  specs: { v1: GRANT_SPEC, v1beta1: GRANT_SPEC },
  storageVersion: 'v1beta1',
};

const SUBJECT_ALT_NAME = checked(
  object({
    'type!': choice('Hostname', 'URI'),
    hostname: HOSTNAME,
    uri: text(1, 253, String.raw`^(([^:/?#]+):)(//([^/?#]*))([^?#]*)(\?([^#]*))?(#(.*))?`),
  }),
  memberOf('Hostname', 'hostname'),
  memberOf('URI', 'uri'),
);

const VALIDATION = checked(
  object({
    caCertificateRefs: about('ConfigMaps with the key ca.crt.', list(object(LOCAL_REFERENCE), 8)),
    wellKnownCACertificates: about(
      "System: the authorities that the proxy's machine trusts.",
      text(1, 253, `^(System|(${DOMAIN}/([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9]))$`),
    ),
    'hostname!': about(
      'The server name to ask for; the certificate must have it unless subjectAltNames is set.',
      PRECISE_HOSTNAME,
    ),
    subjectAltNames: about('The certificate must have one of these.', list(SUBJECT_ALT_NAME, 5)),
  }),
  rule(
    'set either caCertificateRefs or wellKnownCACertificates',
    '(has(self.caCertificateRefs) && size(self.caCertificateRefs) > 0) != has(self.wellKnownCACertificates)',
  ),
);

const TARGETS = checked(
  list(object({ ...LOCAL_REFERENCE, sectionName: SECTION_NAME }), 16, 1),
  ...sectionRules('a.group == b.group && a.kind == b.kind && a.name == b.name'),
);

export const BackendTLSPolicy: KindSchema = {
  description: 'Makes Gateways connect to a Service by TLS.',
  shortName: 'btlspolicy',
  labels: { [`${GATEWAY_GROUP}/policy`]: 'Direct' },
  specs: {
    v1: object({
      'targetRefs!': about('Services; a sectionName is the name of a port.', TARGETS),
      'validation!': VALIDATION,
      options: map(ANNOTATION_VALUE, 16),
    }),
  },
  status: object({ 'ancestors!': list(statusFor('ancestorRef'), 16) }),
};

/** Cases of a Gateway's `spec.tls`: certificates of clients, and its own towards backends. */

import { createAuthority, issueClient, type KeyPair } from '../../../../src/api/auth/pki.ts';
import { AUTHORITY, tlsSecret } from '../fixture.ts';
import { configMap, service, VERIFYING } from './base.ts';
import {
  type Cases,
  exact,
  gateway,
  HOME,
  http,
  httpRoute,
  https,
  type Manifest,
  manifest,
  OTHER,
  on,
  type Probe,
  showing,
  to,
} from './case.ts';

const PORT_AUTHORITY = await createAuthority({ commonName: 'of-the-port' });
const CLIENT = await issueClient(AUTHORITY, { name: 'client', groups: [] });
const PORT_CLIENT = await issueClient(PORT_AUTHORITY, { name: 'port-client', groups: [] });
const [FIRST, SECOND] = ['first.example.test', 'second.example.test'];
const PORT_CA = configMap('@', { 'ca.crt': PORT_AUTHORITY.certificatePem });

const trusting = (ref: object, more: object = {}) => ({
  validation: { caCertificateRefs: [{ group: '', kind: 'ConfigMap', ...ref }], ...more },
});
const frontend = (ofAll: object, perPort: Readonly<Record<number, object>>) => ({
  tls: {
    frontend: {
      default: ofAll,
      perPort: Object.entries(perPort).map(([port, tls]) => ({ port: Number(port), tls })),
    },
  },
});
const withoutAuthority = (listener: string, reason: string) => [
  `${listener}: ResolvedRefs=False ${reason}`,
  `${listener}: Accepted=False NoValidCACertificate`,
  `${listener}: Programmed=False Invalid`,
];
const IN_PART = 'Accepted=True ListenersNotValid';

/** Port 443 trusts AUTHORITY and leads to `a`; 8443 trusts PORT_AUTHORITY and leads to `b`. */
const twoPorts = (more: object, ...facts: string[]): Manifest[] => [
  PORT_CA,
  showing(
    gateway(
      '@',
      [https('any'), https('named', { port: 8443, hostname: SECOND })],
      frontend(trusting({ name: 'ca' }, more), { 8443: trusting({ name: '@' }, more) }),
    ),
    ...facts,
  ),
  httpRoute('@', [to('a')], on({}, FIRST)),
  httpRoute('@-named', [to('b')], on({ sectionName: 'named' })),
];
const [AT_443, AT_8443] = [`https://${FIRST}/`, `https://${SECOND}:8443/`];
const probe = (url: string, outcome: string, identity?: KeyPair): Probe => [
  url,
  outcome,
  { ...VERIFYING, ...(identity && { identity }) },
];

const presenting = (name: string, ref: object, fact: string) =>
  showing(
    gateway(name, [http('http')], {
      tls: { backend: { clientCertificateRef: { group: '', kind: 'Secret', ...ref } } },
    }),
    fact,
    'Accepted=True Accepted',
  );
const INVALID = 'ResolvedRefs=False InvalidClientCertificateRef';

export const CLIENT_CERTIFICATE_CASES: Cases = {
  GatewayFrontendClientCertificateValidation: {
    objects: twoPorts({}),
    probes: [
      probe(AT_443, 'a', CLIENT),
      probe(AT_443, 'closed', PORT_CLIENT),
      probe(AT_443, 'closed'),
      probe(AT_8443, 'b', PORT_CLIENT),
      probe(AT_8443, 'closed', CLIENT),
    ],
  },
  GatewayFrontendClientCertificateValidationInsecureFallback: {
    objects: twoPorts(
      { mode: 'AllowInsecureFallback' },
      'InsecureFrontendValidationMode=True ConfigurationChanged',
    ),
    probes: [CLIENT, PORT_CLIENT, undefined].flatMap((one) => [
      probe(AT_443, 'a', one),
      probe(AT_8443, 'b', one),
    ]),
  },
  GatewayInvalidFrontendClientCertificateValidation: {
    objects: [
      showing(
        gateway(
          '@',
          [
            https('good'),
            ...Object.entries({ missing: 7443, kind: 8443, grant: 6443 }).map(([name, port]) =>
              https(name, { port, hostname: `${name}.example.test` }),
            ),
          ],
          frontend(trusting({ name: 'ca' }), {
            7443: trusting({ name: 'missing' }),
            8443: trusting({ kind: 'Service', name: 'b' }),
            6443: trusting({ namespace: OTHER, name: 'ca' }),
          }),
        ),
        IN_PART,
        ...withoutAuthority('missing', 'InvalidCACertificateRef'),
        ...withoutAuthority('kind', 'InvalidCACertificateKind'),
        ...withoutAuthority('grant', 'RefNotPermitted'),
      ),
    ],
  },
  GatewayFrontendInvalidDefaultClientCertificateValidation: {
    objects: [
      PORT_CA,
      showing(
        gateway(
          '@',
          [https('https'), http('http')],
          frontend(trusting({ name: 'missing' }), { 80: trusting({ name: '@' }) }),
        ),
        IN_PART,
        ...withoutAuthority('https', 'InvalidCACertificateRef'),
      ),
      httpRoute('@', [to('a')], on({}, FIRST)),
    ],
    probes: [
      [`http://${FIRST}/`, 'a'],
      [AT_443, 'closed', { ...VERIFYING, timeoutMs: 2000 }],
    ],
  },
  GatewayBackendClientCertificateFeature: {
    objects: [
      tlsSecret(HOME, '@', CLIENT),
      presenting('@', { name: '@' }, 'ResolvedRefs=True ResolvedRefs'),
      service('@', { selector: { app: 'echo' }, ports: [{ port: 443, targetPort: 8002 }] }),
      httpRoute('@', [{ matches: [exact('/')], ...to('@', { port: 443 }) }], on({}, FIRST)),
      manifest('BackendTLSPolicy', '@', {
        targetRefs: [{ group: '', kind: 'Service', name: '@' }],
        validation: { hostname: 'backend.test', ...trusting({ name: 'ca' }).validation },
      }),
    ],
    probes: [
      [
        `http://${FIRST}/`,
        { outcome: 'a', echo: { serverName: 'backend.test', client: 'client' } },
      ],
    ],
  },
  GatewayInvalidTLSBackendConfiguration: {
    objects: [
      { apiVersion: 'v1', kind: 'Secret', metadata: { namespace: HOME, name: '@' } },
      presenting('@-missing', { name: 'missing' }, INVALID),
      presenting('@-group', { group: 'example.com', name: 'wild' }, INVALID),
      presenting('@-kind', { kind: 'Odd', name: 'wild' }, INVALID),
      presenting('@-empty', { name: '@' }, INVALID),
      presenting(
        '@-grant',
        { namespace: OTHER, name: 'wild' },
        'ResolvedRefs=False RefNotPermitted',
      ),
    ],
  },
};

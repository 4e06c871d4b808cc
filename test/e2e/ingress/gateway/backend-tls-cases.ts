/** Cases of BackendTLSPolicies. */

import { createAuthority } from '../../../../src/api/auth/pki.ts';
import { AUTHORITY } from '../fixture.ts';
import { configMap, secureGateway, service, VERIFYING } from './base.ts';
import {
  type Cases,
  exact,
  gateway,
  grpcRoute,
  httpRoute,
  type Manifest,
  manifest,
  on,
  served,
  showing,
  taking,
  terminate,
  tlsRoute,
  to,
} from './case.ts';

const STRANGER = await createAuthority({ commonName: 'stranger' });
const HOST = 'site.example.test';
const FIRST_PORT = { sectionName: 'one' };

/** A policy for the Service of its own name, unless `target` says otherwise. */
function policy(name: string, validation: object = {}, target: object = {}): Manifest {
  const spec = {
    targetRefs: [{ group: '', kind: 'Service', name, ...target }],
    validation: { hostname: 'backend.test', ...trusting('ca'), ...validation },
  };
  return showing(manifest('BackendTLSPolicy', name, spec), 'ancestor @');
}
const also = (object: Manifest, ...facts: string[]) =>
  showing(object, ...(object.facts ?? []), ...facts);
const trusting = (name: string, ref: object = {}) => ({
  caCertificateRefs: [{ group: '', kind: 'ConfigMap', name, ...ref }],
});
const withoutAuthority = (object: Manifest, reason = 'InvalidCACertificateRef') =>
  also(object, 'Accepted=False NoValidCACertificate', `ResolvedRefs=False ${reason}`);

/** A Service `@-<path>` for each path, whose ports 443 and 8443 lead to the TLS port of `a`. */
const services = (paths: readonly string[], fields: object = {}) =>
  paths.map((path) =>
    service(`@-${path}`, {
      selector: { app: 'echo' },
      ports: Object.entries({ one: 443, two: 8443 }).map(([name, port]) => ({
        name,
        port,
        targetPort: 8002,
        ...fields,
      })),
    }),
  );
const SAYING_HTTPS = { appProtocol: 'HTTPS' };
const rule = (path: string, ref: object = {}) => ({
  matches: [exact(`/${path}`)],
  ...to(`@-${path}`, { port: 443, ...ref }),
});
/** The Gateway `@`, and a route to the first port of each path's Service. */
const routed = (paths: readonly string[], ...more: object[]) =>
  served(httpRoute('@', [...paths.map((path) => rule(path)), ...more], on({}, HOST)));
const url = (path: string) => `http://${HOST}/${path}`;
const named = (serverName: string) => ({ outcome: 'a', echo: { serverName } });

const GRPC = { protocol: 'grpc' } as const;
const call = (path: string) => ({
  ...rule(path),
  matches: [{ method: { service: 'test.Echo', method: path } }],
});

const CHANGING = policy('@-changing', trusting('@-later'), FIRST_PORT);
const later = (text: string) => configMap('@-later', { 'ca.crt': text });
const TRUSTED = {
  objects: [later(AUTHORITY.certificatePem), CHANGING],
  probes: [[url('changing'), named('backend.test')]],
} as const;

export const BACKEND_TLS_CASES: Cases = {
  BackendTLSPolicy: [
    {
      objects: [
        ...services(['good', 'changing']),
        ...services(['name', 'signer'], SAYING_HTTPS),
        ...routed(['good', 'name', 'signer', 'changing']),
        secureGateway('@-secure'),
        httpRoute('@-secure', [rule('good')], on({ name: '@-secure' }, HOST)),
        configMap('@', { 'ca.crt': STRANGER.certificatePem }),
        also(policy('@-good', {}, FIRST_PORT), 'ancestor @-secure'),
        policy('@-name', { hostname: 'another.test' }, FIRST_PORT),
        policy('@-signer', trusting('@'), FIRST_PORT),
        policy('@-changing', {}, FIRST_PORT),
      ],
      probes: [
        [url('good'), named('backend.test')],
        [`https://${HOST}/good`, named('backend.test'), { ...VERIFYING, at: '@-secure' }],
        [url('name'), 503],
        [url('signer'), 503],
      ],
    },
    // The policy follows its ConfigMap: missing, created, emptied and restored.
    { objects: [withoutAuthority(CHANGING)], probes: [[url('changing'), 500]] },
    TRUSTED,
    { objects: [later(''), withoutAuthority(CHANGING)], probes: [[url('changing'), 500]] },
    TRUSTED,
  ],
  BackendTLSPolicyGRPCRoute: {
    objects: [
      ...services(['good', 'name', 'signer']),
      ...served(
        grpcRoute('@', [call('good'), call('name')], on({}, HOST)),
        grpcRoute('@-signer', [call('signer')], on({}, 'signer.example.test')),
      ),
      configMap('@', { 'ca.crt': STRANGER.certificatePem }),
      policy('@-good', {}, FIRST_PORT),
      policy('@-name', { hostname: 'another.test' }, FIRST_PORT),
      policy('@-signer', trusting('@'), FIRST_PORT),
    ],
    probes: [
      [url('test.Echo/good'), named('backend.test'), GRPC],
      [url('test.Echo/name'), 'grpc 2', GRPC],
      ['http://signer.example.test/test.Echo/signer', 'grpc 2', GRPC],
    ],
  },
  BackendTLSPolicyTLSRouteTerminate: {
    objects: [
      ...services(['one']),
      gateway('@', [terminate('ends', { port: 8443, hostname: HOST, ...taking('TLSRoute') })]),
      tlsRoute('@', [to('@-one', { port: 443 })], on({}, HOST)),
      policy('@-one', {}, FIRST_PORT),
    ],
    probes: [[`https://${HOST}:8443/`, named('backend.test'), VERIFYING]],
  },
  BackendTLSPolicyObservedGenerationBump: [
    { objects: [...services(['one']), ...routed(['one']), policy('@-one', {}, FIRST_PORT)] },
    {
      objects: [
        also(policy('@-one', { hostname: 'new.backend.test' }, FIRST_PORT), 'generation 2'),
      ],
      probes: [[url('one'), named('new.backend.test')]],
    },
  ],
  BackendTLSPolicyConflictResolution: {
    objects: [
      ...services(['whole', 'port', 'mixed']),
      ...routed(['whole', 'port', 'mixed'], rule('rest', { name: '@-mixed', port: 8443 })),
      ...['whole', 'port'].flatMap((path) => {
        const target = { name: `@-${path}`, ...(path === 'port' && FIRST_PORT) };
        return [
          policy(`@-${path}-1`, { hostname: 'first.backend.test' }, target),
          also(policy(`@-${path}-2`, {}, target), 'Accepted=False Conflicted'),
        ];
      }),
      policy('@-mixed-port', { hostname: 'port.backend.test' }, { name: '@-mixed', ...FIRST_PORT }),
      policy('@-mixed'),
    ],
    probes: [
      [url('whole'), named('first.backend.test')],
      [url('port'), named('first.backend.test')],
      [url('mixed'), named('port.backend.test')],
      [url('rest'), named('backend.test')],
    ],
  },
  BackendTLSPolicyInvalidCACertificateRef: {
    objects: [
      ...services(['missing', 'empty', 'malformed'], SAYING_HTTPS),
      ...routed(['missing', 'empty', 'malformed']),
      configMap('@-empty', {}),
      configMap('@-malformed', { 'ca.crt': 'no certificate' }),
      ...['@-missing', '@-empty', '@-malformed'].map((name) =>
        withoutAuthority(policy(name, trusting(name))),
      ),
    ],
    probes: [
      [url('missing'), 500],
      [url('empty'), 500],
      [url('malformed'), 500],
    ],
  },
  BackendTLSPolicyInvalidKind: {
    objects: [
      ...services(['odd'], SAYING_HTTPS),
      ...routed(['odd']),
      withoutAuthority(
        policy('@-odd', trusting('ca', { group: 'example.com', kind: 'Odd' })),
        'InvalidKind',
      ),
    ],
    probes: [[url('odd'), 500]],
  },
};

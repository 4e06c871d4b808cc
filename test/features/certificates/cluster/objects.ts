/** Objects for the tests of certificates. */

import { parseKey } from '../../../../src/client/keys.ts';

export const ASKS = { 'kubernetes.io/tls-acme': 'true' };

/** An Ingress `<namespace>/<name>` that asks for the Secret of its name. */
export function ingress(key: string, hosts: readonly string[], annotations: object = {}) {
  const backend = { service: { name: 'web', port: { number: 80 } } };
  const http = { paths: [{ path: '/', pathType: 'Prefix', backend }] };
  const metadata = { ...parseKey(key), annotations: { ...ASKS, ...annotations } };
  const spec = {
    tls: [{ hosts, secretName: metadata.name }],
    rules: hosts.map((host) => ({ host, http })),
  };
  return { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata, spec };
}

export function issuer(spec: object, name = 'default') {
  return { apiVersion: 'skein.io/v1', kind: 'CertificateIssuer', metadata: { name }, spec };
}

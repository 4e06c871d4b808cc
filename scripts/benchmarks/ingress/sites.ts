/** The benchmark's objects. A site is an Ingress with a Service, an EndpointSlice and a Secret of its own. */

import { createAuthority, issueServing, type KeyPair } from '../../../src/api/auth/pki.ts';

/** An object and the path of its collection. */
export type Placed = {
  readonly path: string;
  readonly object: {
    readonly metadata: { readonly name: string };
    readonly [field: string]: unknown;
  };
};

export type Site = { readonly name: string; readonly host: string; readonly keys: KeyPair };

/** The backend responds with its port number, and only at PATH. */
export const BACKEND_PORTS = [9000, 9001] as const;
export const PATH = '/hello';
export const NGINX = 'nginx.ingress.kubernetes.io';
/**
 * The rule of the site that rewrites. Skein can translate `path` into plain HAProxy rules (a
 * shortcut). It cannot do so for `scriptedPath`, which its Lua code handles.
 */
export const REWRITE = {
  path: '/api/(.*)',
  scriptedPath: '/api/(.+)',
  target: '/$1',
  request: `/api${PATH}`,
} as const;

const TRAEFIK = 'traefik.ingress.kubernetes.io';
const NAMESPACE = 'namespaces/default';

let authority: KeyPair | undefined;

/** A site with a new certificate. */
export async function createSite(name: string): Promise<Site> {
  authority ??= await createAuthority({ commonName: 'ingress-bench' });
  const host = `${name}.bench.test`;
  return { name, host, keys: await issueServing(authority, { nodeName: host, addresses: [] }) };
}

export function secretOf({ name, keys }: Site): Placed {
  const stringData = { 'tls.crt': keys.certificatePem, 'tls.key': keys.keyPem };
  const object = { metadata: { name }, type: 'kubernetes.io/tls', stringData };
  return { path: `/api/v1/${NAMESPACE}/secrets`, object };
}

export function serviceOf({ name }: Site): Placed {
  const object = { metadata: { name }, spec: { ports: [{ name: 'http', port: 80 }] } };
  return { path: `/api/v1/${NAMESPACE}/services`, object };
}

export function sliceOf({ name }: Site, ip: string, port: number = BACKEND_PORTS[0]): Placed {
  const metadata = { name, labels: { 'kubernetes.io/service-name': name } };
  const endpoints = [{ addresses: [ip], conditions: { ready: true } }];
  const object = { metadata, addressType: 'IPv4', ports: [{ name: 'http', port }], endpoints };
  return { path: `/apis/discovery.k8s.io/v1/${NAMESPACE}/endpointslices`, object };
}

/** The class is given as an annotation, because Traefik's class filter works only with that. */
export function ingressOf(
  { name, host }: Site,
  { path = '/', pathType = 'Prefix', annotations = {} } = {},
): Placed {
  const common = { 'kubernetes.io/ingress.class': 'skein', [`${NGINX}/ssl-redirect`]: 'false' };
  const backend = { service: { name, port: { name: 'http' } } };
  const spec = {
    tls: [{ hosts: [host], secretName: name }],
    rules: [{ host, http: { paths: [{ path, pathType, backend }] } }],
  };
  const object = { metadata: { name, annotations: { ...common, ...annotations } }, spec };
  return { path: `/apis/networking.k8s.io/v1/${NAMESPACE}/ingresses`, object };
}

/** The site's Ingress with the rule REWRITE. */
export function rewritingIngressOf(site: Site, path: string): Placed {
  const annotations = { [`${NGINX}/rewrite-target`]: REWRITE.target };
  return ingressOf(site, { path, pathType: 'ImplementationSpecific', annotations });
}

/**
 * The same rule for Traefik, which needs a middleware annotation. Skein refuses the requests of an
 * Ingress with that annotation, so this is a second Ingress. Its path is shorter, so Skein always
 * matches the first Ingress instead.
 */
export function traefikIngressOf(site: Site): Placed {
  const annotations = {
    [`${TRAEFIK}/router.pathmatcher`]: 'PathRegexp',
    [`${TRAEFIK}/router.middlewares`]: 'rewrite@file',
  };
  const rule = { path: '/api/.', pathType: 'ImplementationSpecific', annotations };
  const { path, object } = ingressOf(site, rule);
  const metadata = { ...object.metadata, name: `${site.name}-traefik` };
  return { path, object: { ...object, metadata } };
}

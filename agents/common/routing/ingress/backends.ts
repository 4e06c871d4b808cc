/** Resolves the backends of Ingresses to ports of Services, and says how to talk to them. */

import { keyOf } from '../../../../src/client/keys.ts';
import type { ObjectKey } from '../../../../src/client/types.ts';
import {
  type ForeignFinding,
  readForeignAnnotations,
  replacementsIn,
} from '../../../../src/resources/foreign/ingress-annotations.ts';
import type { Settings } from '../../../../src/resources/networking/ingress-annotations.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import type { IngressBackend, Service, ServicePort } from '../../kinds.ts';
import { cachedByVersion } from '../cache.ts';
import { backendOf, followExternalNames } from '../external-names.ts';
import { type Backend, type BackendTls, RETRY_STATUSES, type Retry } from '../model.ts';
import type { Unfit } from '../references.ts';
import type { RoutingView } from '../translation.ts';
import { findBackendKeys } from './secrets.ts';
import { GETS_503, referenceOf, type ServedIngress } from './served-ingress.ts';

const VERSIONS = ['TLSv1.2', 'TLSv1.3'] as const;
const TRIES_DEFAULT = 3;
const TRIES_MAX = 10;
const SERVICE_FINDINGS_MAX = 8;

/**
 * Caches the findings on a Service's annotations. They depend on the Ingress's settings, so the
 * inner map is keyed by the result of `replacementsIn`.
 */
const findingsOf = cachedByVersion((_: Service) => new Map<string, readonly ForeignFinding[]>());

/** The port that `backend` names, the first if it names none. The `problem` is a whole sentence. */
export function findPort(
  { view, owners, ingress }: ServedIngress,
  namespace: string,
  { service: reference }: IngressBackend,
): Backend | Unfit {
  if (reference === undefined)
    return { problem: 'resource backends are not supported: name a Service' };
  const { name, port: given } = reference;
  const named = view.get('Service', { namespace, name });
  if (named === undefined) return { problem: `Service ${namespace}/${name} does not exist` };
  const start = { service: named, port: given?.name || given?.number };
  const found = followExternalNames(view, start, (target) => {
    const problem = owners.consent.whyNotGiven(ingress, serviceOrItsName(view, target));
    return problem === undefined ? undefined : { problem };
  });
  if ('problem' in found) return found;
  const { service, port: wanted, outside } = found;
  const ports = (service.spec.ports ?? []).filter(({ protocol = 'TCP' }) => protocol === 'TCP');
  const port = choosePort(ports, wanted);
  const backend = outside ?? (port && backendOf(service, port.port));
  if (backend === undefined)
    return { problem: `Service ${keyOf(service)} has no TCP port ${wanted || 'at all'}` };
  return port?.appProtocol === 'kubernetes.io/h2c' ? { ...backend, protocol: 'h2' } : backend;
}

/**
 * Returns the Service, or a stub with only its name. For consent checks, whose result must not
 * reveal whether the Service exists.
 */
export function serviceOrItsName(view: RoutingView, key: ObjectKey): KubeObject {
  return view.get('Service', key) ?? { kind: 'Service', metadata: key };
}

/** Like `findPort`, in the Ingress's namespace. On a problem, warns and returns undefined. */
export function resolvePort(owner: ServedIngress, backend: IngressBackend): Backend | undefined {
  const found = findPort(owner, owner.namespace, backend);
  if (!('problem' in found)) return isClosedByService(owner, backend) ? undefined : found;
  owner.warn('InvalidBackend', found.problem);
  return undefined;
}

/**
 * Resolves the backend. While it has no ready endpoint, returns the backend of the annotation
 * `default-backend` instead.
 */
export function resolveOrDefault(
  owner: ServedIngress,
  backend: IngressBackend,
): Backend | undefined {
  const port = resolvePort(owner, backend);
  const name = owner.settings['default-backend'];
  if (name === undefined || (port !== undefined && mayBeReady(owner.view, port))) return port;
  return resolvePort(owner, { service: { name } }) ?? port;
}

/** Adds protocol, TLS, balancing and retries from the annotations; undefined after a warning. */
export function configureBackend(port: Backend, owner: ServedIngress): Backend | undefined {
  const { settings } = owner;
  const protocol =
    settings['backend-protocol'] ?? (settings['secure-backends'] ? 'HTTPS' : undefined);
  const tls = protocol?.endsWith('S') ? tlsOf(port, owner) : undefined;
  if (tls !== undefined && 'problem' in tls) {
    owner.warn('InvalidAnnotation', `proxy-ssl-secret: ${tls.problem}; ${GETS_503}`);
    return undefined;
  }
  const connectSeconds = settings['proxy-connect-timeout'];
  const retry = retryOf(settings);
  return {
    ...port,
    ...(protocol && { protocol: protocol.startsWith('GRPC') ? 'h2' : 'http1' }),
    ...(tls && { tls }),
    ...balanceOf(settings),
    ...(connectSeconds ? { connectTimeoutMs: connectSeconds * 1000 } : {}),
    ...(retry && { retry }),
  };
}

/**
 * Translates `load-balance`. HAProxy has no EWMA, so that becomes least-connections, which also
 * favours fast endpoints.
 */
export function balanceOf({ 'load-balance': method }: Settings): Pick<Backend, 'balance'> {
  if (method === undefined) return {};
  return { balance: method === 'round_robin' ? 'round-robin' : 'least-connections' };
}

/**
 * False if the backend is known to have no ready endpoint. This reads the Endpoints object, which
 * can be fetched by the Service's key. Listing EndpointSlices would make the translation depend on
 * every slice.
 */
export function mayBeReady(
  view: RoutingView,
  { namespace, service: name, external }: Backend,
): boolean {
  if (external !== undefined) return true;
  const endpoints = view.get('Endpoints', { namespace, name });
  return endpoints === undefined || (endpoints.subsets ?? []).some((one) => one.addresses?.length);
}

/**
 * Other ingress controllers also read annotations from a backend's Service. Warns of such
 * annotations, and returns true if one of them means that the path must answer 503.
 */
function isClosedByService(owner: ServedIngress, { service: reference }: IngressBackend): boolean {
  const { view, namespace } = owner;
  const service = reference && view.get('Service', { namespace, name: reference.name });
  if (service === undefined) return false;
  const findings = foreignFindingsOf(service, owner);
  for (const { reason, message } of findings)
    owner.warn(reason, `Service ${keyOf(service)}: ${message}`);
  return findings.some(({ closes }) => closes !== undefined);
}

/**
 * Returns the findings on other controllers' annotations on a Service. Only a setting on the
 * Ingress itself counts as a replacement for such an annotation, not a default from its class. The
 * same rule applies to the Ingress's own annotations.
 */
function foreignFindingsOf(service: Service, { settings, defaults }: ServedIngress) {
  const { annotations } = service.metadata;
  if (annotations === undefined) return [];
  const isOwn = ([name, value]: [string, unknown]) => value !== defaults[name as keyof Settings];
  const present = replacementsIn(Object.fromEntries(Object.entries(settings).filter(isOwn)));
  const [known, key] = [findingsOf(service), present.join()];
  const findings =
    known.get(key) ??
    readForeignAnnotations(annotations, present)
      .findings.sort((a, b) => Number(!a.closes) - Number(!b.closes))
      .slice(0, SERVICE_FINDINGS_MAX);
  known.set(key, findings);
  return findings;
}

/** ingress-nginx also accepts the number of the target port. */
function choosePort(ports: readonly ServicePort[], wanted: string | number | undefined) {
  if (wanted === undefined) return ports[0];
  if (typeof wanted === 'string') return ports.find(({ name }) => name === wanted);
  return (
    ports.find(({ port }) => port === wanted) ?? ports.find((one) => one.targetPort === wanted)
  );
}

function tlsOf(
  { service, namespace, external }: Backend,
  owner: ServedIngress,
): BackendTls | Unfit {
  const { settings } = owner;
  const key = referenceOf(owner, 'proxy-ssl-secret');
  const keys = key === undefined || 'problem' in key ? key : findBackendKeys(owner.view, key);
  if (keys !== undefined && 'problem' in keys) return keys;
  const versions = VERSIONS.filter((one) => settings['proxy-ssl-protocols']?.includes(one));
  const tls = {
    ...(keys?.certificate && { certificate: keys.certificate }),
    ...(versions.length === 1 && versions[0] && { version: versions[0] }),
  };
  const serverName =
    settings['proxy-ssl-name']?.toLowerCase() ?? external?.name ?? `${service}.${namespace}.svc`;
  if (!settings['proxy-ssl-verify'])
    return settings['proxy-ssl-server-name'] ? { ...tls, serverName } : tls;
  return { ...tls, serverName, authorities: keys?.authorities ?? 'system' };
}

function retryOf(settings: Settings): Retry | undefined {
  const { 'proxy-next-upstream': given, 'proxy-next-upstream-tries': tries } = settings;
  if (given === undefined && tries === undefined) return undefined;
  const cases: readonly string[] = given ?? ['error', 'timeout'];
  if (cases.includes('off')) return { attempts: 0, statuses: [], onTimeout: false };
  return {
    // For nginx, 0 tries are no limit.
    attempts: Math.min((tries ?? TRIES_DEFAULT) || TRIES_MAX, TRIES_MAX) - 1,
    statuses: RETRY_STATUSES.filter((status) => cases.includes(`http_${status}`)),
    onTimeout: cases.includes('timeout'),
  };
}

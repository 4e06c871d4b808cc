/**
 * Services of type ExternalName as backends. A name that points to a Service of this cluster is
 * resolved here, where the consent of the target's namespace can be checked. Any other name is
 * resolved by the nodes, which accept only addresses outside the cluster.
 */

import { isIP } from 'node:net';
import { formatKey, keyOf } from '../../../src/client/keys.ts';
import { cidrContains, unmappedIp } from '../../../src/lib/ip.ts';
import type { Service } from '../kinds.ts';
import type { Backend } from './model.ts';
import type { Unfit } from './references.ts';
import type { RoutingView } from './translation.ts';

/** A port by its number or name; undefined for the Service's first. */
export type ServiceAndPort = {
  readonly service: Service;
  readonly port: number | string | undefined;
};

export type Destination = ServiceAndPort & {
  /** Present if `service` is an ExternalName that leads out of the cluster. */
  readonly outside?: Backend;
};

type ServiceKey = { readonly namespace: string; readonly name: string };

const ALIASES_MAX = 4;
/**
 * For backends outside the cluster. The default of 1 s suits the pod network, but not a site's
 * uplink.
 */
const CONNECT_TIMEOUT_MS = 5000;
const SERVICE_NAME = /^([a-z\d-]+)\.([a-z\d-]+)\.svc(\..+)?$/;
/** Addresses that mean the node itself, its link, or its cloud's metadata. */
const LOCAL_RANGES = {
  'a loopback address': ['127.0.0.0/8', '::1/128'],
  'a link-local address': ['169.254.0.0/16', 'fe80::/10'],
  'an address of instance metadata': ['fd00:ec2::/32', '100.100.100.200/32'],
  'no address of a host': ['0.0.0.0/8', '224.0.0.0/3', '::/96', 'ff00::/8'],
};

/**
 * Follows a chain of ExternalName Services; any other Service is returned unchanged. `whyForbidden`
 * is called before a name is followed into another namespace, and its refusal is returned as it is.
 * A `problem` that this function finds itself is a whole sentence.
 */
export function followExternalNames<Refusal extends object>(
  view: RoutingView,
  start: ServiceAndPort,
  whyForbidden: (target: ServiceKey) => Refusal | undefined,
): Destination | Unfit | Refusal {
  let { service, port } = start;
  for (let count = 0; service.spec.type === 'ExternalName'; count++) {
    const name = (service.spec.externalName ?? '').replace(/\.$/, '');
    const subject = `the externalName of Service ${keyOf(service)}`;
    if (count === ALIASES_MAX)
      return { problem: `${subject} ends a chain of more than ${ALIASES_MAX} ExternalNames` };
    const target = serviceNamedBy(view, name);
    if (target === undefined) return outsideOf({ service, port }, name);
    const refusal = target.namespace !== service.metadata.namespace && whyForbidden(target);
    if (refusal) return refusal;
    const next = view.get('Service', target);
    if (next === undefined)
      return { problem: `${subject} is Service ${formatKey(target)}, which does not exist` };
    [service, port] = [next, targetPortOf({ service, port }) ?? port];
  }
  return { service, port };
}

/** The backend at a `port` of the Service. */
export function backendOf({ metadata }: Service, port: number): Backend {
  return { namespace: metadata.namespace ?? '', service: metadata.name, port };
}

/** The backend at a host outside the cluster that an object names itself. `source` is as `Rule.source`. */
export function outsideBackendOf(source: string, name: string, port: number): Backend | Unfit {
  const kind = localKindOfHost(name);
  if (kind !== undefined) return { problem: `${name} is ${kind}: name a server on the network` };
  const namespace = source.split('/')[1] ?? '';
  return {
    namespace,
    service: name,
    port,
    external: { name, port, source },
    connectTimeoutMs: CONNECT_TIMEOUT_MS,
  };
}

/**
 * If an ExternalName must not lead to this address, returns what kind of address it is, such as `a
 * loopback address`. The address must be valid.
 */
export function localKindOf(address: string): string | undefined {
  const ip = unmappedIp(address);
  const holds = (cidr: string) => cidrContains(cidr, ip);
  return Object.entries(LOCAL_RANGES).find(([, cidrs]) => cidrs.some(holds))?.[0];
}

function localKindOfHost(name: string): string | undefined {
  const address = /(^|\.)localhost$/.test(name) ? '127.0.0.1' : name;
  return isIP(address) === 0 ? undefined : localKindOf(address);
}

/**
 * Returns the Service that a DNS name points to, if it is a name of this cluster. Only the nodes
 * know the cluster domain, so a domain other than `cluster.local` is taken for the cluster's only
 * if the named namespace exists.
 */
function serviceNamedBy(view: RoutingView, host: string): ServiceKey | undefined {
  const [, name, namespace, domain = '.cluster.local'] = SERVICE_NAME.exec(host) ?? [];
  if (name === undefined || namespace === undefined) return undefined;
  const isOfCluster = domain === '.cluster.local' || view.get('Namespace', { name: namespace });
  return isOfCluster ? { namespace, name } : undefined;
}

function outsideOf(alias: ServiceAndPort, name: string): Destination | Unfit {
  const { service } = alias;
  const unfit = (why: string) => ({ problem: `Service ${keyOf(service)} ${why}` });
  const kind = localKindOfHost(name);
  if (kind !== undefined)
    return unfit(`has the externalName ${name}, which is ${kind}: name a server on the network`);
  const dialled = targetPortOf(alias);
  if (dialled === undefined)
    return unfit(`has no port ${alias.port ?? 'at all'}: add it, or give the backend a number`);
  const port = listedPortOf(alias)?.port ?? dialled;
  const outside = {
    ...backendOf(service, port),
    external: { name, port: dialled, source: `Service/${keyOf(service)}` },
    connectTimeoutMs: CONNECT_TIMEOUT_MS,
  };
  return { service, port, outside };
}

/** As in ingress-nginx, an ExternalName need not list its ports, and `targetPort` counts if it does. */
function targetPortOf(alias: ServiceAndPort): number | undefined {
  const listed = listedPortOf(alias);
  if (listed === undefined) return typeof alias.port === 'number' ? alias.port : undefined;
  return (typeof listed.targetPort === 'number' && listed.targetPort) || listed.port;
}

function listedPortOf({ service, port }: ServiceAndPort) {
  return service.spec.ports?.find(
    (one) => port === undefined || one.port === port || one.name === port,
  );
}

/** Resolves the `<pod, Service or address>:<port>` of a question to the addresses that a pod dials. */

import { isIP } from 'node:net';
import { podEndpoint } from '../../../agents/node/policy/endpoint.ts';
import { formatKey, keyOf, parseKey } from '../../client/keys.ts';
import { SkeinError } from '../../lib/errors.ts';
import { canonicalIp, familyOf } from '../../lib/ip.ts';
import { formatLabels } from '../../resources/common/labels.ts';
import type { Pod, Service, ServicePort } from '../../resources/generated/kinds.ts';
import { type ClusterView, podIps } from './cluster-view.ts';

export type Address = { readonly ip: string; readonly port: number; readonly protocol: string };

/** The connection fails before any policy is asked. */
export type Refusal = { readonly refusal: string };

type Port = Pick<ServicePort, 'name' | 'port' | 'protocol'>;

/** The target of a connection. If it has no IP, `none` says why. */
type Host = {
  readonly title: string;
  readonly ips: readonly string[];
  readonly ports: readonly Port[];
  readonly none: string;
};

const TARGET = /^(?:\[(.+)\]|([^:]+)):([a-z\d-]+)(?:\/(tcp|udp|sctp))?$/i;
const SERVICE_NAME = /^([^./]+)\.([^./]+)(?:\.svc(?:\..*)?)?$/;
const PORT_MAX = 65_535;

/**
 * The addresses in the target's first family that `source` has: several for a headless Service.
 * Throws config-invalid if the text is malformed or names nothing.
 */
export function resolveTarget(view: ClusterView, source: Pod, text: string): Address[] | Refusal {
  const [, bracketed, name = bracketed, portText = '', suffix] = TARGET.exec(text) ?? [];
  const number = /^\d+$/.test(portText) ? Number(portText) : undefined;
  if (name === undefined || number === 0 || (number ?? 0) > PORT_MAX) {
    const examples = 'db:5432, shop/web-0:http, 10.0.0.1:53/udp or [fd00::1]:80';
    throw new SkeinError('config-invalid', `"${text}" is no target; expected one like ${examples}`);
  }
  const { title, ips, ports, none } = findHost(view, name, source.metadata.namespace ?? '');
  const named = ports.find((one) => one.name === portText);
  const port = number ?? named?.port;
  if (port === undefined) return { refusal: `${title} has no port named ${portText}` };
  if (ips.length === 0) return { refusal: `${title} ${none}` };
  const own = podIps(view, source).map(familyOf);
  const family = ips.map(familyOf).find((one) => own.includes(one));
  if (family === undefined)
    return { refusal: `pod ${keyOf(source)} has no address in the family of ${title}` };
  const protocol = suffix?.toUpperCase() ?? named?.protocol ?? 'TCP';
  return ips
    .filter((ip) => familyOf(ip) === family)
    .map((ip) => ({ ip: canonicalIp(ip), port, protocol }));
}

/** The reason why a Service has no backend, as the end of a sentence about it. */
export function describeNoEndpoint(view: ClusterView, service: Service): string {
  const endpoints = view.slicesOf(service).flatMap((slice) => slice.endpoints ?? []);
  const unready = endpoints.find(({ conditions }) => conditions?.ready === false);
  if (unready)
    return `has no ready endpoint: ${unready.targetRef?.name ?? unready.addresses[0]} is not ready`;
  if (endpoints.length > 0) return 'has no endpoint with its targetPort';
  const { selector = {} } = service.spec;
  if (Object.keys(selector).length === 0) return 'has no endpoint and no selector';
  return `has no endpoint: no running pod matches ${formatLabels(selector)}`;
}

function findHost(view: ClusterView, text: string, namespace: string): Host {
  if (isIP(text)) return { title: text, ips: [text], ports: [], none: '' };
  const key = { namespace, ...parseKey(text) };
  view.reveal(key.namespace);
  const pod = view.client.informer('Pod').get(key);
  if (pod) {
    const none = `has no IP: it is ${pod.status?.phase ?? 'Pending'}`;
    return {
      title: `pod ${keyOf(pod)}`,
      ips: podIps(view, pod),
      ports: podEndpoint(pod).ports,
      none,
    };
  }
  const [, name = key.name, inside = key.namespace] = SERVICE_NAME.exec(text) ?? [];
  view.reveal(inside);
  const service = view.client.informer('Service').get({ namespace: inside, name });
  if (service) return serviceHost(view, service);
  const missing = formatKey({ namespace: inside, name });
  throw new SkeinError(
    'config-invalid',
    `there is no pod or Service ${missing}; for a host outside the cluster give its address`,
  );
}

function serviceHost(view: ClusterView, service: Service): Host {
  const { type, externalName, clusterIP, clusterIPs = [], ports = [] } = service.spec;
  const title = `Service ${keyOf(service)}`;
  if (type === 'ExternalName') {
    throw new SkeinError(
      'config-invalid',
      `${title} is an alias of ${externalName}; give the address of that host`,
    );
  }
  if (clusterIP !== 'None') return { title, ips: clusterIPs, ports, none: 'has no cluster IP' };
  const slices = view.slicesOf(service).filter(({ addressType }) => addressType !== 'FQDN');
  const ips = slices
    .flatMap(({ endpoints }) => endpoints ?? [])
    .flatMap(({ addresses, conditions }) => (conditions?.ready === false ? [] : addresses));
  // Nothing translates the ports of a headless Service: a name stands for the endpoints' port.
  const targets = slices
    .flatMap((slice) => slice.ports ?? [])
    .flatMap(({ port, ...rest }) => (port ? [{ ...rest, port }] : []));
  return { title, ips, ports: [...targets, ...ports], none: describeNoEndpoint(view, service) };
}

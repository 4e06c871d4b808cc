/**
 * Filters external IPs, node ports and host ports: those reserved for nodes or the cluster, and
 * those that another namespace claimed first. Admission refuses such objects; for those stored
 * anyway the address is omitted and reported. Pure.
 */

import {
  type ClusterAddresses,
  isOfTrustedNode,
  whyNoHostPort,
  whyNoServiceAddress,
  whyNoServicePort,
} from '../../../src/contracts/cluster-addresses.ts';
import type { Service } from '../../../src/resources/generated/kinds.ts';
import { balancerCondition, ingressIps } from '../../common/load-balancers.ts';
import type { Claims } from './claims.ts';
import type { HostPortRule } from './host-ports.ts';
import type { ServicePortModel } from './service-model.ts';

/** An address or port that an object requests and does not get. */
export type Finding = {
  readonly reason:
    | 'AddressIgnored'
    | 'NodePortTaken'
    | 'HostPortIgnored'
    | 'ServiceTooLarge'
    | 'SCTPUnsupported'
    | 'FailedToStartServiceHealthcheck';
  readonly text: string;
  /** True if every node has this finding, so that only one records the event. */
  readonly everywhere: boolean;
};

export type Limited<T> = { readonly allowed: readonly T[]; readonly findings: readonly Finding[] };

/** The claimant, and the state it is checked against. */
export type ExposureContext = {
  readonly cluster: ClusterAddresses;
  readonly nodeName: string;
  readonly claims: Claims;
  /** The claimant's id. */
  readonly id: string;
};

const HAD_IT_FIRST = 'an object of another namespace had it first';

/** Removes external IPs that no Service may use. */
export function withoutReservedAddresses(
  models: readonly ServicePortModel[],
  cluster: ClusterAddresses,
): Limited<ServicePortModel> {
  if (models.every(({ externalIps }) => externalIps.length === 0)) {
    return { allowed: models, findings: [] };
  }
  const texts = new Set<string>();
  const ips = new Set(models.flatMap(({ externalIps }) => externalIps));
  const reasons = new Map([...ips].map((ip) => [ip, whyNoServiceAddress(cluster, ip)]));
  const allowed = models.map((model): ServicePortModel => {
    const { port, clusterIps } = model;
    const protocol = model.protocol.toUpperCase();
    const externalIps = model.externalIps.filter((ip) => {
      // Some controllers repeat the cluster IP as an external IP.
      if (clusterIps.includes(ip)) return false;
      const why = reasons.get(ip);
      if (why !== undefined) texts.add(`address ${ip} is ignored: it ${why}`);
      if (why !== undefined) return false;
      const taken = whyNoServicePort(cluster, ip, { protocol, port });
      if (taken !== undefined) texts.add(`port ${port} of ${ip} is ignored: it ${taken}`);
      return taken === undefined;
    });
    const poolIps = model.poolIps.filter((ip) => !isOfTrustedNode(cluster, ip));
    return { ...model, externalIps, poolIps };
  });
  const findings = [...texts].map(
    (text): Finding => ({ reason: 'AddressIgnored', text, everywhere: true }),
  );
  return { allowed, findings };
}

/** The keys that a Service's ports claim on this node. */
export function claimsOfService(
  models: readonly ServicePortModel[],
  context: Pick<ExposureContext, 'cluster' | 'nodeName'>,
): ReadonlySet<string> {
  const keys = new Set<string>();
  for (const model of models) {
    if (model.nodePort !== undefined) keys.add(portKey(model.protocol, model.nodePort));
    for (const ip of model.externalIps)
      for (const key of externalKeys(model, ip, context)) keys.add(key);
  }
  return keys;
}

/**
 * The claim keys of the addresses that a load balancer has written to a Service's status. They take
 * precedence, since the Service's author cannot choose them.
 */
export function grantedClaims(
  service: Service | undefined,
  models: readonly ServicePortModel[],
  context: Pick<ExposureContext, 'cluster' | 'nodeName'>,
): ReadonlySet<string> {
  // Skein's own load balancer grants each port separately, which `poolIps` reflects. The addresses
  // of another load balancer count for all ports.
  const foreign = service && !balancerCondition(service) ? ingressIps(service) : [];
  return new Set(
    models.flatMap((model) =>
      [...model.poolIps, ...foreign].flatMap((ip) => externalKeys(model, ip, context)),
    ),
  );
}

/**
 * Removes the external IPs that others claimed first. A node port that is taken is only reported:
 * the rules match host ports before node ports anyway.
 */
export function withoutTakenAddresses(
  models: readonly ServicePortModel[],
  context: ExposureContext,
): Limited<ServicePortModel> {
  const { claims, id, nodeName } = context;
  const findings: Finding[] = [];
  const allowed = models.map((model): ServicePortModel => {
    const { protocol, port, nodePort } = model;
    if (nodePort !== undefined && claims.holder(id, portKey(protocol, nodePort))) {
      const text = `node port ${nodePort} does not lead here on ${nodeName}: ${HAD_IT_FIRST}; choose another one`;
      findings.push({ reason: 'NodePortTaken', text, everywhere: false });
    }
    if (model.externalIps.length === 0) return model;
    const externalIps = model.externalIps.filter((ip) => {
      const [everywhere = '', here] = externalKeys(model, ip, context);
      const isTaken = claims.holder(id, everywhere) !== undefined;
      if (!isTaken && (here === undefined || claims.holder(id, here) === undefined)) return true;
      const text = `port ${port} of ${ip} does not lead here${isTaken ? '' : ` on ${nodeName}`}: ${HAD_IT_FIRST}; choose another port or address`;
      findings.push({ reason: 'AddressIgnored', text, everywhere: isTaken });
      return false;
    });
    return { ...model, externalIps };
  });
  return { allowed, findings };
}

/**
 * The keys that a pod's host ports claim. On loopback addresses they cannot conflict with a
 * Service.
 */
export function claimsOfHostPorts(ports: readonly HostPortRule[]): ReadonlySet<string> {
  const meeting = ports.filter(({ hostIP = '' }) => !hostIP.startsWith('127.'));
  return new Set(meeting.map(hostPortKey));
}

/** The host ports that a pod may have. */
export function limitHostPorts(
  ports: readonly HostPortRule[],
  { cluster, claims, id, nodeName }: ExposureContext,
): Limited<HostPortRule> {
  const findings: Finding[] = [];
  const allowed = ports.filter((port) => {
    const { protocol, hostPort } = port;
    const own = whyNoHostPort(cluster, { protocol, port: hostPort });
    const isTaken = claims.holder(id, hostPortKey(port)) !== undefined;
    if (own === undefined && !isTaken) return true;
    const why = own ?? `on ${nodeName} ${HAD_IT_FIRST}; choose another host port`;
    const text = `host port ${hostPort} is ignored: ${why}`;
    findings.push({ reason: 'HostPortIgnored', text, everywhere: false });
    return false;
  });
  return { allowed, findings };
}

/**
 * The key of an external IP and port; for an address of this node, also the key of the port alone.
 */
function externalKeys(
  { protocol, port }: ServicePortModel,
  ip: string,
  { cluster, nodeName }: Pick<ExposureContext, 'cluster' | 'nodeName'>,
): readonly string[] {
  const isOwn = cluster.nodes.some(
    ({ name, addresses }) => name === nodeName && addresses.includes(ip),
  );
  const key = portKey(protocol, port);
  return isOwn ? [`${ip} . ${key}`, key] : [`${ip} . ${key}`];
}

const portKey = (protocol: string, port: number): string => `${protocol} . ${port}`;
const hostPortKey = ({ protocol, hostPort }: HostPortRule): string =>
  portKey(protocol.toLowerCase(), hostPort);

/**
 * Allocation of a Service's cluster IPs and node ports: assigns unset ones, allocates the needed
 * ones, and releases the others. Old and new state are compared as sets, so that creation, update,
 * change of type and deletion follow one rule.
 */

import { isIP } from 'node:net';
import { whyNoHostPort } from '../../contracts/cluster-addresses.ts';
import { cidrContains, familyOf } from '../../lib/ip.ts';
import { forbidden, invalid } from '../../resources/common/field-errors.ts';
import {
  isHeadless,
  validateServiceAddresses,
} from '../../resources/core/service/addresses-validation.ts';
import {
  needsClusterIp,
  needsHealthPort,
  needsNodePorts,
} from '../../resources/core/service/service-changes.ts';
import { nodePortRangeError } from '../../resources/core/service/service-validation.ts';
import type { Service, ServicePort, ServiceSpec } from '../../resources/generated/kinds.ts';
import { clusterIpsOf } from '../../resources/networking/service-ranges.ts';
import type { FieldError } from '../../resources/types.ts';
import { failure, invalid as refusal, subjectOf } from '../status.ts';
import { nodePortRangeOf, type Pool, release, take, takeAny } from './allocator.ts';
import { awaitRanges, takeAddress, takeAnyAddress } from './cluster-ips.ts';
import { assignFamilies } from './service-families.ts';
import type { AdmissionPlugin, AdmissionRequest } from './types.ts';

export const serviceAllocation: AdmissionPlugin = {
  name: 'ServiceAllocation',
  handles: ({ kind }) => kind.kind === 'Service' && kind.group === '',
  mutate(request) {
    const outside = request.operation === 'delete' ? [] : askedOutside(request);
    if (outside.length === 0) return allocate(request);
    return awaitRanges(request, outside).then(() => allocate(request));
  },
};

/** Limits of the band of lower ports, which are allocated last, so that users can choose them (KEP-3668). */
const STATIC_PORTS = { min: 16, max: 128, share: 32 };
/**
 * Programs on the hosts, Ingresses and load balancers use these ports, so they are allocated last.
 */
const PRIVILEGED_PORTS = { first: 1, last: 1023 };

/** The newly requested cluster IPs that lie outside the ranges of `--service-cidr`. */
function askedOutside({ verbs, object, old }: AdmissionRequest): string[] {
  const { clusterIPs = [] } = (object as Service).spec;
  const held = (old as Service | undefined)?.spec.clusterIPs ?? [];
  const isOutside = (ip: string) =>
    !verbs.settings.serviceCidrs.some((one) => cidrContains(one, ip));
  return clusterIPs
    .slice(0, 2)
    .filter((ip) => isIP(ip) !== 0 && !held.includes(ip) && isOutside(ip));
}

function allocate(request: AdmissionRequest): void {
  const service = request.object as Service;
  const old = request.old as Service | undefined;
  if (request.operation === 'delete') {
    releaseAddresses(request, addressesOf(service), new Set());
    releasePorts(request, nodePortsOf(service), new Set());
    return;
  }
  const { spec } = service;
  if (needsClusterIp(spec)) {
    refuse(request, validateServiceAddresses(spec));
    const families = request.verbs.settings.serviceCidrs.map(familyOf);
    refuse(request, assignFamilies(spec, old?.spec, families));
    assignAddresses(request, spec, old);
  }
  if (needsNodePorts(spec)) {
    const mine = old === undefined ? new Set<number>() : nodePortsOf(old);
    assignNodePorts(request, spec, mine);
    assignHealthPort(request, spec, mine);
  }
  if (old === undefined) return;
  releaseAddresses(request, addressesOf(old), addressesOf(service));
  releasePorts(request, nodePortsOf(old), nodePortsOf(service));
}

function portPool(request: AdmissionRequest): Pool {
  const { first, last } = nodePortRangeOf(request.verbs);
  const { min, max, share } = STATIC_PORTS;
  const band = Math.min(Math.max(min, Math.floor((last - first + 1) / share)), max);
  const dynamicFirst = Math.min(first + band, last);
  // The range may include ports on which the nodes listen.
  const reserved = (port: number) => whyNoNodePort(request, port) !== undefined;
  const { featurePorts = [] } = request.verbs.settings.clusterAddresses();
  const avoided = [PRIVILEGED_PORTS, ...featurePorts];
  return { name: 'node-port', first, last, dynamicFirst, format: String, reserved, avoided };
}

function whyNoNodePort({ verbs }: AdmissionRequest, port: number): string | undefined {
  const cluster = verbs.settings.clusterAddresses();
  const protocols = ['TCP', 'UDP'] as const;
  return protocols.map((protocol) => whyNoHostPort(cluster, { protocol, port })).find(Boolean);
}

function refuse({ target, object }: AdmissionRequest, errors: readonly FieldError[]): void {
  if (errors.length > 0) throw refusal(subjectOf(target), object.metadata.name, errors);
}

/** Allocates one address per family. Held addresses are kept: validation refuses a change. */
function assignAddresses(
  request: AdmissionRequest,
  spec: ServiceSpec,
  old: Service | undefined,
): void {
  if (isHeadless(spec) || (old !== undefined && isHeadless(old.spec))) return;
  const held = old === undefined ? 0 : addressesOf(old).size;
  const { ipFamilies = [], clusterIPs = [] } = spec;
  if (ipFamilies.length <= held) return;
  const addresses = ipFamilies.map((_, index) => clusterIPs[index] ?? '');
  const asked = [...addresses];
  for (const cidr of request.verbs.settings.serviceCidrs) {
    const index = ipFamilies.indexOf(familyOf(cidr));
    if (index < held) continue;
    const address = asked[index] ?? '';
    if (address === '') {
      addresses[index] = anyAddress(request, cidr);
      continue;
    }
    const why = takeAddress(request, cidr, address);
    if (why === undefined) continue;
    refuse(request, [
      invalid('spec.clusterIPs', asked, `failed to allocate IP ${address}: ${why}`),
    ]);
  }
  spec.clusterIPs = addresses;
  spec.clusterIP = addresses[0];
}

function anyAddress(request: AdmissionRequest, cidr: string): string {
  const address = takeAnyAddress(request, cidr);
  if (address === undefined) throw rangeFullError('failed to allocate a serviceIP: range is full');
  return address;
}

/** `mine`: numbers that the Service already holds. */
function assignNodePorts(request: AdmissionRequest, spec: ServiceSpec, mine: Set<number>): void {
  const { ports = [] } = spec;
  ports.forEach(({ nodePort: asked = 0 }, index) => {
    // Several protocols of one Service may share a number.
    if (asked === 0 || mine.has(asked)) return;
    takePort(request, asked, `spec.ports[${index}].nodePort`);
    mine.add(asked);
  });
  if (spec.allocateLoadBalancerNodePorts === false) return;
  for (const port of ports) {
    if ((port.nodePort ?? 0) !== 0) continue;
    port.nodePort = sharedPort(ports, port) ?? anyPort(request);
    mine.add(port.nodePort);
  }
}

/** Ports that differ only in their protocol share a node port. */
function sharedPort(ports: readonly ServicePort[], port: ServicePort): number | undefined {
  return ports.find(
    (one) =>
      one !== port &&
      one.port === port.port &&
      one.protocol !== port.protocol &&
      (one.nodePort ?? 0) !== 0,
  )?.nodePort;
}

function assignHealthPort(request: AdmissionRequest, spec: ServiceSpec, mine: Set<number>): void {
  if (!needsHealthPort(spec)) return;
  const at = 'spec.healthCheckNodePort';
  const asked = spec.healthCheckNodePort ?? 0;
  const old = request.old as Service | undefined;
  const held = old === undefined ? 0 : (old.spec.healthCheckNodePort ?? 0);
  if (held !== 0 && asked !== held) refuse(request, [forbidden(at, 'field is immutable')]);
  if (asked === 0) spec.healthCheckNodePort = anyPort(request);
  else if (!mine.has(asked)) takePort(request, asked, at);
}

function takePort(request: AdmissionRequest, asked: number, at: string): void {
  const pool = portPool(request);
  const taken = take(request, pool, asked);
  if (taken === 'ok') return;
  const range = `${pool.first}-${pool.last}`;
  if (taken === 'out-of-range') refuse(request, [nodePortRangeError(at, asked, range)]);
  const why =
    taken === 'taken'
      ? 'provided port is already allocated'
      : (whyNoNodePort(request, asked) ?? '');
  refuse(request, [invalid(at, asked, why)]);
}

function anyPort(request: AdmissionRequest): number {
  const value = takeAny(request, portPool(request));
  if (value === undefined) throw rangeFullError('failed to allocate a nodePort: range is full');
  return value;
}

function rangeFullError(message: string): Error {
  return failure(500, 'InternalError', `Internal error occurred: ${message}`);
}

function releaseAddresses(
  request: AdmissionRequest,
  had: ReadonlySet<string>,
  has: ReadonlySet<string>,
): void {
  for (const address of had) if (!has.has(address)) release(request, 'cluster-ip', address);
}

function releasePorts(
  request: AdmissionRequest,
  had: ReadonlySet<number>,
  has: ReadonlySet<number>,
): void {
  for (const port of had) if (!has.has(port)) release(request, 'node-port', String(port));
}

const addressesOf = (service: Service): Set<string> => new Set(clusterIpsOf(service));

/**
 * The node ports that the Service holds. A Service of a type without node ports holds none,
 * whatever its `nodePort` fields say.
 */
function nodePortsOf({ spec }: Service): Set<number> {
  if (!needsNodePorts(spec)) return new Set();
  const given = (spec.ports ?? []).map(({ nodePort = 0 }) => nodePort);
  return new Set([...given, spec.healthCheckNodePort ?? 0].filter((port) => port !== 0));
}

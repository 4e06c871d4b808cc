/** Validation of Services: ports, addresses, and immutable allocations. */

import {
  specialAddressErrors,
  validateCidr,
  validateIp,
} from '../../common/addresses-validation.ts';
import { duplicate, forbidden, invalid, required } from '../../common/field-errors.ts';
import { validateLabels } from '../../common/metadata-validation.ts';
import {
  dnsLabelProblems,
  dnsSubdomainProblems,
  labelKeyProblems,
} from '../../common/names-validation.ts';
import {
  validateChoice,
  validateGrammar,
  validateName,
  validateOptionalChoice,
  validateOptionalName,
  validatePortNumber,
  validatePortOrName,
} from '../../common/values-validation.ts';
import type { Service, ServicePort, ServiceSpec } from '../../generated/kinds.ts';
import type { FieldError } from '../../types.ts';
import {
  HEADLESS,
  isHeadless,
  validateAddressChange,
  validateServiceAddresses,
} from './addresses-validation.ts';
import { isReachableFromOutside, needsHealthPort } from './service-changes.ts';

const TYPES: readonly string[] = ['ClusterIP', 'ExternalName', 'LoadBalancer', 'NodePort'];
const PROTOCOLS: readonly string[] = ['SCTP', 'TCP', 'UDP'];
/** `internalTrafficPolicy` and `externalTrafficPolicy`. */
export const TRAFFIC_POLICIES: readonly string[] = ['Cluster', 'Local'];
const TRAFFIC_DISTRIBUTIONS: readonly string[] = [
  'PreferClose',
  'PreferSameZone',
  'PreferSameNode',
];
/** The older form of `loadBalancerSourceRanges`, separated by commas. */
export const SOURCE_RANGES_ANNOTATION = 'service.beta.kubernetes.io/load-balancer-source-ranges';
const TOPOLOGY_HINTS = 'service.kubernetes.io/topology-aware-hints';
const TOPOLOGY_MODE = 'service.kubernetes.io/topology-mode';
const BALANCER_ONLY = "may only be used when `type` is 'LoadBalancer'";
const AFFINITY_SECONDS_MAX = 86_400;

/** Validates a Service's spec. */
export function validateService(service: Service): FieldError[] {
  const { spec } = service;
  const type = spec.type ?? '';
  return [
    ...topologyErrors(service),
    ...typeErrors(spec),
    ...portErrors(spec.ports ?? []),
    ...validateLabels(spec.selector, 'spec.selector'),
    ...affinityErrors(spec),
    ...validateServiceAddresses(spec),
    ...(spec.externalIPs ?? []).flatMap((address, index) => {
      const field = `spec.externalIPs[${index}]`;
      const errors = validateIp(address, field);
      return errors.length > 0 ? errors : specialAddressErrors(address, field);
    }),
    ...validateChoice(type, TYPES, 'spec.type'),
    ...portNumberErrors(spec),
    ...balancerErrors(service),
    ...policyErrors(spec),
    ...validateOptionalChoice(
      spec.internalTrafficPolicy,
      TRAFFIC_POLICIES,
      'spec.internalTrafficPolicy',
    ),
    ...validateOptionalChoice(
      spec.trafficDistribution,
      TRAFFIC_DISTRIBUTIONS,
      'spec.trafficDistribution',
    ),
  ];
}

/** Validates an update: cluster IPs, IP families and `loadBalancerClass` are immutable once set. */
export function validateServiceUpdate(service: Service, old: Service): FieldError[] {
  return [...validateAddressChange(service.spec, old.spec), ...classUpdateErrors(service, old)];
}

/** The error for a node port outside the configured range. */
export function nodePortRangeError(field: string, port: number, range: string): FieldError {
  const why = `provided port is not in the valid range. The range of valid ports is ${range}`;
  return invalid(field, port, why);
}

function classUpdateErrors({ spec }: Service, old: Service): FieldError[] {
  const stays = spec.type === 'LoadBalancer' && old.spec.type === 'LoadBalancer';
  if (!stays || spec.loadBalancerClass === old.spec.loadBalancerClass) return [];
  const { loadBalancerClass = null } = spec;
  return [invalid('spec.loadBalancerClass', loadBalancerClass, 'may not change once set')];
}

function balancerErrors(service: Service): FieldError[] {
  const { spec } = service;
  const balances = spec.type === 'LoadBalancer';
  const errors = sourceRangeErrors(service, balances);
  if (!balances && spec.allocateLoadBalancerNodePorts !== undefined) {
    errors.push(forbidden('spec.allocateLoadBalancerNodePorts', BALANCER_ONLY));
  }
  const className = spec.loadBalancerClass;
  if (className === undefined) return errors;
  const at = 'spec.loadBalancerClass';
  if (!balances) return [...errors, forbidden(at, BALANCER_ONLY)];
  return [...errors, ...validateGrammar(className, labelKeyProblems, at)];
}

/** Validates `loadBalancerSourceRanges` and its older annotation. */
function sourceRangeErrors({ metadata, spec }: Service, balances: boolean): FieldError[] {
  const annotation = metadata.annotations?.[SOURCE_RANGES_ANNOTATION];
  const ranges = spec.loadBalancerSourceRanges ?? [];
  const only = (at: string) => (balances ? [] : [forbidden(at, BALANCER_ONLY)]);
  if (ranges.length > 0) {
    const at = 'spec.LoadBalancerSourceRanges';
    return [
      ...only(at),
      ...ranges.flatMap((range, index) => validateCidr(range.trim(), `${at}[${index}]`)),
    ];
  }
  if (annotation === undefined) return [];
  const at = `metadata.annotations[${SOURCE_RANGES_ANNOTATION}]`;
  const listed = annotation.trim() === '' ? [] : annotation.split(',');
  return [...only(at), ...listed.flatMap((range) => validateCidr(range.trim(), at))];
}

/**
 * Refuses a Service whose two topology annotations disagree. `topology-mode` is the successor of
 * `topology-aware-hints`.
 */
function topologyErrors({ metadata }: Service): FieldError[] {
  const { [TOPOLOGY_HINTS]: older, [TOPOLOGY_MODE]: mode } = metadata.annotations ?? {};
  if (older === undefined || mode === undefined || older === mode) return [];
  const why = `must match annotations[${TOPOLOGY_HINTS}] when both are specified`;
  return [invalid(`metadata.annotations[${TOPOLOGY_MODE}]`, mode, why)];
}

function typeErrors(spec: ServiceSpec): FieldError[] {
  if (spec.type === 'ExternalName') return aliasErrors(spec);
  const headless = isHeadless(spec);
  const errors = (spec.ports ?? []).length > 0 || headless ? [] : [required('spec.ports')];
  if (!headless || (spec.type !== 'LoadBalancer' && spec.type !== 'NodePort')) return errors;
  const why = `may not be set to '${HEADLESS}' for ${spec.type} services`;
  return [...errors, invalid('spec.clusterIPs[0]', HEADLESS, why)];
}

/** An ExternalName Service has no cluster IP. */
function aliasErrors(spec: ServiceSpec): FieldError[] {
  const given = {
    clusterIPs: (spec.clusterIPs ?? []).length > 0,
    ipFamilies: (spec.ipFamilies ?? []).length > 0,
    ipFamilyPolicy: spec.ipFamilyPolicy !== undefined,
  };
  const name = (spec.externalName ?? '').replace(/\.$/, '');
  return [
    ...Object.entries(given)
      .filter(([, isGiven]) => isGiven)
      .map(([field]) => forbidden(`spec.${field}`, 'may not be set for ExternalName services')),
    ...validateName(name, dnsSubdomainProblems, 'spec.externalName'),
  ];
}

function portErrors(ports: readonly ServicePort[]): FieldError[] {
  const names = new Set<string>();
  return ports.flatMap((port, index) => {
    const at = `spec.ports[${index}]`;
    const { name = '', appProtocol } = port;
    const errors = validateOptionalName(name, dnsLabelProblems, `${at}.name`);
    if (name === '' && ports.length > 1) errors.push(required(`${at}.name`));
    if (name !== '' && names.has(name)) errors.push(duplicate(`${at}.name`, name));
    names.add(name);
    return [
      ...errors,
      ...validatePortNumber(port.port, `${at}.port`),
      ...validateChoice(port.protocol, PROTOCOLS, `${at}.protocol`),
      ...validatePortOrName(port.targetPort, `${at}.targetPort`),
      ...validateGrammar(appProtocol, labelKeyProblems, `${at}.appProtocol`),
    ];
  });
}

/** Node ports and pairs of port and protocol must be unique. */
function portNumberErrors({ type, ports = [] }: ServiceSpec): FieldError[] {
  const repeated = (number: 'port' | 'nodePort') => {
    const seen = new Set<string>();
    return ports.flatMap(({ protocol, [number]: value = 0 }, index) => {
      const key = `${protocol}/${value}`;
      const isRepeated = value !== 0 && seen.has(key);
      seen.add(key);
      return isRepeated ? [{ index, protocol, value }] : [];
    });
  };
  const unused = "may not be used when `type` is 'ClusterIP'";
  return [
    ...ports.flatMap(({ nodePort = 0 }, index) =>
      type === 'ClusterIP' && nodePort !== 0
        ? [forbidden(`spec.ports[${index}].nodePort`, unused)]
        : [],
    ),
    ...repeated('nodePort').map(({ index, value }) =>
      duplicate(`spec.ports[${index}].nodePort`, value),
    ),
    ...repeated('port').map(({ index, protocol, value }) =>
      duplicate(`spec.ports[${index}]`, { protocol, port: value }),
    ),
  ];
}

function affinityErrors(spec: ServiceSpec): FieldError[] {
  const errors = validateChoice(spec.sessionAffinity, ['ClientIP', 'None'], 'spec.sessionAffinity');
  const at = 'spec.sessionAffinityConfig';
  if (spec.sessionAffinity === 'ClientIP') {
    const seconds = spec.sessionAffinityConfig?.clientIP?.timeoutSeconds;
    if (seconds === undefined) {
      errors.push(required(at, 'when session affinity type is ClientIP'));
    } else if (seconds <= 0 || seconds > AFFINITY_SECONDS_MAX) {
      const why = `must be greater than 0 and less than ${AFFINITY_SECONDS_MAX}`;
      errors.push(invalid(`${at}.clientIP.timeoutSeconds`, seconds, why));
    }
  } else if (spec.sessionAffinity === 'None' && spec.sessionAffinityConfig !== undefined) {
    errors.push(forbidden(at, 'must not be set when session affinity is None'));
  }
  return errors;
}

function policyErrors(spec: ServiceSpec): FieldError[] {
  const { externalTrafficPolicy: external = '', healthCheckNodePort: healthPort = 0 } = spec;
  const errors: FieldError[] = [];
  if (isReachableFromOutside(spec)) {
    errors.push(...validateChoice(external, TRAFFIC_POLICIES, 'spec.externalTrafficPolicy'));
  } else if (external !== '') {
    const why = 'may only be set for externally-accessible services';
    errors.push(invalid('spec.externalTrafficPolicy', external, why));
  }
  if (healthPort === 0) return errors;
  const at = 'spec.healthCheckNodePort';
  if (needsHealthPort(spec)) return [...errors, ...validatePortNumber(healthPort, at)];
  const why =
    "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'";
  return [...errors, invalid(at, healthPort, why)];
}

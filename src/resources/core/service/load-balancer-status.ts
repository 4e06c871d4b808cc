/** Validation of `status.loadBalancer` of Services and Ingresses. */

import { isIP } from 'node:net';
import { validateIp } from '../../common/addresses-validation.ts';
import { forbidden, invalid, notSupported, required } from '../../common/field-errors.ts';
import { dnsSubdomainProblems } from '../../common/names-validation.ts';
import { validateGrammar } from '../../common/values-validation.ts';
import type { Ingress, LoadBalancerIngress, Service } from '../../generated/kinds.ts';
import type { FieldError } from '../../types.ts';

const AT = 'status.loadBalancer.ingress';
/**
 * `ipMode`: whether packets keep the load balancer's address as their destination (VIP) or not
 * (Proxy).
 */
const IP_MODES: readonly string[] = ['Proxy', 'VIP'];

/** Validates a Service's status. */
export function validateServiceStatus({ spec, status }: Service): FieldError[] {
  const points = status?.loadBalancer?.ingress ?? [];
  if (points.length > 0 && spec.type !== 'LoadBalancer') {
    return [forbidden(AT, "may only be used when `spec.type` is 'LoadBalancer'")];
  }
  return points.flatMap((point, index) => [
    ...addressErrors(point, `${AT}[${index}]`),
    ...modeErrors(point, `${AT}[${index}].ipMode`),
    ...hostErrors(point, `${AT}[${index}].hostname`),
  ]);
}

/** Validates an Ingress's status. */
export function validateIngressStatus({ status }: Ingress): FieldError[] {
  return (status?.loadBalancer?.ingress ?? []).flatMap((point, index) => [
    ...addressErrors(point, `${AT}[${index}]`),
    ...hostErrors(point, `${AT}[${index}].hostname`),
  ]);
}

function addressErrors({ ip = '' }: LoadBalancerIngress, at: string): FieldError[] {
  return ip === '' ? [] : validateIp(ip, `${at}.ip`);
}

function modeErrors({ ip = '', ipMode }: LoadBalancerIngress, at: string): FieldError[] {
  if (ip === '') {
    return ipMode === undefined ? [] : [forbidden(at, 'may not be specified when `ip` is not set')];
  }
  if (ipMode === undefined) return [required(at, 'must be specified when `ip` is set')];
  return IP_MODES.includes(ipMode) ? [] : [notSupported(at, ipMode, IP_MODES)];
}

function hostErrors({ hostname = '' }: LoadBalancerIngress, at: string): FieldError[] {
  if (hostname === '') return [];
  const address = 'must be a DNS name, not an IP address';
  return [
    ...validateGrammar(hostname, dnsSubdomainProblems, at),
    ...(isIP(hostname) === 0 ? [] : [invalid(at, hostname, address)]),
  ];
}

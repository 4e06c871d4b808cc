/** Warnings about the addresses of Services and Endpoints, and about fields that a type ignores. */

import { cidrWarnings, ipWarnings } from '../../common/address-warnings.ts';
import type { Endpoints, Service } from '../../generated/kinds.ts';
import { isHeadless } from './addresses-validation.ts';

const EXTERNAL_IPS = 'spec.externalIPs';
const WHEN_HEADLESS = 'is ignored for headless services';

export function serviceWarnings({ spec }: Service): string[] {
  const { clusterIPs = [], externalIPs = [], loadBalancerSourceRanges = [] } = spec;
  return [
    ...clusterIPs.flatMap((ip, index) => ipWarnings(ip, `spec.clusterIPs[${index}]`)),
    ...externalIPs.flatMap((ip, index) => ipWarnings(ip, `${EXTERNAL_IPS}[${index}]`)),
    ...(externalIPs.length > 0 ? [`${EXTERNAL_IPS} ${fateOfExternalIps(spec)}`] : []),
    ...ipWarnings(spec.loadBalancerIP, 'spec.loadBalancerIP'),
    ...loadBalancerSourceRanges.flatMap((block, index) =>
      cidrWarnings(block.trim(), `spec.loadBalancerSourceRanges[${index}]`),
    ),
    ...ignoredFields(spec),
  ];
}

export function endpointsWarnings({ subsets = [] }: Endpoints): string[] {
  return subsets.flatMap((subset, at) =>
    (['addresses', 'notReadyAddresses'] as const).flatMap((list) =>
      (subset[list] ?? []).flatMap(({ ip }, index) =>
        ipWarnings(ip, `subsets[${at}].${list}[${index}].ip`),
      ),
    ),
  );
}

function ignoredFields(spec: Service['spec']): string[] {
  const ofHeadless = [
    ...(spec.loadBalancerIP ? ['spec.loadBalancerIP'] : []),
    // The capital S matches the text of upstream's warning, which clients match on.
    ...(spec.sessionAffinity === 'ClientIP' ? ['spec.SessionAffinity'] : []),
  ];
  return [
    ...(isHeadless(spec) ? ofHeadless.map((field) => `${field} ${WHEN_HEADLESS}`) : []),
    ...(spec.externalName && spec.type !== 'ExternalName'
      ? ['spec.externalName is ignored when spec.type is not "ExternalName"']
      : []),
  ];
}

function fateOfExternalIps(spec: Service['spec']): string {
  if (spec.type === 'ExternalName') return 'is ignored when spec.type is "ExternalName"';
  if (isHeadless(spec)) return WHEN_HEADLESS;
  return 'is deprecated and may no longer be implemented in some clusters';
}

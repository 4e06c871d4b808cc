/** Quota usage of objects of any kind, and the resource names that each kind is measured by. */

import { type Amounts, addAmounts, NO_AMOUNTS } from '../../common/amounts.ts';
import { RESULTS_MAX } from '../../common/device-claims.ts';
import {
  compareQuantities,
  quantityFromUnits,
  quantityOf,
  roundUp,
} from '../../common/quantity.ts';
import type { PersistentVolumeClaim, Pod, ResourceClaim, Service } from '../../generated/kinds.ts';
import type { KubeObject } from '../../types.ts';
import { CLASS_ANNOTATION } from '../volumes/storage.ts';
import { isPodResource, podUsage } from './pod-usage.ts';

/** Group and plural of the storage version. */
export type Measured = { readonly group: string; readonly plural: string };

const ONE = quantityFromUnits(1, 'DecimalSI');
/**
 * Kinds that a quota can also count under their plain plural name, the form that predates
 * `count/<plural>`.
 */
const COUNTED_BY_NAME: ReadonlySet<string> = new Set([
  'configmaps',
  'persistentvolumeclaims',
  'replicationcontrollers',
  'resourcequotas',
  'secrets',
  'services',
]);
const CLASS_SUFFIX = '.storageclass.storage.k8s.io/';
const RESOURCE_CLAIMS = 'resourceclaims.resource.k8s.io';
const DEVICES_SUFFIX = '.deviceclass.resource.k8s.io/devices';

/** Usage of one object. */
export function usageOf(measured: Measured, object: KubeObject, nowMs: number): Amounts {
  // The kind determines the object's type.
  switch (nameOf(measured)) {
    case 'pods':
      return podUsage(object as Pod, nowMs);
    case 'services':
      return serviceUsage(object as Service);
    case 'persistentvolumeclaims':
      return claimUsage(object as PersistentVolumeClaim);
    case RESOURCE_CLAIMS:
      return new Map([...count(measured), ...deviceUsage(object as ResourceClaim)]);
    default:
      return count(measured);
  }
}

/** The resources among a quota's `names` that measure this kind. */
export function namesFor(measured: Measured, names: readonly string[]): readonly string[] {
  const name = nameOf(measured);
  switch (name) {
    // Quotas do not count Events, since they expire by themselves.
    case 'events':
      return [];
    case 'pods':
      return names.filter(isPodResource);
    case 'services':
      return names.filter((one) => /^(count\/)?services$|^services\./.test(one));
    case 'persistentvolumeclaims':
      return names.filter(
        (one) =>
          one === 'requests.storage' ||
          one === `count/${name}` ||
          one === name ||
          one.includes(CLASS_SUFFIX),
      );
    case RESOURCE_CLAIMS:
      return names.filter((one) => one === `count/${name}` || one.endsWith(DEVICES_SUFFIX));
    default:
      return names.filter((one) => one === `count/${name}` || (isOld(measured) && one === name));
  }
}

function nameOf({ group, plural }: Measured): string {
  return group === '' ? plural : `${plural}.${group}`;
}

function isOld({ group, plural }: Measured): boolean {
  return group === '' && COUNTED_BY_NAME.has(plural);
}

function count(measured: Measured): Map<string, typeof ONE> {
  const usage = new Map([[`count/${nameOf(measured)}`, ONE]]);
  return isOld(measured) ? usage.set(measured.plural, ONE) : usage;
}

/**
 * The most devices of each DeviceClass that a claim could get. Of a request's alternatives the
 * largest counts, and `allocationMode: All` counts as the largest possible allocation.
 */
function deviceUsage({ spec }: ResourceClaim): Amounts {
  let usage = NO_AMOUNTS;
  for (const { exactly, firstAvailable = [] } of spec.devices?.requests ?? []) {
    const worst = new Map<string, typeof ONE>();
    // A request with `allocationMode: All` has no `count`.
    for (const { deviceClassName, count = RESULTS_MAX } of exactly ? [exactly] : firstAvailable) {
      const name = deviceClassName + DEVICES_SUFFIX;
      const amount = quantityFromUnits(count, 'DecimalSI');
      if (compareQuantities(amount, worst.get(name) ?? ONE) >= 0) worst.set(name, amount);
    }
    usage = addAmounts(usage, worst);
  }
  return usage;
}

function serviceUsage({ spec }: Service): Amounts {
  const usage = count({ group: '', plural: 'services' });
  const { type, ports = [], allocateLoadBalancerNodePorts = true } = spec;
  if (type === 'LoadBalancer') usage.set('services.loadbalancers', ONE);
  if (type !== 'LoadBalancer' && type !== 'NodePort') return usage;
  const all = type === 'NodePort' || allocateLoadBalancerNodePorts;
  const taken = all ? ports : ports.filter(({ nodePort = 0 }) => nodePort !== 0);
  return usage.set('services.nodeports', quantityFromUnits(taken.length, 'DecimalSI'));
}

function claimUsage({ metadata, spec, status }: PersistentVolumeClaim): Amounts {
  const usage = count({ group: '', plural: 'persistentvolumeclaims' });
  const asked = quantityOf(spec.resources?.requests?.['storage']);
  // `status.allocatedResources` counts until a cancelled expansion is reverted by the storage
  // provider.
  const allocated = quantityOf(status?.allocatedResources?.['storage']);
  const larger = compareQuantities(asked, allocated) >= 0 ? asked : allocated;
  usage.set('requests.storage', roundUp(larger));
  const className = metadata.annotations?.[CLASS_ANNOTATION] ?? spec.storageClassName ?? '';
  if (className === '') return usage;
  for (const name of ['persistentvolumeclaims', 'requests.storage']) {
    usage.set(`${className}${CLASS_SUFFIX}${name}`, usage.get(name) ?? ONE);
  }
  return usage;
}

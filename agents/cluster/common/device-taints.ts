/** The taints of a device, from its slice and from DeviceTaintRules, and a claim's tolerations. */

import type { Informer } from '../../../src/client/types.ts';
import {
  alternativesOf,
  type DeviceReference,
} from '../../../src/resources/common/device-claims.ts';
import type {
  DeviceRequestAllocationResult,
  DeviceTaint,
  DeviceTaintRule,
  DeviceTaintSelector,
  DeviceToleration,
  ResourceClaim,
  ResourceSlice,
} from '../../common/kinds.ts';
import { firstUntolerated, tolerates } from '../../common/taints.ts';

/** The informers that `addTaintIndexes` has prepared. */
export type TaintSources = {
  readonly rules: Informer<DeviceTaintRule>;
  readonly slices: Informer<ResourceSlice>;
};

/** A device's taint. `rule` is the name of the DeviceTaintRule that it comes from, if any. */
export type FoundTaint = DeviceTaint & { readonly rule?: string };

const BY_SELECTOR = 'device-taints/selector';
const BY_POOL = 'device-taints/pool';

const ruleIndex = ({ spec: { deviceSelector } }: DeviceTaintRule) =>
  deviceSelector === undefined ? [] : [selectorKey(deviceSelector)];
const sliceIndex = (slice: ResourceSlice) => [poolKey(slice)];

/** Adds the indexes that the lookups of this file need. Idempotent. */
export function addTaintIndexes({ rules, slices }: TaintSources): void {
  rules.addIndex(BY_SELECTOR, ruleIndex);
  slices.addIndex(BY_POOL, sliceIndex);
}

/** Encodes a selector as an index key, with `*` for each field that is not set. */
export function selectorKey({
  driver = '*',
  pool = '*',
  device = '*',
}: DeviceTaintSelector): string {
  return `${driver} ${pool} ${device}`;
}

/** The key of the selector for all devices of the slice's pool. */
export function poolKey({ spec }: ResourceSlice): string {
  return selectorKey({ driver: spec.driver, pool: spec.pool.name });
}

/**
 * The keys of the eight selectors that match a device: driver, pool and device are each either set
 * or left out.
 */
export function selectorKeysOf(reference: DeviceReference): string[] {
  return [reference.driver, undefined].flatMap((driver) =>
    [reference.pool, undefined].flatMap((pool) =>
      [reference.device, undefined].map((device) => selectorKey({ driver, pool, device })),
    ),
  );
}

/** The taints that rules put on a device. */
export function ruleTaintsOf({ rules }: TaintSources, device: DeviceReference): FoundTaint[] {
  return selectorKeysOf(device)
    .flatMap((key) => rules.byIndex(BY_SELECTOR, key))
    .map(({ metadata, spec }) => ({ ...spec.taint, rule: metadata.name }));
}

/** All taints of an allocated device. Only the newest generation of its pool's slices counts. */
export function taintsOf(sources: TaintSources, reference: DeviceReference): FoundTaint[] {
  const { driver, pool, device } = reference;
  const slices = sources.slices.byIndex(BY_POOL, selectorKey({ driver, pool }));
  const published = newestOf(slices).flatMap(
    ({ spec }) => spec.devices?.find(({ name }) => name === device)?.taints ?? [],
  );
  return [...published, ...ruleTaintsOf(sources, reference)];
}

/** The slices of a pool's newest generation. */
export function newestOf(slices: readonly ResourceSlice[]): ResourceSlice[] {
  const generations = slices.map(({ spec }) => spec.pool.generation);
  const newest = generations.sort((a, b) => (a < b ? 1 : -1))[0];
  return slices.filter(({ spec }) => spec.pool.generation === newest);
}

/**
 * The tolerations of an allocated device. Falls back to those of the claim's request, because
 * release 0.4.0 did not copy them into the allocation result.
 */
export function tolerationsOf(
  { spec }: ResourceClaim,
  result: DeviceRequestAllocationResult,
): readonly DeviceToleration[] {
  const alternatives = (spec.devices?.requests ?? []).flatMap(alternativesOf);
  const asked = alternatives.find(({ name }) => name === result.request);
  return result.tolerations ?? asked?.tolerations ?? [];
}

/** The time from `timeAdded` until the taint evicts; infinite if it never does. */
export function toleratedMs(taint: DeviceTaint, tolerations: readonly DeviceToleration[]): number {
  if (taint.effect !== 'NoExecute') return Number.POSITIVE_INFINITY;
  const limits = tolerations
    .filter((toleration) => tolerates(toleration, taint))
    .map(({ tolerationSeconds }) => tolerationSeconds);
  if (limits.includes(undefined)) return Number.POSITIVE_INFINITY;
  return limits.length === 0 ? 0 : Math.max(0, Math.min(...limits.map(Number))) * 1000;
}

/**
 * The first taint that prevents allocating a device to a request. A toleration whose
 * tolerationSeconds have passed does not count, because each new pod would be evicted at once.
 */
export function barringTaint(
  taints: readonly DeviceTaint[],
  tolerations: readonly DeviceToleration[],
  nowMs: number,
): DeviceTaint | undefined {
  return (
    firstUntolerated(taints, tolerations, ['NoSchedule', 'NoExecute']) ??
    taints.find(
      (taint) => Date.parse(taint.timeAdded ?? '') + toleratedMs(taint, tolerations) <= nowMs,
    )
  );
}

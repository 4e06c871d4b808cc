/** The kubelet's reasons for an eviction: node pressure, or an exceeded storage limit. Pure. */

import { podAmounts } from '../../../../src/resources/common/amounts.ts';
import {
  compareQuantities,
  formatQuantity,
  type Quantity,
  quantityFromUnits,
  quantityOf,
  unitsOf,
} from '../../../../src/resources/common/quantity.ts';
import type { Pod, Volume } from '../../../common/kinds.ts';
import { type Observations, type Starved, starvedOf } from './pressure.ts';
import { type ContainerUse, type DiskPart, diskBytes, type PodUse } from './rank.ts';
import { levelIn, type Threshold } from './thresholds.ts';

export const EVICTED = 'Evicted';

const STORAGE = 'ephemeral-storage';

/** Names the starved resource, its threshold, and the containers that exceed their requests. */
export function evictionMessage(
  threshold: Threshold,
  pod: Pod,
  seen: { readonly observations: Observations; readonly use: PodUse | undefined },
): string {
  const starved = starvedOf(threshold);
  const observed = seen.observations.get(threshold.signal);
  const parts = [`The node was low on resource: ${starved}. `];
  if (observed) {
    const level = formatAmount(levelIn(threshold.level, observed.capacity), starved);
    const available = formatAmount(observed.available, starved);
    parts.push(`Threshold quantity: ${level}, available: ${available}. `);
  }
  const specs = [...pod.spec.containers, ...(pod.spec.initContainers ?? [])];
  for (const container of seen.use?.containers ?? []) {
    const used = usedOf(container, starved);
    const spec = specs.find(({ name }) => name === container.name);
    if (used === undefined || spec === undefined) continue;
    const request = quantityOf(spec.resources?.requests?.[starved]);
    if (compareQuantities(used, request) <= 0) continue;
    parts.push(
      `Container ${container.name} was using ${formatQuantity(used)}, request is ${formatQuantity(request)}, has larger consumption of ${starved}. `,
    );
  }
  return parts.join('');
}

function usedOf(container: ContainerUse, starved: Starved): Quantity | undefined {
  const { memoryBytes, layer, logs } = container;
  if (starved === 'memory') return quantityFromUnits(memoryBytes, 'BinarySI');
  if (starved !== 'ephemeral-storage') return undefined;
  return quantityFromUnits(layer.bytes + logs.bytes, 'BinarySI');
}

function formatAmount(units: number, starved: Starved): string {
  const counted = starved === 'inodes' || starved === 'pids';
  return formatQuantity(quantityFromUnits(units, counted ? 'DecimalSI' : 'BinarySI'));
}

/** True if the pod has a limit that eviction enforces. The kernel limits volumes in memory. */
export function hasStorageLimit({ spec }: Pod): boolean {
  const containers = [...spec.containers, ...(spec.initContainers ?? [])];
  return (
    containers.some(({ resources }) => resources?.limits?.[STORAGE] !== undefined) ||
    (spec.volumes ?? []).some((volume) => sizeLimitOf(volume) > 0)
  );
}

/**
 * The eviction message if the pod exceeds a storage limit. `parts` lists the parts of its disk
 * usage that are on nodefs.
 */
export function storageExcess(
  { spec }: Pod,
  use: PodUse,
  parts: readonly DiskPart[],
): string | undefined {
  for (const volume of spec.volumes ?? []) {
    const limit = sizeLimitOf(volume);
    if (limit === 0 || (use.volumes.get(volume.name)?.bytes ?? 0) <= limit) continue;
    const size = formatQuantity(quantityOf(volume.emptyDir?.sizeLimit));
    return `Usage of EmptyDir volume "${volume.name}" exceeds the limit "${size}". `;
  }
  const total = podAmounts(spec, 'limits').get(STORAGE);
  if (total !== undefined && diskBytes(use, ['layer', 'logs', 'volumes']) > unitsOf(total)) {
    return `Pod ephemeral local storage usage exceeds the total limit of containers ${formatQuantity(total)}. `;
  }
  for (const { name, layer, logs } of use.containers) {
    const limits = spec.containers.find((one) => one.name === name)?.resources?.limits;
    const limit = quantityOf(limits?.[STORAGE]);
    const used = logs.bytes + (parts.includes('layer') ? layer.bytes : 0);
    if (limit.nanos === 0n || used <= unitsOf(limit)) continue;
    return `Container ${name} exceeded its local ephemeral storage limit "${formatQuantity(limit)}". `;
  }
  return undefined;
}

function sizeLimitOf({ emptyDir }: Volume): number {
  // Any other medium is memory, limited by the size of its mount.
  if (emptyDir === undefined || emptyDir.medium) return 0;
  return unitsOf(quantityOf(emptyDir.sizeLimit));
}

/**
 * The systemd cgroup driver: transient slices, created over D-Bus with busctl(1). Limits written
 * directly would be lost at the next daemon-reload.
 */

import { runCommand } from '../../../../src/lib/linux/command.ts';
import { CPU_PERIOD_US } from '../common/resources.ts';
import { weightOf } from './files.ts';
import type { GroupLimits } from './limits.ts';

/** A property with its D-Bus type: t uint64, b boolean, s string. */
export type SliceProperty = readonly [name: string, type: 't' | 'b' | 's', value: string];

const MANAGER = [
  'org.freedesktop.systemd1',
  '/org/freedesktop/systemd1',
  'org.freedesktop.systemd1.Manager',
];
const UNLIMITED = '18446744073709551615';
const PERIODS_PER_SECOND = 1_000_000 / CPU_PERIOD_US;
const DEADLINE_MS = 10_000;
/** The properties of every slice, besides its limits. */
const FIXED: readonly SliceProperty[] = [
  ['Description', 's', 'Kubernetes pods'],
  ['DefaultDependencies', 'b', 'false'],
  ['CPUAccounting', 'b', 'true'],
  ['MemoryAccounting', 'b', 'true'],
  ['TasksAccounting', 'b', 'true'],
];

/** Translates `limits` into the properties of a slice. */
export function sliceProperties(limits: GroupLimits, version: 1 | 2): SliceProperty[] {
  const { cpuShares, cpuQuotaUs, memoryBytes, pidsMax, noSwap } = limits;
  const properties: SliceProperty[] = [];
  const add = (name: string, value: number) =>
    properties.push([name, 't', value === 0 ? UNLIMITED : String(value)]);
  if (cpuShares !== undefined) {
    if (version === 1) add('CPUShares', cpuShares);
    else add('CPUWeight', weightOf(cpuShares));
  }
  if (cpuQuotaUs !== undefined) add('CPUQuotaPerSecUSec', cpuQuotaUs * PERIODS_PER_SECOND);
  if (memoryBytes !== undefined) add(version === 1 ? 'MemoryLimit' : 'MemoryMax', memoryBytes);
  if (pidsMax !== undefined) add('TasksMax', pidsMax);
  if (noSwap && version === 2) properties.push(['MemorySwapMax', 't', '0']);
  return properties;
}

/** Arguments of busctl that start a slice which does not exist yet. */
export function startArguments(slice: string, properties: readonly SliceProperty[]): string[] {
  const all = [...FIXED, ...properties];
  const signature = 'ssa(sv)a(sa(sv))';
  const call = ['call', ...MANAGER, 'StartTransientUnit', signature, slice, 'replace'];
  return [...call, String(all.length), ...all.flat(), '0'];
}

/** Arguments of busctl that change a slice, until the next boot. */
export function changeArguments(slice: string, properties: readonly SliceProperty[]): string[] {
  const call = ['call', ...MANAGER, 'SetUnitProperties', 'sba(sv)', slice, 'true'];
  return [...call, String(properties.length), ...properties.flat()];
}

/** Starts a slice and waits until it is there. */
export async function startSlice(
  slice: string,
  properties: readonly SliceProperty[],
): Promise<void> {
  await runCommand('busctl', startArguments(slice, properties), { deadlineMs: DEADLINE_MS });
  // StartTransientUnit only queues a job; this waits for it.
  await runCommand('systemctl', ['start', slice], { deadlineMs: DEADLINE_MS });
}

export async function changeSlice(
  slice: string,
  properties: readonly SliceProperty[],
): Promise<void> {
  await runCommand('busctl', changeArguments(slice, properties), { deadlineMs: DEADLINE_MS });
}

export async function stopSlice(slice: string): Promise<void> {
  await runCommand('systemctl', ['stop', slice], { deadlineMs: DEADLINE_MS });
}

/**
 * Remembers a pod's backoffs. As in the kubelet, crashes are counted for each container, image and
 * resources, and failed pulls for each image of the pod. So a changed container starts without a
 * backoff, and undoing the change resumes the earlier backoff, unless that has expired. Pure.
 */

import { backoffMs } from '../../../../src/lib/backoff.ts';
import { canonicalJson } from '../../../common/writes.ts';
import { type AnyContainer, containerSpec } from '../common/pod-spec.ts';
import type { Backoff, Backoffs } from '../state/containers.ts';
import type { PodRecord } from '../state/record.ts';
import { type ContainersStep, updateContainer } from './container-state.ts';

const PULL_BACKOFF = { initialMs: 10_000, maxMs: 300_000 };
/** How many backoffs are kept beside those that the pod's current spec can use. */
const EARLIER_BACKOFFS_MAX = 8;

/** Equal for two versions of a container's spec if they share a crash backoff. */
export function crashKeyOf(spec: AnyContainer | undefined): string {
  return canonicalJson([spec?.image, spec?.resources ?? {}]);
}

/** The crash backoff for the container's current spec. `decideRestart` checks whether it has expired. */
export function crashBackoffOf({ pod, containers }: PodRecord, name: string): Backoff | undefined {
  return containers.get(name)?.crashBackoffs?.get(crashKeyOf(containerSpec(pod, name)));
}

export function setCrashBackoff(step: ContainersStep, name: string, backoff: Backoff): void {
  const { pod, containers } = step.record;
  const entry = [crashKeyOf(containerSpec(pod, name)), backoff] as const;
  const known = containers.get(name)?.crashBackoffs;
  updateContainer(step, name, { crashBackoffs: withEntry(known, entry, 1) });
}

/** Counts a failed pull, and returns the time of the next attempt. */
export function countFailedPull(step: ContainersStep, image: string): number {
  const { record, nowMs } = step;
  const old = record.pullBackoffs?.get(image);
  // Containers with the same image fail together, which counts as one failure.
  if (old && nowMs < old.setAtMs + old.delayMs) return old.setAtMs + old.delayMs;
  const { initialMs, maxMs } = PULL_BACKOFF;
  const isExpired = old === undefined || nowMs - old.setAtMs > 2 * maxMs;
  const delayMs = isExpired ? initialMs : backoffMs(1, { initialMs: old.delayMs, maxMs });
  const entry = [image, { delayMs, setAtMs: nowMs }] as const;
  // A container waits for only one image at a time.
  step.update({ pullBackoffs: withEntry(record.pullBackoffs, entry, record.containers.size) });
  return nowMs + delayMs;
}

/** Sets an entry, and drops the entries that were set longest ago if there are too many. */
function withEntry(
  known: Backoffs | undefined,
  entry: readonly [string, Backoff],
  currentMax: number,
): Backoffs {
  const others = [...(known ?? [])].filter(([key]) => key !== entry[0]);
  return new Map([...others, entry].slice(-(currentMax + EARLIER_BACKOFFS_MAX)));
}

/** The time that a pod's author has allowed for its start. */

import type { Pod, Probe } from '../../../resources/generated/kinds.ts';

/** For how long a startup probe may fail before its container is killed; 0 without one. */
export function allowanceMs(probe: Probe | undefined): number {
  if (!probe) return 0;
  const { initialDelaySeconds = 0, periodSeconds = 10, failureThreshold = 3 } = probe;
  return (initialDelaySeconds + periodSeconds * failureThreshold) * 1000;
}

/** The longest allowance of the startup probes of containers that run and are not ready yet. */
export function startupAllowanceMs({ spec, status }: Pod): number {
  const { initContainerStatuses = [], containerStatuses = [] } = status ?? {};
  const starting = new Set(
    [...initContainerStatuses, ...containerStatuses]
      .filter(({ state, ready }) => state?.running && !ready)
      .map(({ name }) => name),
  );
  return [...(spec.initContainers ?? []), ...spec.containers]
    .filter(({ name }) => starting.has(name))
    .reduce((ms, { startupProbe }) => Math.max(ms, allowanceMs(startupProbe)), 0);
}

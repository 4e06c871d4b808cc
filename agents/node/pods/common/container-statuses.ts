/** Reads the container statuses that a pod has in the API. */

import type { ContainerStatus, Pod } from '../../../common/kinds.ts';

/** The statuses of regular, init and ephemeral containers. */
export function containerStatusesOf({ status }: Pod): ContainerStatus[] {
  const { containerStatuses, initContainerStatuses, ephemeralContainerStatuses } = status ?? {};
  return [containerStatuses, initContainerStatuses, ephemeralContainerStatuses].flatMap(
    (some) => some ?? [],
  );
}

/** The runtime's id in the `containerID` of a terminated state. */
export function runtimeIdOf(state: ContainerStatus['state']): string | undefined {
  return state?.terminated?.containerID?.split('://')[1] || undefined;
}

/** Reads the container statuses that a pod has in the API. */

import type { ContainerStatus, Pod } from '../../../common/kinds.ts';

/** The statuses of regular, init and ephemeral containers. */
export function containerStatusesOf({ status }: Pod): ContainerStatus[] {
  const { containerStatuses, initContainerStatuses, ephemeralContainerStatuses } = status ?? {};
  return [containerStatuses, initContainerStatuses, ephemeralContainerStatuses].flatMap(
    (some) => some ?? [],
  );
}

/** True if `containerID`, such as `containerd://12ab..`, names the container `id`. */
export function namesContainer(
  { containerID }: { readonly containerID?: string | undefined },
  id: string,
): boolean {
  return containerID?.endsWith(`://${id}`) ?? false;
}

/** The runtime's id in the `containerID` of a terminated state. */
export function runtimeIdOf(state: ContainerStatus['state']): string | undefined {
  return state?.terminated?.containerID?.split('://')[1] || undefined;
}

/** The images without which a pod cannot start on a node. Pure. */

import type { Pod } from '../../common/kinds.ts';

export type PodImage = {
  readonly name: string;
  readonly policy: string | undefined;
  readonly isVolume: boolean;
  /** The `imageID` in the container's status. Undefined for a volume. */
  readonly imageId?: string | undefined;
};

/**
 * One entry for each container, then one for each image volume. A volume that no container mounts is
 * left out, because a node does not pull it.
 */
export function imagesToStart({ spec, status }: Pick<Pod, 'spec' | 'status'>): readonly PodImage[] {
  const containers = [...(spec.initContainers ?? []), ...spec.containers];
  const statuses = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const mounted = containers.flatMap(({ volumeMounts = [] }) => volumeMounts.map((m) => m.name));
  const run = containers.map(({ name, image = '', imagePullPolicy: policy }): PodImage => {
    const imageId = statuses.find((one) => one.name === name)?.imageID;
    return { name: image, policy, isVolume: false, imageId };
  });
  const volumes = (spec.volumes ?? []).flatMap(({ name, image }): PodImage[] =>
    image?.reference && mounted.includes(name)
      ? [{ name: image.reference, policy: image.pullPolicy, isVolume: true }]
      : [],
  );
  return [...run, ...volumes];
}

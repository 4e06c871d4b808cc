/** The metrics of replicated volumes and their copies, which kube-state-metrics does not have. */

import {
  info,
  oneOf,
  type StateResource,
  stateResource,
} from '../../../api/state-metrics/families.ts';
import { isDeleted } from '../../../resources/storage/deleted-volumes.ts';
import type { ReplicatedVolume } from '../../../resources/storage/replicated/replicated-volume.ts';
import {
  copyState,
  type VolumeHealth,
  volumeHealth,
} from '../../../resources/storage/replicated/summary.ts';

const HEALTHS: readonly VolumeHealth[] = [
  'Provisioning',
  'Healthy',
  'Degraded',
  'Unavailable',
  'InDoubt',
];

export const REPLICATED: StateResource = stateResource<ReplicatedVolume>({
  group: 'skein.io',
  plural: 'replicatedvolumes',
  name: 'replicatedvolume',
  families: {
    info: ({ spec: { owner } }) =>
      info({ owner_kind: owner.kind, owner_namespace: owner.namespace, owner_name: owner.name }),
    size_bytes: ({ spec }) => spec.sizeBytes,
    health: (volume, context) =>
      isDeleted(volume, context.cluster)
        ? undefined
        : oneOf('health', HEALTHS, volumeHealth(volume.status, context)),
    copy_state: ({ status }, context) =>
      status?.copies.flatMap((copy) =>
        info({ node: copy.node, state: copyState(status, copy, context) }),
      ),
    copy_progress_ratio: ({ status }) =>
      status?.copies.map(({ node, state, progress = 0 }) => [
        { node },
        state === 'InSync' ? 1 : progress / 100,
      ]),
  },
});

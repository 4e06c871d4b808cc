/** What replicated volumes add to `skein why`. */

import type { WhyExtension } from '../../../diagnostics/why/common/explainer.ts';
import { REPLICATED_VOLUMES } from '../../../resources/storage/replicated/replicated-volume.ts';
import { SNAPSHOT_KINDS } from '../../../resources/storage/volume-snapshot.ts';
import { replicatedVolumeExplainer } from './replicated-volume.ts';
import { snapshotExplainer } from './snapshot.ts';

export const why: WhyExtension = {
  explainers: {
    [REPLICATED_VOLUMES]: replicatedVolumeExplainer,
    [SNAPSHOT_KINDS.VolumeSnapshot]: snapshotExplainer,
  },
};

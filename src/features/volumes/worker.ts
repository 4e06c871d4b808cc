/** What replicated volumes add to every node that runs pods. */

import { join } from 'node:path';
import type { WorkerExtension } from '../../extension/feature.ts';
import { createReplicatedAgent } from './node/replicated-agent.ts';

export const worker: WorkerExtension = {
  volumeDriver: ({ disk, ...deps }, { core, paths }) =>
    createReplicatedAgent(deps, {
      disk,
      clusterId: core.cluster.clusterId,
      root: join(paths.volumes, 'replicated'),
    }),
};

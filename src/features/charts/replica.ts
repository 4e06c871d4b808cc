/** What charts add to a replica. */

import { OWN_KINDS_LEVEL } from '../../consensus/versions.ts';
import type { ReplicaExtension } from '../../extension/feature.ts';
import { objectApiPort } from '../../extension/object-api-port.ts';
import { createChartsController } from './cluster/charts-controller.ts';
import { helmHost } from './cluster/helm-host.ts';

export const replica: ReplicaExtension = {
  start: ({ core, config, objects, authorizer }) => ({
    controllers({ deps }) {
      if (!config.helmController) return [];
      return [
        createChartsController(deps, {
          ...helmHost({ core, config }),
          objectApiAs: (writer) => objectApiPort(objects, { ...writer, authorizer }),
          mayInstall: () => core.consensus.levels().level >= OWN_KINDS_LEVEL,
        }),
      ];
    },
  }),
};

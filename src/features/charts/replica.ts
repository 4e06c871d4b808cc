/** What charts add to a replica. */

import { OWN_KINDS_LEVEL } from '../../consensus/versions.ts';
import type { ReplicaExtension } from '../../extension/feature.ts';
import { objectApiPort } from '../../extension/object-api-port.ts';
import { createChartsController } from './cluster/charts-controller.ts';

export const replica: ReplicaExtension = {
  start: ({ core, config, api, objects, authorizer }) => ({
    controllers({ deps }) {
      if (!config.helmController) return [];
      return [
        createChartsController(deps, {
          nodeName: config.nodeName,
          chartsDir: config.chartsDir,
          // Helm uses this node's own API, so it needs neither the pod network nor a Service.
          apiUrl: api.url,
          kubeconfig: api.kubeconfig,
          objectApiAs: (writer) => objectApiPort(objects, { ...writer, authorizer }),
          mayInstall: () => core.consensus.levels().level >= OWN_KINDS_LEVEL,
        }),
      ];
    },
  }),
};

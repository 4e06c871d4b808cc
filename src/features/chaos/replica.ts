/** What chaos adds to a replica. */

import { CHAOS_LEVEL } from '../../consensus/versions.ts';
import type { ReplicaExtension } from '../../extension/feature.ts';
import { readAllNodes } from '../../membership/members.ts';
import { chaosExperiments } from './api/plugin.ts';
import { createChaosController } from './cluster/chaos-controller.ts';
import { createChaosDefinitionsController } from './cluster/definitions/chaos-definitions-controller.ts';
import { ROLES } from './roles.ts';
import { chaosAgentOf } from './wiring/agent.ts';
import { serveStop } from './wiring/serve-stop.ts';

export const replica: ReplicaExtension = {
  roles: ROLES,
  admission: [chaosExperiments],
  start(host) {
    const { core, client, shared, journal, diagnostics } = host;
    const nodes = () => readAllNodes(core.store);
    const stop = serveStop({ ...shared, mesh: core.mesh, inbox: core.inbox, nodes, client }, host);
    return {
      agentsBeforePods: [chaosAgentOf(host)],
      controlRoutes: { 'POST /chaos/stop': stop },
      apiPaths: {
        'chaos/stop': async (server, exchange) =>
          (await import('./wiring/stop-route.ts')).serveStopRoute(server, exchange, stop),
      },
      controllers: ({ deps, customMetrics }) => [
        createChaosController(deps, {
          readLog: host.streamsOf,
          nodes: async () => (await import('./wiring/node-chaos-ports.ts')).nodeChaosPorts(host),
          gameDay: { journal, explain: diagnostics.explain, customMetrics },
        }),
        createChaosDefinitionsController(deps, {
          mayInstall: () => core.consensus.levels().level >= CHAOS_LEVEL,
        }),
      ],
    };
  },
};

/** What backups add to a replica. */

import type { ReplicaExtension } from '../../extension/feature.ts';
import { backupSchedules } from './api/admission.ts';
import { createBackupsController } from './cluster/backups/backups-controller.ts';
import { createRestoresController } from './cluster/restores/restores-controller.ts';
import { ROLES } from './roles.ts';
import { backupNodesOf, startBackups } from './wiring/backup-ports.ts';
import { backupRoutes, clusterStateOf } from './wiring/backup-state.ts';
import { restoreRoutes, restorersOf, serveRestorer } from './wiring/restorers.ts';

export const replica: ReplicaExtension = {
  roles: ROLES,
  admission: [backupSchedules],
  stateResources: async () => [(await import('./api/state-metrics.ts')).BACKUPS],
  start(host) {
    serveRestorer(host, host);
    return {
      agents: [startBackups(host, clusterStateOf(host))],
      controlRoutes: { ...backupRoutes(host.client), ...restoreRoutes(host) },
      controllers: ({ deps, orders }) => [
        createRestoresController(deps, restorersOf(host, orders)),
        createBackupsController(deps, backupNodesOf(host, orders)),
      ],
    };
  },
};

/** What upgrades and reboots add to a replica. */

import type { ReplicaExtension } from '../../extension/feature.ts';
import { resourcePrefix } from '../../store/keys.ts';
import { createRebootsController } from './cluster/reboots/reboots-controller.ts';
import { createUpgradesController } from './cluster/upgrades/upgrades-controller.ts';
import { holdsLevel } from './kinds/phases.ts';
import type { Upgrade } from './kinds/upgrade.ts';
import { ROLES } from './roles.ts';
import { serveMaintenance } from './wiring/node-orders.ts';
import { upgradeRoutes } from './wiring/upgrade-routes.ts';

export const replica: ReplicaExtension = {
  roles: ROLES,
  holdsLevel(state) {
    const stored = [...state.view(resourcePrefix('skein.io', 'upgrades')).values()];
    return stored.some((item) => holdsLevel(item.glance() as Upgrade));
  },
  start(host) {
    const { packageRoutes, onStarted } = serveMaintenance(host);
    const loadPorts = () => import('./wiring/leader-ports.ts');
    return {
      onStarted,
      controlRoutes: { ...packageRoutes, ...upgradeRoutes(host.client) },
      controllers: ({ deps, orders }) => [
        createRebootsController(deps, async (term) =>
          (await loadPorts()).rebootPorts(host, { orders, term }),
        ),
        createUpgradesController(deps, async (term) =>
          (await loadPorts()).upgradePorts(host, { orders, term }),
        ),
      ],
    };
  },
};

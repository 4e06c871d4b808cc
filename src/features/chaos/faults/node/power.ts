/** The actions of NodeChaos that reboot a node or cut its power. */

import type { PowerPlan, PowerRequest } from '../../../../extension/disruption/restart-host.ts';
import { planRestart, restartHost } from '../../../../extension/disruption/restart-host.ts';
import type { Action } from './action.ts';

export const power: Action<PowerRequest, PowerPlan> = {
  prepare: (request, { node }) => planRestart(request, node.pid),
  async strike(plan) {
    await restartHost(plan);
    // No counters are needed: the node's new boot id proves the restart afterwards.
    return async () => ({});
  },
};

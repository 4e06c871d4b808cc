/** What alerts add to a replica. */

import type { ReplicaExtension } from '../../extension/feature.ts';
import { createAlertsController, startQuorumAlerts } from './cluster/start-alerts.ts';
import { ROLES } from './roles.ts';

export const replica: ReplicaExtension = {
  roles: ROLES,
  start({ client, shared: { clock, random, log: logger }, diagnostics, stops }) {
    const stop = startQuorumAlerts({ client, clock, random, logger }, diagnostics.quorumFindings);
    stops.add('alerts of a lost quorum', async () => stop());
    return { controllers: ({ deps }) => [createAlertsController(deps, diagnostics.findings)] };
  },
};

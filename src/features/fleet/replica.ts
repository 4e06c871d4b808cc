/** What a fleet adds to a replica of a hub or of a site. */

import { ADMINISTRATOR, type RemoteAccess } from '../../control/remote-access.ts';
import type { ReplicaExtension } from '../../extension/feature.ts';
import type { ReplicaHost } from '../../extension/host.ts';
import { FLEET_PLUGINS } from './api/admission.ts';
import { createFleetControllers } from './cluster/fleet-controllers.ts';
import { MEMBERSHIP_PATH } from './kinds/membership.ts';
import { ROLES } from './roles.ts';
import { HubListener } from './wiring/hub-listener.ts';
import { membershipRoutes } from './wiring/membership-routes.ts';
import type { SiteRouter } from './wiring/site-router.ts';

/**
 * The commands that an administrator may also call remotely. Joining, leaving and rotating keys are
 * not listed, so they need root on a replica.
 */
const REMOTE_ACCESS: RemoteAccess = Object.fromEntries(
  ['token', 'tokens', 'withdraw', 'announce', 'revoke', 'accept', 'readmit'].map((name) => [
    `POST ${MEMBERSHIP_PATH}${name}`,
    ADMINISTRATOR,
  ]),
);

export const replica: ReplicaExtension = {
  roles: ROLES,
  admission: FLEET_PLUGINS,
  start(host) {
    const listener = new HubListener({ ...host.core, ...host.shared }, host.config);
    host.stops.add('fleet port', () => listener.stop());
    let router: Promise<SiteRouter> | undefined;
    const siteRouter = () => (router ??= loadSiteRouter(host));
    return {
      problems: { fleet: () => listener.problem() },
      openSite: async (...call) => (await siteRouter()).open(...call),
      controlRoutes: membershipRoutes(host, host.client),
      remoteAccess: REMOTE_ACCESS,
      controllers: ({ deps, orders }) =>
        createFleetControllers(deps, async (term) =>
          (await import('./wiring/fleet-ports.ts')).fleetPorts(host, {
            port: listener.port,
            access: await siteRouter(),
            leader: { orders, term },
          }),
        ),
    };
  },
};

async function loadSiteRouter({
  core: { mesh, consensus },
  shared,
  apiServer,
}: ReplicaHost): Promise<SiteRouter> {
  const { SiteRouter } = await import('./wiring/site-router.ts');
  const otherLeader = () => {
    const { role, leader } = consensus.status();
    return role === 'leader' ? undefined : leader;
  };
  return new SiteRouter({ mesh, otherLeader, clock: shared.clock, api: await apiServer });
}

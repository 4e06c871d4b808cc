/** The route of the `skein fleet` commands for joining and leaving. Their code is loaded at first use. */

import type { Client, KindName } from '../../../client/types.ts';
import {
  FLEET_ROTATION_LEVEL,
  OWN_KINDS_LEVEL,
  requireLevel,
} from '../../../consensus/versions.ts';
import type { ControlRoutes } from '../../../control/server.ts';
import type { ReplicaHost } from '../../../extension/host.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { readMembers } from '../../../membership/members.ts';
import { isConditionTrue } from '../../../resources/common/conditions.ts';
import { MEMBERSHIP_PATH, type MembershipCommands } from '../kinds/membership.ts';

const SITES = 'sites.skein.io' satisfies KindName;
const HUBS = 'hubs.skein.io' satisfies KindName;
/** How long to wait for the CRDs, which a new cluster installs in its first seconds. */
const DEFINITIONS_WAIT_MS = 30_000;

/** Returns the route of the control socket. Its commands need a quorum. */
export function membershipRoutes(node: ReplicaHost, client: Client): ControlRoutes {
  return {
    [`POST ${MEMBERSHIP_PATH}`]: async (order, path) => {
      const commands = await loadCommands(node, client);
      const name = path.slice(MEMBERSHIP_PATH.length) as keyof MembershipCommands;
      if (Object.hasOwn(commands, name)) return commands[name](order as never);
      throw new SkeinError('config-invalid', `this node does not know "skein fleet ${name}"`);
    },
  };
}

async function loadCommands(
  { core, config, shared }: ReplicaHost,
  client: Client,
): Promise<MembershipCommands> {
  const { membershipCommands } = await import('../cluster/sites/commands/membership-commands.ts');
  const { holdsWithin } = await import('../cluster/sites/commands/command-support.ts');
  const { createFleetTransport } = await import('../../../mesh/fleet/transport.ts');
  const { clock, log: logger } = shared;
  const { nodeName, fleetPort } = config;
  await core.store.readBarrier();
  const isServed = (name: string): boolean =>
    isConditionTrue(client.definitionOutlines().get({ name }), 'Established');
  if (!(await holdsWithin(clock, DEFINITIONS_WAIT_MS, () => [SITES, HUBS].every(isServed)))) {
    requireLevel(core.consensus.levels().level, OWN_KINDS_LEVEL);
    throw new SkeinError(
      'config-invalid',
      `the cluster lacks ${SITES} or ${HUBS}; see: kubectl get crds`,
    );
  }
  return membershipCommands({
    client,
    clock,
    nodeName,
    fleetPort,
    clusterId: core.cluster.clusterId,
    canRotate: () => core.consensus.levels().level >= FLEET_ROTATION_LEVEL,
    transport: createFleetTransport({ clock, logger }, { port: fleetPort }),
    ownAddresses: readMembers(core.store).map(({ api }) => api.replace(/\d+$/, `${fleetPort}`)),
  });
}

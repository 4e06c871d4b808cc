/**
 * Connects the controllers of upgrades and reboots with consensus and the nodes, for one leader
 * term.
 */

import type { Ordering } from '../../../actors/orders/sender.ts';
import { WITNESS_LEVEL } from '../../../consensus/versions.ts';
import { observeVoters } from '../../../extension/disruption/observe-voters.ts';
import type { ReplicaHost } from '../../../extension/host.ts';
import { readAllNodes, readMembers } from '../../../membership/members.ts';
import { readWitnesses } from '../../../membership/witness-records.ts';
import type { RebootPorts } from '../cluster/reboots/facts.ts';
import type { UpgradePorts } from '../cluster/upgrades/ports.ts';
import { HEALTH_ORDER } from '../protocol/health.ts';
import { REBOOT_ORDER } from '../protocol/reboots.ts';
import { installersOf } from './installers.ts';

export function rebootPorts(
  { core, shared }: ReplicaHost,
  { orders, term }: Ordering,
): RebootPorts {
  return {
    send: (node, message, signal) =>
      orders.send(REBOOT_ORDER, { node, body: message }, { term, signal }),
    observeVoters: () => observeVoters(core, shared.clock),
  };
}

export function upgradePorts(
  { core, shared }: ReplicaHost,
  { orders, term }: Ordering,
): UpgradePorts {
  const { consensus, store } = core;
  return {
    installers: installersOf(store, { orders, term }),
    members() {
      const replicas = new Set(readMembers(store).map(({ node }) => node));
      const names = new Set(readAllNodes(store).map(({ node }) => node));
      return [...names].sort().map((name) => ({ name, isReplica: replicas.has(name) }));
    },
    witnesses: () =>
      readWitnesses(store).map(({ node, peer }) => {
        const { product, max } = consensus.levels().members.get(peer) ?? {};
        return { name: node, version: product || undefined, isTooOld: max === WITNESS_LEVEL };
      }),
    level: () => consensus.levels().level,
    observeVoters: () => observeVoters(core, shared.clock),
    healthOf: (node, signal) => orders.send(HEALTH_ORDER, { node, body: {} }, { term, signal }),
    transferLeadership: () => consensus.transferLeadership(),
  };
}

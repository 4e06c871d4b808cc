/** What the controller of NodeChaos learns from consensus and the mesh. */

import { observeVoters } from '../../../extension/disruption/observe-voters.ts';
import type { ReplicaHost } from '../../../extension/host.ts';
import { readAllNodes, readMembers } from '../../../membership/members.ts';
import { readWitnesses, witnessAddresses } from '../../../membership/witness-records.ts';
import type { NodeChaosPorts } from '../cluster/nodes/ports.ts';

export function nodeChaosPorts({ core, api, shared: { clock } }: ReplicaHost): NodeChaosPorts {
  const { store } = core;
  return {
    observeVoters: () => observeVoters(core, clock),
    members: () => [
      ...readAllNodes(store).map((one) => ({ name: one.node, addresses: ipsOf(one.addresses) })),
      ...readWitnesses(store).map((one) => ({
        name: one.node,
        addresses: ipsOf(witnessAddresses(one)),
      })),
    ],
    apiServers: () => readMembers(store).map(({ api }) => api),
    authorityPem: api.authorityPem,
  };
}

/**
 * Returns the IP addresses in libp2p multiaddrs. Relayed addresses are skipped, because they begin
 * with the relay's IP address.
 */
function ipsOf(multiaddrs: readonly string[]): string[] {
  const direct = multiaddrs.filter((address) => !address.includes('/p2p-circuit'));
  return direct.flatMap((address) => /^\/ip[46]\/([^/]+)/.exec(address)?.[1] ?? []);
}

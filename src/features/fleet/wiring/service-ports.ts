/** Evaluates NetworkPolicies for the exporter of Services, as the policy agent does. */

import { nodeAliases, podEndpoint } from '../../../../agents/node/policy/endpoint.ts';
import { parsePolicy } from '../../../../agents/node/policy/policy.ts';
import { decideConnection } from '../../../../agents/node/policy/verdict.ts';
import { cidrAddress, familyOf, ofFamily } from '../../../lib/ip.ts';
import type { ServicePorts } from '../cluster/services/ports.ts';

type Options = { readonly nodeName: string; readonly networkPolicy: boolean };

/** Without `networkPolicy`, no policy denies anything. */
export function servicePorts({ nodeName, networkPolicy }: Options): ServicePorts {
  return {
    nodeName,
    *findDenyingPolicy({ node, pod, address, protocol, port }, policies) {
      if (!networkPolicy || pod.spec.hostNetwork) return undefined;
      const tunnelAddresses = node?.spec?.podCIDRs?.map(cidrAddress) ?? [];
      const from = { ip: ofFamily(tunnelAddresses, familyOf(address)) ?? '' };
      const connection = { from, to: { ip: address, endpoint: podEndpoint(pod) }, protocol, port };
      const aliases = node ? nodeAliases(node) : [];
      let denying: string | undefined;
      for (const stored of policies) {
        const policy = parsePolicy(stored);
        const { kind } = decideConnection(connection, 'ingress', { policies: [policy], aliases });
        if (kind === 'allowed') return undefined;
        if (kind === 'denied') denying ??= policy.key;
        yield;
      }
      return denying;
    },
  };
}

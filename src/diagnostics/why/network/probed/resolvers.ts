/** Checks the hop from pods to their node's DNS resolver. */

import { podsOn } from '../../../../../agents/cluster/common/pod-index.ts';
import { RESOLVER_PORT } from '../../../../../agents/node/common/resolver-address.ts';
import { type Finding, unknown } from '../../common/diagnosis.ts';
import type { World } from '../../common/explainer.ts';
import { countOf, refTo } from '../../common/refs.ts';
import {
  nameOf,
  nodeOf,
  notProbed,
  openFirewall,
  reached,
  settledNodesOf,
  silent,
} from './hops.ts';

/** The reason of kube-dns while no pod could ask it. */
export const NO_CLIENTS_REASON = 'NoClients';

const SAMPLE_MAX = 16;

/** Evaluates the firewalls of some of the nodes that run pods. */
export function tryResolvers(world: World): Finding[] {
  const hasPod = (node: string) =>
    podsOn(world.client.informer('Pod'), node).some(({ spec }) => !spec.hostNetwork);
  const findings: Finding[] = [];
  for (const node of settledNodesOf(world)) {
    const [podCidr] = nodeOf(world, node)?.spec?.podCIDRs ?? [];
    if (podCidr !== undefined && hasPod(node)) findings.push(tryResolver(node, podCidr, world));
    if (findings.length === SAMPLE_MAX) break;
  }
  if (findings.length === 0) {
    return [...world.client.informer('Node').keys()].some(({ name }) => hasPod(name))
      ? [
          notProbed(
            'no node with pods can probe the resolver: that needs a trusted node without a metered link, which has been Ready for some seconds',
          ),
        ]
      : [unknown(NO_CLIENTS_REASON, 'no pod runs in the pod network')];
  }
  return [
    ...findings,
    reached(`the firewall was checked on ${countOf(findings.length, 'node')} with pods`),
  ];
}

function tryResolver(node: string, podCidr: string, world: World): Finding {
  const hop = { from: node, to: node, address: podCidr, port: RESOLVER_PORT };
  const outcome = world.traffic.outcomeOf({ ...hop, kind: 'resolver' });
  const name = nameOf(world, node);
  if (outcome === undefined) return silent(world, node);
  if (outcome === 'open')
    return reached(`no firewall rule of ${name} keeps its pods from its resolver`);
  return {
    severity: 'error',
    reason: 'BlockedByFirewall',
    cause: `the firewall of ${name} admits no pod to its resolver on UDP port ${RESOLVER_PORT}`,
    remedies: [openFirewall(world, node)],
    culprit: refTo('Node', undefined, node),
  };
}

/** Reads the nodes' reports of their proxies. Pure. */

import { isIP } from 'node:net';
import { canonicalIp, cidrContains } from '../../../src/lib/ip.ts';
import { isHostUp } from '../../common/host-state.ts';
import type { Node } from '../../common/kinds.ts';
import { byName } from '../../common/owners.ts';
import {
  PROXY_FAILURES,
  type ProxyReport,
  parseReport,
} from '../../common/routing/ingress-services.ts';
import type { IngressService } from '../../common/routing/translation.ts';
import { matchesLabels } from './selector-index.ts';

/** A node that runs without `--ingress off`. */
export type ProxyNode = ProxyReport & {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly podCidrs: readonly string[];
  readonly isUp: boolean;
};

/**
 * Undefined for a node without a report. Addresses outside the node's podCIDRs are left out: a node
 * writes its own annotations, and must not direct traffic to other hosts.
 */
export function proxyNodeOf(node: Node): ProxyNode | undefined {
  const { name, labels = {} } = node.metadata;
  const report = parseReport(node);
  if (report === undefined) return undefined;
  const { podCIDR, podCIDRs: podCidrs = podCIDR ? [podCIDR] : [] } = node.spec ?? {};
  const addresses = itemsOf(report.addresses)
    .filter((ip): ip is string => typeof ip === 'string' && isIP(ip) !== 0 && !ip.includes('%'))
    .filter((ip) => podCidrs.some((cidr) => cidrContains(cidr, ip)))
    .map(canonicalIp);
  const ports = itemsOf(report.ports).filter((port) => typeof port === 'number');
  const failure = PROXY_FAILURES.find((known) => known === report.failure);
  const isUp = isHostUp(node);
  return { name, labels, podCidrs, isUp, addresses, ports, ...(failure && { failure }) };
}

/** The nodes with a report, by name. */
export function proxyNodesOf(nodes: readonly Node[]): ProxyNode[] {
  return nodes.toSorted(byName).flatMap((node) => proxyNodeOf(node) ?? []);
}

/** The nodes that may take an ingress Service's connections. */
export function selectNodes(
  nodes: readonly ProxyNode[],
  { nodeSelector = {} }: IngressService,
): ProxyNode[] {
  return nodes.filter(({ isUp, labels }) => isUp && matchesLabels(nodeSelector, labels));
}

const itemsOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

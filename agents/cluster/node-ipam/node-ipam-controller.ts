/**
 * Allocates a podCIDR to each node. The leader allocates one subnet at a time: its writes are
 * fenced by term and conditional on the node's resourceVersion, and its view of the nodes includes
 * all its own writes, so two nodes never get the same one.
 */

import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { invariant } from '../../../src/lib/invariant.ts';
import { formatIpv4, parseIpv4Range } from '../../../src/lib/ip.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import type { Node } from '../common/kinds.ts';

export type NodeIpamOptions = {
  /** The range of all pod IPs. Default 10.244.0.0/16. */
  readonly clusterCidr?: string;
  /** Prefix length of a node's subnet. Default 24. */
  readonly nodePrefix?: number;
};

const NAME = 'node-ipam';
/**
 * Maximum of remembered allocations that the cache may not reflect yet: it never lags by that many
 * nodes.
 */
const HANDED_OUT_MAX = 1000;

/** The range of pod IPs and the size of a node's subnet. */
type ClusterRange = {
  /** First address, as a number. */
  readonly base: number;
  readonly prefix: number;
  readonly nodePrefix: number;
};

type Allocation =
  | { readonly kind: 'kept' }
  | { readonly kind: 'allocated'; readonly cidr: string }
  | { readonly kind: 'exhausted'; readonly subnets: number };

/** Creates the podCIDR allocator. */
export function createNodeIpamController(deps: ControllerDeps, options: NodeIpamOptions = {}) {
  const range = clusterRange(options.clusterCidr ?? '10.244.0.0/16', options.nodePrefix ?? 24);
  return controller(
    deps,
    { name: NAME, component: 'cidr-allocator', account: 'node-controller' },
    (context) => {
      /** Allocations of this run by uid, in case the cache lags. */
      const handedOut = new Map<string, string>();
      return runReconciler({
        ...context,
        name: NAME,
        // One at a time: each decision must see the previous one.
        concurrency: 1,
        watches: [{ kind: 'Node', keys: OWN_KEY }],
        reconcile: (key) => reconcile(context, range, handedOut, key),
      }).stopped;
    },
  );
}

async function reconcile(
  { client, events }: ControllerContext,
  range: ClusterRange,
  handedOut: Map<string, string>,
  name: string,
): Promise<ReconcileResult> {
  const informer = client.informer('Node');
  const node = informer.get({ name });
  if (!node) return { kind: 'done' };
  const nodes = informer.list().map((other) => {
    const podCIDR = other.spec.podCIDR ?? handedOut.get(other.metadata.uid ?? '');
    return podCIDR === undefined ? other : { ...other, spec: { ...other.spec, podCIDR } };
  });
  const self = nodes.find((other) => other.metadata.name === name) ?? node;
  const allocation = decideSubnet(self, nodes, range);
  if (allocation.kind === 'kept') return { kind: 'done' };
  if (allocation.kind === 'exhausted') {
    const text = `Node ${name} status is now: CIDRNotAvailable`;
    const subject = { apiVersion: 'v1', kind: 'Node', metadata: node.metadata };
    events.event(subject, 'Normal', 'CIDRNotAvailable', text);
    return { kind: 'retry', reason: `all ${allocation.subnets} pod subnets are taken` };
  }
  const { cidr } = allocation;
  const { resourceVersion } = node.metadata;
  const body = { metadata: { resourceVersion }, spec: { podCIDR: cidr, podCIDRs: [cidr] } };
  await client.patch('Node', { name }, { type: 'merge', body });
  handedOut.set(node.metadata.uid ?? '', cidr);
  if (handedOut.size > HANDED_OUT_MAX) handedOut.delete([...handedOut.keys()][0] ?? '');
  return { kind: 'done' };
}

/**
 * Parses `10.244.0.0/16`; throws InvariantError if it is not an IPv4 range that can be split into
 * node subnets.
 */
export function clusterRange(cidr: string, nodePrefix: number): ClusterRange {
  const parsed = parseIpv4Range(cidr);
  invariant(parsed !== undefined, 'the cluster range is an IPv4 CIDR', { cidr });
  const { first: base, bits: prefix } = parsed;
  const fits = nodePrefix >= prefix && nodePrefix <= 30 && nodePrefix - prefix <= 16;
  invariant(fits, 'a node subnet is a part of the cluster range', { cidr, nodePrefix });
  return { base, prefix, nodePrefix };
}

/**
 * The subnet for `node`: its current one, or the first without overlap. Subnets of nodes that are
 * being deleted count, as do subnets set by hand.
 */
export function decideSubnet(node: Node, nodes: readonly Node[], range: ClusterRange): Allocation {
  if (node.spec.podCIDR) return { kind: 'kept' };
  const taken = nodes.flatMap((other) => subnetsOf(other));
  const count = 2 ** (range.nodePrefix - range.prefix);
  const size = 2 ** (32 - range.nodePrefix);
  for (let index = 0; index < count; index++) {
    const start = range.base + index * size;
    const end = start + size;
    if (taken.some((subnet) => start < subnet.end && subnet.start < end)) continue;
    return { kind: 'allocated', cidr: `${formatIpv4(start)}/${range.nodePrefix}` };
  }
  return { kind: 'exhausted', subnets: count };
}

function subnetsOf(node: Node): { start: number; end: number }[] {
  const listed = [...(node.spec.podCIDRs ?? []), node.spec.podCIDR ?? ''];
  return listed.flatMap((cidr) => {
    const parsed = parseIpv4Range(cidr);
    return parsed ? [{ start: parsed.first, end: parsed.first + parsed.size }] : [];
  });
}

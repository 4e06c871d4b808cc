/**
 * Allocates podCIDRs to each node. The leader serves one node at a time: its writes are
 * fenced by term and conditional on the node's resourceVersion, and its view of the nodes includes
 * all its own writes, so two nodes never get the same one.
 */

import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import type { ClusterAddresses } from '../../../src/contracts/cluster-addresses.ts';
import type { Node } from '../../common/kinds.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { decideSubnets, missingRanges } from './decide-node-ipam.ts';

export type NodeIpamOptions = {
  /** The ranges of all pod IPs, the primary family first. Default 10.244.0.0/16. */
  readonly clusterCidrs?: readonly string[];
  /** The site's networks and the nodes' addresses, which subnets avoid. Default none. */
  readonly clusterAddresses?: () => ClusterAddresses;
};

const NAME = 'node-ipam';
/**
 * Maximum of remembered allocations that the cache may not reflect yet: it never lags by that many
 * nodes.
 */
const HANDED_OUT_MAX = 1000;

/** Creates the podCIDR allocator. */
export function createNodeIpamController(deps: ControllerDeps, options: NodeIpamOptions = {}) {
  return controller(
    deps,
    { name: NAME, component: 'cidr-allocator', account: 'node-controller' },
    (context) => {
      /** Allocations of this run by uid, in case the cache lags. */
      const handedOut = new Map<string, readonly string[]>();
      return runReconciler({
        ...context,
        name: NAME,
        // One at a time: each decision must see the previous one.
        concurrency: 1,
        watches: [{ kind: 'Node', keys: OWN_KEY }],
        reconcile: (key) => reconcile(context, options, handedOut, key),
      }).stopped;
    },
  );
}

async function reconcile(
  { client, events }: ControllerContext,
  { clusterCidrs = ['10.244.0.0/16'], clusterAddresses }: NodeIpamOptions,
  handedOut: Map<string, readonly string[]>,
  name: string,
): Promise<ReconcileResult> {
  const informer = client.informer('Node');
  const node = informer.get({ name });
  if (!node) return { kind: 'done' };
  const subnetsOf = ({ metadata, spec }: Node): readonly string[] => {
    const stored = spec.podCIDRs ?? (spec.podCIDR ? [spec.podCIDR] : []);
    return [...new Set([...stored, ...(handedOut.get(metadata.uid ?? '') ?? [])])];
  };
  const own = subnetsOf(node);
  if (missingRanges(own, clusterCidrs).length === 0) return { kind: 'done' };
  // Subnets of nodes that are being deleted count, as do subnets set by hand.
  const taken = informer.list().flatMap(subnetsOf);
  const { podCidrs, exhausted } = decideSubnets(own, taken, clusterCidrs, clusterAddresses?.());
  if (podCidrs.length > own.length) {
    const { resourceVersion, uid = '' } = node.metadata;
    const spec = { podCIDR: podCidrs[0], podCIDRs: podCidrs };
    const body = { metadata: { resourceVersion }, spec };
    await client.patch('Node', { name }, { type: 'merge', body });
    handedOut.set(uid, podCidrs);
    if (handedOut.size > HANDED_OUT_MAX) handedOut.delete([...handedOut.keys()][0] ?? '');
  }
  if (exhausted === undefined) return { kind: 'done' };
  const reason = `all pod subnets of ${exhausted} are taken`;
  const text = `Node ${name} status is now: CIDRNotAvailable: ${reason}; free one with "skein remove", or create the cluster with a larger --cluster-cidr`;
  const subject = { apiVersion: 'v1', kind: 'Node', metadata: node.metadata };
  events.event(subject, 'Normal', 'CIDRNotAvailable', text);
  return { kind: 'retry', reason };
}

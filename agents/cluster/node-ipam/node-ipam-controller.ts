/**
 * Allocates podCIDRs to each node, and releases deleted PodRanges. The leader does one thing at a
 * time: its writes are fenced by term and conditional on the resourceVersion, and its view of the
 * nodes includes all its own writes. So two nodes never get the same subnet, and none gets one of a
 * released range.
 */

import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import type { ClusterAddresses } from '../../../src/contracts/cluster-addresses.ts';
import { type IpRange, parseRange } from '../../../src/lib/ip.ts';
import {
  nodesIn,
  POD_RANGE_FINALIZER,
  type PodRange,
  podCidrsOf,
  subnetsOf,
} from '../../../src/resources/networking/pod-range.ts';
import type { Node } from '../../common/kinds.ts';
import { listPodRanges, POD_RANGE_KIND } from '../../common/pod-ranges.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { decideSubnets, missingFamilies } from './decide-node-ipam.ts';

export type NodeIpamOptions = {
  /** The ranges of `--cluster-cidr`, the primary family first. Default 10.244.0.0/16. */
  readonly clusterCidrs?: readonly string[];
  /** The site's networks and the nodes' addresses, which subnets avoid. Default none. */
  readonly clusterAddresses?: () => ClusterAddresses;
};

const NAME = 'node-ipam';
/** The key of all PodRanges; no node has such a name. */
const RANGES_KEY = '/ranges';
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
      const allocator = new Allocator(context, options);
      return runReconciler({
        ...context,
        name: NAME,
        // One at a time: each decision must see the previous one.
        concurrency: 1,
        watches: [
          { kind: 'Node', keys: OWN_KEY },
          { kind: 'Node', keys: () => [RANGES_KEY], filter: ({ type }) => type === 'deleted' },
          { kind: POD_RANGE_KIND, keys: () => [RANGES_KEY, ...allocator.waiting] },
        ],
        reconcile: (key) => (key === RANGES_KEY ? allocator.release() : allocator.allocate(key)),
      }).stopped;
    },
  );
}

class Allocator {
  /** The nodes for which no range had room. */
  readonly waiting = new Set<string>();
  readonly #context: ControllerContext;
  readonly #options: NodeIpamOptions;
  /** Allocations of this run by uid, in case the cache lags. */
  readonly #handedOut = new Map<string, readonly string[]>();
  /** Caches the parsed subnets of each Node object, because every allocation reads all Nodes. */
  readonly #taken = new WeakMap<Node, readonly IpRange[]>();

  constructor(context: ControllerContext, options: NodeIpamOptions) {
    this.#context = context;
    this.#options = options;
  }

  async allocate(name: string): Promise<ReconcileResult> {
    const { client, events } = this.#context;
    const { clusterCidrs = ['10.244.0.0/16'], clusterAddresses } = this.#options;
    const informer = client.informer('Node');
    const node = informer.get({ name });
    this.waiting.delete(name);
    if (!node) return { kind: 'done' };
    const own = this.#subnetsOf(node);
    if (missingFamilies(own, clusterCidrs).length === 0) return { kind: 'done' };
    const added = listPodRanges(client).filter((range) => !isDeleted(range));
    const ranges = podCidrsOf(clusterCidrs, added);
    // Subnets of nodes that are being deleted count, as do subnets set by hand.
    const taken = informer.list().flatMap((one) => this.#takenBy(one));
    const { podCidrs, exhausted } = decideSubnets(own, taken, ranges, clusterAddresses?.());
    if (exhausted !== undefined) this.waiting.add(name);
    if (podCidrs.length > own.length) await this.#assign(node, podCidrs);
    if (exhausted === undefined) return { kind: 'done' };
    const reason = `all pod subnets of ${exhausted.join(', ')} are taken`;
    const text = `Node ${name} status is now: CIDRNotAvailable: ${reason}; add a range with "skein network add-range <range>"`;
    const subject = { apiVersion: 'v1', kind: 'Node', metadata: node.metadata };
    events.event(subject, 'Normal', 'CIDRNotAvailable', text);
    return { kind: 'retry', reason };
  }

  /** Removes the finalizer of each deleted range of which no node has a subnet. */
  async release(): Promise<ReconcileResult> {
    const { client } = this.#context;
    for (const { metadata, spec } of listPodRanges(client).filter(isDeleted)) {
      const { name, resourceVersion, finalizers: all = [] } = metadata;
      const finalizers = all.filter((one) => one !== POD_RANGE_FINALIZER);
      if (finalizers.length === all.length) continue;
      if (nodesIn(String(spec?.cidr), client.informer('Node').list()).length > 0) continue;
      const body = { metadata: { resourceVersion, finalizers } };
      await client.patch(POD_RANGE_KIND, { name }, { type: 'merge', body });
    }
    return { kind: 'done' };
  }

  async #assign(node: Node, podCidrs: readonly string[]): Promise<void> {
    const { name, resourceVersion, uid = '' } = node.metadata;
    const spec = { podCIDR: podCidrs[0], podCIDRs: podCidrs };
    const body = { metadata: { resourceVersion }, spec };
    await this.#context.client.patch('Node', { name }, { type: 'merge', body });
    this.#taken.delete(node);
    const handedOut = this.#handedOut.set(uid, podCidrs);
    if (handedOut.size > HANDED_OUT_MAX) handedOut.delete(handedOut.keys().next().value ?? '');
  }

  #takenBy(node: Node): readonly IpRange[] {
    const taken =
      this.#taken.get(node) ?? this.#subnetsOf(node).flatMap((one) => parseRange(one) ?? []);
    this.#taken.set(node, taken);
    return taken;
  }

  #subnetsOf(node: Node): readonly string[] {
    const handedOut = this.#handedOut.get(node.metadata.uid ?? '') ?? [];
    return [...new Set([...subnetsOf(node), ...handedOut])];
  }
}

const isDeleted = ({ metadata }: PodRange): boolean => metadata.deletionTimestamp !== undefined;

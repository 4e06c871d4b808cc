/** The node's service proxy, which follows the members' addresses and the mesh's links. */

import { kernelConntrack } from '../../../agents/node/common/conntrack.ts';
import { openNftables } from '../../../agents/node/common/nftables/libnftables.ts';
import { kernelHasSctp, routeLocalhost } from '../../../agents/node/proxy/kernel.ts';
import { legacyFirewall } from '../../../agents/node/proxy/legacy-firewall.ts';
import {
  createProxy,
  type ProxyDeps,
  type ServiceProxy,
} from '../../../agents/node/proxy/proxy.ts';
import { createEventRecorder } from '../../client/events.ts';
import type { ClusterSettings } from '../../data-directory/data-dir.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import { clusterAddressesOf } from '../../membership/cluster-addresses.ts';
import { followMembers } from '../../membership/members.ts';
import { followOutOfReach } from '../../membership/out-of-reach.ts';
import type { SiteOverlaps } from '../../membership/site-overlaps.ts';
import type { Mesh } from '../../mesh/types.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { StoreReader } from '../../store/types.ts';

export type NodeProxyComponents = Pick<
  Required<ProxyDeps>,
  'client' | 'ruleHealth' | 'clock' | 'log' | 'findPod'
> & {
  readonly store: StoreReader;
  readonly mesh: Pick<Mesh, 'peers' | 'onPeer'>;
  /** At most one of each family, the cluster's primary family first. */
  readonly nodeAddresses: readonly string[];
  readonly site: SiteOverlaps;
};

export type NodeProxy = Pick<ServiceProxy, 'setHostPorts' | 'stop'> & {
  /** Returns at once: the first ruleset needs the cluster, which may be unreachable. */
  start(): void;
  /** Records a Warning event of this Node. */
  readonly warn: (reason: string, message: string) => void;
};

/** Creates the proxy of this node. */
export function createNodeProxy(
  components: NodeProxyComponents,
  config: NodeConfig,
  cluster: ClusterSettings,
): NodeProxy {
  const { client, store, clock, findPod, nodeAddresses, site } = components;
  const { nodeName } = config;
  const log = components.log.child({ agent: 'proxy' });
  const source = { component: 'skein-proxy', host: nodeName };
  const events = createEventRecorder({ client, clock, logger: log, ...source });
  const warn = (reason: string, message: string): void => {
    const node = client.informer('Node').get({ name: nodeName });
    if (node) events.event({ ...node, apiVersion: 'v1', kind: 'Node' }, 'Warning', reason, message);
  };
  const clusterAddresses = clusterAddressesOf(store, { ...config, nodeAddresses, site }, cluster);
  let outOfReach: ReadonlySet<string> = new Set();
  const proxy = createProxy(
    {
      client,
      nftables: openNftables(),
      ruleHealth: components.ruleHealth,
      legacy: legacyFirewall,
      hasSctp: kernelHasSctp,
      routeLocalhost: () => routeLocalhost(true),
      flows: kernelConntrack(log, clock),
      clock,
      log,
      report: (message) => warn('ForeignFirewall', message),
      findPod,
      cluster: clusterAddresses,
      outOfReach: () => outOfReach,
      recordEvent: (kind, object, { reason, text }) =>
        events.event({ ...object, apiVersion: 'v1', kind }, 'Warning', reason, text),
    },
    { nodeName, ...cidrsOf(cluster) },
  );
  const onReachChanged = (places: ReadonlySet<string>): void => {
    outOfReach = places;
    log.info({ nodes: [...outOfReach] }, 'other nodes are out of reach, or back');
    proxy.nodesChanged();
  };
  let warned: readonly string[] = [];
  const warnOfOverlaps = (): void => {
    if (client.informer('Node').get({ name: nodeName }) === undefined) return;
    for (const text of site.problems) if (!warned.includes(text)) warn('NetworkOverlap', text);
    warned = site.problems;
  };
  const ends = [() => proxy.stop(), () => events.stop()];
  return {
    warn,
    setHostPorts: (owner, podIps, ports) => proxy.setHostPorts(owner, podIps, ports),
    start() {
      proxy.start().catch((error: unknown) => {
        if (hasCode(error, 'aborted')) return; // Stopped before the first ruleset.
        log.error({ error: messageOf(error) }, 'the service proxy could not start');
      });
      ends.push(followMembers(store, () => proxy.nodesChanged()));
      ends.push(
        site.follow(() => {
          proxy.nodesChanged();
          warnOfOverlaps();
        }),
        // A node that has just joined has no Node yet.
        client.informer('Node').subscribe(({ type, key }) => {
          if (type === 'added' && key.name === nodeName) warnOfOverlaps();
        }),
      );
      ends.push(followOutOfReach({ ...components, clusterAddresses }, nodeName, onReachChanged));
    },
    stop() {
      for (const end of ends) end();
    },
  };
}

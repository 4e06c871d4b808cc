/**
 * Runs inside a test host's network namespace, as the node's process does: reads one JSON action a line, does
 * it with the real agents, answers with one JSON line.
 */

import { createInterface } from 'node:readline';
import { nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { startAttachmentRepair } from '../../../../agents/node/network/attachment-repair.ts';
import { defaultConfig } from '../../../../agents/node/network/cni.ts';
import { createCniRunner } from '../../../../agents/node/network/cni-runner.ts';
import { monitorLinks } from '../../../../agents/node/network/link-monitor.ts';
import { applyNetwork, hostLinks, readInterfaces } from '../../../../agents/node/network/links.ts';
import type { NodeNetwork, PodNetworkMode } from '../../../../agents/node/network/plan.ts';
import { planNetwork } from '../../../../agents/node/network/plan.ts';
import { createPodNetwork } from '../../../../agents/node/network/pod-network.ts';
import { builtInReservations } from '../../../../agents/node/network/reservations.ts';
import { NodeRoutes } from '../../../../agents/node/network/routes.ts';
import {
  applyServiceRoutes,
  removeServiceRoutes,
} from '../../../../agents/node/network/service-routes.ts';
import { overlapping, readSiteNetworks } from '../../../../agents/node/network/site-networks.ts';
import { enableForwarding } from '../../../../agents/node/network/sysctls.ts';
import type { HostPortRule } from '../../../../agents/node/proxy/host-ports.ts';
import { openProxyKernel } from '../../../../agents/node/proxy/kernel.ts';
import {
  type ClusterAddresses,
  serviceRangesOf,
} from '../../../../src/contracts/cluster-addresses.ts';
import { systemClock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { familyOf } from '../../../../src/lib/ip.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { rangesOfNewCluster } from '../../../../src/membership/site-overlaps.ts';
import type { EndpointSlice, Node, Service } from '../../../../src/resources/generated/kinds.ts';
import { completeCidrs } from '../../../../src/settings/cluster-cidrs.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { processAgentDeps } from '../common/agent-deps.ts';
import { type TestProxy, testProxy } from '../proxy/test-proxy.ts';

export type HostAction =
  | {
      readonly do: 'network';
      readonly self: NodeNetwork;
      readonly others: readonly NodeNetwork[];
      readonly mode: PodNetworkMode;
      readonly linkCidrs: readonly string[];
      readonly keepUnknown?: boolean;
    }
  | {
      readonly do: 'attach' | 'detach';
      readonly containerId: string;
      /** Default: one that follows from the container's. */
      readonly podUid?: string;
      readonly netnsPath: string;
      readonly hostPorts: readonly HostPortRule[];
      readonly bandwidth?: { readonly ingressBits?: number; readonly egressBits?: number };
    }
  /** Has the proxy read the host's networks again. */
  | { readonly do: 'site' }
  /** Answers with the ranges of a cluster made here. */
  | { readonly do: 'new ranges' }
  | { readonly do: 'remove service routes' }
  /** Routes the blocks of further ServiceCIDRs, in place of the earlier ones. */
  | { readonly do: 'service ranges'; readonly cidrs: readonly string[] }
  /** Looks after what is attached, from now on. */
  | { readonly do: 'upkeep' }
  | { readonly do: 'collect'; readonly alive: readonly string[] }
  | {
      readonly do: 'proxy';
      readonly nodeName: string;
      readonly verifyMs?: number;
      /** The hosts' own listeners. Default: none. */
      readonly nodes?: ClusterAddresses['nodes'];
    }
  | {
      readonly do: 'cluster';
      readonly services?: readonly Service[];
      readonly slices?: readonly EndpointSlice[];
      readonly nodes?: readonly Node[];
      readonly removed?: readonly (Service | EndpointSlice)[];
      /** Hosts that this one cannot reach, from now on. */
      readonly outOfReach?: readonly string[];
      /** Whether the host's own API is fit for clients, from now on. At first it is not. */
      readonly isApiFit?: boolean;
    };

const [cidrs = '', stateDir = ''] = process.argv.slice(2);
const podCidrs = cidrs.split(',');
const isOfHost = (cidr: string) => podCidrs.map(familyOf).includes(familyOf(cidr));
const serviceCidrs = ['10.96.0.0/16', 'fd00:10:96::/112'].filter(isOfHost);
const informers = new FakeInformers();
let outOfReach: ReadonlySet<string> = new Set();
let cluster: ClusterAddresses = { nodes: [], ranges: [] };
let isApiFit = false;
let proxy: TestProxy | undefined;
const depsOf = (nodeName: string) =>
  processAgentDeps({ client: informers.client, clock: systemClock }, nodeName);
const pods = createPodNetwork({
  cni: createCniRunner(['/opt/cni/bin', '/usr/lib/cni']),
  config: async () => defaultConfig(podCidrs, 1430, stateDir),
  publish: async (owner, ips, ports) => proxy?.setHostPorts(owner, ips, ports),
  stateDir,
  log: silentLogger,
});

/** The repairs of the network agent, for the pods and podCIDRs of this file. */
function startUpkeep(): Promise<void> {
  const upkeep = nodeAgent(depsOf('a'), { name: 'network' }, async (agent) => {
    const config = async () => defaultConfig(podCidrs, 1430, stateDir);
    const repairLinks = await startAttachmentRepair(
      { ...agent, attached: () => pods.attached(), config, links: hostLinks },
      builtInReservations(stateDir),
    );
    await enableForwarding(podCidrs.map(familyOf));
    const ranges = { clusterCidrs: podCidrs, serviceCidrs };
    const addresses = () => ({ nodes: [], ranges: [] });
    const members = { addresses, links: () => [], followLinks: () => () => {} };
    const loadEncryption = () => Promise.reject(new Error('no node is behind NAT'));
    const deps = { ...agent, members, encryption: undefined, loadEncryption, warn() {} };
    const routes = new NodeRoutes(deps, {
      ...ranges,
      nodeAddresses: [],
      mode: 'vxlan',
      encryption: 'off',
      confDir: `${stateDir}/net.d`,
      stateDir,
    });
    monitorLinks(agent, {
      lost(line) {
        routes.linkLost(line);
        repairLinks();
      },
    });
  });
  return upkeep.start();
}

async function perform(action: HostAction): Promise<unknown> {
  const { signal } = new AbortController();
  switch (action.do) {
    case 'network':
      await enableForwarding(podCidrs.map(familyOf));
      await applyNetwork(
        planNetwork(action.self, action.others, { ...action, uplinkMtu: 1500 }),
        await readInterfaces(),
        {
          keepUnknown: action.keepUnknown ?? false,
        },
      );
      return applyServiceRoutes(serviceCidrs);
    case 'attach':
    case 'detach': {
      const { containerId, netnsPath } = action;
      const hostPorts = action.hostPorts.map(({ hostIP, ...port }) => ({
        ...port,
        ...(hostIP === undefined ? {} : { hostIP }),
      }));
      const target = {
        podUid: action.podUid ?? `uid of ${containerId}`,
        namespace: 'default',
        name: 'p',
        containerId,
        netnsPath,
        hostPorts,
        ...(action.bandwidth ? { bandwidth: action.bandwidth } : {}),
      };
      return action.do === 'attach' ? pods.attach(target, signal) : pods.detach(target, signal);
    }
    case 'upkeep':
      return startUpkeep();
    case 'collect':
      return pods.collect(new Set(action.alive), signal);
    case 'proxy': {
      cluster = { nodes: action.nodes ?? [], ranges: [] };
      const deps = depsOf(action.nodeName);
      const { legacy: _, firewalls: __, hasSctp: ___, ...kernel } = openProxyKernel(deps);
      proxy = testProxy(
        deps,
        {
          kernel,
          cluster: () => cluster,
          outOfReach: () => outOfReach,
          isApiFit: () => isApiFit,
        },
        {
          clusterCidrs: ['10.244.0.0/16', 'fd00:10:244::/56'].filter(isOfHost),
          serviceCidrs,
          verifyMs: action.verifyMs ?? 30_000,
        },
      );
      await proxy.start();
      return;
    }
    case 'new ranges': {
      const defaults = completeCidrs({}, 'IPv4');
      return rangesOfNewCluster(
        { ...defaults, advertiseAddress: ['10.78.0.1'], cniConfDir: '' },
        new Set(),
      );
    }
    case 'remove service routes':
      return removeServiceRoutes();
    case 'service ranges': {
      await applyServiceRoutes([...serviceCidrs, ...action.cidrs], serviceRangesOf(cluster));
      cluster = { ...cluster, ranges: action.cidrs.map((cidr) => ({ cidr, of: 'Services' })) };
      return perform({ do: 'cluster' });
    }
    case 'site': {
      const networks = await readSiteNetworks();
      const found = [...podCidrs, ...serviceCidrs].flatMap((range) => overlapping(networks, range));
      cluster = { ...cluster, site: found.map(({ cidr }) => cidr) };
      await perform({ do: 'cluster' });
      return cluster.site;
    }
    case 'cluster':
      for (const service of action.services ?? []) informers.put('Service', service);
      for (const slice of action.slices ?? []) informers.put('EndpointSlice', slice);
      for (const node of action.nodes ?? []) informers.put('Node', node);
      for (const object of action.removed ?? []) informers.remove(object);
      if (action.outOfReach) outOfReach = new Set(action.outOfReach);
      isApiFit = action.isApiFit ?? isApiFit;
      proxy?.nodesChanged();
      // The proxy gathers changes; a call that queues behind them returns when they are in place.
      await new Promise((resolve) => setTimeout(resolve, 10));
      return proxy?.setHostPorts({ containerId: 'barrier', namespace: '', name: '' }, [], []);
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const answer = await perform(JSON.parse(line) as HostAction).then(
    (value) => ({ value: value ?? null }),
    (error: unknown) => ({ error: messageOf(error) }),
  );
  process.stdout.write(`${JSON.stringify(answer)}\n`);
}
process.exit(0);

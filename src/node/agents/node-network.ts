/** The node's network: routes and tunnel to other nodes, CNI for pods, the service proxy. */

import { startRulesCondition } from '../../../agents/node/common/rules-condition.ts';
import { startAttachmentRepair } from '../../../agents/node/network/attachment-repair.ts';
import { createCniRunner } from '../../../agents/node/network/cni-runner.ts';
import { monitorLinks } from '../../../agents/node/network/link-monitor.ts';
import { hostLinks } from '../../../agents/node/network/links.ts';
import { createNetworkAgent, type NetworkAgent } from '../../../agents/node/network/network.ts';
import {
  createPodNetwork,
  type PodNetworkAgent,
} from '../../../agents/node/network/pod-network.ts';
import { builtInReservations } from '../../../agents/node/network/reservations.ts';
import { createEventRecorder } from '../../client/events.ts';
import type { ObjectKey } from '../../client/types.ts';
import type { ClusterSettings } from '../../data-directory/data-dir.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { followMembers } from '../../membership/members.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import { openNodeEncryption } from './node-encryption.ts';
import { createNodePolicy } from './node-policy.ts';
import { type NodeProbes, type NodeProbesComponents, startNodeProbes } from './node-probes.ts';
import { createNodeProxy, type NodeProxyComponents } from './node-proxy.ts';

export type NodeNetworkComponents = Omit<NodeProxyComponents, 'findPod'> & {
  readonly mesh: NodeProbesComponents['mesh'];
  /** Directory for CNI results and allocated addresses. */
  readonly stateDir: string;
};

export type NodeNetwork = {
  readonly pods: PodNetworkAgent;
  start(): Promise<void>;
  /** Why pods of this node do not reach those of others, with the remedy. */
  problem(): string | undefined;
  /**
   * Stops following the cluster. Routes, addresses and rules stay, so that pods keep their network.
   */
  stop(): void;
};

/** Creates the network of this node. */
export function createNodeNetwork(
  components: NodeNetworkComponents,
  config: NodeConfig,
  cluster: ClusterSettings,
): NodeNetwork {
  const { store, mesh, ruleHealth, clock, log, stateDir, nodeAddresses, site } = components;
  const client = components.client
    .as('system:kube-proxy', ['system:authenticated'])
    .named('skein-network');
  const { nodeName } = config;
  const asNode = components.client.as(`system:node:${nodeName}`, [
    'system:nodes',
    'system:authenticated',
  ]);
  const networkLog = log.child({ agent: 'network' });
  const findPod = (key: ObjectKey) => asNode.informer('Pod').get(key);
  const proxy = createNodeProxy({ ...components, client, findPod }, config, cluster);
  const { warn } = proxy;
  const openEncryption = () =>
    openNodeEncryption(
      { client: asNode, store, ruleHealth, clock, log: networkLog, warn },
      config,
      cluster,
    );
  const network: NetworkAgent = createNetworkAgent(
    { client, clock, log: networkLog, openEncryption },
    {
      nodeName,
      nodeAddresses,
      ...cidrsOf(cluster),
      mode: config.podNetwork,
      confDir: config.cniConfDir,
      stateDir,
    },
  );
  const pods = createPodNetwork({
    cni: createCniRunner(config.cniBinDirs),
    config: () => network.cniConfig(),
    publish: proxy.setHostPorts,
    stateDir,
    log: log.child({ agent: 'pod-network' }),
  });
  const policy = createNodePolicy(
    { client: asNode, pods, ruleHealth, clock, log },
    { ...config, ...cidrsOf(cluster) },
  );
  const ends: (() => void)[] = [];
  let probes: NodeProbes | undefined;
  return {
    pods: policy.pods,
    problem: () => probes?.problem(),
    async start() {
      await network.start();
      await pods.restore();
      policy.agent.start();
      proxy.start();
      ends.push(startRepairs({ network, pods, site, clock, log: networkLog }, stateDir));
      const source = { component: 'skein-network', host: nodeName };
      const events = createEventRecorder({ client: asNode, clock, logger: networkLog, ...source });
      const reporting = { client: asNode, events, ruleHealth, clock, log: networkLog };
      ends.push(startRulesCondition(reporting, nodeName), () => events.stop());
      probes = startNodeProbes({ ...reporting, store, mesh }, config, cluster);
      ends.push(probes.stop);
      ends.push(followMembers(store, () => network.requeue()));
    },
    stop() {
      for (const end of ends) end();
      network.stop();
      proxy.stop();
      policy.agent.stop();
    },
  };
}

type RepairComponents = {
  readonly network: NetworkAgent;
  readonly pods: PodNetworkAgent;
  readonly site: NodeNetworkComponents['site'];
  readonly clock: Clock;
  readonly log: Logger;
};

/** Restores links, routes and reservations that others remove, until the result is called. */
function startRepairs(
  { network, pods, site, clock, log }: RepairComponents,
  stateDir: string,
): () => void {
  const config = () => network.cniConfig();
  const repair = startAttachmentRepair(
    { attached: () => pods.attached(), config, links: hostLinks, clock, log },
    builtInReservations(stateDir),
  );
  const lost = (lines: readonly string[]): void => {
    network.linksLost(lines);
    repair.repairLinks();
  };
  const stopMonitor = monitorLinks({ clock, log }, lost, { seen: (line) => site.see(line) });
  return () => {
    repair.stop();
    stopMonitor();
  };
}

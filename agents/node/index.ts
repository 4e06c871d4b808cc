/** The registry of node agents. Each runs on every replica, most on workers too. Only this file connects them. */

import type { Evidence } from '../../src/contracts/node-health.ts';
import type { Registry } from '../../src/lib/metrics.ts';
import type { ObjectApi } from '../common/manifests/object-api.ts';
import type { ProxyReport } from '../common/routing/ingress-services.ts';
import {
  type AnnouncedAddresses,
  type AnnouncerOptions,
  createAnnouncerAgent,
} from './announcer/announcer-agent.ts';
import { kernelConntrack } from './common/conntrack.ts';
import {
  NO_DRIVER,
  NO_MOUNTS,
  type VolumeDriver,
  type VolumeDriverDeps,
} from './common/managed-volumes.ts';
import type { Members } from './common/members.ts';
import { openNftables } from './common/nftables/libnftables.ts';
import type { RuleHealth } from './common/nftables/rule-health.ts';
import type { NodeAgent, NodeAgentDeps } from './common/node-agent.ts';
import { missingPrerequisites } from './common/replicated-prerequisites.ts';
import type { WatchRunningPods } from './common/running-pods.ts';
import { clusterDnsOf, createDnsAgent, type DnsOptions } from './dns/dns-agent.ts';
import { createImageFolderAgent } from './image-folder/image-folder-agent.ts';
import type { ImageFolderOptions, LoadedImages } from './image-folder/ports.ts';
import { createIngressAgent, type IngressOptions } from './ingress/ingress-agent.ts';
import { createManifestsAgent } from './manifests/manifests-agent.ts';
import { sandboxOf } from './network/attachments.ts';
import { hasOtherPlugins, hasOwnCni } from './network/cni-directory.ts';
import { VXLAN_PORT } from './network/links.ts';
import { createNetworkAgent, type NetworkAgent, type NetworkOptions } from './network/network.ts';
import type { PodNetworkAgent } from './network/pod-network.ts';
import type { Site } from './network/site.ts';
import { freeVolumeBytes, VolumeSpaceReporter } from './pods/node-object/volume-space.ts';
import type { PodsAgentDeps, PodsAgentOptions } from './pods/options.ts';
import { createPodsAgent, type PodsAgent } from './pods/pods-agent.ts';
import { createPolicyAgent, type PolicyAgentOptions } from './policy/agent.ts';
import { openProxyKernel } from './proxy/kernel.ts';
import { createProxyAgent, type ProxyOptions } from './proxy/proxy.ts';
import { DeletedSpace } from './volumes/deleted-space.ts';
import { createDeletedSpaceAgent } from './volumes/deleted-space-agent.ts';
import { createVolumesAgent } from './volumes/local/local-provisioner.ts';

/** What this node serves now, whatever the API says of it. */
export type OwnServing = {
  readonly pods: PodsAgent['observe'];
  readonly proxy: () => ProxyReport | undefined;
  /** The pool addresses for which this node is a candidate. */
  readonly announced: () => Promise<readonly string[]>;
};

/** The view of the cluster that the traffic-routing agents use; see src/node/autonomy. */
export interface RoutingSource
  extends Pick<NodeAgentDeps, 'client'>,
    Pick<Members, 'followOutOfReach'> {
  /** Creates the agent that keeps this view up to date while there is no leader. */
  createAgent(own: OwnServing): NodeAgent;
  /** Describes what is not served for lack of a leader; undefined while there is a leader. */
  problem(): string | undefined;
}

export type NodeAgentsDeps = NodeAgentDeps & {
  readonly members: Members;
  readonly routing: RoutingSource;
  readonly ruleHealth: RuleHealth;
  readonly evidence: Evidence;
  readonly metrics: Pick<Registry, 'include'>;
  /** Undefined on a worker, which reads no manifests. */
  readonly objectApi: ObjectApi | undefined;
  /** Resolves when this node may serve; rejects with aborted. Default: at once. */
  readonly untilMayServe?: (signal: AbortSignal) => Promise<void>;
  readonly site: Site;
  readonly images: LoadedImages;
  readonly linkLost: () => void;
  readonly pods: Omit<PodsAgentDeps, keyof NodeAgentDeps | 'network'>;
  /** Absent: a pod with a replicated volume waits. */
  readonly volumeDriver?: ((deps: VolumeDriverDeps) => VolumeDriver) | undefined;
};

export type NodeAgentsOptions = {
  readonly network: NetworkOptions;
  readonly proxy: ProxyOptions;
  readonly policy: Omit<PolicyAgentOptions, 'tunnelPort'>;
  readonly announcer: AnnouncerOptions;
  readonly dns: DnsOptions;
  readonly ingress: IngressOptions;
  readonly pods: Omit<PodsAgentOptions, 'clusterDns'>;
  readonly dataDir: string;
  readonly imageFolder: ImageFolderOptions;
  readonly manifestsDir: string;
  /** The parent directory of local volumes. */
  readonly volumesDir: string;
  /** The free space that the Raft log needs in `dataDir`. */
  readonly logReserveBytes: number;
};

export type NodeAgents = {
  /** In the order in which they start. They stop in reverse. */
  readonly agents: readonly NodeAgent[];
  /** By the name of a health check: why an agent's work is missing or outdated. */
  readonly problems: Readonly<Record<string, () => string | undefined>>;
  readonly pods: PodsAgent;
  readonly addresses: AnnouncedAddresses;
  readonly podPaths: NetworkAgent['podPaths'];
  /** Loads the code that finds the processes and network namespaces of pods. */
  runningPods(): Promise<WatchRunningPods>;
  /** The bytes that can be written to the volumes' disk without purging a deleted volume's data. */
  spareBytes(): Promise<number>;
};

/** Creates all node agents, and starts none. */
export function createNodeAgents(deps: NodeAgentsDeps, options: NodeAgentsOptions): NodeAgents {
  const { client, followOutOfReach } = deps.routing;
  const routed = { ...deps, client, members: { ...deps.members, followOutOfReach } };
  const proxy = createProxyAgent(
    {
      ...routed,
      kernel: openProxyKernel(deps),
      hasOwnCni: () => hasOwnCni(options.network.confDir),
    },
    options.proxy,
  );
  const network = createNetworkAgent(
    {
      ...deps,
      publish: proxy.setHostPorts,
      siteChanged: proxy.addressesChanged,
      warn: proxy.warn,
      forwardingRefusal: proxy.forwardingRefusal,
    },
    options.network,
  );
  const { policy, podNetwork } = policyAround(network.pods, deps, options.policy);
  const {
    agent: announcer,
    addresses,
    announced,
  } = createAnnouncerAgent({ ...routed, verdicts: deps }, options.announcer);
  const dns = createDnsAgent(routed, { ...options.dns, isWorker: deps.objectApi === undefined });
  const ingress = createIngressAgent(routed, options.ingress);
  const { agents: volumes, ...ofVolumes } = volumesOnDisk(deps, options);
  // Another CNI plugin may look its pod up in the API, and would then refuse every test sandbox.
  const probeNetwork = async () =>
    (await hasOtherPlugins(options.network.confDir)) ? undefined : network.pods;
  const pods = createPodsAgent(
    { ...deps, ...deps.pods, network: podNetwork, probeNetwork, ...ofVolumes },
    { ...options.pods, clusterDns: clusterDnsOf(dns, options.dns) },
  );
  const runningPods = async () =>
    (await import('./pods/running-pods.ts')).runningPodsOf({
      ...deps,
      root: options.pods.root,
      runtime: deps.pods.runtime,
      networks: () => sandboxesOf(podNetwork),
    });
  const housekeeping = [createImageFolderAgent(deps, options.imageFolder)];
  const autonomy = deps.routing.createAgent({
    pods: pods.observe,
    proxy: () => ingress.current?.report(),
    announced,
  });
  const problems = {
    serving: () => deps.routing.problem(),
    'pod-network': network.problem,
    ranges: () => deps.site.problems[0],
    dns: () => dns.failure ?? dns.current?.problem(),
    ingress: () => ingress.failure ?? ingress.current?.problem(),
  };
  // The network comes before the proxy, whose first ruleset must have the host ports of all pods.
  const first = [autonomy, network, policy, proxy];
  const { objectApi } = deps;
  const spareBytes = () => ofVolumes.volumeSpace.freeBytes('spare');
  const common = { problems, pods, runningPods, spareBytes, podPaths: network.podPaths };
  const manifests = objectApi
    ? [createManifestsAgent({ ...deps, objectApi }, options.manifestsDir)]
    : [];
  const agents = [
    ...first,
    announcer,
    dns,
    ingress,
    ...volumes,
    pods,
    ...manifests,
    ...housekeeping,
  ];
  return { agents, ...common, addresses };
}

async function sandboxesOf(network: PodNetworkAgent) {
  return new Map([...(await network.attached())].map(([id, one]) => [id, sandboxOf(one)]));
}

/** Creates the policy agent, and a pod network whose `attach` resolves once the pod's policies hold. */
export function policyAround(
  pods: PodNetworkAgent,
  deps: NodeAgentDeps & Pick<NodeAgentsDeps, 'ruleHealth'>,
  options: NodeAgentsOptions['policy'],
) {
  const flows = kernelConntrack(deps.log.child({ agent: 'policy' }), deps.clock);
  const sandboxes = () => sandboxesOf(pods);
  const policy = createPolicyAgent(
    { ...deps, nftables: openNftables(), flows, sandboxes },
    { ...options, tunnelPort: VXLAN_PORT },
  );
  const removed = () => policy.current?.sandboxesRemoved();
  const podNetwork: PodNetworkAgent = {
    async attach(target, signal) {
      const attachment = await pods.attach(target, signal);
      await policy.ask((policies) => policies.admit(attachment.ips), signal);
      return attachment;
    },
    detach: (target, signal) => pods.detach(target, signal).finally(removed),
    collect: (alive, signal) => pods.collect(alive, signal).finally(removed),
    expect: () => pods.expect(),
    isExpecting: () => pods.isExpecting(),
    restore: () => pods.restore(),
    attached: () => pods.attached(),
  };
  return { policy, podNetwork };
}

/** The disk of volumes, and the agents of the local, the deleted and the replicated ones. */
function volumesOnDisk(deps: NodeAgentsDeps, options: NodeAgentsOptions) {
  const space: DeletedSpace = new DeletedSpace(
    {
      kept: async () => [
        ...(local.current?.kept() ?? []),
        ...((await deleted.current?.kept()) ?? []),
      ],
      freeBytes: () => freeVolumeBytes(options.volumesDir, options.pods),
      onGivenUp: (volume) => deleted.current?.reportGivenUp(volume),
      log: deps.log,
    },
    options,
  );
  const disk: VolumeSpaceReporter = new VolumeSpaceReporter({
    freeBytes: (wantedBytes) => space.freeBytes(wantedBytes),
    localVolumes: () => local.current?.report(),
    lacks: deps.volumeDriver ? missingPrerequisites : () => [NO_DRIVER],
    isMetered: deps.members.isMetered(deps.nodeName),
  });
  const local = createVolumesAgent({ ...deps, disk }, options.volumesDir);
  const driver = deps.volumeDriver?.({ ...deps, disk });
  const deleted = createDeletedSpaceAgent({ ...deps, disk, space, driver });
  return {
    agents: [local, deleted, ...(driver ? [driver.agent] : [])],
    volumeSpace: disk,
    giveUpWhile: space.giveUpWhile,
    replicated: driver?.mounts ?? NO_MOUNTS,
  };
}

/**
 * The network agent: routes and tunnels to other nodes, their repair and their probes, the pods'
 * links, and the Node's condition for refused rules.
 */

import * as v from 'valibot';
import { declareMessage } from '../../../src/actors/messages/message.ts';
import type { PodPath } from '../../../src/contracts/pod-paths.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { familyOf } from '../../../src/lib/ip.ts';
import { FolderWatch } from '../common/folder-watch.ts';
import { AGENT_MESSAGE, type Members } from '../common/members.ts';
import type { RuleHealth } from '../common/nftables/rule-health.ts';
import {
  type NodeAgent,
  type NodeAgentContext,
  type NodeAgentDeps,
  nodeAgent,
} from '../common/node-agent.ts';
import { startRulesCondition } from '../common/rules-condition.ts';
import { startAttachmentRepair } from './attachment-repair.ts';
import { hasOwnCni } from './cni-directory.ts';
import { createCniRunner } from './cni-runner.ts';
import { followDialability } from './dialability.ts';
import { monitorLinks } from './link-monitor.ts';
import { hostLinks } from './links.ts';
import { createPodNetwork, type PodNetworkAgent, type PodNetworkDeps } from './pod-network.ts';
import { hostNetwork } from './probes/checks.ts';
import { Prober, type ProberDeps } from './probes/prober.ts';
import { builtInReservations } from './reservations.ts';
import { NodeRoutes, type RoutesOptions } from './routes.ts';
import { followSite, type SiteDeps } from './site.ts';
import { enableForwarding } from './sysctls.ts';
import { type EncryptionOptions, loadEncryption, openEncryption } from './wireguard/open.ts';

export type NetworkDeps = NodeAgentDeps &
  SiteDeps &
  Pick<ProberDeps, 'forwardingRefusal'> & {
    readonly members: Pick<
      Members,
      | 'get'
      | 'addresses'
      | 'isMetered'
      | 'follow'
      | 'serve'
      | 'request'
      | 'identity'
      | 'links'
      | 'followLinks'
    >;
    readonly ruleHealth: RuleHealth;
    /** Called when the host may have lost a link, an address or a route. */
    readonly linkLost: () => void;
    readonly publish: PodNetworkDeps['publish'];
  };

export type NetworkOptions = RoutesOptions &
  EncryptionOptions & { readonly cniBinDirs: readonly string[] };

export interface NetworkAgent extends NodeAgent {
  /** Outlives a failure of the agent: an attach waits for the next start. */
  readonly pods: PodNetworkAgent;
  /** Why pods of this node do not reach those of others, with the remedy. */
  problem(): string | undefined;
  /**
   * The path of pod traffic to each other node. Empty with another CNI plugin, or while this agent
   * is down.
   */
  podPaths(): Promise<readonly PodPath[]>;
}

type Running = NetworkDeps & NodeAgentContext;

const AGENT = { name: 'network', manager: 'skein' };

/** Makes a node probe the asker, and some other nodes. The answer is a `PeerView`. */
export const PROBE_BACK = declareMessage({
  ...AGENT_MESSAGE,
  method: 'pod-network/probe-back',
  answer: v.object({
    reachesTunnel: v.boolean(),
    reachesAddress: v.boolean(),
    reachedNodes: v.array(v.string()),
  }),
  // The peer's probes take up to 3.5 s.
  deadlineMs: 10_000,
});

/** The network agent of this node. Its start publishes the host ports of the pods that it finds. */
export function createNetworkAgent(deps: NetworkDeps, options: NetworkOptions): NetworkAgent {
  const pods: PodNetworkAgent = createPodNetwork({
    cni: createCniRunner(options.cniBinDirs),
    config: () => agent.ask(({ routes }) => routes.cniConfig()),
    directories: { confDir: options.confDir, binDirs: options.cniBinDirs },
    publish: deps.publish,
    stateDir: options.stateDir,
    log: deps.log.child({ agent: 'pod-network' }),
  });
  const agent = nodeAgent(deps, AGENT, async (context) => {
    const running = { ...deps, ...context };
    await enableForwarding(options.clusterCidrs.map(familyOf));
    const routes = await startRoutes(running, options);
    followDialability(running);
    context.defer(deps.members.follow(() => routes.requeue()));
    const repairLinks = await startAttachmentRepair(
      {
        ...context,
        attached: () => pods.attached(),
        isExpecting: () => pods.isExpecting(),
        config: () => routes.cniConfig(),
        links: hostLinks,
      },
      builtInReservations(options.stateDir),
    );
    const lost = (line: string | undefined): void => {
      routes.linkLost(line);
      repairLinks();
      deps.linkLost();
    };
    const siteSeen = followSite(running, options);
    const seen = (line: string | undefined): void => {
      siteSeen(line);
      routes.routeSeen(line);
    };
    monitorLinks(context, { lost, seen });
    watchCniDirectory(context, options.confDir, () => routes.requeue());
    startRulesCondition(running);
    return { routes, prober: startProber(running, options) };
  });
  return {
    name: agent.name,
    pods,
    async start() {
      await agent.start();
      await pods.restore();
    },
    stop: () => agent.stop(),
    problem: () => agent.failure ?? agent.current?.prober.problem,
    podPaths: async () =>
      (await hasOwnCni(options.confDir)) ? [] : ((await agent.current?.routes.paths()) ?? []),
  };
}

async function startRoutes(running: Running, options: NetworkOptions): Promise<NodeRoutes> {
  const deps = { ...running, pathsChanged: () => routes.requeue() };
  const encryption = await openEncryption(deps, options);
  const routes: NodeRoutes = new NodeRoutes(
    { ...running, encryption, loadEncryption: () => loadEncryption(deps, options) },
    options,
  );
  return routes;
}

/** Calls `changed` when a network's file appears, changes or is removed. */
function watchCniDirectory(context: NodeAgentContext, root: string, changed: () => void): void {
  new FolderWatch(context, {
    name: 'cni-directory',
    root,
    names: /\.(conflist|conf|json)$/,
    onFiles: async () => changed(),
    onError: (error) => context.log.debug({ error: messageOf(error) }, `${root} is not watched`),
  });
}

/** Starts probing, and answering other nodes. */
function startProber(running: Running, options: NetworkOptions): Prober {
  const { members } = running;
  const prober = new Prober(
    {
      ...running,
      network: hostNetwork,
      hasOwnCni: () => hasOwnCni(options.confDir),
      isMetered: (node) => members.isMetered(node),
      apiPortOf: (node) => members.get(node)?.apiPort,
      ask: (node, signal) => members.request(node, PROBE_BACK, signal),
    },
    { ...options, families: options.clusterCidrs.map(familyOf) },
  );
  members.serve(PROBE_BACK, (from, signal) => prober.answer(from, signal));
  return prober;
}

/** Puts the network policy agent between the pod agent and the pod network. */

import { kernelConntrack } from '../../../agents/node/common/conntrack.ts';
import { openNftables } from '../../../agents/node/common/nftables/libnftables.ts';
import type { RuleHealth } from '../../../agents/node/common/nftables/rule-health.ts';
import { removeTables } from '../../../agents/node/common/nftables/table-syncer.ts';
import type { Attachment } from '../../../agents/node/network/attachments.ts';
import { VXLAN_PORT } from '../../../agents/node/network/links.ts';
import type { PodNetworkAgent } from '../../../agents/node/network/pod-network.ts';
import { POLICY_TABLE, PolicyAgent } from '../../../agents/node/policy/agent.ts';
import type { Sandbox } from '../../../agents/node/policy/desired.ts';
import { QUARANTINE_TABLES } from '../../../agents/node/policy/quarantine.ts';
import { createEventRecorder } from '../../client/events.ts';
import type { Client } from '../../client/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';

export type NodePolicyComponents = {
  /** Acts as the node. */
  readonly client: Client;
  readonly pods: PodNetworkAgent;
  readonly ruleHealth: RuleHealth;
  readonly clock: Clock;
  readonly log: Logger;
};

export type NodePolicyOptions = {
  readonly nodeName: string;
  /** False leaves policies to a CNI plugin, and removes our table. */
  readonly networkPolicy: boolean;
  readonly clusterCidrs: readonly string[];
  readonly serviceCidrs: readonly string[];
};

export type NodePolicy = {
  /** The pod network, whose `attach` resolves once the pod's policies hold. */
  readonly pods: PodNetworkAgent;
  readonly agent: Pick<PolicyAgent, 'start' | 'stop' | 'sync'>;
};

/** The name comes from a CNI plugin and ends up in commands. */
const LINK_NAME = /^[a-z][\w.-]{0,14}$/i;

/** Creates the policy agent of this node. */
export function createNodePolicy(
  components: NodePolicyComponents,
  options: NodePolicyOptions,
): NodePolicy {
  const { client, pods, ruleHealth, clock } = components;
  const { nodeName, clusterCidrs, serviceCidrs } = options;
  const log = components.log.child({ agent: 'policy' });
  if (!options.networkPolicy) return { pods, agent: disabledAgent(log) };
  const conntrack = kernelConntrack(log, clock);
  const source = { component: 'skein-policy', host: nodeName };
  const events = createEventRecorder({ client, clock, logger: log, ...source });
  const agent = new PolicyAgent(
    {
      client,
      events,
      nftables: openNftables(),
      ruleHealth,
      clock,
      log,
      sandboxes: async () =>
        new Map([...(await pods.attached())].map(([id, one]) => [id, sandboxOf(one)])),
      deleteFlows: (ips) =>
        conntrack.deleteStaleUdp(
          ({ from, replyFrom }) => ips.includes(from.ip) || ips.includes(replyFrom.ip),
        ),
    },
    {
      nodeName,
      clusterCidrs,
      serviceCidrs,
      tunnelPort: VXLAN_PORT,
    },
  );
  const removed = (): void => agent.sandboxesRemoved();
  const guarded: PodNetworkAgent = {
    async attach(target, signal) {
      const attachment = await pods.attach(target, signal);
      await agent.admit(attachment.ips, signal);
      return attachment;
    },
    detach: (target, signal) => pods.detach(target, signal).finally(removed),
    collect: (alive, signal) => pods.collect(alive, signal).finally(removed),
    restore: () => pods.restore(),
    attached: () => pods.attached(),
  };
  const stop = (): void => {
    agent.stop();
    events.stop();
  };
  return { pods: guarded, agent: { start: () => agent.start(), stop, sync: () => agent.sync() } };
}

/** Removes the tables of policies and quarantine, if there are any. */
export function removePolicyRules(): Promise<void> {
  return removeTables(openNftables(), [POLICY_TABLE, ...Object.values(QUARANTINE_TABLES)]);
}

function disabledAgent(log: Logger): NodePolicy['agent'] {
  const sync = (): Promise<boolean> =>
    removePolicyRules().then(
      () => true,
      (error: unknown) => {
        log.warn({ error: messageOf(error) }, 'the network policy rules could not be removed');
        return false;
      },
    );
  return { start: () => void sync(), stop: () => {}, sync };
}

function sandboxOf({ args, ips, result }: Attachment): Sandbox {
  // `ptp` and `bridge` list the host's end of the pair right before the pod's.
  const interfaces = result?.interfaces ?? [];
  const link = interfaces[interfaces.findIndex(({ sandbox }) => sandbox) - 1]?.name ?? '';
  return {
    namespace: args['K8S_POD_NAMESPACE'] ?? '',
    name: args['K8S_POD_NAME'] ?? '',
    podUid: args['K8S_POD_UID'] ?? '',
    ips,
    link: LINK_NAME.test(link) ? link : undefined,
  };
}

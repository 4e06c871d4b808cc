/** Connects the probes of the pod network to the mesh and the member records. */

import type { ConditionWriter } from '../../../agents/node/common/node-condition.ts';
import { hostNetwork } from '../../../agents/node/network/probes/checks.ts';
import { Prober } from '../../../agents/node/network/probes/prober.ts';
import type { PeerView } from '../../../agents/node/network/probes/verdict.ts';
import type { Client } from '../../client/types.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { familyOf } from '../../lib/ip.ts';
import { memberOfNode, memberOfPeer } from '../../membership/members.ts';
import { hasOwnCni } from '../../membership/site-overlaps.ts';
import type { Mesh } from '../../mesh/types.ts';
import { type CidrSettings, cidrsOf } from '../../settings/cluster-cidrs.ts';
import { splitHostPort } from '../../settings/setting-readers.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { StoreReader } from '../../store/types.ts';

export type NodeProbesComponents = ConditionWriter & {
  readonly client: Client;
  readonly store: StoreReader;
  readonly mesh: Pick<Mesh, 'serve' | 'request'>;
};

export type NodeProbes = {
  /** `cause; remedy` while probes fail. */
  problem(): string | undefined;
  stop(): void;
};

const METHOD = 'pod-network/probe-back';
/** The peer's probes take up to 3.5 s. */
const ASK_DEADLINE_MS = 10_000;

/** Starts probing, and answering other nodes. */
export function startNodeProbes(
  components: NodeProbesComponents,
  config: NodeConfig,
  cluster: CidrSettings,
): NodeProbes {
  const { store, mesh, log } = components;
  const prober = new Prober(
    {
      ...components,
      network: hostNetwork,
      hasOwnCni: () => hasOwnCni(config.cniConfDir),
      apiPortOf: (node) => splitHostPort(memberOfNode(store, node)?.api ?? '').port,
      async ask(node, signal) {
        const peer = memberOfNode(store, node)?.peer;
        if (peer === undefined) throw new SkeinError('peer-unreachable', `${node} is no member`);
        return (await mesh.request(
          peer,
          METHOD,
          {},
          { deadlineMs: ASK_DEADLINE_MS, signal },
        )) as PeerView;
      },
    },
    {
      nodeName: config.nodeName,
      families: cidrsOf(cluster).clusterCidrs.map(familyOf),
      mode: config.podNetwork,
      encryption: config.podNetworkEncryption,
    },
  );
  mesh.serve(METHOD, (_, from, signal) =>
    prober.answer(memberOfPeer(store, from)?.node ?? '', signal),
  );
  const stop = new AbortController();
  prober.run(stop.signal).catch((error: unknown) => {
    if (!stop.signal.aborted)
      log.error({ error: messageOf(error) }, 'the probes of the pod network have ended');
  });
  return { problem: () => prober.problem, stop: () => stop.abort() };
}

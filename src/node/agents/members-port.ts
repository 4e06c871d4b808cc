/** The port through which node agents see the member records and the mesh. */

import * as v from 'valibot';
import {
  type AgentMessage,
  type Members,
  type MeshLink,
  restAfterNodesMs,
} from '../../../agents/node/common/members.ts';
import { WIREGUARD_PORTS } from '../../../agents/node/network/encryption.ts';
import { askPeer, declareMessage, parseMessage, UNCHECKED } from '../../actors/messages/message.ts';
import type { Client } from '../../client/types.ts';
import { dataPaths } from '../../data-directory/data-dir.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { Pacer } from '../../lib/pacer.ts';
import { followApiNames, readApiNames } from '../../membership/api-names.ts';
import { clusterAddressesOf } from '../../membership/cluster-addresses.ts';
import {
  followMembers,
  memberOfNode,
  memberOfPeer,
  readAllNodes,
  readMembers,
} from '../../membership/members.ts';
import { isMetered } from '../../membership/metered.ts';
import { followOutOfReach } from '../../membership/out-of-reach.ts';
import { SERVICE_CIDRS_PREFIX } from '../../membership/service-ranges.ts';
import { readWorkers, WORKERS_PREFIX } from '../../membership/worker-records.ts';
import type { PeerPath } from '../../mesh/paths.ts';
import { splitHostPort } from '../../settings/setting-readers.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { Gateway } from '../../workers/replica/gateway.ts';
import type { Uplink } from '../../workers/worker/uplink.ts';
import type { CommonCore } from '../context.ts';

export type MembersComponents = {
  readonly core: CommonCore;
  readonly hasLeader: () => boolean;
  /** Set only on a replica. */
  readonly split?: Members['split'];
  /** Set only on a replica. */
  readonly ownApi?: Members['ownApi'];
  /** Set only on a worker, which asks other nodes through the replica that it is connected to. */
  readonly uplink?: Pick<Uplink, 'request'>;
  /** Set only on a replica, which asks on behalf of its workers. */
  readonly gateway?: Pick<Gateway, 'workerOf'>;
  readonly client: Pick<Client, 'informer'>;
  readonly clock: Clock;
};

type Served = { readonly message: AgentMessage; readonly handler: Parameters<Members['serve']>[1] };

/** Makes a worker's replica send an `AgentMessage` to `node`, and return the answer. */
export const RELAY = declareMessage({
  method: 'worker.relay',
  senders: ['worker'],
  body: v.object({ node: v.string(), method: v.string() }),
  answer: UNCHECKED,
  deadlineMs: 30_000,
});

/** Create one for each node. */
export function membersPort(
  { core, client, clock, hasLeader, split, ownApi, uplink, gateway }: MembersComponents,
  config: NodeConfig,
): Members {
  const { store, mesh, inbox, cluster, nodeAddresses, site } = core;
  const addresses = clusterAddressesOf(store, { ...config, nodeAddresses, site }, cluster);
  // The current handler of each method. The inbox accepts only one handler per message, but an
  // agent registers a new handler at each restart.
  const served = new Map<string, Served>();
  const peerOf = (node: string) => {
    const peer = memberOfNode(store, node)?.peer;
    if (peer === undefined) throw new SkeinError('peer-unreachable', `${node} is no member`);
    return peer;
  };
  if (gateway !== undefined) {
    inbox.serve(RELAY, ({ node, method }, from, signal) => {
      // Relay only the messages of node agents. Any other message would be sent with this
      // replica's rights.
      const { message } = served.get(method) ?? {};
      if (message === undefined) {
        throw new SkeinError('not-admitted', `${method} is not open to workers`);
      }
      const body = { asker: gateway.workerOf(from).node };
      return askPeer(mesh, message, { peer: peerOf(node), body, signal });
    });
  }
  return {
    get(nodeName) {
      const member = memberOfNode(store, nodeName);
      return member && { peer: member.peer, apiPort: splitHostPort(member.api).port };
    },
    count: () =>
      readMembers(store).length + readWorkers(store).filter(({ trusted }) => trusted).length,
    isMetered: (nodeName) => isMetered(core, config, nodeName),
    addresses,
    follow(changed) {
      const pacer = new Pacer(clock, () => restAfterNodesMs(store.count(WORKERS_PREFIX)), changed);
      const workers = store.watch(WORKERS_PREFIX, undefined, () => pacer.request());
      const ranges = store.watch(SERVICE_CIDRS_PREFIX, undefined, () => changed());
      const unfollow = followMembers(store, () => changed());
      return () => {
        unfollow();
        pacer.cancel();
        for (const one of [workers, ranges]) if (one.kind === 'watching') one.watch.close();
      };
    },
    followOutOfReach: (changed, { withAddresses = false } = {}) =>
      followOutOfReach(
        { client, store, mesh, clock, ...(withAddresses && { clusterAddresses: addresses }) },
        config.nodeName,
        changed,
      ),
    peerPorts: [
      { protocol: 'tcp', port: config.meshPort },
      ...WIREGUARD_PORTS.map((port) => ({ protocol: 'udp' as const, port })),
    ],
    links: () => linksOf(store, mesh.paths()),
    answeringLinks: async () =>
      linksOf(
        store,
        (await mesh.measurePaths()).filter((path) => path.roundTripMs !== undefined),
      ),
    followLinks: (changed) => mesh.onPath(() => changed()),
    followApiAddress: (changed) =>
      uplink ? () => {} : followApiNames(store, () => changed(readApiNames(store).endpoint)),
    hasLeader,
    split,
    ownApi,
    serve(message, handler) {
      const { method } = message;
      if (!served.has(method)) {
        inbox.serve(message as AgentMessage, ({ asker }, from, signal) =>
          served.get(method)?.handler(asker ?? memberOfPeer(store, from)?.node ?? '', signal),
        );
      }
      served.set(method, { message, handler });
    },
    async request(node, message, signal) {
      if (uplink === undefined)
        return askPeer(mesh, message, { peer: peerOf(node), body: {}, signal });
      const { method, deadlineMs } = message;
      const answer = await uplink.request(RELAY, { body: { node, method }, deadlineMs, signal });
      return parseMessage(message.answer, answer, `the answer to ${method}`);
    },
    async identity() {
      const { loadIdentity } = await import('../../mesh/identity.ts');
      const { signText, verifyText } = await import('../../mesh/signatures.ts');
      const identity = await loadIdentity(dataPaths(config.dataDir).identity);
      return {
        secret: identity.bytes,
        sign: (text) => signText(identity, text),
        verify: verifyText,
      };
    },
  };
}

function linksOf(store: CommonCore['store'], paths: readonly PeerPath[]): MeshLink[] {
  const nodes = new Map(readAllNodes(store).map(({ peer, node }) => [peer, node]));
  return paths.map((path) => ({
    ...path,
    node: nodes.get(path.peer),
    isRelayed: path.via !== undefined,
  }));
}

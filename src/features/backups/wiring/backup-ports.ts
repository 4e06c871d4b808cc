/**
 * Starts the backup agent on a replica or worker, and connects it to the leader and other nodes.
 */

import type { NodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { parseMessage } from '../../../actors/messages/message.ts';
import { readBytes, serveBytes } from '../../../extension/byte-stream.ts';
import type { ImagesOfNode, LeaderHost, NodeHost } from '../../../extension/host.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { memberOfPeer, peerOfNode, readMembers } from '../../../membership/members.ts';
import { createBackupsAgent } from '../node/backups/backups-agent.ts';
import type { BackupHost, ClusterState } from '../node/backups/ports.ts';
import {
  BACKUP_ORDER,
  type BackupNodes,
  type BackupSource,
  type LoadedImages,
  WORKER_REPORT,
} from '../protocol/backup-orders.ts';

/**
 * The mesh protocol that streams volumes and images. Only replicas can open it, because its name
 * does not begin with `/skein/worker/`.
 */
const ARCHIVES = '/skein/backup-archives/1';

/** Creates the agent, and takes the leader's orders for it. A worker has no `state`. */
export function startBackups(host: NodeHost, state?: ClusterState): NodeAgent {
  const { core, config, paths, shared, agentDeps, images, orders, pods } = host;
  const { mesh, store } = core;
  const { agent, obey, archive } = createBackupsAgent(agentDeps, {
    freeBytes: pods.spareBytes,
    containersOf: containerFinder(pods),
    directory: `${paths.root}/backups`,
    volumesDir: paths.volumes,
    streams: pods.streams,
    state,
    async *saveImage(id, signal) {
      const image = await images.imageStore.find(id, signal);
      if (image === undefined) throw new SkeinError('runtime-failed', 'it has been removed');
      yield* await images.imageStore.save(image.id, signal);
    },
    archiveFrom: (node, request, signal): AsyncIterable<Uint8Array> =>
      node === config.nodeName
        ? archive(request, signal)
        : readBytes(mesh, peerOfNode(store, node), {
            protocol: ARCHIVES,
            request,
            clock: shared.clock,
            signal,
          }),
  });
  orders.serve(BACKUP_ORDER, obey);
  serveBytes(mesh, ARCHIVES, (source, _from, signal) => archive(source as BackupSource, signal));
  return agent;
}

/** The interface through which the leader's backup controller reaches all nodes. */
export function backupNodesOf(
  { core: { store }, images }: NodeHost,
  orders: LeaderHost['orders'],
): BackupNodes {
  return {
    replicas: () => readMembers(store).map(({ node }) => node),
    loadedImages: async () => (await images.list()).map(pinnedOf),
    async send(node, message, leadership) {
      // Check the peer that the order will go to, not the node's name: if a worker and a replica
      // have the same name, the order goes to the worker.
      const isReplica = memberOfPeer(store, peerOfNode(store, node)) !== undefined;
      if (!isReplica && message.kind === 'perform' && 'access' in message.task)
        throw new SkeinError('not-admitted', "only a replica gets the repository's password");
      const report = await orders.send(BACKUP_ORDER, { node, body: message }, leadership);
      if (!isReplica) parseMessage(WORKER_REPORT, report, `the report of ${node}`);
      return report;
    },
  };
}

function containerFinder({ running }: NodeHost['pods']): BackupHost['containersOf'] {
  return async (pods, signal) => {
    const asked = new AbortController();
    const watched = (await running())(() => {}, asked.signal);
    const found = await watched.find(pods, signal).finally(() => asked.abort());
    return found.flatMap((pod) => pod?.containers ?? []);
  };
}

function pinnedOf(answer: ImagesOfNode): LoadedImages {
  if ('error' in answer) return answer;
  const pinned = answer.images.filter((image) => image.pinned);
  return { node: answer.node, images: pinned.map(({ id, tags }) => ({ id, names: tags })) };
}

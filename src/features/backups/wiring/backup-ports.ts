/** Starts the backup agent in either role, and connects it with the leader and with other nodes. */

import type { NodeAgent } from '../../../../agents/node/common/node-agent.ts';
import type { ImagesOfNode, NodeHost } from '../../../extension/host.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { isText, optional, shaped } from '../../../lib/shapes.ts';
import { peerOfNode, readMembers } from '../../../membership/members.ts';
import { readBytes, serveBytes } from '../../../mesh/byte-stream.ts';
import { createBackupsAgent } from '../node/backups/backups-agent.ts';
import type { BackupHost, ClusterState } from '../node/backups/ports.ts';
import type {
  BackupNodes,
  BackupOrder,
  BackupReport,
  BackupSource,
  LoadedImages,
} from '../protocol/backup-orders.ts';

/** Neither name begins with `worker`, so only replicas can use them. */
const ORDER = 'backups.order';
const ARCHIVES = '/skein/backup-archives/1';
const ORDER_DEADLINE_MS = 10_000;

/** A worker runs only hooks. */
const isHookReport = shaped({
  kind: (kind) => ['working', 'done', 'failed', 'lapsed'].includes(kind as string),
  message: optional(isText),
  isFinal: optional((value) => typeof value === 'boolean'),
});

/** Creates the agent, and the port for the controller. A worker has no `state`. */
export function startBackups(
  { core: { mesh, store }, config: { nodeName }, paths, shared, agentDeps, images, pods }: NodeHost,
  state?: ClusterState,
): { readonly agent: NodeAgent; readonly nodes: BackupNodes } {
  const { clock } = shared;
  const replicas = () => readMembers(store).map(({ node }) => node);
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
      node === nodeName
        ? archive(request, signal)
        : readBytes(mesh, peerOfNode(store, node), {
            protocol: ARCHIVES,
            request,
            clock,
            signal,
          }),
  });
  mesh.serve(ORDER, (order, _from, signal) => obey(order as BackupOrder, signal));
  serveBytes(mesh, ARCHIVES, (source, _from, signal) => archive(source as BackupSource, signal));
  const nodes: BackupNodes = {
    replicas,
    loadedImages: async () => (await images.list()).map(pinnedOf),
    async send(node, order, signal) {
      if (node === nodeName) return obey(order, signal);
      const report = await mesh.request(peerOfNode(store, node), ORDER, order, {
        deadlineMs: ORDER_DEADLINE_MS,
        signal,
      });
      if (replicas().includes(node) || isHookReport(report)) return report as BackupReport;
      throw new SkeinError('data-damaged', 'its answer is malformed');
    },
  };
  return { agent, nodes };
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

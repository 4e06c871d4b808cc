/**
 * The data behind the kubelet's endpoints for statistics, metrics, configuration and host logs. Each
 * node answers for itself, over the mesh. cluster-usage.ts does the same for CPU and memory usage.
 */

import { totalmem } from 'node:os';
import * as v from 'valibot';
import { anyRecord, askPeer, declareMessage, NO_BODY } from '../../actors/messages/message.ts';
import type { NodeDetails, NodeInternals } from '../../contracts/node-details.ts';
import { LOG_DIRECTORY, readHostLog } from '../../host/host-logs.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Registry } from '../../lib/metrics.ts';
import { bytes, count } from '../../lib/schema.ts';
import { memberOfNode } from '../../membership/members.ts';
import { kubeletConfiguration } from '../../settings/kubelet-configuration.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { CommonCore } from '../context.ts';

export type NodeInternalsComponents = Pick<CommonCore, 'mesh' | 'inbox' | 'store'> & {
  readonly details: () => Promise<NodeDetails>;
  readonly metrics: Registry;
};

const KUBELET_DATA = { senders: ['replica'], body: NO_BODY, deadlineMs: 8_000 } as const;

export const NODE_DETAILS = declareMessage({
  ...KUBELET_DATA,
  method: 'node.details',
  answer: anyRecord<NodeDetails>(),
});

export const KUBELET_METRICS = declareMessage({
  ...KUBELET_DATA,
  method: 'node.metrics',
  answer: v.string(),
});

export const PROBE_METRICS = declareMessage({ ...KUBELET_METRICS, method: 'node.probes' });

export const KUBELET_CONFIGURATION = declareMessage({
  ...KUBELET_DATA,
  method: 'node.configuration',
  answer: anyRecord(),
});

/** Reads a file or directory below the node's log directory. The answer is a `LogPart`. */
export const HOST_LOG = declareMessage({
  ...KUBELET_DATA,
  method: 'node.log',
  body: v.object({ path: v.string(), offset: count }),
  answer: v.variant('kind', [
    v.object({ kind: v.literal('absent') }),
    v.object({ kind: v.literal('directory'), names: v.array(v.string()) }),
    v.object({ kind: v.literal('file'), bytes }),
  ]),
});

/** Starts serving other nodes, and returns the client for their data. */
export function serveNodeInternals(
  { mesh, inbox, store, details, metrics }: NodeInternalsComponents,
  config: NodeConfig,
): NodeInternals {
  const own = {
    page: async (name: 'kubelet' | 'probes') => [...(await metrics.page(name))].join(''),
    configuration: () => kubeletConfiguration(config, totalmem()),
    log: (path: string, offset: number) => readHostLog(LOG_DIRECTORY, path, offset),
  };
  inbox.serve(NODE_DETAILS, () => details());
  inbox.serve(KUBELET_METRICS, () => own.page('kubelet'));
  inbox.serve(PROBE_METRICS, () => own.page('probes'));
  inbox.serve(KUBELET_CONFIGURATION, own.configuration);
  inbox.serve(HOST_LOG, ({ path, offset }) => own.log(path, offset));
  /** Undefined for this node. */
  const otherPeer = (node: string): string | undefined => {
    const peer = memberOfNode(store, node)?.peer;
    if (peer !== undefined) return peer === mesh.self ? undefined : peer;
    throw new SkeinError('peer-unreachable', `no member of the cluster is called ${node}`);
  };
  return {
    async details(node) {
      const peer = otherPeer(node);
      return peer ? askPeer(mesh, NODE_DETAILS, { peer }) : details();
    },
    async metrics(node, page) {
      const peer = otherPeer(node);
      const message = page === 'probes' ? PROBE_METRICS : KUBELET_METRICS;
      return peer ? askPeer(mesh, message, { peer }) : own.page(page ?? 'kubelet');
    },
    async configuration(node) {
      const peer = otherPeer(node);
      return peer ? askPeer(mesh, KUBELET_CONFIGURATION, { peer }) : own.configuration();
    },
    async log(node, path, offset) {
      const peer = otherPeer(node);
      if (peer === undefined) return own.log(path, offset);
      return askPeer(mesh, HOST_LOG, { peer, body: { path, offset } });
    },
  };
}

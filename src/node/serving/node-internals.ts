/**
 * Serves the data of a kubelet's endpoints beyond CPU and memory usage: every node answers for
 * itself, over the mesh.
 */

import { totalmem } from 'node:os';
import type { LogPart, NodeDetails, NodeInternals } from '../../contracts/node-details.ts';
import { LOG_DIRECTORY, readHostLog } from '../../host/host-logs.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Registry } from '../../lib/metrics.ts';
import { memberOfNode } from '../../membership/members.ts';
import { kubeletConfiguration } from '../../settings/kubelet-configuration.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { CommonCore } from '../context.ts';

export type NodeInternalsComponents = Pick<CommonCore, 'mesh' | 'store'> & {
  readonly details: () => Promise<NodeDetails>;
  readonly metrics: Registry;
};

const DETAILS = 'node.details';
const METRICS = 'node.metrics';
const PROBES = 'node.probes';
const CONFIGURATION = 'node.configuration';
const LOG = 'node.log';
const ASK_DEADLINE_MS = 8_000;

type LogQuestion = { readonly path: string; readonly offset: number };

/** Starts serving other nodes, and returns the client for their data. */
export function serveNodeInternals(
  { mesh, store, details, metrics }: NodeInternalsComponents,
  config: NodeConfig,
): NodeInternals {
  const answers: Readonly<Record<string, (question: unknown) => Promise<unknown>>> = {
    [DETAILS]: details,
    [METRICS]: async () => [...(await metrics.page('kubelet'))].join(''),
    [PROBES]: async () => [...(await metrics.page('probes'))].join(''),
    [CONFIGURATION]: async () => kubeletConfiguration(config, totalmem()),
    [LOG]: (question) => {
      const { path, offset } = question as LogQuestion;
      return readHostLog(LOG_DIRECTORY, String(path), Number(offset));
    },
  };
  for (const [method, answer] of Object.entries(answers)) mesh.serve(method, answer);
  const ask = async (node: string, method: string, question: object): Promise<unknown> => {
    const peer = memberOfNode(store, node)?.peer;
    if (peer === undefined) {
      throw new SkeinError('peer-unreachable', `no member of the cluster is called ${node}`);
    }
    if (peer === mesh.self) return answers[method]?.(question);
    return mesh.request(peer, method, question, { deadlineMs: ASK_DEADLINE_MS });
  };
  return {
    details: async (node) => (await ask(node, DETAILS, {})) as NodeDetails,
    metrics: async (node, page) =>
      (await ask(node, page === 'probes' ? PROBES : METRICS, {})) as string,
    configuration: async (node) => (await ask(node, CONFIGURATION, {})) as object,
    log: async (node, path, offset) => (await ask(node, LOG, { path, offset })) as LogPart,
  };
}

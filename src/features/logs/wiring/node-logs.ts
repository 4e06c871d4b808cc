/** Connects keeping and searching to a node. Each is loaded at its first use. */

import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { formerLogsLink, keptLogsLink } from '../../../../agents/node/common/container-logs.ts';
import {
  type NodeAgent,
  type NodeAgentContext,
  type NodeAgentDeps,
  nodeAgent,
} from '../../../../agents/node/common/node-agent.ts';
import { type OpenBytes, serveBytes } from '../../../extension/byte-stream.ts';
import { namespaceUidOf } from '../keep/namespace-uid.ts';
import { SEARCH_PROTOCOL } from '../protocol/stream.ts';
import type { Keeping, LoggingHost, NodeFiles } from './logging-host.ts';

export type NodeLogs = {
  readonly agent: NodeAgent;
  /** Answers a search of this node, as it does over the mesh. */
  readonly answer: OpenBytes;
};

/** Offers a keeper to the pod agent, and serves the searches of replicas. */
export function startNodeLogs(host: LoggingHost & { readonly agentDeps: NodeAgentDeps }): NodeLogs {
  const { config, paths, pods, core } = host;
  const isKeeping = config.keptLogsMib > 0 && config.keptLogsHours > 0;
  const link = keptLogsLink(paths.pods);
  const files = { link, begunPath: `${link}.since`, isKeeping };
  const agent = nodeAgent(host.agentDeps, { name: 'kept-logs' }, (context) =>
    lazyKeeper(host, files, context),
  );
  if (isKeeping) {
    pods.logs.keepWith({
      namespaceUidOf: (pod) => namespaceUidOf(core.store, pod),
      keep: (run) => agent.ask((keeper) => keeper.keep(run)),
      giveUpWhile: async (path, isShort) => agent.current?.giveUpWhile(path, isShort),
    });
  }
  let searching: Promise<OpenBytes> | undefined;
  const answer: OpenBytes = async function* (...asked) {
    searching ??= import('./searching.ts').then(({ searchingOf }) => searchingOf(host, files));
    yield* (await searching)(...asked);
  };
  serveBytes(core.mesh, SEARCH_PROTOCOL, answer);
  return { agent, answer };
}

async function lazyKeeper(
  host: LoggingHost,
  files: NodeFiles,
  context: NodeAgentContext,
): Promise<Keeping> {
  const { link, begunPath, isKeeping } = files;
  let keeper: Promise<Keeping> | undefined;
  const load = () => {
    keeper ??= import('./keeping.ts').then(({ runKeeper }) => runKeeper(host, files, context));
    return keeper;
  };
  // Ignore errors. Usually the file exists already, and a full disk must not stop the node's start.
  await (isKeeping ? noteBeginning(begunPath) : rm(begunPath)).catch(() => {});
  const lists = [link, formerLogsLink(link)].map((root) => readdir(root).catch(() => []));
  if ((await Promise.all(lists)).flat().length > 0) context.background(load());
  return {
    keep: async (run) => (await load()).keep(run),
    giveUpWhile: async (path, isShort) => (await keeper)?.giveUpWhile(path, isShort),
  };
}

async function noteBeginning(path: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await writeFile(path, '', { flag: 'wx', mode: 0o600 });
}

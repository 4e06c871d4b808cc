/** Nodes with real log files, keepers and searches, behind a real API server. Only Docker is left out. */

import { mkdir } from 'node:fs/promises';
import type { Test } from 'tap';
import type { LoggedRun, LogKeeper } from '../../../agents/node/common/container-logs.ts';
import type { NodeAgent } from '../../../agents/node/common/node-agent.ts';
import type { ServePath } from '../../../src/api/server/diagnostic-routes.ts';
import { createLocalClient } from '../../../src/client/local-client.ts';
import type { OpenBytes } from '../../../src/extension/byte-stream.ts';
import { searchRoute } from '../../../src/features/logs/api/route.ts';
import type { SearchedCluster } from '../../../src/features/logs/api/search-cluster.ts';
import type { SearchEnd, SearchRecord } from '../../../src/features/logs/protocol/search.ts';
import type { LoggingHost } from '../../../src/features/logs/wiring/logging-host.ts';
import { startNodeLogs } from '../../../src/features/logs/wiring/node-logs.ts';
import { systemClock as clock } from '../../../src/lib/clock.ts';
import { silentLogger as logger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { memberKey, putRecord } from '../../../src/membership/members.ts';
import type { Mesh, PeerId } from '../../../src/mesh/types.ts';
import { allKinds as kinds } from '../../../src/resources/registry.ts';
import { agentDeps } from '../../agents/node/common/agent-deps.ts';
import {
  type Ask,
  type Harness,
  type HarnessOptions,
  startServer,
} from '../../api/http/harness.ts';
import { scratch } from '../../support/data-dir.ts';
import { MemoryNetwork } from '../../support/memory-mesh.ts';
import { podOf, type RunSpec, removeRun, writeRun } from './log-files.ts';

const SETTINGS = {
  keptLogsMib: 256,
  keptLogsHours: 168,
  containerLogMaxFiles: 5,
  diskReserveMib: 0,
};

export type LogNode = {
  readonly mesh: Mesh;
  readonly agent: NodeAgent;
  readonly answer: OpenBytes;
  /** The pod agent's directory. */
  readonly directory: string;
  /** While it is set, listing containers rejects with it. */
  dockerFailure?: Error;
  /** A container that Docker has. */
  run(spec: RunSpec): Promise<LoggedRun>;
  /** A container that has been removed. */
  ran(spec: RunSpec): Promise<LoggedRun>;
};

export class LogCluster {
  readonly network = new MemoryNetwork();
  readonly server: Harness;
  /** As the first node sees it, which serves the API. */
  searched: SearchedCluster | undefined;
  readonly #t: Test;

  private constructor(t: Test, server: Harness) {
    this.#t = t;
    this.server = server;
  }

  /** It has the namespace `shop`, and no node yet. `start` starts the API server. */
  static async start(
    t: Test,
    options: HarnessOptions = {},
    start = startServer,
  ): Promise<LogCluster> {
    let route: ServePath | undefined;
    const serve: ServePath = (parts, exchange) => {
      route ??= searchRoute(cluster.searched as SearchedCluster);
      return route(parts, exchange);
    };
    const server = await start(t, { ...options, paths: { '/skein/v1/logs': serve } });
    const cluster = new LogCluster(t, server);
    await server.createNamespace('shop');
    return cluster;
  }

  /** A member that serves nothing. */
  async addMember(node: string): Promise<Mesh> {
    const operations = [putRecord(memberKey(node), { node, peer: node })];
    await this.server.store.transact({ checks: [], operations });
    return this.network.start(node as PeerId);
  }

  async addNode(nodeName: string, settings: Partial<typeof SETTINGS> = {}): Promise<LogNode> {
    const { store, verbs } = this.server;
    const root = await scratch(this.#t);
    const directory = `${root}/pods`;
    await mkdir(directory);
    const mesh = await this.addMember(nodeName);
    const inDocker = new Set<LoggedRun>();
    let keeper: LogKeeper | undefined;
    const logs: LoggingHost['pods']['logs'] = {
      keepWith(given) {
        keeper = given;
      },
      async list(namespace, isWanted) {
        if (node.dockerFailure) throw node.dockerFailure;
        return [...inDocker].filter((run) => run.namespace === namespace && isWanted(run));
      },
    };
    const parts = { store, verbs, kinds, clock, logger, random: seededRandom(1) };
    const client = createLocalClient(parts, { user: 'admin', groups: ['system:masters'] });
    const deps = agentDeps(this.#t, { client, clock }, nodeName);
    const { agent, answer } = startNodeLogs({
      core: { mesh, store },
      paths: { pods: directory },
      pods: { logs },
      shared: { clock },
      config: { ...SETTINGS, ...settings, nodeName },
      agentDeps: deps,
    });
    await agent.start();
    this.searched ??= { mesh, store, client, clock, answer };
    const node: LogNode = {
      mesh,
      agent,
      answer,
      directory,
      async run(spec) {
        const run = await writeRun(`${root}/${spec.runtime ?? 'docker'}`, {
          metadata: podOf('Job/x'),
          ...spec,
        });
        inDocker.add(run);
        return run;
      },
      async ran(spec) {
        const run = await node.run(spec);
        await keeper?.keep(run);
        inDocker.delete(run);
        await removeRun(run);
        return run;
      },
    };
    return node;
  }

  /** Searches the namespace `shop`. `lines` are `<pod> <text>`. */
  async search(query: Readonly<Record<string, string>> = {}, ask: Ask = {}) {
    const parameters = new URLSearchParams({ namespace: 'shop', ...query });
    const answer = await this.server.ask(`/skein/v1/logs?${parameters}`, ask);
    const texts = answer.code === 200 ? answer.text.trimEnd().split('\n') : [];
    const records = texts.map((text) => JSON.parse(text) as SearchRecord);
    const sources = records.filter((one) => one.type === 'source');
    const lines = records.flatMap((one) =>
      one.type === 'line' ? `${sources[one.source]?.pod} ${one.text}` : [],
    );
    const message: string | undefined = answer.body?.message;
    return { code: answer.code, message, sources, lines, end: records.at(-1) as SearchEnd };
  }
}

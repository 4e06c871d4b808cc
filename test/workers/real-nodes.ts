/** Replicas and workers without node agents, in this process: the real mesh, consensus and files. */

import { EventEmitter } from 'node:events';
import type { Test } from 'tap';
import { openRuntime } from '../../agents/node/pods/runtime/open-runtime.ts';
import { callControl } from '../../src/control/client.ts';
import { dataPaths } from '../../src/data-directory/data-dir.ts';
import { NodeEvidence } from '../../src/health/node-evidence.ts';
import { systemClock as clock } from '../../src/lib/clock.ts';
import { hasCode } from '../../src/lib/errors.ts';
import { silentLogger as log } from '../../src/lib/logger.ts';
import { createMetrics } from '../../src/lib/metrics.ts';
import { entropyRandom } from '../../src/lib/random.ts';
import { StopList } from '../../src/node/stop-list.ts';
import { openWorker } from '../../src/node/worker/worker-core.ts';
import { createRemoteClient } from '../../src/workers/worker/remote-client.ts';
import { type ApiNodeSettings, configOf, startApiNode } from '../rotation/api-node.ts';
import { scratch } from '../support/data-dir.ts';
import { freePort } from '../support/free-port.ts';

export type RealWorker = Awaited<ReturnType<typeof startWorker>>;

/** Returns the functions that start nodes. All of them stop when `t` ends. */
export async function realNodes(t: Test, replicasMax: number) {
  const root = await scratch(t);
  const stops: (() => Promise<void>)[] = [];
  t.teardown(() => Promise.all(stops.map((stop) => stop())));
  const keep = <Node extends { stop(): Promise<void> }>(node: Node): Node => {
    let stopping: Promise<void> | undefined;
    const stop = () => (stopping ??= node.stop());
    stops.push(stop);
    return { ...node, stop };
  };
  return {
    settingsOf: async (nodeName: string): Promise<ApiNodeSettings> => ({
      nodeName,
      replicasMax,
      dataDir: `${root}/${nodeName}`,
      apiPort: await freePort(),
      meshPort: await freePort(),
    }),
    startReplica: async (settings: ApiNodeSettings, token?: string) =>
      keep(await startApiNode(settings, token)),
    /** With a token it joins first, and rejects unless it is admitted as a worker. */
    async startWorker(settings: ApiNodeSettings, token?: string) {
      if (token !== undefined) {
        await startApiNode(settings, token).then(keep, (error: unknown) => {
          if (!hasCode(error, 'role-changed')) throw error;
        });
      }
      return keep(await startWorker(settings));
    },
  };
}

export const post = <T>({ dataDir }: ApiNodeSettings, path: string, body: object = {}) =>
  callControl<T>(dataPaths(dataDir).socket, { method: 'POST', path, body });

async function startWorker(settings: ApiNodeSettings) {
  const [random, metrics] = [entropyRandom(), createMetrics()];
  const stops = new StopList(log, clock);
  const ended = Promise.withResolvers<Error>();
  const core = await openWorker(
    {
      ...(await openRuntime({ name: 'docker', socketPath: '/nonexistent' })),
      ...configOf(settings),
      paths: dataPaths(settings.dataDir),
      stops,
      shared: {
        clock,
        random,
        log,
        metrics,
        evidence: new NodeEvidence({ clock, log }),
        priorityProblem: undefined,
        links: new EventEmitter(),
      },
      signal: new AbortController().signal,
      begin: async () => {},
      features: [],
      onRemoved: ended.resolve,
      onFatal: ended.resolve,
    },
    () => ({ kind: 'running' }),
  );
  const client = createRemoteClient({ ...core, clock, random, metrics, logger: log });
  return { core, client, ended: ended.promise, stop: () => stops.run() };
}

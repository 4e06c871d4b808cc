/**
 * The process of a sandbox's replica. Its argument is its `ReplicaPlan` as JSON. It waits for a
 * `StartOrder` over IPC, reports when it is up, and runs until it is killed or the channel closes.
 */

import { EventEmitter, once } from 'node:events';
import { mkdir } from 'node:fs/promises';
import { flushCompileCache } from 'node:module';
import { openRuntime } from '../../agents/node/pods/runtime/open-runtime.ts';
import { dataPaths } from '../data-directory/data-dir.ts';
import { NodeEvidence } from '../health/node-evidence.ts';
import { systemClock as clock } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import { createLogger } from '../lib/logger.ts';
import { entropyRandom } from '../lib/random.ts';
import { startConsensusThread } from '../node/consensus-thread.ts';
import { StopList } from '../node/stop-list.ts';
import { type ReplicaPlan, type StartOrder, settingsOf } from './plan.ts';

/** Kills the whole process group, which in a checkout also includes the console's build. */
const end = () => process.kill(-process.pid, 'SIGKILL');
process.once('disconnect', end);
if (!process.connected) end();

const plan = JSON.parse(process.argv[2] ?? '') as ReplicaPlan;
const ordered = once(process, 'message') as Promise<[StartOrder]>;
const logBindings = { node: plan.node.name };
const log = createLogger('info', logBindings);
// Start the consensus thread first, so that it loads its modules while this thread loads its own.
const thread = startConsensusThread({ log, logLevel: 'info', logBindings });

await start().catch(fail);
// Node saves compiled code only at an orderly exit, and this process is killed. Save the code now,
// so that the next replica can use it.
flushCompileCache();
process.send?.({ kind: 'up' });

async function start(): Promise<void> {
  const [{ replicaRole }, { simulationOf }, { resolveConfig }, { createMetrics }] =
    await Promise.all([
      import('../node/replica.ts'),
      import('./simulation.ts'),
      import('../settings/config.ts'),
      import('../lib/metrics.ts'),
    ]);
  const { config, given } = resolveConfig({ flags: settingsOf(plan), environment: {} });
  const [order] = await ordered;
  await mkdir(config.dataDir, { recursive: true, mode: 0o700 });
  await replicaRole(thread).start({
    ...order,
    ...(await openRuntime({ name: 'docker', socketPath: config.dockerSocket })),
    config,
    given,
    paths: dataPaths(config.dataDir),
    features: [],
    shared: {
      clock,
      random: entropyRandom(),
      log,
      metrics: createMetrics(),
      links: new EventEmitter(),
      evidence: new NodeEvidence({ clock, log }),
      priorityProblem: undefined,
    },
    simulation: simulationOf(plan.node),
    stops: new StopList(log, clock),
    signal: new AbortController().signal,
    begin: async () => {},
    onRemoved: fail,
    onFatal: fail,
  });
}

function fail(error: unknown): Promise<never> {
  log.error({ error }, 'the node cannot go on');
  return new Promise(() => process.send?.({ kind: 'failed', why: messageOf(error) }, end));
}

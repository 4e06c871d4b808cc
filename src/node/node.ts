/**
 * Starts and stops one node, in either role: the checks before the start, the data directory, and the
 * end of a node that was removed. `replica.ts` and `worker/worker.ts` compose the rest.
 */

import { EventEmitter } from 'node:events';
import { flushCompileCache } from 'node:module';
import { openRuntime } from '../../agents/node/pods/runtime/open-runtime.ts';
import { execRootOf } from '../../agents/node/pods/runtime/options.ts';
import { checkSocketPath } from '../control/server.ts';
import { clearStep, recordStep, START_STEPS, type StartStep } from '../control/start-progress.ts';
import { dataPaths, readNodeFile, takeDataDir, unusable } from '../data-directory/data-dir.ts';
import { maybeSaveRefusal, requireNoRefusal } from '../data-directory/lasting-refusal.ts';
import type { Feature } from '../extension/feature.ts';
import { NodeEvidence } from '../health/node-evidence.ts';
import { watchProcessor } from '../health/processor-watch.ts';
import { cleanUpHost } from '../host/cleanup.ts';
import { checkPorts } from '../host/free-ports.ts';
import { LOG_DIRECTORY } from '../host/host-logs.ts';
import { restartHungRuntime } from '../host/hung-runtime/restart-hung-runtime.ts';
import { runtimeServiceOf } from '../host/hung-runtime/runtime-service.ts';
import { releaseAfterStart } from '../host/idle-memory.ts';
import { findLeftovers } from '../host/leftovers.ts';
import { hasSystemd } from '../host/node-process.ts';
import { fitMemoryProtection, raiseOwnPriority } from '../host/own-priority.ts';
import { checkPrerequisites } from '../host/prerequisites.ts';
import { withChosenRuntime } from '../host/runtime-choice.ts';
import { GracefulShutdown, SYSTEMD } from '../host/shutdown/graceful-shutdown.ts';
import { volumesIn } from '../host/shutdown/volumes.ts';
import { systemClock } from '../lib/clock.ts';
import { parseDurationMs } from '../lib/duration.ts';
import { hasCode, type SkeinError } from '../lib/errors.ts';
import { LoopMeter } from '../lib/event-loop/loop-meter.ts';
import { watchLoop } from '../lib/event-loop/loop-watch.ts';
import { forbidCoreDumps } from '../lib/linux/core-dumps.ts';
import type { Logger } from '../lib/logger.ts';
import { createMetrics } from '../lib/metrics.ts';
import { entropyRandom } from '../lib/random.ts';
import { apiEndpoint, keepFamily } from '../settings/own-addresses.ts';
import { runtimeOf } from '../settings/runtime-settings.ts';
import type { NodeConfig, SettingKey } from '../settings/settings.ts';
import type { NodeRole, Shared, Starting } from './context.ts';
import { settleRuntime } from './runtime-change/settle-runtime.ts';
import { StopList } from './stop-list.ts';

export type StartOptions = {
  /** Settings that were set explicitly. */
  readonly given: ReadonlySet<SettingKey>;
  readonly features: readonly Feature[];
  /** Join token for the first start. */
  readonly token?: string;
  readonly log: Logger;
  readonly role: NodeRole;
  /** Fires when the node is stopped during its start. */
  readonly signal: AbortSignal;
};

export interface RunningNode {
  /**
   * Resolves with the reason when the node must stop; if it was removed, after it has stopped and
   * removed its containers. With the code role-changed it must be stopped and started again.
   */
  readonly failed: Promise<Error>;
  /** Addresses in use besides `--advertise-address`; the node must restart when one changes. */
  readonly detectedAddresses: readonly string[];
  readonly links: Shared['links'];
  /** If the whole machine is stopping, stops the pods, within their limit. Never rejects. */
  drainIfMachineStops(): Promise<void>;
  /** Transfers leadership, stops in order, leaves containers, routes and rules unchanged. */
  stop(): Promise<void>;
}

/** Time after which the work of a start is done. */
const SETTLED_MS = 4000;

/**
 * Returns the settings with a default advertise address in the IP family that the node used before;
 * see keepFamily.
 */
export async function withFormerFamily(config: NodeConfig): Promise<NodeConfig> {
  // Ignore an unreadable file here; the start reports it later.
  const file = await readNodeFile(dataPaths(config.dataDir).cluster).catch(() => undefined);
  const former =
    file?.role === 'worker' ? file : file?.members.find(({ peer }) => peer === file.peer);
  return { ...config, advertiseAddress: [keepFamily(config.advertiseAddress[0], former?.api)] };
}

/**
 * Starts a node. Rejects with config-invalid, prerequisite-missing, not-admitted, data-damaged,
 * disk-failed, role-changed or aborted; everything that was started is stopped then.
 */
export async function startNode(settings: NodeConfig, options: StartOptions): Promise<RunningNode> {
  const { log, signal, role } = options;
  if (!forbidCoreDumps()) log.warn({}, 'a crash may leave a core file, with secrets in it');
  // Node.js writes its compile cache only at an orderly exit. Without the cache the next start
  // loads the TypeScript compiler, which costs some 10 MiB for each thread.
  flushCompileCache();
  await fitMemoryProtection(log);
  const config = await withChosenRuntime(settings, options.given);
  await checkPrerequisites(config);
  for (const { what, remedy } of await findLeftovers(config))
    log.warn({ what, remedy }, 'another program has left something on this host');
  const shared: Shared = {
    clock: systemClock,
    random: entropyRandom(),
    log,
    metrics: createMetrics(),
    evidence: new NodeEvidence({ clock: systemClock, log }),
    links: new EventEmitter(),
    // Before other threads start: they inherit the priority.
    priorityProblem: await raiseOwnPriority(log),
  };
  const failed = Promise.withResolvers<Error>();
  const stops = new StopList(log, shared.clock);
  const loopWatch = watchLoop(shared, { name: 'api', beats: role.beats });
  stops.add('event loop watch', async () => loopWatch.stop());
  const meter = new LoopMeter(0);
  const endProcessorWatch = watchProcessor({ ...shared, meter });
  stops.add('processor watch', async () => {
    endProcessorWatch();
    meter.close();
  });
  const removal = new AbortController();
  const onRemoved = (error: SkeinError) => removal.abort(error);
  const endAsRemoved = async (): Promise<void> => {
    log.error({ error: removal.signal.reason }, 'the cluster has removed this node');
    await stops.run();
    // The lock keeps `skein reset` from cleaning up at the same time.
    const lock = await takeDataDir(config.dataDir).catch(() => undefined);
    await cleanUpHost(config, log);
    await lock?.release();
  };
  const refusal = new AbortController();
  let ending: Promise<void> | undefined;
  const onFatal = (error: Error): void => {
    ending ??= maybeSaveRefusal(shared, config.dataDir, error).then(failed.resolve);
    // Abort a start in progress: no agent may start on data that was refused as an older copy, or
    // because its log has diverged from the cluster's.
    if (hasCode(error, 'rolled-back')) refusal.abort(error);
  };
  let started: Started;
  try {
    const either = AbortSignal.any([signal, removal.signal, refusal.signal]);
    started = await start(config, role, {
      ...options,
      signal: either,
      shared,
      stops,
      onRemoved,
      onFatal,
    });
    either.throwIfAborted();
  } catch (error) {
    await ending;
    if (removal.signal.aborted) await endAsRemoved();
    else await stops.run();
    throw refusal.signal.aborted ? await failed.promise : unusable(config.dataDir, error);
  }
  removal.signal.addEventListener('abort', () => {
    void endAsRemoved().finally(() => failed.resolve(removal.signal.reason));
  });
  stops.add('settling', releaseWhenSettled(shared, role));
  log.info({ api: `https://${apiEndpoint(config)}` }, 'the node is up');
  return {
    failed: failed.promise,
    detectedAddresses: started.detectedAddresses,
    links: shared.links,
    drainIfMachineStops: () => started.shutdown.drainIfMachineStops(),
    stop: () => stops.run().then(() => started.shutdown.finish()),
  };
}

/** Releases the memory of the start once its work is done. Returns its stop function. */
function releaseWhenSettled({ clock }: Shared, role: NodeRole): () => Promise<void> {
  let endReleases = () => {};
  const timer = clock.after(SETTLED_MS, () => {
    // Flush again, for the modules that agents have loaded since the first flush.
    flushCompileCache();
    endReleases = releaseAfterStart({ clock, releaseHeaps: role.releaseHeaps });
  });
  return async () => {
    timer.cancel();
    endReleases();
  };
}

type Started = {
  readonly detectedAddresses: readonly string[];
  readonly shutdown: GracefulShutdown;
};

async function start(
  config: NodeConfig,
  role: NodeRole,
  starting: Omit<Starting, 'config' | 'paths' | 'begin' | 'runtime' | 'imageStore'>,
): Promise<Started> {
  const { shared, stops } = starting;
  const paths = dataPaths(config.dataDir);
  checkSocketPath(paths.socket);
  const lock = await takeDataDir(paths.root);
  stops.add('data directory', () => lock.release());
  stops.add('step of the start', () => clearStep(paths.root));
  const begin = (step: StartStep): Promise<void> => {
    shared.log.info({}, START_STEPS[step]);
    return recordStep(paths.root, step);
  };
  await requireNoRefusal(paths.root);
  await checkPorts(config);
  // Before the role starts, because its start waits for the runtime.
  const endRestarts = restartHungRuntime({
    ...shared,
    service: runtimeServiceOf(runtimeOf(config)),
  });
  stops.add('restart of a hung runtime', async () => endRestarts());
  const opened = await openRuntime(runtimeOf(config), {
    clock: shared.clock,
    random: shared.random,
    logRoot: LOG_DIRECTORY,
    // Several nodes may share a machine, and each takes over all execs in its directory.
    execRoot: execRootOf(config.nodeName),
    logRotation: { fileMib: config.containerLogMaxMib, files: config.containerLogMaxFiles },
  });
  const context = { ...starting, ...opened, config, paths, begin };
  await settleRuntime(context);
  await begin('cluster');
  const { detectedAddresses, ...parts } = await role.start(context);
  const volumes = volumesIn(paths.volumes);
  const shutdown = new GracefulShutdown(
    { ...shared, ...parts, volumes, init: hasSystemd() ? SYSTEMD : undefined },
    parseDurationMs(config.shutdownGracePeriod) ?? 0,
  );
  stops.add('graceful shutdown', async () => shutdown.stop());
  await clearStep(paths.root);
  // Added last, so that it is the first step of a stop. Leadership moves while this node still
  // serves, and clients need not wait for an election.
  stops.add('leadership', parts.transferLeadership);
  return { detectedAddresses, shutdown };
}

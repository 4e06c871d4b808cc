/** Runs a node in the foreground: `skein up` and `skein join`. */

import { dataPaths, readNodeFile } from '../data-directory/data-dir.ts';
import { takeNotifySocket } from '../host/watchdog/notify-socket.ts';
import { maybeStartWatchdog } from '../host/watchdog/watchdog.ts';
import { systemClock } from '../lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import { overdueMsOf } from '../lib/event-loop/loop-beats.ts';
import { keepTickShape } from '../lib/event-loop/tick-shape.ts';
import { keepLastReadings } from '../lib/linux/descriptors.ts';
import { createLogger, type Logger } from '../lib/logger.ts';
import { startConsensusThread } from '../node/consensus-thread.ts';
import type { RunningNode, StartOptions } from '../node/node.ts';
import type { NodeConfig, SettingKey } from '../settings/settings.ts';
import { useProxy } from './use-proxy.ts';

export type RunOptions = {
  readonly given: ReadonlySet<SettingKey>;
  readonly token?: string;
};

export type RunEnvironment = {
  /** Starts the node; see startNode. */
  readonly start: (
    config: NodeConfig,
    options: Omit<StartOptions, 'role' | 'features'>,
  ) => Promise<RunningNode>;
  /** Calls the listener for every SIGTERM and SIGINT. */
  readonly onSignal: (listener: (signal: string) => void) => void;
  /**
   * Calls `onMoved` when the machine has another address instead of `address`. Returns a function
   * that stops the watch.
   */
  readonly watchAddress: (
    address: string,
    onMoved: (address: string) => void,
    links: RunningNode['links'],
  ) => () => void;
  /** Exits the process at once. */
  readonly exit: (code: number) => void;
  readonly log: Logger;
};

/** Subsystems have their own deadlines; this one is for a stop that hangs in spite of them. */
const STOP_DEADLINE_MS = 30_000;

/**
 * Runs the node until a signal or its failure and resolves with the exit code: 0 after an ordinary
 * stop, also during the start. A second signal exits the process at once. Rejects when the node
 * cannot start.
 *
 * Resolves with `again` when the node has stopped for a restart, because its automatically detected
 * address has changed. Certificates, tunnels and records in the cluster contain the address, and
 * all connections through the old one are dead: a restart updates everything, and leaves the
 * containers alone. The same happens when the node has become a worker or a replica, or has changed
 * its container runtime.
 */
export async function runNode(
  config: NodeConfig,
  options: RunOptions,
  environment: RunEnvironment,
): Promise<number | 'again'> {
  const { start, onSignal, watchAddress, exit, log } = environment;
  const stopping = new AbortController();
  const startDeadline = () => setTimeout(() => exit(1), STOP_DEADLINE_MS).unref();
  let deadline: NodeJS.Timeout | undefined;
  const told = new Promise<void>((resolve) => {
    onSignal((signal) => {
      if (stopping.signal.aborted) return exit(1);
      log.info({ signal }, 'stopping; containers go on, unless the machine shuts down');
      stopping.abort(new SkeinError('aborted', `told to stop by ${signal}`));
      deadline = startDeadline();
      resolve();
    });
  });
  let node: RunningNode;
  try {
    node = await start(config, { ...options, log, signal: stopping.signal });
  } catch (error) {
    // Everything that was started has been stopped again.
    if (stopping.signal.aborted && hasCode(error, 'aborted', 'role-changed')) return 0;
    if (hasCode(error, 'role-changed')) return 'again';
    throw error;
  }
  const moved = Promise.withResolvers<'moved'>();
  // A configured address may belong to no interface: it is never changed automatically.
  const advertised = options.given.has('advertiseAddress') ? [] : config.advertiseAddress;
  const watches = [...advertised, ...node.detectedAddresses].map((from) =>
    watchAddress(
      from,
      (to) => {
        log.warn({ from, to }, 'this machine has a new address: starting anew; containers go on');
        moved.resolve('moved');
      },
      node.links,
    ),
  );
  const end = await Promise.race([node.failed, told, moved.promise]);
  for (const unwatch of watches) unwatch();
  const isAgain = end === 'moved' || hasCode(end, 'role-changed');
  if (end instanceof Error && !isAgain) {
    log.error({ error: end }, 'the node cannot go on');
    return 1;
  }
  if (stopping.signal.aborted) {
    // The drain has its own time limit, so suspend the stop deadline while it runs.
    clearTimeout(deadline);
    await node.drainIfMachineStops();
    startDeadline();
  }
  await node.stop();
  return isAgain && !stopping.signal.aborted ? 'again' : 0;
}

/** Runs the node in this process, and first logs the `warnings` about its settings. */
export async function runHere(
  config: NodeConfig,
  {
    warnings,
    features,
    ...options
  }: RunOptions & Pick<StartOptions, 'features'> & { readonly warnings: readonly string[] },
): Promise<never> {
  useProxy(config);
  keepTickShape();
  keepLastReadings();
  const notifySocket = takeNotifySocket();
  const logBindings = { node: config.nodeName };
  const log = createLogger(config.logLevel, logBindings);
  for (const warning of warnings) log.warn({ warning }, 'the configuration needs a correction');
  // Ignore an unreadable cluster.json here: the node's start reports it.
  const file = await readNodeFile(dataPaths(config.dataDir).cluster).catch(() => undefined);
  // Start the consensus thread before importing the other modules, so that the thread loads its own
  // modules in parallel on another processor.
  const thread =
    file?.role === 'worker'
      ? undefined
      : startConsensusThread({ log, logLevel: config.logLevel, logBindings });
  const consensusOverdueMs = () => (thread ? overdueMsOf(thread.beats, 'consensus') : 0);
  const watchdog = maybeStartWatchdog(
    { clock: systemClock, log, consensusOverdueMs },
    notifySocket,
  );
  let code: number | 'again';
  try {
    const [{ startNode, withFormerFamily }, { watchAddress }, role] = await Promise.all([
      import('../node/node.ts'),
      import('../settings/default-address.ts'),
      thread === undefined
        ? import('../node/worker/worker.ts').then(({ workerRole }) => workerRole(log))
        : import('../node/replica.ts').then(({ replicaRole }) => replicaRole(thread)),
    ]);
    const isGiven = options.given.has('advertiseAddress');
    code = await runNode(isGiven ? config : await withFormerFamily(config), options, {
      start: async (settings, starting) => {
        const node = await startNode(settings, { ...starting, log, role, features });
        watchdog?.onStarted();
        maybeWelcome(settings, log);
        return node;
      },
      onSignal: (listener) => {
        process.on('SIGTERM', listener);
        process.on('SIGINT', listener);
      },
      watchAddress: (address, onMoved, links) =>
        watchAddress({ clock: systemClock, links }, address, onMoved),
      exit: (status) => process.exit(status),
      log: createLogger(config.logLevel, logBindings, { sync: true }),
    });
  } catch (error) {
    await thread?.stop();
    throw error;
  }
  if (code !== 'again') process.exit(code);
  await thread?.stop();
  watchdog?.disarm();
  // execve keeps the pid, so that a supervisor sees the same process, with a fresh memory.
  const { execPath, execArgv, argv, env } = process;
  // `skein join` has taken the token out of the environment, and refuses to run without one.
  const token = options.token === undefined ? {} : { SKEIN_TOKEN: options.token };
  const variables = { ...env, ...token, ...notifySocket?.variables };
  process.execve?.(execPath, [execPath, ...execArgv, ...argv.slice(1)], variables);
  // Without execve the supervisor has to start the process again.
  process.exit(1);
}

/**
 * Merges the user's kubeconfig and prints the next steps, if the node seems to have been started by
 * a user. A service has neither a terminal nor HOME, and nobody would read its next steps.
 */
function maybeWelcome(config: NodeConfig, log: Logger): void {
  if (!process.stdout.isTTY && !(config.writeKubeconfig && process.env['HOME'])) return;
  // A closed pipe on standard output must not end the node.
  process.stdout.on('error', () => {});
  import('./welcome.ts')
    .then(({ welcome }) => welcome(config))
    .catch((error: unknown) => log.warn({ error: messageOf(error) }, 'no next steps were shown'));
}

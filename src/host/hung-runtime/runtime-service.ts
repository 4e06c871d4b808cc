/** The runtime's daemon on this machine: its socket, its process and its systemd unit. */

import { readFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import type { RuntimeName } from '../../../agents/node/pods/ports.ts';
import type { RuntimeChoice } from '../../../agents/node/pods/runtime/open-runtime.ts';
import { pingRuntime } from '../../../agents/node/pods/runtime/trial.ts';
import { messageOf } from '../../lib/errors.ts';
import { runCommand } from '../../lib/linux/command.ts';
import { readOfEach, readThreadStates } from '../../lib/linux/process-stat.ts';
import { hasSocket } from '../../lib/linux/socket-owner.ts';
import { ifMissing } from '../../lib/missing-files.ts';
import { http } from '../../lib/node-http.ts';
import { hasSystemd } from '../node-process.ts';
import { showUnits, type UnitProperties } from '../systemd-units.ts';
import { configurationPathOf, type RuntimeDaemon, unitOf } from './decide-restart.ts';

export interface RuntimeService {
  readonly name: RuntimeName;
  /**
   * Resolves with true if the daemon has neither answered nor refused a request when `signal`
   * fires. Never rejects.
   */
  isSilent(signal: AbortSignal): Promise<boolean>;
  /** Resolves with undefined unless systemd runs the daemon behind the socket. */
  observe(): Promise<RuntimeDaemon | undefined>;
  /** Kills the daemon, and has systemd start another. Does not wait for that start. */
  restart(): Promise<void>;
}

/** Docker answers this from its memory, without the lock of any container. */
const PROBE_PATH = '/containers/json?limit=1';
const FULL_QUEUE_RETRY_MS = 500;
/** The relations by which systemd passes a restart on to other units. */
const DEPENDENTS = ['RequiredBy', 'BoundBy', 'ConsistsOf'];

export function runtimeServiceOf(runtime: RuntimeChoice): RuntimeService {
  const { name, socketPath } = runtime;
  const ask = name === 'docker' ? askDocker : askContainerd;
  return {
    name,
    isSilent: async (signal) => {
      // A daemon that has hung for long has a full queue of connections, but so may a busy one.
      while ((await ask(socketPath, signal)) === 'EAGAIN' && !signal.aborted) {
        await delay(FULL_QUEUE_RETRY_MS, undefined, { signal }).catch(() => {});
      }
      return signal.aborted;
    },
    observe: () => observeDaemon(runtime),
    restart: async () => {
      // A hung daemon ignores SIGTERM until systemd's timeout, or wakes up and stops containers.
      await runCommand('systemctl', ['kill', '--kill-who=main', '--signal=SIGKILL', unitOf(name)]);
      await runCommand('systemctl', ['restart', '--no-block', unitOf(name)]);
    },
  };
}

/** Resolves with the error's code if the request has got no response. */
function askDocker(socketPath: string, signal: AbortSignal): Promise<string | undefined> {
  return new Promise((resolve) => {
    http
      .get({ socketPath, path: PROBE_PATH, agent: false, signal }, (response) => {
        response.destroy();
        resolve(undefined);
      })
      .on('error', ({ code }: NodeJS.ErrnoException) => resolve(code));
  });
}

/** As `askDocker`. containerd tells its version without any lock. */
async function askContainerd(socketPath: string, signal: AbortSignal): Promise<string | undefined> {
  try {
    await pingRuntime({ name: 'containerd', socketPath }, signal);
    return undefined;
  } catch (error) {
    let cause = error as NodeJS.ErrnoException;
    while (cause.cause instanceof Error) cause = cause.cause;
    return cause.code;
  }
}

async function observeDaemon({
  name,
  socketPath,
}: RuntimeChoice): Promise<RuntimeDaemon | undefined> {
  if (!hasSystemd()) return undefined;
  const properties = ['ActiveState', 'MainPID', 'KillMode', ...DEPENDENTS];
  const [unit = {}] = await showUnits([unitOf(name)], properties);
  const proc = `/proc/${unit['MainPID']}`;
  if (unit['ActiveState'] !== 'active' || !(await hasSocket(proc, socketPath))) return undefined;
  const words = (await readFile(`${proc}/cmdline`, 'utf8')).split('\0');
  const threadStates = await readThreadStates(Number(unit['MainPID']));
  const programs = await readOfEach('/proc', 'comm');
  return {
    threadStates,
    words,
    ...(name === 'docker'
      ? {
          configuration: await readFile(configurationPathOf(words), 'utf8').catch(
            ifMissing(undefined),
          ),
        }
      : { complaint: await containerdComplaint(words) }),
    killMode: unit['KillMode'] ?? '',
    dependents: await activeDependentsOf(unit),
    // The daemon cannot be asked, but every running container has a shim.
    hasContainers: programs.some((program) => program.startsWith('containerd-shim')),
  };
}

/** Has containerd load the configuration that a daemon with this command line would load. */
function containerdComplaint(words: readonly string[]): Promise<string | undefined> {
  const [program = 'containerd', ...flags] = words.filter(Boolean);
  return runCommand(program, [...flags, 'config', 'dump']).then(() => undefined, messageOf);
}

async function activeDependentsOf(unit: UnitProperties): Promise<string[]> {
  const names = DEPENDENTS.flatMap((relation) => unit[relation]?.split(' ') ?? []);
  const services = [...new Set(names.filter((name) => name.endsWith('.service')))];
  return (await showUnits(services, ['Id', 'ActiveState'])).flatMap(({ Id = '', ActiveState }) =>
    ActiveState === 'inactive' || ActiveState === 'failed' ? [] : [Id],
  );
}

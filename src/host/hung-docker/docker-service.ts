/** Docker's daemon on this machine: its socket, its process and its systemd unit. */

import { readdir, readFile, readlink, realpath } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { runCommand } from '../../lib/linux/command.ts';
import { ifMissing } from '../../lib/missing-files.ts';
import { http } from '../../lib/node-http.ts';
import { hasSystemd } from '../node-process.ts';
import { showUnits, type UnitProperties } from '../systemd-units.ts';
import { configurationPathOf, DOCKER_UNIT, type DockerDaemon } from './decide-restart.ts';

export interface DockerService {
  /**
   * Resolves with true if the daemon has neither answered nor refused a request when `signal`
   * fires. Never rejects.
   */
  isSilent(signal: AbortSignal): Promise<boolean>;
  /** Resolves with undefined unless systemd runs the daemon behind the socket. */
  observe(): Promise<DockerDaemon | undefined>;
  /** Kills the daemon, and has systemd start another. Does not wait for that start. */
  restart(): Promise<void>;
}

/** Docker answers this from its memory, without the lock of any container. */
const PROBE_PATH = '/containers/json?limit=1';
const FULL_QUEUE_RETRY_MS = 500;
/** The relations by which systemd passes a restart on to other units. */
const DEPENDENTS = ['RequiredBy', 'BoundBy', 'ConsistsOf'];

export function dockerServiceAt(socketPath: string): DockerService {
  return {
    isSilent: async (signal) => {
      // A daemon that has hung for long has a full queue of connections, but so may a busy one.
      while ((await ask(socketPath, signal)) === 'EAGAIN' && !signal.aborted) {
        await delay(FULL_QUEUE_RETRY_MS, undefined, { signal }).catch(() => {});
      }
      return signal.aborted;
    },
    observe: () => observeDaemon(socketPath),
    restart: async () => {
      // A hung daemon ignores SIGTERM until systemd's timeout, or wakes up and stops containers.
      await runCommand('systemctl', ['kill', '--kill-who=main', '--signal=SIGKILL', DOCKER_UNIT]);
      await runCommand('systemctl', ['restart', '--no-block', DOCKER_UNIT]);
    },
  };
}

/** Resolves with the error's code if the request has got no response. */
function ask(socketPath: string, signal: AbortSignal): Promise<string | undefined> {
  return new Promise((resolve) => {
    http
      .get({ socketPath, path: PROBE_PATH, agent: false, signal }, (response) => {
        response.destroy();
        resolve(undefined);
      })
      .on('error', ({ code }: NodeJS.ErrnoException) => resolve(code));
  });
}

async function observeDaemon(socketPath: string): Promise<DockerDaemon | undefined> {
  if (!hasSystemd()) return undefined;
  const properties = ['ActiveState', 'MainPID', 'KillMode', ...DEPENDENTS];
  const [unit = {}] = await showUnits([DOCKER_UNIT], properties);
  const proc = `/proc/${unit['MainPID']}`;
  if (unit['ActiveState'] !== 'active' || !(await hasSocket(proc, socketPath))) return undefined;
  const words = (await readFile(`${proc}/cmdline`, 'utf8')).split('\0');
  const threads = await readAll(`${proc}/task`, 'status');
  const programs = await readAll('/proc', 'comm');
  return {
    threadStates: threads.map((status) => /^State:\s*(\w)/m.exec(status)?.[1] ?? '').join(''),
    words,
    configuration: await readFile(configurationPathOf(words), 'utf8').catch(ifMissing(undefined)),
    killMode: unit['KillMode'] ?? '',
    dependents: await activeDependentsOf(unit),
    // Docker cannot be asked, but every running container has a shim.
    hasContainers: programs.some((name) => name.startsWith('containerd-shim')),
  };
}

/**
 * True if the process with the directory `proc` has a socket open that is bound to `socketPath`.
 * A connection's peer would not tell: with socket activation, the kernel names systemd as the peer.
 */
async function hasSocket(proc: string, socketPath: string): Promise<boolean> {
  const wanted = await realpath(socketPath);
  const descriptors = await readdir(`${proc}/fd`);
  const targetOf = (name: string) => readlink(`${proc}/fd/${name}`).catch(() => '');
  const open = new Set(await Promise.all(descriptors.map(targetOf)));
  // The last two columns are the socket's inode and its path.
  const bound = (await readFile('/proc/net/unix', 'utf8')).matchAll(/ (\d+) (\/.*)$/gm);
  for (const [, inode, path = ''] of bound) {
    if (!open.has(`socket:[${inode}]`)) continue;
    if ((await realpath(path).catch(() => path)) === wanted) return true;
  }
  return false;
}

/** Reads `file` of each process or thread in `directory`, and skips those that end meanwhile. */
async function readAll(directory: string, file: string): Promise<string[]> {
  const texts: string[] = [];
  for (const id of (await readdir(directory)).filter((name) => /^\d+$/.test(name))) {
    try {
      texts.push(await readFile(`${directory}/${id}/${file}`, 'utf8'));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== 'ENOENT' && code !== 'ESRCH') throw error;
    }
  }
  return texts;
}

async function activeDependentsOf(unit: UnitProperties): Promise<string[]> {
  const names = DEPENDENTS.flatMap((relation) => unit[relation]?.split(' ') ?? []);
  const services = [...new Set(names.filter((name) => name.endsWith('.service')))];
  return (await showUnits(services, ['Id', 'ActiveState'])).flatMap(({ Id = '', ActiveState }) =>
    ActiveState === 'inactive' || ActiveState === 'failed' ? [] : [Id],
  );
}

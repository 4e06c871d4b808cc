/**
 * One run of qemu-storage-daemon. It has no privileges, and sees only /usr and the files of its
 * volume.
 */

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Daemon } from '../../../../agents/node/common/daemon.ts';
import { STORAGE_DAEMON } from '../../../../agents/node/common/replicated-prerequisites.ts';
import { runCommand } from '../../../lib/linux/command.ts';
import { findProgram } from '../../../lib/linux/find-program.ts';
import { Qmp } from './qmp.ts';
import { AS_USER, shareDirectory, type VolumePaths } from './run-files.ts';
import { listensOn } from './unix-listener.ts';

/** Options of the command line, each with its value. */
export type DaemonOptions = readonly (readonly [option: string, value: object | string])[];

/** Files that end with the daemon. Default: none. */
export type HeldFiles = {
  /** FUSE is mounted on this file, and the daemon serves it through FUSE_DESCRIPTOR. */
  readonly fuseFile?: string;
  /** The daemon holds a lock on this file, which must exist. */
  readonly lockFile?: string;
};

/**
 * Given this path as its mount point, libfuse uses the already mounted descriptor 3. QEMU requires
 * a regular file at the path, so CONFINE_SCRIPT creates one.
 */
export const FUSE_DESCRIPTOR = '/dev/fd/3';

/**
 * QEMU allocates a buffer for each request. By default glibc returns the buffers of parallel
 * requests to the kernel at once, and faulting them in again doubles the CPU time of large requests.
 */
const KEEP_BUFFERS = {
  MALLOC_MMAP_THRESHOLD_: String(4 * 1024 * 1024),
  MALLOC_TRIM_THRESHOLD_: String(16 * 1024 * 1024),
};

const START_POLL_MS = 10;
const START_POLLS_MAX = 3000;

/** Arguments: the file to mount FUSE on or "", the file to lock or "", and the command. */
const LAUNCH_SCRIPT = `
set -e
echo -999 2> /dev/null > /proc/self/oom_score_adj || true
if [ -n "$1" ]; then
  : > "$1"
  exec 3<> /dev/fuse
  busybox mount -i -t fuse -o fd=3,rootmode=100000,user_id=0,group_id=0 skein-volume "$1"
fi
if [ -n "$2" ]; then
  exec 4< "$2"
  flock 4
fi
shift 2
exec "$@"`;

/**
 * Arguments: the directories for /run and /copy, and the command. The daemon's mount namespace must
 * hold no other mount. If it held the last reference to the file system that the daemon serves, the
 * daemon's exit would unmount that file system and deadlock waiting for the daemon.
 */
const CONFINE_SCRIPT = `
set -e
umask 022
mkdir -p root
mount -t tmpfs -o mode=755 root root
cd root
mkdir -p run copy old dev/fd
: > dev/null > .${FUSE_DESCRIPTOR}
for name in usr bin sbin lib lib64; do
  if [ -L /$name ]; then cp -P /$name .; elif [ -d /$name ]; then mkdir $name; mount --bind /$name $name; fi
done
mount --bind /dev/null dev/null
mount --bind "$1" run
mount --bind "$2" copy
shift 2
pivot_root . old
cd /
"$BUSYBOX" umount -l /old
exec "$@"`;

export class StorageDaemon {
  readonly #daemon: Daemon;
  readonly #paths: VolumePaths;
  readonly #directory: string;
  readonly #socket: string;
  #connecting: Promise<Qmp> | undefined;
  #qmp: Qmp | undefined;
  #isHandedOver = false;

  /** The daemon sees `directory` as /run. `role` is unique within the volume. */
  constructor(paths: VolumePaths, directory: string, role: string) {
    this.#daemon = daemonOf(paths, role);
    this.#paths = paths;
    this.#directory = directory;
    this.#socket = `sockets/${role}.qmp`;
  }

  /** Resolves when all options are in effect. */
  async start(options: DaemonOptions, held: HeldFiles = {}): Promise<void> {
    const launch = ['-c', LAUNCH_SCRIPT, 'sh', held.fuseFile ?? '', held.lockFile ?? ''];
    const socket = join(this.#directory, this.#socket);
    await rm(socket, { force: true });
    const busybox = findProgram({ program: 'busybox', package: 'busybox-static' });
    const confine = [busybox, 'sh', '-c', CONFINE_SCRIPT, 'sh', this.#directory, this.#paths.copy];
    const command = [
      ...[findProgram({ program: 'setpriv', package: 'util-linux' }), ...AS_USER],
      findProgram(STORAGE_DAEMON),
      ...options.flatMap(([option, value]) => [
        `--${option}`,
        typeof value === 'string' ? value : JSON.stringify(value),
      ]),
      ...['--chardev', `socket,id=qmp,path=/run/${this.#socket},server=on,wait=off`],
      ...['--monitor', 'chardev=qmp'],
    ];
    await this.#daemon.ensure({
      program: 'sh',
      package: 'dash',
      args: [...launch, 'unshare', '--mount', ...confine, ...command],
      env: { BUSYBOX: busybox, ...KEEP_BUFFERS },
      once: true,
    });
    await untilListening(this.#daemon, socket);
  }

  isAlive(): boolean {
    return this.#daemon.isAlive();
  }

  pid(): number | undefined {
    return this.#daemon.pid();
  }

  hasExited(): boolean {
    return this.#daemon.hasExited();
  }

  lastOutput(): string {
    return this.#daemon.lastOutput();
  }

  /** The id of the oldest QMP command that has no reply yet. */
  get waitingFor(): string | undefined {
    return this.#qmp?.waitingFor;
  }

  /** Runs a QMP command. */
  async execute<T = unknown>(command: string, args?: object): Promise<T> {
    if (this.#qmp?.isClosed !== false) {
      this.#connecting ??= Qmp.connect(join(this.#directory, this.#socket)).finally(() => {
        this.#connecting = undefined;
      });
      this.#qmp = await this.#connecting;
    }
    if (this.#isHandedOver) this.#qmp.close();
    return this.#qmp.execute<T>(command, args);
  }

  /**
   * Leaves the daemon running for a successor of this object, which takes over its name and its
   * only QMP connection. Work that is still running here can then neither command nor kill it.
   */
  handOver(): void {
    this.#isHandedOver = true;
    this.#qmp?.close();
  }

  /** Kills the daemon, and resolves once it can no longer write. */
  async kill(): Promise<void> {
    if (this.#isHandedOver) throw new Error('the daemon belongs to a successor');
    this.#qmp?.close();
    await this.#daemon.kill();
  }
}

/** The major version of the installed qemu-storage-daemon. */
export async function qemuVersion(): Promise<number> {
  const output = await runCommand(findProgram(STORAGE_DAEMON), ['--version']);
  return Number(/version (\d+)/.exec(output)?.[1]);
}

/** The process that has `role` in the volume. */
export function daemonOf({ name, daemons }: VolumePaths, role: string): Daemon {
  return new Daemon(`volume-${name}-${role}`, daemons);
}

/** Makes the directory of a session or receiver, in which USER can write only to `sockets`. */
export async function makeRunDirectory({ run }: VolumePaths, directory: string): Promise<void> {
  for (const path of [dirname(run), run, directory]) await shareDirectory(path);
  await shareDirectory(join(directory, 'sockets'), true);
}

/**
 * Resolves once `socket` accepts connections. Makes no trial connection, because the relay of
 * links.ts accepts only one. Rejects with the daemon's output if the daemon exits first, or does
 * not listen within about 30 s.
 */
export async function untilListening(daemon: Daemon, socket: string): Promise<void> {
  const isListening = async (): Promise<boolean> => {
    const pid = existsSync(socket) ? daemon.pid() : undefined;
    return pid !== undefined && (await listensOn(pid, basename(socket)));
  };
  for (let polls = 0; !(await isListening()); polls++) {
    if (polls === START_POLLS_MAX || !daemon.isAlive()) {
      throw new Error(`a program of the volume did not start: ${daemon.lastOutput()}`);
    }
    await delay(START_POLL_MS);
  }
}

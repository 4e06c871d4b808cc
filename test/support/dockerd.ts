/** A Docker daemon for a test, in a network namespace of its own, and its complete removal. */

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, readdir, readFile, readlink, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Docker from 'dockerode';
import { busyboxTar } from '../../agents/node/pods/runtime/sandbox-image.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { until as waitUntil } from './until.ts';

const HIDE_DAEMONS = `
for path in /run/skein-daemons /var/lib/unbound; do [ ! -d $path ] || mount -t tmpfs tmpfs $path; done
exec "$@" --cluster-dns=none`;

/**
 * Precedes `skein up` or `join` outside a lab: the node starts no resolver, which would outlive the
 * test, and does not see the daemons of the machine.
 */
export const WITHOUT_DAEMONS = [
  'unshare',
  '--mount',
  '--propagation=slave',
  'sh',
  '-ec',
  HIDE_DAEMONS,
  'sh',
];

/** Docker's daemon and registry of Debian testing, which `scripts/test` unpacks. */
export const DEBIAN_TESTING = '/var/cache/skein-test/debian-testing/bin';

/** `testing` has Docker 29's defaults: the containerd image store, and no API before 1.44. */
const DAEMONS = {
  machine: { path: '/usr/sbin', env: {}, config: {} },
  testing: {
    path: DEBIAN_TESTING,
    env: { DOCKER_MIN_API_VERSION: '1.44' },
    config: { features: { 'containerd-snapshotter': true } },
  },
  'testing-classic': {
    path: DEBIAN_TESTING,
    env: {},
    config: { features: { 'containerd-snapshotter': false } },
  },
};

/** Runs crun without the hierarchy of cgroup v2, since crun refuses to find that beside v1. */
export const CRUN = `#!/bin/sh
unified=/sys/fs/cgroup/unified
[ -e $unified/cgroup.controllers ] || exec crun "$@"
exec unshare --mount --propagation=unchanged sh -ec "
  mount --make-rslave /sys/fs/cgroup; mount -t tmpfs tmpfs $unified; exec crun \\"\\$@\\"" sh "$@"
`;

export type DaemonName = keyof typeof DAEMONS;

export type DockerdOptions = {
  /** Default: the variable SKEIN_TEST_DOCKER, else `machine`. */
  readonly daemon?: DaemonName;
  /** The default OCI runtime. Default: the variable SKEIN_TEST_RUNTIME, else `runc`. */
  readonly runtime?: 'runc' | 'crun';
  /** Further settings of daemon.json. */
  readonly config?: object;
  /** Use the network namespace of this process, which must have unshared it. Default false. */
  readonly sharesNetwork?: boolean;
};

export type TestDockerd = {
  readonly socketPath: string;
  readonly docker: Docker;
  readonly netns: string;
  /** A directory that is deleted with the daemon. */
  readonly directory: string;
  /** Imports an image that contains busybox with the given applets. */
  importBusybox(name: string): Promise<void>;
  /** Stops the daemon, which ends its containers, runs `meanwhile`, and starts it again. */
  restart(meanwhile?: () => Promise<void>): Promise<void>;
  /** Ends everything the daemon started and removes all of its files. */
  stop(): Promise<void>;
};

const START_DEADLINE_MS = 30_000;
const STOP_DEADLINE_MS = 60_000;
const POLL_MS = 50;
const APPLETS = ['sh', 'sleep', 'cat', 'echo', 'ls', 'id', 'wget', 'nc', 'true', 'false', 'test'];
export const TEST_APPLETS = [
  ...APPLETS,
  'touch',
  'rm',
  'stat',
  'hostname',
  'env',
  'kill',
  'mkdir',
  'df',
  'httpd',
];

let started = 0;

/** Starts a daemon; it answers when this resolves. Call `stop` also when a test fails. */
export async function startDockerd(options: DockerdOptions = {}): Promise<TestDockerd> {
  const directory = await mkdtemp(join(tmpdir(), 'skein-dockerd-'));
  const netns = `sk-dockerd-${process.pid}-${started++}`;
  const create = options.sharesNetwork ? ['attach', netns, String(process.pid)] : ['add', netns];
  await runCommand('ip', ['netns', ...create]);
  await runCommand('ip', ['-n', netns, 'link', 'set', 'lo', 'up']);
  const daemon = new Daemon(directory, netns, options);
  try {
    await daemon.start();
  } catch (error) {
    await daemon.remove();
    throw error;
  }
  return {
    directory,
    netns,
    socketPath: daemon.socketPath,
    docker: daemon.docker,
    importBusybox: (name) => daemon.importBusybox(name),
    restart: async (meanwhile) => {
      await daemon.end('SIGTERM');
      await meanwhile?.();
      await daemon.start();
    },
    stop: () => daemon.remove(),
  };
}

class Daemon {
  readonly socketPath: string;
  readonly docker: Docker;
  readonly #directory: string;
  readonly #netns: string;
  readonly #options: DockerdOptions;
  #process: ChildProcess | undefined;
  #log = '';

  constructor(directory: string, netns: string, options: DockerdOptions) {
    this.#options = options;
    this.#directory = directory;
    this.#netns = netns;
    this.socketPath = join(directory, 'd.sock');
    this.docker = new Docker({ socketPath: this.socketPath });
  }

  async start(): Promise<void> {
    const at = (name: string) => join(this.#directory, name);
    await rm(at('pid'), { force: true });
    const name = this.#options.daemon ?? process.env['SKEIN_TEST_DOCKER'] ?? 'machine';
    const { path, env, config } = DAEMONS[name as DaemonName];
    const isCrun = (this.#options.runtime ?? process.env['SKEIN_TEST_RUNTIME']) === 'crun';
    const settings = {
      bridge: 'none',
      iptables: false,
      ...(isCrun && { 'default-runtime': 'crun', runtimes: { crun: { path: at('crun') } } }),
      ...config,
      ...this.#options.config,
    };
    // On a machine with a containerd of its own, dockerd uses that one.
    const namespace = `--containerd-namespace=${this.#netns}`;
    if (isCrun) await writeFile(at('crun'), CRUN, { mode: 0o755 });
    await writeFile(at('daemon.json'), JSON.stringify(settings));
    const daemon = [`${path}/dockerd`, '--config-file', at('daemon.json'), namespace];
    const places = ['--data-root', at('root'), '--exec-root', at('exec'), '-p', at('pid')];
    const listen = ['-H', `unix://${this.socketPath}`];
    this.#process = spawn(
      'nsenter',
      [`--net=/run/netns/${this.#netns}`, ...daemon, ...places, ...listen],
      {
        stdio: ['ignore', 'ignore', 'pipe'],
        env: { ...process.env, ...env, PATH: `${path}:${process.env['PATH']}` },
      },
    );
    this.#process.stderr?.on('data', (chunk: Buffer) => {
      this.#log = (this.#log + chunk.toString()).slice(-4000);
    });
    await until('the Docker daemon answers', START_DEADLINE_MS, async () => {
      if (this.#process?.exitCode !== null) throw new Error(`dockerd ended: ${this.#log}`);
      return this.docker.ping().then(
        () => true,
        () => false,
      );
    });
  }

  async importBusybox(name: string): Promise<void> {
    const [repo = name, tag = 'latest'] = name.split(':');
    const tar = (await busyboxTar(TEST_APPLETS)) as unknown as string;
    const stream = await this.docker.importImage(tar, { repo, tag });
    for await (const _ of stream); // The image exists at the end of the response.
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    const child = this.#process;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const ended = new Promise((resolve) => child.once('exit', resolve));
    child.kill(signal);
    const late = setTimeout(() => child.kill('SIGKILL'), STOP_DEADLINE_MS);
    await ended;
    clearTimeout(late);
  }

  async remove(): Promise<void> {
    const left = await this.docker.listContainers({ all: true }).catch(() => []);
    await Promise.allSettled(
      left.map(({ Id }) => this.docker.getContainer(Id).remove({ force: true })),
    );
    await this.end('SIGTERM');
    await removeDaemonRemains(this.#directory, this.#netns);
  }
}

/** Removes the processes, mounts and files that a daemon has left in its directory, and its namespace. */
export async function removeDaemonRemains(directory: string, netns: string): Promise<void> {
  // containerd and its shims outlive a daemon that was killed.
  for (const pid of await processesBelow(directory)) kill(pid);
  await until('processes of the daemon are gone', STOP_DEADLINE_MS, async () => {
    return (await processesBelow(directory)).length === 0;
  }).catch(() => {});
  for (const point of await mountsBelow(directory)) {
    await runCommand('umount', ['-l', point]).catch(() => {});
  }
  await runCommand('ip', ['netns', 'del', netns]).catch(() => {});
  await rm(directory, { recursive: true, force: true });
}

/** Waits for a condition; rejects with its description at the deadline of the paced clock. */
export function until(
  what: string,
  deadlineMs: number,
  condition: () => boolean | Promise<boolean>,
): Promise<void> {
  return waitUntil(condition, what, { deadlineMs, pollMs: POLL_MS });
}

/** Returns the processes whose command line contains the directory, whose name is unique. */
async function processesBelow(directory: string): Promise<number[]> {
  const found: number[] = [];
  for (const entry of await readdir('/proc')) {
    if (!/^\d+$/.test(entry) || Number(entry) === process.pid) continue;
    const line = await readFile(`/proc/${entry}/cmdline`, 'utf8').catch(() => '');
    const root = await readlink(`/proc/${entry}/cwd`).catch(() => '');
    if (line.includes(`${directory}/`) || root.startsWith(`${directory}/`))
      found.push(Number(entry));
  }
  return found;
}

async function mountsBelow(directory: string): Promise<string[]> {
  const table = await readFile('/proc/self/mountinfo', 'utf8');
  return table
    .split('\n')
    .map((line) => line.split(' ')[4] ?? '')
    .filter((point) => point.startsWith(`${directory}/`))
    .sort((a, b) => b.length - a.length);
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // It ended meanwhile.
  }
}

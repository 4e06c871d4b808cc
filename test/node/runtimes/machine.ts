/** A machine for a test's nodes and runtimes: the test's process, with a network and a /run of its own. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { until } from '../../support/dockerd.ts';
import { enterUnshared } from '../../support/unshared.ts';

export type Outcome = { readonly code: number | null; readonly out: string; readonly err: string };

const MAIN = new URL('../../../src/cli/main.ts', import.meta.url).pathname;
export const DEADLINE_MS = 90_000;
const OWN_DIRECTORIES = `
mkdir -p /var/lib/cni
for path in /run /var/log /var/lib/cni; do mount -t tmpfs tmpfs $path; done
mount --make-rshared /
exec "$@"`;
/** Writes the URL of every module that the main thread loads to the file in LOADED. */
const NOTE_MODULES = `data:text/javascript,${encodeURIComponent(`
import { appendFileSync, writeFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { isMainThread } from 'node:worker_threads';
if (isMainThread) {
  writeFileSync(process.env.LOADED, '');
  registerHooks({ load: (url, context, next) => (appendFileSync(process.env.LOADED, url + '\\n'), next(url, context)) });
}`)}`;

/** Call it before anything else: it runs the file again in new namespaces, and exits with its code. */
export function enterOwnMachine(file: string): void {
  enterUnshared(file, ['--net', '--mount', 'sh', '-ec', OWN_DIRECTORIES, 'sh']);
}

/** The node `node1` with its files in `directory`. */
export class TestNode {
  readonly dataDir: string;
  readonly #directory: string;
  readonly #flags: readonly string[];
  #running: ChildProcess | undefined;

  constructor(directory: string, flags: readonly string[]) {
    this.#directory = directory;
    this.dataDir = `${directory}/node`;
    this.#flags = [
      '--write-kubeconfig=false',
      '--cluster-dns=none',
      '--ingress=off',
      '--node-name=node1',
      '--advertise-address=127.0.0.1',
      '--eviction-hard=memory.available<1Mi',
      `--cgroup-root=/skein-test-${process.pid}`,
      `--data-dir=${this.dataDir}`,
      ...flags,
    ];
  }

  /** Runs a command of skein to its end. */
  async run(...args: string[]): Promise<Outcome> {
    const { child, said } = this.#spawn(args);
    const [code] = await once(child, 'close');
    return { code, ...said };
  }

  /** Starts the node, and returns its log once it is up. */
  async up(...flags: string[]): Promise<string> {
    const { child, said } = this.#spawn(['up', ...flags]);
    this.#running = child;
    const isUp = () => said.err.includes('the node is up');
    await until('the node to be up', DEADLINE_MS, () => isUp() || child.exitCode !== null);
    if (!isUp()) throw new Error(`the node has ended: ${said.err}`);
    return said.err;
  }

  async stop(): Promise<void> {
    const child = this.#running;
    if (child?.exitCode === null && child.kill('SIGTERM')) await once(child, 'close');
  }

  /** The modules that the latest process has loaded, one URL on each line. */
  loaded(): Promise<string> {
    return readFile(`${this.#directory}/loaded`, 'utf8');
  }

  kubectl(line: string, input?: object): Promise<string> {
    const flags = [`--kubeconfig=${this.dataDir}/admin.kubeconfig`, `--cache-dir=/run/kubectl`];
    return runCommand('kubectl', [...flags, ...line.split(' ')], {
      deadlineMs: DEADLINE_MS,
      ...(input && { input: Readable.from([JSON.stringify(input)]) }),
    });
  }

  #spawn(args: readonly string[]) {
    const child = spawn(
      process.execPath,
      ['--import', NOTE_MODULES, MAIN, ...args, ...this.#flags],
      {
        stdio: ['ignore', 'pipe', 'pipe'],
        env: { ...process.env, LOADED: `${this.#directory}/loaded` },
      },
    );
    const said = { out: '', err: '' };
    child.stdout.setEncoding('utf8').on('data', (text: string) => (said.out += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (said.err += text));
    return { child, said };
  }
}

export const lastLine = (text: string): string => text.trim().split('\n').at(-1) ?? '';

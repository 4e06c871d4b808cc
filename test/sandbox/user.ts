/** An ordinary user with a home and a TMPDIR of their own, who runs `skein sandbox` and kubectl. */

import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chown, mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Test } from 'tap';
import { type Output, outputOf } from '../../src/lab/cluster.ts';
import { until } from '../support/until.ts';

const MAIN = join(import.meta.dirname, '../../src/cli/main.ts');
const NOBODY = 65534;
const DEADLINE_MS = 120_000;
const IDS = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : undefined;
/** A checkout below a private directory, such as /root, needs the right to read it. */
const MAY_READ = ['--inh-caps=+dac_read_search', '--ambient-caps=+dac_read_search'];
const isReadable = spawnSync('cat', [MAIN], { ...IDS }).status === 0;
const BECOME_USER = IDS
  ? [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups', ...(isReadable ? [] : MAY_READ)]
  : [];

export class User {
  readonly root: string;
  readonly env: Record<string, string | undefined>;
  /** The flags of Node and the entry of `skein`. */
  nodeArguments: readonly string[] = [MAIN];
  readonly #children: ChildProcessWithoutNullStreams[] = [];

  private constructor(root: string) {
    this.root = root;
    this.env = {
      PATH: process.env['PATH'],
      HOME: `${root}/home`,
      TMPDIR: `${root}/tmp`,
      NODE_COMPILE_CACHE: `${root}/cache`,
      KUBECACHEDIR: `${root}/cache`,
      KUBECONFIG: `${root}/home/absent`,
    };
  }

  /** The user's processes and files end with `t`. */
  static async create(t: Test): Promise<User> {
    const user = new User(await mkdtemp('/tmp/skein-test-'));
    const killAll = () => {
      for (const child of user.#children) child.kill('SIGKILL');
    };
    process.once('exit', killAll);
    t.teardown(async () => {
      killAll();
      await until(async () => (await user.processes()).length === 0);
      await rm(user.root, { recursive: true });
    });
    for (const path of ['', '/home', '/tmp'].map((name) => user.root + name)) {
      await mkdir(path, { recursive: true });
      if (IDS) await chown(path, IDS.uid, IDS.gid);
    }
    return user;
  }

  /** Starts `skein sandbox`; if `detached`, as the leader of a process group. */
  start(args: readonly string[], detached = false): ChildProcessWithoutNullStreams {
    return this.#spawn(process.execPath, [...this.nodeArguments, 'sandbox', ...args], detached);
  }

  /** Starts a sandbox, waits until it is ready, and points the user's KUBECONFIG at it. */
  async startReady(): Promise<{ command: ChildProcessWithoutNullStreams; kubeconfig: string }> {
    const command = this.start([]);
    const [line] = await Promise.race([
      once(command.stdout, 'data'),
      command.stderr.toArray().then((said) => Promise.reject(new Error(said.join('')))),
    ]);
    const kubeconfig = String(line).trim();
    this.env['KUBECONFIG'] = kubeconfig;
    return { command, kubeconfig };
  }

  sandbox(...args: string[]): Promise<string> {
    return this.skein('sandbox', ...args);
  }

  async skein(...args: string[]): Promise<string> {
    const child = this.#spawn(process.execPath, [...this.nodeArguments, ...args]);
    return succeeded(await outputOf(child, DEADLINE_MS));
  }

  async kubectl(line: string): Promise<string> {
    return succeeded(await outputOf(this.#spawn('kubectl', line.split(' ')), DEADLINE_MS));
  }

  /** The pids of the replicas and janitors of the user's sandboxes. */
  async processes(): Promise<string[]> {
    const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name));
    const read = (pid: string) => readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    const lines = await Promise.all(pids.map(read));
    const prefix = join(String(this.env['TMPDIR']), 'skein-sandbox-');
    return pids.filter((_, at) => lines[at]?.includes(prefix));
  }

  /** All that is in the home and in TMPDIR. */
  async files(): Promise<string[]> {
    return [...(await readdir(`${this.root}/home`)), ...(await readdir(`${this.root}/tmp`))];
  }

  #spawn(program: string, args: readonly string[], detached = false) {
    const options = { env: this.env, cwd: this.root, detached };
    const child = spawn('setpriv', [...BECOME_USER, program, ...args], options);
    this.#children.push(child);
    return child;
  }
}

function succeeded({ code, stdout, stderr }: Output): string {
  if (code === 0) return stdout.trim();
  throw new Error(`exit ${code}: ${stderr}`);
}

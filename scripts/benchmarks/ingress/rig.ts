/** The benchmark's one node, and the programs that run beside it in its network. */

import { readdir, readFile, readlink, truncate, writeFile } from 'node:fs/promises';
import type { HostPlan } from '../../../src/lab/plan.ts';
import { loadLab } from '../../../src/lab/state.ts';
import { type Running, startOnHost, withPriorityOfNode } from '../common/hosts.ts';
import { runLoad } from '../common/http-load.ts';
import type { BenchLab } from '../common/lab.ts';
import type { Placed } from './sites.ts';

const NODE = 'node1';
const WRITERS_MAX = 8;

export class Rig {
  readonly host: HostPlan;
  readonly lab: BenchLab;
  readonly #running = new Map<string, Running>();

  private constructor(lab: BenchLab, host: HostPlan) {
    this.lab = lab;
    this.host = host;
  }

  static async open(lab: BenchLab): Promise<Rig> {
    const [host] = (await loadLab(lab.name)).plan.hosts;
    if (host === undefined) throw new Error(`lab ${lab.name} has no host`);
    return new Rig(lab, host);
  }

  nodePid(): Promise<number> {
    return this.lab.skeinPid(NODE);
  }

  /** The node's HAProxy processes and the reader of their access log. */
  async proxyPids(): Promise<number[]> {
    const inside = await readlink(`/proc/${await this.lab.initPid(NODE)}/ns/pid`);
    const pids: number[] = [];
    for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
      if ((await readlink(`/proc/${pid}/ns/pid`).catch(() => '')) !== inside) continue;
      const command = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
      if (/^\S*haproxy\0|^busybox\0awk\0/.test(command)) pids.push(Number(pid));
    }
    return pids;
  }

  /** Creates or replaces objects; throws if one is refused. */
  async write(method: 'POST' | 'PUT', objects: readonly Placed[]): Promise<void> {
    const options = { connections: Math.min(WRITERS_MAX, objects.length), count: objects.length };
    const { refused } = await runLoad(this.lab.target(0), options, (index) => {
      const { path, object } = objects[index] as Placed;
      const target = method === 'PUT' ? `${path}/${object.metadata.name}` : path;
      return { method, path: target, body: JSON.stringify(object) };
    });
    if (Object.keys(refused).length > 0) throw new Error(`refused: ${JSON.stringify(refused)}`);
  }

  /** Writes a file in the host's directory, and returns its path. */
  async file(name: string, text: string): Promise<string> {
    await writeFile(`${this.host.dir}/${name}`, text, { mode: 0o600 });
    return `${this.host.dir}/${name}`;
  }

  /** Starts a program with the priority of the node's own proxy, and returns its process id. */
  async start(name: string, command: readonly string[], env = {}): Promise<number> {
    const running = await startOnHost(this.host, name, withPriorityOfNode(command), env);
    this.#running.set(name, running);
    return running.pid;
  }

  /** Truncates the programs' access logs, which would otherwise fill the disk. */
  async emptyLogs(): Promise<void> {
    for (const name of this.#running.keys()) await truncate(`${this.host.dir}/${name}.log`);
  }

  async end(): Promise<void> {
    await Promise.all([...this.#running.values()].map((one) => one.kill()));
  }
}

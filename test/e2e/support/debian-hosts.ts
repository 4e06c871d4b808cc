/** Lab hosts that boot a fresh Debian with systemd, from the roots of scripts/lib/debian-roots.sh. */

import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { waitGone } from '../../../src/faults/signals.ts';
import { type Output, outputOf } from '../../../src/lab/cluster.ts';
import { cgroupOf, killHost, removeCgroups } from '../../../src/lab/host.ts';
import { childOf, launch, waitFor as waitForProcess } from '../../../src/lab/launch.ts';
import { ensureHostLink, removeHostLink } from '../../../src/lab/network.ts';
import type { HostPlan } from '../../../src/lab/plan.ts';
import type { LabSession } from '../../../src/lab/session.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { waitFor } from './cluster.ts';
import { type LabOwner, startEmptyLab } from './empty-lab.ts';

const ROOTS = '/var/cache/skein-test';
const BOOT = fileURLToPath(new URL('./boot-debian.sh', import.meta.url));
/** One command may be the upgrade of a whole cluster. */
const DEADLINE_MS = 600_000;
const ENVIRONMENT = ['PATH=/usr/sbin:/usr/bin', 'HOME=/root', 'DEBIAN_FRONTEND=noninteractive'];

export class DebianHost {
  /** The host's root directory on this machine. */
  readonly root: string;
  readonly plan: HostPlan;
  readonly #lab: LabSession;

  private constructor(lab: LabSession, plan: HostPlan) {
    this.#lab = lab;
    this.plan = plan;
    this.root = `${plan.dir}/root`;
  }

  /** Starts a lab with a host for each suite, such as `bookworm`; it is removed with `t`. */
  static async start(t: LabOwner, name: string, suites: readonly string[]): Promise<DebianHost[]> {
    const lab = await startEmptyLab(t, name, suites.length);
    const hosts = lab.plan.hosts.map((plan) => new DebianHost(lab, plan));
    await Promise.all(hosts.map((host, index) => host.#copy(`${ROOTS}/${suites[index]}`)));
    for (const host of hosts) await host.#boot();
    return hosts;
  }

  /** Runs a shell command as root, and returns exit code and output. */
  async tryRun(command: string): Promise<Output> {
    const { pid } = await this.#lab.initOf(this.plan);
    const args = ['--all', `--target=${pid}`, 'env', '-i', ...ENVIRONMENT, 'bash', '-ec', command];
    return outputOf(spawn('nsenter', args, { stdio: ['ignore', 'pipe', 'pipe'] }), DEADLINE_MS);
  }

  /** Resolves with the trimmed output; rejects if the command fails. */
  async run(command: string): Promise<string> {
    const { code, stdout, stderr } = await this.tryRun(command);
    if (code === 0) return stdout.trim();
    throw new Error(`${this.plan.name}: ${command}: exit ${code}\n${stdout}${stderr}`);
  }

  /** Like `run`, at a terminal that is hung up afterwards. */
  type(command: string): Promise<string> {
    return this.run(`script --quiet --return --command '${command}' /dev/null`);
  }

  /** Runs a shell command in the host's network, with programs of this machine that it lacks. */
  runClient(command: string): Promise<string> {
    const KUBECONFIG = `${this.root}/root/.kube/config`;
    const env = { PATH: process.env['PATH'], HOME: this.plan.dir, KUBECONFIG };
    const args = [`--net=/run/netns/${this.plan.netns}`, 'bash', '-ec', command];
    return runCommand('nsenter', args, { env, deadlineMs: DEADLINE_MS });
  }

  /** The file of the host's pid namespace, for `nsenter --pid`. */
  async pidNamespace(): Promise<string> {
    return `/proc/${(await this.#lab.initOf(this.plan)).pid}/ns/pid`;
  }

  /** Resolves when a shutdown has ended the host's init. */
  async whenOff(): Promise<void> {
    const { init } = this.#lab.processesOf(this.plan);
    if (!(await waitGone(init, DEADLINE_MS))) throw new Error(`${this.plan.name} is still up`);
  }

  /** Ends the host's processes at once, and removes its link. */
  async cutPower(): Promise<void> {
    await killHost(this.#lab.plan, this.plan, this.#lab.processesOf(this.plan));
    await removeCgroups(this.#lab.plan, this.plan);
    await removeHostLink(this.#lab.plan, this.plan);
  }

  /** Cuts the power and boots again, with a new network namespace. */
  async reboot(): Promise<void> {
    await this.cutPower();
    await this.#boot();
  }

  async #copy(fresh: string): Promise<void> {
    if (!existsSync(`${fresh}.dependencies`))
      throw new Error(`no ${fresh}: run this file through scripts/test, which makes it`);
    const { name, dir } = this.plan;
    await mkdir(dir, { recursive: true });
    await runCommand('cp', ['-a', fresh, this.root], { deadlineMs: DEADLINE_MS });
    const files = { hostname: name, hosts: `127.0.0.1 localhost ${name}`, 'resolv.conf': '' };
    for (const [file, text] of Object.entries(files)) {
      await writeFile(`${this.root}/etc/${file}`, `${text}\n`);
    }
  }

  async #boot(): Promise<void> {
    const { name, netns, dir } = this.plan;
    await ensureHostLink(this.#lab.plan, this.plan);
    const unshare = ['--mount', '--pid', '--uts', '--ipc', '--fork', '--kill-child'];
    const boot = [BOOT, this.root, cgroupOf(this.#lab.plan, this.plan)];
    const start = {
      what: `host ${name}`,
      program: 'nsenter',
      args: [`--net=/run/netns/${netns}`, 'unshare', ...unshare, ...boot],
      logFile: `${dir}/init.log`,
    };
    const init = await childOf(await launch(start), start);
    await this.#lab.saveHost(this.plan, { init });
    // Until the root has changed, a command would run among this machine's files.
    await waitForProcess(
      { ...start, process: init },
      async () =>
        (await readFile(`/proc/${init.pid}/comm`, 'utf8').catch(() => '')) === 'systemd\n',
    );
    await waitFor(`${name} to boot`, () => this.run('systemctl is-active multi-user.target'));
  }
}

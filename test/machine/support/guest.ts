/**
 * A Debian machine with its own kernel, in the place of a lab's host: it has that host's name,
 * address and port, and runs in its network namespace. So cuts and `labDown` apply to it too.
 */

import { spawn } from 'node:child_process';
import { createReadStream } from 'node:fs';
import { copyFile, mkdir } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { isAlive } from '../../../src/faults/signals.ts';
import { type Output, outputOf } from '../../../src/lab/cluster.ts';
import { endAllIn, processesIn } from '../../../src/lab/host-processes.ts';
import { endOf, launch } from '../../../src/lab/launch.ts';
import { ensureHostLink, ensureSwitch } from '../../../src/lab/network.ts';
import { type HostPlan, hostOf, type LabPlan } from '../../../src/lab/plan.ts';
import { onLab, openLab } from '../../../src/lab/session.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { waitFor } from '../../e2e/support/cluster.ts';
import { commandOf, type Kernel, MEMORY_MIB, rootImageOf, TAP } from './kernels.ts';

/** Ends a hang. An emulated processor on a busy machine takes minutes for a boot. */
export const GUEST_DEADLINE_MS = 20 * 60_000;

const SSH_OPTIONS = [
  'BatchMode=yes',
  'StrictHostKeyChecking=no',
  'UserKnownHostsFile=/dev/null',
  'LogLevel=ERROR',
  'ConnectTimeout=120',
  'ServerAliveInterval=10',
  'ServerAliveCountMax=30',
  // The default is a post-quantum one, which takes seconds when emulated.
  'KexAlgorithms=curve25519-sha256',
];
/** The exit code of ssh when it has lost its connection. */
const DISCONNECTED = 255;

export class Guest {
  readonly plan: HostPlan;
  readonly #lab: LabPlan;
  readonly #kernel: Kernel;
  #memoryMib = MEMORY_MIB;

  private constructor(lab: LabPlan, name: string, kernel: Kernel) {
    this.plan = hostOf(lab, name);
    this.#lab = lab;
    this.#kernel = kernel;
  }

  /** Returns the guest that is, or is to be, the host `name` of a lab. */
  static async open(lab: string, name: string, kernel: Kernel = 'user-mode-linux'): Promise<Guest> {
    return new Guest((await openLab(lab)).plan, name, kernel);
  }

  /** Extends a lab by one host, and returns it as a guest that is switched off. */
  static add(lab: string, kernel: Kernel = 'user-mode-linux'): Promise<Guest> {
    return onLab(lab, async (session) => {
      const nodes = session.state.nodes + 1;
      await session.save({ nodes });
      return new Guest(session.plan, `node${nodes}`, kernel);
    });
  }

  /** The file with all that the guest has written to its console. */
  get consoleLog(): string {
    return `${this.plan.dir}/console.log`;
  }

  /**
   * Boots, from a fresh disk the first time. Resolves when systemd has started all units.
   * `memoryMib` defaults to that of the previous boot, at first to `MEMORY_MIB`.
   */
  async powerOn(memoryMib = this.#memoryMib): Promise<void> {
    const { name, dir, netns } = this.plan;
    if (await this.isOn()) throw new Error(`${name} of lab ${this.#lab.name} is running`);
    await mkdir(dir, { recursive: true });
    this.#memoryMib = memoryMib;
    const command = await commandOf(this.#kernel, { lab: this.#lab, host: this.plan, memoryMib });
    await copyFile(`${await rootImageOf(this.#kernel)}/key`, `${dir}/key`);
    await onLab(this.#lab.name, () => this.#connect());
    const args = [`--net=/run/netns/${netns}`, ...command];
    await launch({ what: `guest ${name}`, program: 'nsenter', args, logFile: this.consoleLog });
    await this.#booted();
  }

  /** Shuts down as an administrator does; resolves when the machine is off. */
  powerOff(): Promise<void> {
    return this.#shutDown('poweroff');
  }

  /** Reboots as an administrator does, or as Ctrl-Alt-Del does, past logind; resolves as `powerOn`. */
  async reboot(verb: 'reboot' | 'start reboot.target' = 'reboot'): Promise<void> {
    await this.#shutDown(verb);
    await this.powerOn();
  }

  /** Ends the kernel at once: what it has not written to its disk is lost. */
  cutPower(): Promise<void> {
    return endAllIn(this.plan.netns);
  }

  /** Returns the id that the kernel has given to this boot. */
  bootId(): Promise<string> {
    return this.run('cat /proc/sys/kernel/random/boot_id');
  }

  /** True while the guest's kernel runs. */
  async isOn(): Promise<boolean> {
    return (await processesIn(this.plan.netns)).length > 0;
  }

  /** The arguments of ssh for a login as root. */
  get sshArguments(): string[] {
    const { dir, address } = this.plan;
    const options = SSH_OPTIONS.map((option) => `-o${option}`);
    return ['-Fnone', `-i${dir}/key`, ...options, `root@${address}`];
  }

  /** Runs a shell command as root, and returns exit code and output. */
  tryRun(command: string, input: string | Buffer | Readable = ''): Promise<Output> {
    const child = spawn('ssh', [...this.sshArguments, `set -e; ${command}`]);
    // A command that does not read its input says so by its exit code.
    child.stdin.on('error', () => {});
    if (input instanceof Readable) input.pipe(child.stdin);
    else child.stdin.end(input);
    return outputOf(child, GUEST_DEADLINE_MS);
  }

  /** Resolves with the trimmed output; rejects if the command fails. */
  async run(command: string, input?: string | Buffer | Readable): Promise<string> {
    const { code, stdout, stderr } = await this.tryRun(command, input);
    if (code === 0) return stdout.trim();
    throw new Error(`${this.plan.name}: ${command}: exit ${code}\n${stdout}${stderr}`);
  }

  /** Like `run`, at a terminal that is hung up afterwards. */
  type(command: string): Promise<string> {
    return this.run(`script --quiet --return --command '${command}' /dev/null`);
  }

  /** Copies a file of this machine to `target`. */
  async put(file: string, target: string): Promise<void> {
    await this.run(`cat >'${target}'`, createReadStream(file));
  }

  /** Makes the host's namespace a cable between the lab's port and the guest's interface. */
  async #connect(): Promise<void> {
    const { netns } = this.plan;
    const ip = (...lines: string[]) =>
      runCommand('ip', ['-netns', netns, '-batch', '-'], { input: `${lines.join('\n')}\n` });
    if (await ip(`link show ${TAP}`).catch(() => '')) return;
    await ensureSwitch(this.#lab);
    await ensureHostLink(this.#lab, this.plan);
    await ip(
      // Both addresses are the guest's from now on.
      'address flush dev eth0',
      `link set eth0 address ${this.plan.mac.replace(/^02/, '06')}`,
      'link add cable type bridge stp_state 0 forward_delay 0 mcast_snooping 0',
      `tuntap add ${TAP} mode tap`,
      'link set eth0 master cable',
      `link set ${TAP} master cable up`,
      'link set cable up',
    );
  }

  async #shutDown(verb: string): Promise<void> {
    // A process that ends leaves the namespace before its last thread has released the disk.
    const processes = await processesIn(this.plan.netns);
    const { code, stderr } = await this.tryRun(`systemctl ${verb}`);
    if (code !== 0 && code !== DISCONNECTED) throw new Error(`systemctl ${verb}: ${stderr}`);
    const isOff = async () =>
      !(await this.isOn()) && !(await Promise.all(processes.map(isAlive))).includes(true);
    await waitFor(`the ${verb} of ${this.plan.name}`, isOff, GUEST_DEADLINE_MS);
  }

  async #booted(): Promise<void> {
    const { name } = this.plan;
    const probe = async (): Promise<'off' | 'booted' | false> => {
      if ((await this.tryRun('true')).code === 0) return 'booted';
      return !(await this.isOn()) && 'off';
    };
    if ((await waitFor(`${name} to boot`, probe, GUEST_DEADLINE_MS)) === 'off') {
      throw new Error(`the kernel of ${name} has ended${await endOf(this.consoleLog)}`);
    }
    // It fails if any unit has failed, which is for tests to check.
    await this.tryRun('systemctl is-system-running --wait');
  }
}

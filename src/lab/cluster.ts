/**
 * A cluster of a running lab, for tests and chaos runs: its hosts, its leader, and every fault as a
 * method. Methods that take a host also accept the hosts of the lab's other clusters.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import type { ContainerSummary, RuntimeName } from '../../agents/node/pods/ports.ts';
import { type ControlRequest, callControl } from '../control/client.ts';
import type { NodeStatusReport } from '../control/types.ts';
import type { SiteReport } from '../control/witness-types.ts';
import type { ProcessId } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import type { IpFamily } from '../lib/ip.ts';
import { runCommand } from '../lib/linux/command.ts';
import { awaitLeader, leaderAmong } from './await-leader.ts';
import { kubeconfigPath, MAIN_CLUSTER, onlyCluster } from './cluster-plan.ts';
import type { DiskCondition } from './disk-condition.ts';
import {
  type LabKilled,
  labClock,
  labCpu,
  labDisk,
  labExhaustDescriptors,
  labHeal,
  labKill,
  labMtu,
  labPause,
  labResume,
  labStall,
} from './faults.ts';
import { enterHost } from './host.ts';
import { labBoot, labNatKind, labReaddress, labStart, labStop } from './host-commands.ts';
import { readFaults } from './host-faults.ts';
import { runtimeOf } from './host-runtime.ts';
import { labCut, labDelay, labIsolate } from './link-faults.ts';
import { type HostPlan, hostOf, type LabPlan, nodesOf, spareAddress } from './plan.ts';
import { endpointOf } from './runtime-daemon.ts';
import { controlSocketOf } from './session.ts';
import { type LabState, loadLab } from './state.ts';
import { siteOf } from './status.ts';
import { type LoggedTerm, readTerms } from './terms.ts';
import { waitUntil } from './wait.ts';

export type Output = { readonly code: number; readonly stdout: string; readonly stderr: string };

const DEADLINE_MS = 60_000;
const STATUS_DEADLINE_MS = 1_000;
/** Exit code in a shell after SIGKILL. */
const KILLED_CODE = 137;

export class LabCluster {
  /** The lab's name. */
  readonly name: string;
  readonly clusterName: string;
  readonly kubeconfig: string;
  #plan: LabPlan;

  protected constructor(name: string, plan: LabPlan, clusterName = MAIN_CLUSTER) {
    this.name = name;
    this.clusterName = clusterName;
    this.kubeconfig = kubeconfigPath(plan, clusterName);
    this.#plan = plan;
  }

  /** Opens the main cluster of the running lab of this name. */
  static async open(name: string): Promise<LabCluster> {
    return new LabCluster(name, (await loadLab(name)).plan);
  }

  /** The names of all hosts that run a node. */
  get hosts(): readonly string[] {
    return nodesOf(this.#ownPlan).map(({ name }) => name);
  }

  /**
   * The name of the witness' host, which the fault methods accept too; undefined without a witness.
   */
  get witness(): string | undefined {
    return this.#ownPlan.hosts.find(({ isWitness }) => isWitness)?.name;
  }

  /** The names of all hosts, with the witness'. */
  get machines(): readonly string[] {
    return this.#ownPlan.hosts.map(({ name }) => name);
  }

  /** Returns the witness' own report, or undefined when it does not answer. */
  witnessStatus(): Promise<SiteReport | undefined> {
    return siteOf(this.#host('witness'));
  }

  /** The address families of the lab, the primary one first. */
  get families(): readonly IpFamily[] {
    return this.#plan.subnets.map(({ family }) => family);
  }

  /** Returns the `n`th (0 to 31) address of the lab's link that no host has. */
  spareAddress(n: number, family: IpFamily = 'IPv4'): string {
    return spareAddress(this.#plan, n, family);
  }

  /** Returns a host's address in each family. */
  addresses(host: string): readonly string[] {
    return this.#host(host).addresses;
  }

  /** Returns a host's address in the primary family. */
  address(host: string): string {
    return this.#host(host).address;
  }

  /** Returns the directory of a host's files: `skein.log`, and `root/` with its own directories. */
  directory(host: string): string {
    return this.#host(host).dir;
  }

  /** Returns the cluster status of a host's process, or undefined without an answer within 1 s. */
  status(host: string): Promise<NodeStatusReport | undefined> {
    return this.#askStatus(host, { deadlineMs: STATUS_DEADLINE_MS });
  }

  /**
   * Waits for a leader, even if it answers slowly; returns the host with the newest term. The error
   * at the deadline says whether the logs show a leader.
   */
  leader(deadlineMs = DEADLINE_MS): Promise<string> {
    // A request outlasts the wait, so that a host that never answers counts as silent at the end.
    const ask = (host: string, signal: AbortSignal) =>
      this.#askStatus(host, { deadlineMs: deadlineMs + DEADLINE_MS, signal });
    return awaitLeader({ hosts: this.hosts, ask, terms: () => this.terms() }, deadlineMs);
  }

  /** Returns the host that says within 1 s that it leads. Undefined may also mean a slow leader. */
  async leaderNow(): Promise<string | undefined> {
    return leaderAmong(await Promise.all(this.hosts.map((host) => this.status(host))));
  }

  /** Returns the terms that had a leader according to the hosts' logs, the oldest first. */
  terms(): Promise<LoggedTerm[]> {
    return readTerms(nodesOf(this.#ownPlan));
  }

  /** Returns the pid of a host's Skein process in this machine's pid namespace. */
  async pid(host: string): Promise<number> {
    const { state } = await loadLab(this.name);
    const pid = state.hosts[host]?.skein?.pid;
    if (pid === undefined) throw new SkeinError('config-invalid', `no skein process on ${host}`);
    return pid;
  }

  /** Resolves when every host reports a quorum, the same leader and the same revision. */
  settled(deadlineMs = DEADLINE_MS): Promise<readonly NodeStatusReport[]> {
    return waitUntil(
      'all hosts to agree',
      async () => {
        const all = await Promise.all(this.hosts.map((host) => this.status(host)));
        const statuses = all.filter((status) => status !== undefined);
        const first = statuses[0];
        if (first === undefined || statuses.length < all.length) {
          throw new Error(`${statuses.length} of ${all.length} hosts answer`);
        }
        const views = statuses.map(
          ({ leader, term, revision, quorum }) =>
            `${leader?.node} ${term} ${revision} ${quorum ? 'quorum' : 'no quorum'}`,
        );
        const agreed = new Set(views).size === 1 && first.quorum;
        if (!agreed) throw new Error(views.join(', '));
        return statuses;
      },
      { deadlineMs },
    );
  }

  kill(host: string, wholeHost = false): Promise<LabKilled> {
    return labKill({ name: this.name, host, wholeHost });
  }

  stopHost(host: string): Promise<void> {
    return labStop(this.name, host);
  }

  /** Starts a host and its container runtime, but not Skein. */
  bootHost(host: string): Promise<void> {
    return labBoot(this.name, host);
  }

  /** `flags` are added for this start of `skein up`; `program` is the host's `skein` from now on. */
  startHost(host: string, flags: readonly string[] = [], program?: string): Promise<void> {
    return labStart({ name: this.name, host, flags, program });
  }

  /** Pauses a host's Skein process, as an overloaded machine would, or resumes it. */
  async pause(host: string, paused: boolean): Promise<void> {
    if (paused) await labPause(this.name, host);
    else await labResume(this.name, host);
  }

  /** Pauses a host's dockerd or containerd. Its containers keep running. */
  async hangRuntime(host: string): Promise<void> {
    await labPause(this.name, host, 'runtime');
  }

  /** Stops the main thread of a host's Skein process, while the other threads run. */
  async stall(host: string): Promise<void> {
    await labStall(this.name, host);
  }

  /** Limits a host's Skein process to `percent` of one core. */
  async limitCpu(host: string, percent: number): Promise<void> {
    await labCpu(this.name, host, percent);
  }

  /** Leaves a host's Skein process no free file descriptor. */
  async exhaustDescriptors(host: string): Promise<void> {
    await labExhaustDescriptors(this.name, host);
  }

  /** Makes a host's port lose all IP packets of more than `bytes`, in both directions. */
  async mtu(host: string, bytes: number): Promise<void> {
    await labMtu(this.name, host, bytes);
  }

  cut(a: string, b: string): Promise<void> {
    return labCut(this.name, [a, b]);
  }

  /** Drops everything that `from` sends to `to`. */
  cutOneWay(from: string, to: string): Promise<void> {
    return labCut(this.name, [from, to], { oneWay: true });
  }

  isolate(host: string): Promise<void> {
    return labIsolate(this.name, host);
  }

  /** Delays the frames between two hosts, each way, and drops a share of them. */
  delay(a: string, b: string, delayMs: number, lossPercent = 0): Promise<void> {
    return labDelay(this.name, { a, b, delayMs, lossPercent });
  }

  /**
   * Sets the condition of the disk of a host's Skein process; the lab must have been started with
   * faults.
   */
  async disk(host: string, condition: DiskCondition): Promise<void> {
    await labDisk(this.name, host, condition);
  }

  /**
   * Returns how many calls of a host's Skein process failed or waited because of a disk fault,
   * since its creation.
   */
  async diskFaultsMet(host: string): Promise<number> {
    const { sync = 0, write = 0, change = 0 } = (await readFaults(this.#host(host)))?.met ?? {};
    return sync + write + change;
  }

  /**
   * Sets the offset of a host's wall clock, negative for behind. The lab must have been started
   * with faults.
   */
  async clock(host: string, offsetMs: number): Promise<void> {
    await labClock(this.name, host, offsetMs);
  }

  /** Ends every lasting fault. */
  heal(): Promise<void> {
    return labHeal(this.name);
  }

  /** Returns the addresses that others see of a host: behind NAT, its router's. */
  outerAddresses(host: string): readonly string[] {
    const { nat, addresses } = this.#host(host);
    return nat && nat.router.kind !== 'one-to-one' ? nat.router.outerAddresses : addresses;
  }

  /** Replaces a host's NAT router by one of another kind; its mappings are lost. */
  setNatKind(host: string, kind: 'cone' | 'symmetric'): Promise<void> {
    return labNatKind(this.name, host, kind);
  }

  /**
   * Changes a host's address, after which its Skein process must be restarted; behind NAT, the outer
   * address of its router.
   */
  async readdress(host: string, address: string): Promise<void> {
    await labReaddress(this.name, host, address);
    this.#plan = (await loadLab(this.name)).plan;
  }

  /** Starts a program on a host with piped output; it ends with the host at the latest. */
  async spawnOnHost(host: string, command: readonly string[]): Promise<ChildProcess> {
    const args = [...(await this.#enterCommand(host)), ...command];
    return spawn('nsenter', args, { stdio: ['ignore', 'pipe', 'pipe'] });
  }

  /** Runs a program on a host and returns exit code and output. */
  async tryOnHost(
    host: string,
    command: readonly string[],
    deadlineMs = DEADLINE_MS,
  ): Promise<Output> {
    const child = await this.spawnOnHost(host, command);
    return outputOf(child, deadlineMs);
  }

  /** Runs a program on a host and resolves with its output. */
  async onHost(host: string, command: readonly string[]): Promise<string> {
    return runCommand('nsenter', [...(await this.#enterCommand(host)), ...command]);
  }

  /** Returns ids and start times of a host's containers, to check that they were not restarted. */
  async containers(host: string): Promise<readonly string[]> {
    const running = await this.runningContainers(host);
    return running.map(({ id, createdAtMs }) => `${id} ${createdAtMs}`).sort();
  }

  /** Asks a host's runtime for the running containers and sandboxes of its pods. */
  async runningContainers(
    host: string,
    deadlineMs = DEADLINE_MS,
  ): Promise<readonly ContainerSummary[]> {
    const { runningContainers } = await import('../../agents/node/pods/runtime/outside-access.ts');
    const { state } = await loadLab(this.name);
    const endpoint = endpointOf(state, host, initOf(state, host));
    return runningContainers(endpoint, AbortSignal.timeout(deadlineMs));
  }

  /** Returns the container runtime of a host. */
  async runtime(host: string): Promise<RuntimeName> {
    return runtimeOf((await loadLab(this.name)).state, host);
  }

  get #ownPlan(): LabPlan {
    return onlyCluster(this.#plan, this.clusterName);
  }

  #host(name: string): HostPlan {
    return hostOf(this.#plan, name);
  }

  #askStatus(host: string, limits: Pick<ControlRequest, 'deadlineMs' | 'signal'>) {
    const request = { method: 'GET', path: '/status', ...limits } as const;
    const socket = controlSocketOf(this.#host(host));
    return callControl<NodeStatusReport>(socket, request).catch(() => undefined);
  }

  async #enterCommand(host: string): Promise<string[]> {
    const { state } = await loadLab(this.name);
    return enterHost(initOf(state, host));
  }
}

function initOf(state: LabState, host: string): ProcessId {
  const init = state.hosts[host]?.init;
  if (init) return init;
  throw new SkeinError('config-invalid', `host ${host} is down`);
}

/** Collects a program's output until it exits; kills it at the deadline. */
export function outputOf(child: ChildProcess, deadlineMs: number): Promise<Output> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => child.kill('SIGKILL'), deadlineMs);
    let stdout = '';
    let stderr = '';
    child.stdout?.on('data', (chunk: Buffer) => {
      stdout += chunk.toString('utf8');
    });
    child.stderr?.on('data', (chunk: Buffer) => {
      stderr += chunk.toString('utf8');
    });
    child.once('error', (error) => {
      clearTimeout(timer);
      reject(error);
    });
    child.once('close', (code) => {
      clearTimeout(timer);
      resolve({ code: code ?? KILLED_CODE, stdout, stderr });
    });
  });
}

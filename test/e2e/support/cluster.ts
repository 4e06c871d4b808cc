/**
 * A lab cluster for one test file: real hosts, real containers, real kubectl. It is removed when
 * the file ends, also when it fails or is interrupted.
 */

import { spawn } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Test } from 'tap';
import { buildImages } from '../../../scripts/lib/images.ts';
import type { NodeStatusReport } from '../../../src/control/types.ts';
import { LOOP_HANG_CPU_MS, longStalls } from '../../../src/lab/access.ts';
import { LabCluster, type Output, outputOf } from '../../../src/lab/cluster.ts';
import type { FurtherCluster } from '../../../src/lab/cluster-plan.ts';
import type { OciRuntimeChoice, WantedDaemons } from '../../../src/lab/host-runtime.ts';
import * as lab from '../../../src/lab/index.ts';
import type { NatSite } from '../../../src/lab/nat-plan.ts';
import { loadLab } from '../../../src/lab/state.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import { readProcessStat } from '../../../src/lib/linux/process-stat.ts';
import { claimLab } from './claim.ts';
import { HostRuntime } from './host-runtime.ts';
import { endOnSignal } from './interruption.ts';
import { SKEIN } from './program.ts';
import { testRuntimes } from './runtimes.ts';

export type { Output } from '../../../src/lab/cluster.ts';

export type ClusterOptions = WantedDaemons & {
  /** Names the lab; 12 characters at most, one per test file. */
  readonly name: string;
  /** Default 3. */
  readonly nodes?: number;
  /** Further hosts that are untrusted workers. Default 0. */
  readonly workers?: number;
  /** A further host, `witness`. Default false. */
  readonly witness?: boolean;
  /** Further flags for every node. */
  readonly flags?: readonly string[];
  /** Load the test images on every host. Default true; tests without pods save the time. */
  readonly images?: boolean;
  /** The Docker setup of the hosts. Default bare. */
  readonly docker?: lab.DockerSetup;
  /** Default runc. */
  readonly ociRuntime?: OciRuntimeChoice;
  /** Enable faults of disks and clocks. Default false. */
  readonly faults?: boolean;
  /** Default ipv4. */
  readonly ipFamilies?: lab.LabFamilies;
  /** NAT routers, each with its hosts. Default none. */
  readonly nats?: readonly NatSite[];
  /** Clusters beside this one, without images; see `open`. Default none. */
  readonly clusters?: readonly FurtherCluster[];
  /** Default: `SKEIN`. */
  readonly program?: string;
};

export type KubectlOptions = {
  readonly input?: string;
  /** Use this host's API instead of the current context's. */
  readonly host?: string;
  /** Default 60 s. */
  readonly deadlineMs?: number;
};

const DEADLINE_MS = 60_000;
const POLL_MS_MAX = 1_000;
const quiet = (): void => {};

export class TestCluster extends LabCluster {
  /** Starts a new lab with the test images on every host; it is removed with `t`. */
  static async start(t: Test, options: ClusterOptions): Promise<TestCluster> {
    const { name, nodes = 3, images = true, program = SKEIN, ...rest } = options;
    // Only the test runner's deadline applies: tap's default of 30 s is too short for a lab.
    t.setTimeout(0);
    await claimLab(name);
    const end = () => lab.labDown(name, quiet);
    await end();
    t.teardown(async () => {
      const stalls = await longStalls(name, LOOP_HANG_CPU_MS);
      await end();
      if (stalls.length === 0) return;
      throw new Error(`an event loop of a node hung:\n${stalls.join('\n')}`);
    });
    endOnSignal(end);
    await lab.labUp({ ...rest, ...testRuntimes(options), program, name, nodes, report: quiet });
    const cluster = await TestCluster.open(name);
    if (images) await cluster.load(await buildImages());
    return cluster;
  }

  /** Opens a cluster (default: the main one) of a running lab, which the caller takes down. */
  static override async open(name: string, cluster?: string): Promise<TestCluster> {
    return new TestCluster(name, (await loadLab(name)).plan, cluster);
  }

  /** Returns the access to a host's containers and images that works without Skein. */
  runtimeOn(host: string): HostRuntime {
    return new HostRuntime(this, host);
  }

  /** Waits until the Skein process of a host has ended. */
  async ended(host: string): Promise<void> {
    const pid = await this.pid(host);
    await waitFor(`skein on ${host} to end`, async () => !(await readProcessStat(pid)));
  }

  /**
   * Waits for a host's Skein process to end because the leader of `term` has detected its data
   * loss. False if there is another leader, which replicates to it instead, as the member has
   * acknowledged nothing to it.
   */
  async refusedIn(term: number | undefined, host: string): Promise<boolean> {
    const pid = await this.pid(host);
    const outcome = await waitFor(`skein on ${host} to end, or another leader`, async () => {
      if ((await readProcessStat(pid)) === undefined) return 'refused';
      return (await this.term()) !== term && 'another leader';
    });
    return outcome === 'refused';
  }

  /** Waits for a leader; returns the newest term. */
  async term(): Promise<number> {
    return (await this.report(await this.leader())).term;
  }

  /** Waits for the status of a host that runs: `status` gives up after a second. */
  report(host: string): Promise<NodeStatusReport> {
    return waitFor(`the status of ${host}`, () => this.status(host));
  }

  /** Loads the images of a docker-archive on every host. */
  async load(archive: Buffer): Promise<void> {
    const directory = await mkdtemp(`${tmpdir()}/skein-images-`);
    try {
      await writeFile(`${directory}/images.tar`, archive);
      await lab.labLoadImage(this.name, `${directory}/images.tar`, quiet, {
        cluster: this.clusterName,
      });
    } finally {
      await rm(directory, { recursive: true });
    }
  }

  /** Runs kubectl; rejects with its error output when it fails. */
  async kubectl(args: readonly string[], options: KubectlOptions = {}): Promise<string> {
    const { code, stdout, stderr } = await this.tryKubectl(args, options);
    if (code === 0) return stdout;
    throw new Error(`kubectl ${args.join(' ')}: exit ${code}: ${stderr.trim() || stdout.trim()}`);
  }

  /** Runs kubectl and returns exit code and output. */
  tryKubectl(args: readonly string[], options: KubectlOptions = {}): Promise<Output> {
    const { input, host, deadlineMs = DEADLINE_MS } = options;
    const context = host === undefined ? [] : ['--context', host];
    const child = spawn('kubectl', [...context, ...args], {
      env: { ...process.env, KUBECONFIG: this.kubeconfig },
    });
    child.stdin.on('error', quiet);
    child.stdin.end(input ?? '');
    return outputOf(child, deadlineMs);
  }

  /** Returns an object from kubectl get. */
  async get<T>(
    kind: string,
    name: string,
    options: KubectlOptions & { namespace?: string } = {},
  ): Promise<T> {
    const namespace = options.namespace === undefined ? [] : ['-n', options.namespace];
    return JSON.parse(
      await this.kubectl(['get', kind, name, '-o', 'json', ...namespace], options),
    ) as T;
  }

  /** Applies YAML or JSON text. */
  apply(text: string, options: KubectlOptions = {}): Promise<string> {
    return this.kubectl(['apply', '-f', '-'], { ...options, input: text });
  }
}

/**
 * Polls until `probe` returns a value; rejects naming `what` (and the last error) at the deadline.
 * Slow probes back off, by a tenth of the time waited at most: kubectl in a loop takes a whole core.
 */
export function waitFor<T>(
  what: string,
  probe: () => Promise<T | undefined | false>,
  deadlineMs = DEADLINE_MS,
): Promise<T> {
  const startedMs = performance.now();
  let pauseMs = 0;
  const paced = async () => {
    if (pauseMs > 0) await sleep(pauseMs);
    const probedMs = performance.now();
    try {
      return await probe();
    } finally {
      const nowMs = performance.now();
      pauseMs = Math.min(10 * (nowMs - probedMs), (nowMs - startedMs) / 10, POLL_MS_MAX);
    }
  };
  return waitUntil(what, paced, { deadlineMs });
}

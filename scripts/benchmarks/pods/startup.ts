/**
 * Measures pods on one host that already has their image:
 * - the start of a single pod, by phase;
 * - the start of 30 and 100 replicas, beside the same work with only Docker and the CNI plugins;
 * - the deletion of those replicas;
 * - the CPU use of the Skein process on a node that is full of idle pods;
 * - the time until its pods are back after a power cut.
 */

import type { ChildProcess } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { BenchLab } from '../common/lab.ts';
import { isReady } from '../common/pod-watch.ts';
import type { Row } from '../common/report.ts';
import { benchPowerCut } from './power-cut.ts';
import { DEADLINE_MS, HOST, PODS, SPEC, Workload } from './workload.ts';

/** The default maximum number of pods on a node. */
const FULL = 110;
const IDLE_MS = 30_000;
const SETTLE_MS = 5_000;
const SCRAPE_MS = 10_000;
/** The kernel counts processor time in hundredths of a second. */
const TICKS_PER_SECOND = 100;
/**
 * The numbers of pods that plain Docker starts at once. The first comparison tries both, and later
 * comparisons use the faster.
 */
const RAW_ABREAST: readonly number[] = [8, 100];

export type PodBenchOptions = {
  /** Single pods, one after another. Default 50. */
  readonly singles?: number;
  /** Replicas of each roll-out. Default 30 and 100. */
  readonly replicas?: readonly number[];
  /** Pods that do nothing, for the cost of a node at rest and a power cut; 0: not measured. Default 110. */
  readonly idle?: number;
};

/** Returns all of the table's rows about pods. */
export async function benchPods(lab: BenchLab, options: PodBenchOptions = {}): Promise<Row[]> {
  const { singles = 50, replicas = [30, 100], idle = FULL } = options;
  const client = await ApiClient.fromKubeconfig(lab.kubeconfig);
  const workload = new Workload(client, await LabCluster.open(lab.name));
  const bench = new PodBench(workload);
  try {
    const rows = [...(await bench.singles(singles))];
    for (const count of replicas) rows.push(...(await bench.replicas(count)));
    if (idle === 0) return rows;
    await workload.deploy(idle);
    rows.push(...(await bench.idle(idle, await lab.skeinPid(HOST))));
    rows.push(...(await benchPowerCut(workload, idle)));
    return rows;
  } finally {
    workload.endWatch();
    client.close();
  }
}

/** The points in a pod's start, in order. `Moments` has their wall times in milliseconds. */
const PHASES = ['asked', 'scheduled', 'made', 'sandbox', 'network', 'container', 'ready'] as const;
type Phase = (typeof PHASES)[number];
type Moments = Partial<Record<Phase, number>>;

const PHASE_TEXT: Readonly<Record<Exclude<Phase, 'asked'>, string>> = {
  scheduled: 'placed',
  made: 'volumes, sandbox made',
  sandbox: 'sandbox runs',
  network: 'network, container made',
  container: 'container runs',
  ready: 'Ready is seen',
};

class PodBench {
  readonly #workload: Workload;
  #rawAbreast = RAW_ABREAST;

  constructor(workload: Workload) {
    this.#workload = workload;
  }

  async singles(count: number): Promise<readonly Row[]> {
    const command = ['docker', 'events', '--filter', 'type=container', '--format', '{{json .}}'];
    const events = new ContainerMoments(await this.#workload.lab.spawnOnHost(HOST, command));
    const all: Moments[] = [];
    // The first ones warm up what is compiled and cached at first use.
    for (let index = -5; index < count; index++) {
      const name = `single-${index + 5}`;
      const seen = await this.#single(name);
      if (index >= 0) all.push({ ...seen, ...events.of(name) });
    }
    events.end();
    const total = all.map(({ asked = 0, ready = 0 }) => ready - asked);
    const parts = PHASES.slice(1).map((phase, at) => {
      const before = PHASES[at] ?? 'asked';
      const took = all.map((one) => (one[phase] ?? 0) - (one[before] ?? 0));
      return `${PHASE_TEXT[phase as Exclude<Phase, 'asked'>]} ${percentile(took, 0.5)}`;
    });
    return [
      {
        what: `a pod, API call to Ready, image present, ${count} one after another`,
        measured: `p50 ${percentile(total, 0.5)} ms, p99 ${percentile(total, 0.99)} ms`,
        goal: 'p50 700 ms',
      },
      { what: 'its phases, median ms each', measured: parts.join(', '), goal: 'none' },
    ];
  }

  async replicas(count: number): Promise<readonly Row[]> {
    const raw = await this.#raw(count);
    const ours = await this.#workload.deploy(count);
    const gone = await this.#workload.undeploy();
    return [
      {
        what: `Deployment of ${count} replicas, API call to all Ready, one host`,
        measured: `${ours.toFixed(1)} s, ${(ours / raw).toFixed(2)} times raw Docker`,
        peer: `raw Docker: ${raw.toFixed(1)} s`,
        goal: '1.2 times raw Docker',
      },
      {
        what: `its deletion, until nothing of ${count} pods is left`,
        measured: `${gone.toFixed(1)} s`,
        goal: 'none',
      },
    ];
  }

  /** Seconds that Docker and the CNI plugins alone need for as many pods. */
  async #raw(count: number): Promise<number> {
    const tries: { readonly abreast: number; readonly seconds: number }[] = [];
    for (const abreast of this.#rawAbreast) {
      tries.push({ abreast, seconds: await this.#workload.raw('create', count, abreast) });
      await this.#workload.raw('remove', count);
    }
    tries.sort((one, other) => one.seconds - other.seconds);
    const [best] = tries;
    if (best === undefined) throw new Error('nothing was tried');
    this.#rawAbreast = [best.abreast];
    return best.seconds;
  }

  /** The host must run `count` replicas. */
  async idle(count: number, pid: number): Promise<readonly Row[]> {
    await new Promise((resolve) => setTimeout(resolve, SETTLE_MS));
    const idle = await busyPercent(pid);
    const asking = setInterval(() => {
      for (const page of ['stats/summary', 'metrics/cadvisor']) {
        const path = `/api/v1/nodes/${HOST}/proxy/${page}`;
        void this.#workload.client.call(HOST, path).catch(() => {});
      }
    }, SCRAPE_MS);
    const asked = await busyPercent(pid).finally(() => clearInterval(asking));
    return [
      {
        what: `the whole Skein process with ${count} idle pods`,
        measured: `${idle.toFixed(1)} % of a core`,
        goal: '5 % of a core',
      },
      {
        what: `reading its stats/summary and metrics/cadvisor every ${SCRAPE_MS / 1000} s`,
        measured: `${(asked - idle).toFixed(1)} % of a core more`,
        goal: '1 % of a core for 50 pods',
      },
    ];
  }

  async #single(name: string): Promise<Moments> {
    const body = { metadata: { name }, spec: SPEC };
    const asked = Date.now();
    await this.#workload.client.json(HOST, PODS, { method: 'POST', body });
    await this.#workload.watch.until(name, (pod) => pod?.spec?.nodeName !== undefined, DEADLINE_MS);
    const scheduled = Date.now();
    if (!(await this.#workload.watch.until(name, isReady, DEADLINE_MS))) {
      throw new Error(`pod ${name} did not become Ready`);
    }
    const ready = Date.now();
    await this.#workload.client.json(HOST, `${PODS}/${name}`, { method: 'DELETE' });
    await this.#workload.watch.until(name, (pod) => pod === undefined, DEADLINE_MS);
    return { asked, scheduled, ready };
  }
}

type DockerEvent = {
  readonly Action: string;
  readonly timeNano: number;
  readonly Actor: { readonly Attributes: Readonly<Record<string, string>> };
};

/** When Docker made and started the containers of each pod. */
class ContainerMoments {
  readonly #process: ChildProcess;
  readonly #byPod = new Map<string, Moments>();

  constructor(process: ChildProcess) {
    this.#process = process;
    let rest = '';
    process.stdout?.on('data', (chunk: Buffer) => {
      const lines = (rest + chunk.toString('utf8')).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) this.#take(JSON.parse(line) as DockerEvent);
    });
  }

  of(pod: string): Moments {
    return this.#byPod.get(pod) ?? {};
  }

  end(): void {
    this.#process.kill();
  }

  #take({ Action, timeNano, Actor }: DockerEvent): void {
    const { name = '' } = Actor.Attributes;
    const pod = /single-\d+/.exec(name)?.[0];
    if (pod === undefined) return;
    const main = name.includes('main');
    const phases = main ? (['network', 'container'] as const) : (['made', 'sandbox'] as const);
    const phase = { create: phases[0], start: phases[1] }[Action];
    if (phase === undefined) return;
    this.#byPod.set(pod, { ...this.#byPod.get(pod), [phase]: timeNano / 1e6 });
  }
}

/** Milliseconds without a fraction. */
function percentile(values: readonly number[], share: number): string {
  const sorted = [...values].sort((one, other) => one - other);
  return (sorted[Math.floor((sorted.length - 1) * share)] ?? 0).toFixed(0);
}

/** The CPU usage of an idle process, as a share of a core. */
async function busyPercent(pid: number): Promise<number> {
  const before = await processorSeconds(pid);
  await new Promise((resolve) => setTimeout(resolve, IDLE_MS));
  return (((await processorSeconds(pid)) - before) * 100_000) / IDLE_MS;
}

/** Processor time of a process, its threads included, since its start. */
async function processorSeconds(pid: number): Promise<number> {
  const text = await readFile(`/proc/${pid}/stat`, 'utf8');
  const [user, system] = text
    .slice(text.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11, 13);
  return (Number(user) + Number(system)) / TICKS_PER_SECOND;
}

/**
 * A chaos run: a lab of its own, clients that never stop, a changing workload, and faults in
 * sequence from a seed; then healing, an audit, and a verdict.
 */

import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { removeTree } from '../../lib/linux/remove-tree.ts';
import { seededRandom } from '../../lib/random.ts';
import { longStalls } from '../access.ts';
import { LabCluster } from '../cluster.ts';
import { labDown, labLoadImage, labUp } from '../index.ts';
import { leftoversOf } from '../leftovers.ts';
import { loadLab } from '../state.ts';
import { pause, waitUntil } from '../wait.ts';
import { AffectedHosts } from './affected-hosts.ts';
import { ApiClient } from './api-client.ts';
import { type Audit, audit } from './audit.ts';
import { buildWorkImage, Churn } from './churn.ts';
import { Clients } from './clients.ts';
import { concludeRun } from './evidence.ts';
import type { FaultKind } from './fault-kinds.ts';
import { Availability, Containers, Leaders } from './observers.ts';
import { planSteps, type Step } from './schedule.ts';
import { Stepper } from './stepper.ts';
import type { Verdict } from './verdict.ts';

export type ChaosOptions = {
  readonly seed: number;
  readonly minutes: number;
  /** Ends the faults after so many steps, if there is time left. Default: no limit. */
  readonly steps?: number;
  /** 3 or 5; with a witness 2 or 4. */
  readonly nodes: number;
  /** A further host runs a witness, and is hit like the others. Default false. */
  readonly witness?: boolean;
  /** The steps to take. Default: those of the seed. */
  readonly schedule?: readonly Step[];
  /** Names the lab, and so its hosts' namespaces. An existing lab of that name is removed first. */
  readonly name: string;
  /** Default: every kind of fault. */
  readonly kinds?: readonly FaultKind[];
  /** The most CPU time of one turn of an event loop. Default: `LOOP_CPU_MS_MAX`. */
  readonly loopCpuMsMax?: number;
  /** The `skein` of the hosts. Default: this one. */
  readonly program?: string;
  /** Directory for the logs and data of a failed run. */
  readonly keepBelow: string;
  /** Receives all progress, one line each. */
  readonly report: (line: string) => void;
  /** Ends the faults early; the audit still runs. */
  readonly signal?: AbortSignal;
};

export type ChaosResult = {
  readonly verdict: Verdict;
  readonly clients: Clients;
  /** Directory with logs and data of a failed run. */
  readonly kept: string | undefined;
};

const NAMESPACE = 'chaos';
const STATUS_EVERY_MS = 250;
const CONTAINERS_EVERY_MS = 5_000;
const TRACES_DEADLINE_MS = 5_000;
/** Time for which clients continue after the last fault. */
const CALM_MS = 1_000;
const quiet = (): void => {};

/**
 * Runs chaos to its verdict; the lab is removed afterwards. Rejects when the lab cannot be started.
 */
export async function runChaos(options: ChaosOptions): Promise<ChaosResult> {
  const { name, nodes, witness = false, program, report, seed } = options;
  await labDown(name, quiet);
  report(
    `starting a lab of ${nodes} hosts${witness ? ' and a witness' : ''} (${name}); seed ${seed}`,
  );
  try {
    await labUp({ name, nodes, witness, faults: true, program, report: quiet });
    const cluster = await LabCluster.open(name);
    await loadImage(name);
    const client = await ApiClient.fromKubeconfig(cluster.kubeconfig);
    try {
      return await new ChaosRun(cluster, client, options).run();
    } finally {
      client.close();
    }
  } finally {
    await labDown(name, quiet);
  }
}

async function loadImage(name: string): Promise<void> {
  const directory = await mkdtemp(`${tmpdir()}/skein-chaos-`);
  try {
    await writeFile(`${directory}/image.tar`, await buildWorkImage());
    await labLoadImage(name, `${directory}/image.tar`, quiet);
  } finally {
    await removeTree(directory);
  }
}

class ChaosRun {
  readonly #cluster: LabCluster;
  readonly #client: ApiClient;
  readonly #options: ChaosOptions;
  readonly #startMs = performance.now();
  readonly #leaders = new Leaders();
  readonly #availability = new Availability(this.#startMs);
  readonly #containers: Containers;
  readonly #clients: Clients;
  readonly #churn: Churn;
  readonly #stepper: Stepper;
  readonly #journal: string[] = [];

  constructor(cluster: LabCluster, client: ApiClient, options: ChaosOptions) {
    this.#cluster = cluster;
    this.#client = client;
    this.#options = options;
    const random = seededRandom(options.seed).fork();
    const affected = new AffectedHosts();
    const availability = this.#availability;
    const report = (line: string) => this.#say(line);
    const common = { client, hosts: cluster.hosts, namespace: NAMESPACE };
    this.#containers = new Containers(cluster, affected);
    this.#stepper = new Stepper({ cluster, affected, availability, report });
    this.#churn = new Churn({ ...common, random: random.fork(), report });
    this.#clients = new Clients({
      ...common,
      random: random.fork(),
      onAcknowledged: () => availability.acknowledged(performance.now()),
      excused: (host, sinceMs) => affected.isExcused(host, sinceMs),
    });
  }

  async run(): Promise<ChaosResult> {
    const { minutes, steps = Number.POSITIVE_INFINITY, signal, seed, kinds } = this.#options;
    await this.#prepare();
    const time = new AbortController();
    systemClock.after(minutes * 60_000, () => time.abort());
    const end = signal ? AbortSignal.any([time.signal, signal]) : time.signal;
    const peace = new AbortController();
    const background = Promise.all([
      this.#clients.run(peace.signal),
      this.#watchStatus(peace.signal),
      this.#watchContainers(peace.signal),
    ]);
    const churning = this.#churn.run(end);
    const hosts = this.#cluster.machines.length;
    const schedule = planSteps({ seed, hosts, ...(kinds ? { kinds } : {}) });
    await this.#stepper.run(this.#options.schedule ?? schedule.take(steps), end);
    time.abort();
    await churning;
    await pause(CALM_MS);
    peace.abort();
    await background;
    return this.#conclude();
  }

  async #prepare(): Promise<void> {
    const host = this.#cluster.hosts[0] ?? '';
    const body = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: NAMESPACE } };
    await this.#client.json(host, '/api/v1/namespaces', { method: 'POST', body });
    await this.#churn.begin();
    this.#say(`the lab is up; ${await this.#cluster.leader()} leads`);
  }

  async #watchStatus(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      for (const host of this.#cluster.hosts) {
        const status = await this.#cluster.status(host);
        if (status?.role === 'leader') this.#leaders.claim(status.term, status.node);
      }
      await pause(STATUS_EVERY_MS, signal);
    }
  }

  async #watchContainers(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      for (const host of this.#cluster.hosts) await this.#containers.look(host);
      await pause(CONTAINERS_EVERY_MS, signal);
    }
  }

  async #conclude(): Promise<ChaosResult> {
    this.#say('peace; now the audit');
    const found = await this.#audit();
    await this.#clients.end();
    for (const host of this.#cluster.hosts) {
      await this.#containers.look(host);
      await this.#leaders.readLog(`${this.#cluster.directory(host)}/skein.log`).catch(quiet);
    }
    const stalls = await longStalls(this.#options.name, this.#options.loopCpuMsMax);
    const verdict = this.#buildVerdict(found, stalls);
    const [cluster, clients, journal] = [this.#cluster, this.#clients, this.#journal];
    const { history } = clients;
    const outcome = await concludeRun(
      { cluster, history, journal, verdict },
      {
        below: this.#options.keepBelow,
        takeDown: () => this.#takeDown(),
        report: (line) => this.#say(line),
      },
    );
    return { ...outcome, clients };
  }

  #buildVerdict({ lost, wrong }: Audit, stalls: readonly string[]): Verdict {
    const nowMs = performance.now();
    const faults = this.#clients.checkHistories();
    const texts = (kind: 'stale' | 'contradiction') =>
      faults.filter((fault) => fault.kind === kind).map(({ text }) => text);
    return {
      seed: this.#options.seed,
      durationMs: nowMs - this.#startMs,
      operations: this.#clients.tally,
      steps: this.#stepper.outcomes,
      terms: this.#leaders.terms,
      containers: this.#containers.known,
      churn: this.#churn.tally,
      longestPauseMs: this.#availability.longest(this.#startMs, nowMs),
      violations: {
        lost,
        stale: texts('stale'),
        contradictions: texts('contradiction'),
        leaders: this.#leaders.duplicates,
        answers: this.#clients.wrongAnswers,
        differences: wrong,
        containers: this.#containers.needless,
        availability: this.#stepper.pauses,
        recovery: this.#stepper.unrecovered,
        stalls,
        leftovers: [],
      },
    };
  }

  async #audit(): Promise<Audit> {
    const [cluster, client, clients] = [this.#cluster, this.#client, this.#clients];
    try {
      await cluster.settled();
      const { lost, wrong } = await audit({ cluster, client, clients, namespace: NAMESPACE });
      const work = await this.#churn.settled().then(
        () => [],
        (error: unknown) => [`work: ${messageOf(error)}`],
      );
      return { lost, wrong: [...wrong, ...work] };
    } catch (error) {
      return { lost: [], wrong: [`no audit: ${messageOf(error)}`] };
    }
  }

  /** Removes the lab; returns everything that is left of it. */
  async #takeDown(): Promise<readonly string[]> {
    const { name } = this.#options;
    const { index } = (await loadLab(name)).state;
    await labDown(name, quiet);
    // The kernel takes a moment to end the processes of a namespace.
    return waitUntil(
      'the end of the lab',
      async () => ((await leftoversOf(name, index)).length === 0 ? [] : undefined),
      { deadlineMs: TRACES_DEADLINE_MS },
    ).catch(() => leftoversOf(name, index));
  }

  #say(text: string): void {
    const ms = performance.now() - this.#startMs;
    const minutes = String(Math.floor(ms / 60_000)).padStart(2, '0');
    const rest = ((ms % 60_000) / 1000).toFixed(1).padStart(4, '0');
    const line = `${minutes}:${rest}  ${text}`;
    this.#journal.push(line);
    this.#options.report(line);
  }
}

/**
 * A soak: a lab with one host, on which pods of every shape are created and deleted side by side. Afterwards the host
 * must hold no more resources than before.
 */

import { readFile } from 'node:fs/promises';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { type Random, seededRandom } from '../../../src/lib/random.ts';
import { pod, takeSnapshot } from '../api/memory.ts';
import { runLoad } from '../common/http-load.ts';
import { startBenchLab } from '../common/lab.ts';
import type { LoadTarget } from '../common/load-request.ts';
import { isReady, PodWatch, type WatchedPod } from '../common/pod-watch.ts';
import { type Compared, compareFigures, type Figures, figuresOf } from './figures.ts';
import { SOAK_CONFIG, SOAK_SHAPES, type SoakPod, soakPod } from './pods.ts';

export type SoakOptions = {
  /** Names the lab. */
  readonly name: string;
  /** The maximum number of pods to create. */
  readonly pods: number;
  /** No new pods after this time. */
  readonly minutes: number;
  readonly seed: number;
  readonly report: (line: string) => void;
};

export type SoakOutcome = {
  readonly pods: number;
  readonly figures: readonly Compared[];
  /** A message for each pod that did not start or did not terminate. */
  readonly stuck: readonly string[];
};

const HOST = 'node1';
const NAMESPACE = '/api/v1/namespaces/default';
const PODS = `${NAMESPACE}/pods`;
/** Pods that exist at once. */
const ABREAST = 20;
/** A pod that takes longer to start or to terminate counts as stuck. */
const POD_DEADLINE_MS = 120_000;
/** Deadline for cleanup that runs in the background. */
const SETTLE_MS = 90_000;
const SETTLE_LOOK_MS = 5_000;
/** The number of pods that `fillCaches` creates. They have 2 kB each, and never run. */
const CACHED_PODS = 8_000;
const REPORT_EVERY = 100;
/** Length of the node's log tail that is shown when a soak aborts. */
const LOG_LINES = 30;
/** The watch history uses memory by design: it is kept small, so that leaks stand out. */
const FLAGS = ['--history-mib=4'];

/** Runs a soak in a lab of its own, which is gone afterwards. */
export async function runSoak(options: SoakOptions): Promise<SoakOutcome> {
  const { name, seed, report } = options;
  report(`seed ${seed}`);
  const bench = await startBenchLab(name, 1, { flags: FLAGS });
  const stop = new AbortController();
  const client = await ApiClient.fromKubeconfig(bench.kubeconfig);
  const lab = await LabCluster.open(name);
  try {
    const soak = new Soak(client, lab, { report, controlSocket: bench.controlSocket(0) });
    await soak.prepare(stop.signal);
    await fillCaches(bench.target(0));
    await soak.forget();
    // Run every shape first, so that the first count includes resources that are created once and
    // then kept.
    await soak.run(SOAK_SHAPES.length * 2, Number.POSITIVE_INFINITY, seededRandom(0));
    const before = await soak.settled();
    report('counted; the soak begins');
    const pods = await soak.run(options.pods, options.minutes, seededRandom(seed));
    const figures = compareFigures(before, await soak.settled(before));
    return { pods, figures, stuck: soak.stuck };
  } catch (error) {
    const log = await readFile(`${lab.directory(HOST)}/skein.log`, 'utf8').catch(() => '');
    report(`the end of the node's log:\n${log.split('\n').slice(-LOG_LINES).join('\n')}`);
    throw error;
  } finally {
    stop.abort();
    client.close();
    await bench.end();
  }
}

/**
 * A node caches the objects that it has read most recently, up to 16 MiB of their text. Filling
 * that cache before the first count keeps its growth from looking like a leak.
 */
async function fillCaches(target: LoadTarget): Promise<void> {
  const load = { connections: 8, count: CACHED_PODS };
  const { refused } = await runLoad(target, load, (index) => {
    return { method: 'POST', path: PODS, body: pod(index) };
  });
  if (Object.keys(refused).length === 0) return;
  throw new Error(`pods were refused: ${JSON.stringify(refused)}`);
}

class Soak {
  readonly stuck: string[] = [];
  readonly #client: ApiClient;
  readonly #lab: LabCluster;
  readonly #watch: PodWatch;
  readonly #report: (line: string) => void;
  readonly #controlSocket: string;

  constructor(
    client: ApiClient,
    lab: LabCluster,
    more: { readonly report: (line: string) => void; readonly controlSocket: string },
  ) {
    this.#client = client;
    this.#lab = lab;
    this.#report = more.report;
    this.#controlSocket = more.controlSocket;
    this.#watch = new PodWatch(client, HOST, PODS);
  }

  async prepare(signal: AbortSignal): Promise<void> {
    const body = { metadata: { name: SOAK_CONFIG } };
    for (const [kind, data] of Object.entries({ configmaps: 'x', secrets: 'eA==' })) {
      const object = { ...body, data: { x: data } };
      await this.#client.json(HOST, `${NAMESPACE}/${kind}`, { method: 'POST', body: object });
    }
    void this.#watch.follow(signal).catch((error: unknown) => {
      if (!signal.aborted) this.stuck.push(`the watch of pods broke: ${messageOf(error)}`);
    });
  }

  /** Deletes every pod at once. */
  async forget(): Promise<void> {
    const path = `${PODS}?gracePeriodSeconds=0`;
    await this.#client.json(HOST, path, { method: 'DELETE', deadlineMs: POD_DEADLINE_MS });
    if (await this.#watch.untilAll((pods) => pods.length === 0, POD_DEADLINE_MS)) return;
    throw new Error('pods that nobody runs are not gone');
  }

  /** Creates and deletes up to `count` pods, and returns how many it created. */
  async run(count: number, minutes: number, random: Random): Promise<number> {
    const started = performance.now();
    let next = 0;
    const worker = async (): Promise<void> => {
      while (next < count && performance.now() - started < minutes * 60_000) {
        const index = next++;
        const pod = soakPod(index, random);
        await this.#live(pod).catch((error: unknown) => {
          this.stuck.push(`${pod.manifest.metadata.name} (${pod.shape}): ${messageOf(error)}`);
        });
        if ((index + 1) % REPORT_EVERY !== 0) continue;
        const seconds = (performance.now() - started) / 1000;
        this.#report(`${index + 1} pods in ${seconds.toFixed(0)} s`);
      }
    };
    await Promise.all(Array.from({ length: ABREAST }, worker));
    return next;
  }

  /**
   * Repeats the count until no figure exceeds `before`, or until the deadline. Without `before`,
   * each count is compared with the previous one.
   */
  async settled(before?: Figures): Promise<Figures> {
    const deadline = performance.now() + SETTLE_MS;
    let last: Figures | undefined;
    await takeSnapshot(this.#controlSocket);
    for (;;) {
      // Delete the Events, which would otherwise use memory for an hour.
      await this.#client.json(HOST, `${NAMESPACE}/events`, { method: 'DELETE' });
      const figures = await figuresOf(this.#lab, HOST);
      const earlier = before ?? last;
      const calm = earlier && compareFigures(earlier, figures).every(({ leaked }) => !leaked);
      if (calm || performance.now() > deadline) return figures;
      last = figures;
      await new Promise((resolve) => setTimeout(resolve, SETTLE_LOOK_MS));
    }
  }

  /** Creates one pod, waits for it and deletes it. Rejects with the step at which it is stuck. */
  async #live(pod: SoakPod): Promise<void> {
    const { manifest, until, lingerMs, graceSeconds, followed } = pod;
    const { name } = manifest.metadata;
    await this.#client.json(HOST, PODS, { method: 'POST', body: manifest });
    try {
      const reached = await this.#watch.until(name, REACHED[until], POD_DEADLINE_MS);
      if (!reached) throw new Error(`not ${until} after ${POD_DEADLINE_MS / 1000} s`);
      if (followed) void this.#followLog(name);
      await new Promise((resolve) => setTimeout(resolve, lingerMs));
    } finally {
      const query = graceSeconds === undefined ? '' : `?gracePeriodSeconds=${graceSeconds}`;
      await this.#client.json(HOST, `${PODS}/${name}${query}`, { method: 'DELETE' });
    }
    const gone = await this.#watch.until(name, (now) => now === undefined, POD_DEADLINE_MS);
    if (!gone) throw new Error(`not gone ${POD_DEADLINE_MS / 1000} s after its deletion`);
  }

  async #followLog(name: string): Promise<void> {
    const path = `${PODS}/${name}/log?container=main&follow=true`;
    const late = AbortSignal.timeout(POD_DEADLINE_MS);
    const log = await this.#client.stream(HOST, path, late).catch(() => undefined);
    log?.on('error', () => {}).resume();
  }
}

const REACHED: Readonly<Record<SoakPod['until'], (pod: WatchedPod | undefined) => boolean>> = {
  ready: isReady,
  over: (pod) => ['Succeeded', 'Failed'].includes(pod?.status?.phase ?? ''),
  nothing: (pod) => pod !== undefined,
};

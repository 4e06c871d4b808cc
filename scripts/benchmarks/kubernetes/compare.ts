/**
 * Compares Skein's API with kube-apiserver and etcd in one run. Both get the same requests in turn,
 * with the same host, disk and client. It measures the first thousand requests after a start, and a
 * warm server.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { labStart, labStop, planOf, readState } from '../../../src/lab/index.ts';
import { WAYS, type Way } from '../api/throughput.ts';
import { cpuSecondsOf, withPriorityOfNode } from '../common/hosts.ts';
import type { LoadResult } from '../common/http-load.ts';
import type { BenchLab } from '../common/lab.ts';
import type { LoadTarget } from '../common/load-request.ts';
import { type Job, type Reply, VERBS, type Verb } from './client.ts';
import { type KubeApiServer, type KubePrograms, startKubeApiServer } from './kube-apiserver.ts';

/** One measurement of one verb on one product. */
export type Turn = {
  readonly product: Product;
  readonly way: Way['name'];
  readonly verb: Verb;
  /** Among the first thousand requests after a start. */
  readonly first: boolean;
  readonly perSecond: number;
  readonly p99Ms: number;
  /** Processor time of all the product's processes for each request. */
  readonly cpuMs: number;
};

export type Product = 'kube-apiserver' | 'Skein';

export type KubernetesBenchOptions = {
  readonly programs: KubePrograms;
  readonly report: (line: string) => void;
  /** Ends the measurement early. Everything that was started is still stopped. */
  readonly signal: AbortSignal;
};

type Server = { readonly target: LoadTarget; readonly pids: readonly number[] };

/** Requests of each verb on a fresh server. The four verbs together make the first thousand. */
const FIRST = 250;
const WARM = 500;
const WARM_UP_ROUNDS = 3;
const WARM_ROUNDS = 5;
/** After this time no further round starts. At least one warm round is always measured. */
const BUDGET_MS = 75_000;
const READY_MS = 60_000;
const POLL_MS = 250;
/** Both servers are still busy with startup work for some seconds after they report ready. */
const SETTLE_MS = 6000;
const NODE = 'node1';

/** Measures on the first host of a lab. Starts a kube-apiserver, and stops it before returning. */
export async function compareWithKubernetes(
  lab: BenchLab,
  { programs, report, signal }: KubernetesBenchOptions,
): Promise<Turn[]> {
  const state = await readState(lab.name);
  const host = state && planOf(lab.name, state).hosts[0];
  if (!host) throw new Error(`lab ${lab.name} has no host`);
  const startedMs = performance.now();
  const client = await LoadClient.start(host.netns, signal);
  const turns: Turn[] = [];
  const measure = async (
    server: Server,
    turn: Pick<Turn, 'product' | 'first'> & { way: Way; name: string },
  ) => {
    const { product, first, way, name } = turn;
    const count = first ? FIRST : WARM;
    for (const verb of VERBS) {
      const before = await cpuSecondsOf(server.pids);
      const result = await client.run({ target: server.target, way, verb, name, count });
      const cpuMs = (((await cpuSecondsOf(server.pids)) - before) * 1000) / count;
      const { perSecond, p99Ms } = result;
      turns.push({ product, way: way.name, verb, first, perSecond, p99Ms, cpuMs });
      const figures = `${perSecond.toFixed(0)}/s, ${cpuMs.toFixed(2)} ms of processor time each`;
      report(`${product}, ${verb}, ${first ? 'first' : 'later'}, ${way.name}: ${figures}`);
    }
  };
  let kube: KubeApiServer | undefined;
  try {
    let skein: Server | undefined;
    for (const way of WAYS) {
      const name = `first-${way.connections}`;
      await kube?.end();
      await labStop(lab.name, NODE);
      await labStart({ name: lab.name, host: NODE });
      skein = { target: { ...lab.target(0), host: '127.0.0.1' }, pids: [await lab.skeinPid(NODE)] };
      await client.settle(skein.target);
      await measure(skein, { product: 'Skein', first: true, way, name });
      kube = await startKubeApiServer(host, programs);
      await Promise.race([client.settle(kube.target), kube.failed]);
      await measure(kube, { product: 'kube-apiserver', first: true, way, name });
    }
    if (skein === undefined || kube === undefined) throw new Error('nothing was started');
    const kept = turns.length;
    for (let round = 0; round < WARM_UP_ROUNDS + WARM_ROUNDS; round++) {
      for (const way of WAYS) {
        const turn = { first: false, way, name: `warm-${round}-${way.connections}` };
        await measure(skein, { product: 'Skein', ...turn });
        // kube-apiserver is compiled ahead of time, so it skips the warm-up rounds.
        if (round >= WARM_UP_ROUNDS) await measure(kube, { product: 'kube-apiserver', ...turn });
      }
      if (round < WARM_UP_ROUNDS) turns.length = kept;
      else if (performance.now() - startedMs > BUDGET_MS) break;
    }
    return turns;
  } finally {
    await kube?.end();
    await client.end();
  }
}

/** The client's process, in a host's network. */
class LoadClient {
  readonly #child: ChildProcess;
  readonly #signal: AbortSignal;

  private constructor(child: ChildProcess, signal: AbortSignal) {
    this.#child = child;
    this.#signal = signal;
  }

  static async start(netns: string, signal: AbortSignal): Promise<LoadClient> {
    const program = fileURLToPath(new URL('./client.ts', import.meta.url));
    // Give the client the servers' priority. Otherwise, on a busy machine, the servers would be
    // waiting for the client.
    const command = withPriorityOfNode([process.execPath, program]);
    const child = spawn('ip', ['netns', 'exec', netns, ...command], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    const client = new LoadClient(child, signal);
    await client.#reply();
    return client;
  }

  async run(job: Job): Promise<LoadResult> {
    this.#child.send(job);
    const { result, error } = await this.#reply();
    if (result === undefined) throw new Error(error);
    return result;
  }

  /** Waits until a server reports ready, and then for its remaining startup work. */
  async settle(target: LoadTarget): Promise<void> {
    const way = WAYS[0] as Way;
    const deadline = performance.now() + READY_MS;
    for (;;) {
      const job: Job = { target, way, verb: 'ready', name: '', count: 1 };
      const isReady = await this.run(job).then(
        () => true,
        (error: unknown) => {
          if (this.#signal.aborted || performance.now() > deadline) throw error;
          return false;
        },
      );
      if (isReady) break;
      await pause(POLL_MS, undefined, { signal: this.#signal });
    }
    await pause(SETTLE_MS, undefined, { signal: this.#signal });
  }

  async end(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exit = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await exit;
  }

  async #reply(): Promise<Reply> {
    const exit = new AbortController();
    const gone = () => exit.abort(new Error("the client's process ended"));
    this.#child.once('exit', gone);
    const signal = AbortSignal.any([exit.signal, this.#signal]);
    try {
      const [reply] = (await once(this.#child, 'message', { signal })) as [Reply];
      return reply;
    } finally {
      this.#child.off('exit', gone);
    }
  }
}

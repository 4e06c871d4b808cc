/** Measures what this node's containers use, when somebody asks. */

import type { Clock } from '../../../../src/lib/clock.ts';
import type { NodeUsage } from '../../../../src/lib/usage.ts';
import { nodeFilter, ownedBy } from '../common/labels.ts';
import type { ContainerRuntime, ContainerSummary } from '../ports.ts';
import { type ContainerReading, type Sample, usageBetween } from './decide.ts';
import { kernelText } from './kernel-files.ts';
import { type CgroupFiles, cgroupFiles, parseCgroup, parseMachine } from './parse.ts';

export type CollectorDeps = {
  readonly runtime: Pick<ContainerRuntime, 'list' | 'inspect'>;
  readonly clock: Clock;
  /** Reads a text file of the kernel. Throws if there is none. Default: from /proc and /sys. */
  readonly read?: (path: string) => string;
};

/** How long an answer is good for. */
const FRESH_MS = 10_000;
/** An older sample would give an average of times long gone. */
const COMPARABLE_MS = 60_000;
/** Between the two samples of a first answer. */
const FIRST_WINDOW_MS = 1000;
/** Bounds the questions to the runtime in one round. */
const ROUND_DEADLINE_MS = 5000;

/** The figures of one node. */
export class UsageCollector {
  readonly #deps: CollectorDeps;
  readonly #node: string;
  readonly #read: (path: string) => string;
  /** By container id. */
  #files = new Map<string, CgroupFiles>();
  #last: Sample | undefined;
  #usage: NodeUsage | undefined;
  #round: Promise<NodeUsage> | undefined;

  constructor(deps: CollectorDeps, node: string) {
    this.#deps = deps;
    this.#node = node;
    this.#read = deps.read ?? kernelText;
  }

  /** Figures of the last seconds; all who ask at once share a round. Rejects with runtime-failed. */
  usage(): Promise<NodeUsage> {
    if (this.#usage !== undefined && this.#age() < FRESH_MS) return Promise.resolve(this.#usage);
    this.#round ??= this.#measure().finally(() => {
      this.#round = undefined;
    });
    return this.#round;
  }

  #age(): number {
    const since = this.#last?.monotonicMs ?? Number.NEGATIVE_INFINITY;
    return this.#deps.clock.monotonicMs() - since;
  }

  async #measure(): Promise<NodeUsage> {
    let before = this.#last;
    if (before === undefined || this.#age() > COMPARABLE_MS) {
      before = await this.#sample();
      await new Promise<void>((resolve) => {
        this.#deps.clock.after(FIRST_WINDOW_MS, resolve);
      });
    }
    const now = await this.#sample();
    this.#last = now;
    this.#usage = usageBetween(this.#node, before, now);
    return this.#usage;
  }

  async #sample(): Promise<Sample> {
    const { runtime, clock } = this.#deps;
    const late = new AbortController();
    const timer = clock.after(ROUND_DEADLINE_MS, () => late.abort());
    try {
      const listed = await runtime.list(nodeFilter(this.#node), late.signal);
      const running = listed.filter(({ state }) => state === 'running');
      const ids = new Set(running.map(({ id }) => id));
      for (const id of this.#files.keys()) if (!ids.has(id)) this.#files.delete(id);
      const containers = await Promise.all(
        running.map((container) => this.#container(container, late.signal)),
      );
      return {
        monotonicMs: clock.monotonicMs(),
        atMs: clock.nowMs(),
        machine: parseMachine(this.#read('/proc/stat'), this.#read('/proc/meminfo')),
        containers: containers.filter((one) => one !== undefined),
      };
    } finally {
      timer.cancel();
    }
  }

  /** Undefined for sandboxes, and for a container that ends meanwhile. */
  async #container(
    { id, labels }: ContainerSummary,
    signal: AbortSignal,
  ): Promise<ContainerReading | undefined> {
    const { container: name, podName: pod, podNamespace: namespace } = ownedBy(labels) ?? {};
    if (name === undefined || pod === undefined || namespace === undefined) return undefined;
    try {
      const files = this.#files.get(id) ?? (await this.#find(id, signal));
      if (files === undefined) return undefined;
      this.#files.set(id, files);
      const texts = {
        cpu: this.#read(files.cpu),
        memory: this.#read(files.memory),
        memoryStat: this.#read(files.memoryStat),
      };
      return { id, namespace, pod, name, ...parseCgroup(texts) };
    } catch {
      // A restarted container keeps its id and may have another group.
      this.#files.delete(id);
      return undefined;
    }
  }

  async #find(id: string, signal: AbortSignal): Promise<CgroupFiles | undefined> {
    const { pid = 0 } = (await this.#deps.runtime.inspect(id, signal)) ?? {};
    return pid === 0 ? undefined : cgroupFiles(this.#read(`/proc/${pid}/cgroup`), id);
  }
}

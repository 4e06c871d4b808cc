/** Collects the CPU and memory usage of this node's containers on demand. */

import type { NodeUsage, PodUsage, Usage } from '../../../../src/contracts/usage.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { nodeFilter, ownedBy } from '../common/labels.ts';
import type { ContainerRuntime, ContainerSummary } from '../ports.ts';
import { kernelText } from './machine.ts';
import { type CgroupFiles, cgroupFiles, parseCgroup, parseMachine, type Reading } from './parse.ts';

export type CollectorDeps = {
  readonly runtime: Pick<ContainerRuntime, 'list' | 'inspect'>;
  readonly clock: Clock;
  /** Reads a text file of the kernel. Throws if there is none. Default: from /proc and /sys. */
  readonly read?: (path: string) => string;
};

/** How long a result is cached. */
const FRESH_MS = 10_000;
/** An older sample is not used for rates. */
const COMPARABLE_MS = 60_000;
/** The interval between the two samples of a first result. */
const FIRST_WINDOW_MS = 1000;
/** The deadline for the runtime's calls in one round. */
const ROUND_DEADLINE_MS = 5000;

export type ContainerReading = Reading & {
  readonly id: string;
  readonly namespace: string;
  readonly pod: string;
  readonly name: string;
};

/** All readings at one time. */
export type Sample = {
  readonly monotonicMs: number;
  readonly atMs: number;
  readonly machine: Reading;
  readonly containers: readonly ContainerReading[];
};

/** The resource metrics of one node. */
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

  /** Recent usage; concurrent callers share a round. Rejects with runtime-failed. */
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
      // Drop the cached paths: a restarted container keeps its id but may have another cgroup.
      this.#files.delete(id);
      return undefined;
    }
  }

  async #find(id: string, signal: AbortSignal): Promise<CgroupFiles | undefined> {
    const { pid = 0 } = (await this.#deps.runtime.inspect(id, signal)) ?? {};
    return pid === 0 ? undefined : cgroupFiles(this.#read(`/proc/${pid}/cgroup`), id);
  }
}

/** A node's usage; `before` must be the older sample. */
function usageBetween(node: string, before: Sample, now: Sample): NodeUsage {
  const windowMs = now.monotonicMs - before.monotonicMs;
  const earlier = new Map(before.containers.map((one) => [one.id, one]));
  const pods = new Map<string, PodUsage & { containers: (Usage & { name: string })[] }>();
  const incomplete = new Set<string>();
  for (const container of now.containers) {
    const { id, namespace, pod, name } = container;
    const key = `${namespace}/${pod}`;
    const first = earlier.get(id);
    if (first === undefined) {
      incomplete.add(key);
      continue;
    }
    const known = pods.get(key) ?? { namespace, pod, containers: [] };
    known.containers.push({ name, ...usage(first, container, windowMs) });
    pods.set(key, known);
  }
  // Omit pods with a missing container, whose sum would be too low.
  for (const key of incomplete) pods.delete(key);
  return {
    node,
    atMs: now.atMs,
    windowMs,
    ...usage(before.machine, now.machine, windowMs),
    pods: [...pods.values()],
  };
}

function usage(before: Reading, now: Reading, windowMs: number): Usage {
  const spent = Math.max(0, now.cpuNanoseconds - before.cpuNanoseconds);
  return {
    cpuNanocores: Math.round((spent * 1000) / windowMs),
    cpuTotalNanoseconds: now.cpuNanoseconds,
    memoryBytes: now.memoryBytes,
  };
}

/**
 * Pods for tests that create many at once: created through the client library, watched by a single
 * watch, deleted with their test.
 */

import { Writable } from 'node:stream';
import {
  CoreV1Api,
  Exec,
  KubeConfig,
  Log,
  PatchStrategy,
  setHeaderOptions,
  type V1Container,
  type V1Pod,
  type V1PodSpec,
  type V1Status,
  Watch,
} from '@kubernetes/client-node';
import type { Test } from 'tap';
import { type TestCluster, waitFor } from './cluster.ts';

/** The pod's spec without its containers; everything has a default for tests. */
export type PodOptions = Omit<Partial<V1PodSpec>, 'containers'> & {
  readonly labels?: Record<string, string>;
  readonly annotations?: Record<string, string>;
};

export type Outcome = { readonly output: string; readonly exitCode: number };

const DEADLINE_MS = 90_000;
/** Selects a merge patch: the library sends a JSON patch otherwise. */
const MERGE = setHeaderOptions('Content-Type', PatchStrategy.MergePatch);

/** A container of the test image that runs a shell script. */
export function script(text: string, more: Partial<V1Container> = {}): V1Container {
  return container({ command: ['sh', '-c', text], ...more });
}

/** A container that does nothing until it is ended. */
export function idle(more: Partial<V1Container> = {}): V1Container {
  return container({ command: ['sleep', '10000'], ...more });
}

/** A container of the test image, with defaults for the fields that are omitted. */
export function container(more: Partial<V1Container>): V1Container {
  return { name: 'main', image: 'busybox', imagePullPolicy: 'IfNotPresent', ...more };
}

/** A namespace with a watch of its pods. */
export class TestPods {
  readonly core: CoreV1Api;
  readonly config: KubeConfig;
  readonly namespace: string;
  readonly #pods = new Map<string, TestPod>();
  #count = 0;

  private constructor(config: KubeConfig, namespace: string) {
    this.config = config;
    this.core = config.makeApiClient(CoreV1Api);
    this.namespace = namespace;
  }

  /** Creates the namespace; the watch ends with `t`. */
  static async start(t: Test, cluster: TestCluster, namespace: string): Promise<TestPods> {
    const config = new KubeConfig();
    config.loadFromFile(cluster.kubeconfig);
    const pods = new TestPods(config, namespace);
    await pods.core.createNamespace({ body: { metadata: { name: namespace } } });
    // Pods need the default service account, which a controller creates.
    await waitFor('the service account', () =>
      pods.core.readNamespacedServiceAccount({ namespace, name: 'default' }),
    );
    await pods.#follow(t);
    return pods;
  }

  /** Creates a pod that runs these containers; it is deleted with `t`. */
  async create(
    t: Pick<Test, 'teardown'>,
    containers: V1Container | readonly V1Container[],
    options: PodOptions = {},
  ): Promise<TestPod> {
    const { labels = {}, annotations = {}, ...spec } = options;
    const name = `pod-${++this.#count}`;
    const pod = new TestPod(this, name);
    this.#pods.set(name, pod);
    t.teardown(() => pod.delete());
    await this.core.createNamespacedPod({
      namespace: this.namespace,
      body: {
        metadata: { name, labels, annotations },
        spec: {
          restartPolicy: 'Never',
          terminationGracePeriodSeconds: 0,
          // Variables for the Services of other tests are not needed.
          enableServiceLinks: false,
          automountServiceAccountToken: false,
          ...spec,
          containers: [containers].flat() as V1Container[],
        },
      },
    });
    return pod;
  }

  /** Runs a container to its end and returns its log. Rejects unless it exits with 0. */
  async output(t: Test, container: V1Container, options: PodOptions = {}): Promise<string> {
    const pod = await this.create(t, container, options);
    const { status } = await pod.until('its end', isOver);
    const log = await pod.log();
    if (status?.phase === 'Succeeded') return log;
    throw new Error(`${pod.name} has failed: ${JSON.stringify(status)}\n${log}`);
  }

  /**
   * Runs containers concurrently in one pod until all have ended; returns the log of each, by its
   * key, with the exit code if it is not 0.
   */
  async outputs(
    t: Test,
    containers: Readonly<Record<string, V1Container>>,
    options: PodOptions = {},
  ): Promise<Record<string, string>> {
    const rows = Object.entries(containers).map(
      ([key, container], index) => [key, { ...container, name: `row-${index}` }] as const,
    );
    const all = rows.map(([, container]) => container);
    const pod = await this.create(t, all, options);
    const { status } = await pod.until('its end', isOver);
    const outcome = async ({ name }: V1Container) => {
      const ended = status?.containerStatuses?.find((one) => one.name === name)?.state?.terminated;
      const said = await pod.log(name);
      return ended?.exitCode === 0 ? said : `${said}exit ${ended?.exitCode}: ${ended?.message}`;
    };
    const outcomes = await Promise.all(all.map(outcome));
    return Object.fromEntries(rows.map(([key], index) => [key, outcomes[index] ?? '']));
  }

  /**
   * The library ends a watch without events after half a minute, and a node without a leader ends it
   * too: resume from the last resourceVersion.
   */
  async #follow(t: Test): Promise<void> {
    const path = `/api/v1/namespaces/${this.namespace}/pods`;
    let resourceVersion: string | undefined;
    let ended = false;
    const observe = (phase: string, pod: V1Pod) => {
      resourceVersion = pod.metadata?.resourceVersion;
      this.#pods.get(pod.metadata?.name ?? '')?.observe(phase, pod);
    };
    const follow = async (): Promise<AbortController> =>
      new Watch(this.config).watch(
        path,
        { resourceVersion },
        observe,
        async (error: Error | null) => {
          if (ended) return;
          if (!error || error.name === 'TimeoutError') watching = await follow();
          else for (const pod of this.#pods.values()) pod.lose(error);
        },
      );
    let watching = await follow();
    t.teardown(() => {
      ended = true;
      watching.abort();
    });
  }
}

type Waiter = { readonly check: () => void; readonly reject: (error: Error) => void };

/** One pod, as reported by the watch. */
export class TestPod {
  readonly name: string;
  /** Every state received, oldest first. */
  readonly history: V1Pod[] = [];
  readonly #pods: TestPods;
  readonly #waiters = new Set<Waiter>();
  #gone = false;

  constructor(pods: TestPods, name: string) {
    this.#pods = pods;
    this.name = name;
  }

  /**
   * Resolves with the first state, from the current one on, for which `holds` is true; rejects with
   * the last one at the deadline.
   */
  until(
    what: string,
    holds: (pod: V1Pod) => boolean | undefined,
    deadlineMs = DEADLINE_MS,
  ): Promise<V1Pod> {
    return this.#wait(what, deadlineMs, () => {
      const pod = this.history.at(-1);
      return pod !== undefined && holds(pod) ? pod : undefined;
    });
  }

  running(): Promise<V1Pod> {
    return this.until('it to run', ({ status }) => status?.phase === 'Running');
  }

  ready(): Promise<V1Pod> {
    return this.until('it to be ready', isReady);
  }

  /** Resolves when the pod is deleted from the API. */
  async gone(deadlineMs = DEADLINE_MS): Promise<void> {
    await this.#wait('it to be gone', deadlineMs, () => this.#gone || undefined);
  }

  log(container?: string): Promise<string> {
    const { core, namespace } = this.#pods;
    const { name } = this;
    return core.readNamespacedPodLog({ namespace, name, ...(container ? { container } : {}) });
  }

  /** Follows a container's log and resolves with its text once it matches. */
  async says(pattern: RegExp, container = 'main'): Promise<string> {
    await this.until(`${container} to start`, (pod) => hasStarted(pod, container));
    const { config, namespace } = this.#pods;
    let text = '';
    let heard = () => {};
    const sink = new Writable({
      write: (chunk: Buffer, _encoding, done) => {
        text += chunk.toString('utf8');
        heard();
        done();
      },
    });
    // The library leaves the error of its aborted stream unhandled; it is aborted below.
    sink.once('pipe', (source) => source.on('error', () => undefined));
    const options = { follow: true };
    const following = await new Log(config).log(namespace, this.name, container, sink, options);
    try {
      await new Promise<void>((resolve, reject) => {
        const fail = () => reject(new Error(`${this.name} did not say ${pattern}, but: ${text}`));
        const timer = setTimeout(fail, DEADLINE_MS);
        heard = () => {
          if (!pattern.test(text)) return;
          clearTimeout(timer);
          resolve();
        };
        sink.once('close', fail);
        heard();
      });
    } finally {
      following.abort();
    }
    return text;
  }

  /** Runs a command in the pod's container over a WebSocket. */
  async exec(command: readonly string[], container = 'main'): Promise<Outcome> {
    const { config, namespace } = this.#pods;
    const chunks: Buffer[] = [];
    const sink = new Writable({
      write: (chunk: Buffer, _encoding, done) => {
        chunks.push(chunk);
        done();
      },
    });
    const status = await new Promise<V1Status>((resolve, reject) => {
      new Exec(config)
        .exec(namespace, this.name, container, [...command], sink, sink, null, false, resolve)
        .catch(reject);
    });
    const code = status.details?.causes?.find(({ reason }) => reason === 'ExitCode')?.message;
    const exitCode = status.status === 'Success' ? 0 : Number(code ?? -1);
    return { output: Buffer.concat(chunks).toString('utf8'), exitCode };
  }

  /** Merges `patch` into the pod. */
  async patch(patch: object): Promise<void> {
    const { core, namespace } = this.#pods;
    await core.patchNamespacedPod({ namespace, name: this.name, body: patch }, MERGE);
  }

  /** Reads the pod, lets `change` edit it, and replaces it or its status; again after a conflict. */
  async update(change: (pod: V1Pod) => void, part: 'pod' | 'status' = 'pod'): Promise<V1Pod> {
    const { core, namespace } = this.#pods;
    const place = { namespace, name: this.name };
    for (;;) {
      const body = await core.readNamespacedPodStatus(place);
      change(body);
      try {
        return await (part === 'pod'
          ? core.replaceNamespacedPod({ ...place, body })
          : core.replaceNamespacedPodStatus({ ...place, body }));
      } catch (error) {
        if ((error as { code?: number }).code !== 409) throw error;
      }
    }
  }

  /** Deletes the pod without waiting for its end. Idempotent. */
  async delete(gracePeriodSeconds?: number): Promise<void> {
    if (this.#gone) return;
    const { core, namespace } = this.#pods;
    const grace = gracePeriodSeconds === undefined ? {} : { gracePeriodSeconds };
    try {
      await core.deleteNamespacedPod({ namespace, name: this.name, ...grace });
    } catch (error) {
      if ((error as { code?: number }).code !== 404) throw error;
    }
  }

  observe(phase: string, pod: V1Pod): void {
    this.history.push(pod);
    this.#gone = phase === 'DELETED';
    for (const waiter of this.#waiters) waiter.check();
  }

  /** The watch has ended: there will be no more events. */
  lose(error: unknown): void {
    for (const waiter of this.#waiters)
      waiter.reject(new Error('the watch ended', { cause: error }));
  }

  #wait<T>(what: string, deadlineMs: number, probe: () => T | undefined): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const end = () => {
        clearTimeout(timer);
        this.#waiters.delete(waiter);
      };
      const waiter: Waiter = {
        check: () => {
          const found = probe();
          if (found === undefined) return;
          end();
          resolve(found);
        },
        reject: (error) => {
          end();
          reject(error);
        },
      };
      const timer = setTimeout(() => {
        const last = JSON.stringify(this.history.at(-1)?.status);
        waiter.reject(new Error(`${this.name}: waited in vain for ${what}; last: ${last}`));
      }, deadlineMs);
      this.#waiters.add(waiter);
      waiter.check();
    });
  }
}

export function isOver({ status }: V1Pod): boolean {
  return status?.phase === 'Succeeded' || status?.phase === 'Failed';
}

export function isReady({ status }: V1Pod): boolean {
  return (status?.conditions ?? []).some(
    ({ type, status }) => type === 'Ready' && status === 'True',
  );
}

/** True if a container runs or has run. */
function hasStarted({ status }: V1Pod, container: string): boolean {
  const all = [
    ...(status?.containerStatuses ?? []),
    ...(status?.initContainerStatuses ?? []),
    ...(status?.ephemeralContainerStatuses ?? []),
  ];
  const { state, lastState } = all.find(({ name }) => name === container) ?? {};
  return Boolean(state?.running ?? state?.terminated ?? lastState?.terminated);
}

/** Returns how often a container of the pod was restarted; -1 while it has no status. */
export function restartsOf({ status }: V1Pod, container = 'main'): number {
  const all = [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])];
  return all.find(({ name }) => name === container)?.restartCount ?? -1;
}

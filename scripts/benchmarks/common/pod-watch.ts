/** Watches the pods of one namespace, and waits for them to reach a state. */

import type { ApiClient } from '../../../src/lab/chaos/api-client.ts';

export type WatchedPod = {
  readonly metadata: { readonly name: string; readonly resourceVersion: string };
  readonly spec?: { readonly nodeName?: string };
  readonly status?: {
    readonly phase?: string;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
};

type Event = { readonly type: string; readonly object: WatchedPod };
type List = {
  readonly metadata: { readonly resourceVersion: string };
  readonly items: readonly WatchedPod[];
};

/** Whether the pod's condition Ready holds. */
export function isReady(pod: WatchedPod | undefined): boolean {
  const conditions = pod?.status?.conditions ?? [];
  return conditions.some(({ type, status }) => type === 'Ready' && status === 'True');
}

export class PodWatch {
  readonly #client: ApiClient;
  readonly #host: string;
  readonly #path: string;
  readonly #pods = new Map<string, WatchedPod>();
  readonly #waiting = new Set<() => void>();

  constructor(client: ApiClient, host: string, path: string) {
    this.#client = client;
    this.#host = host;
    this.#path = path;
  }

  /** Watches until the signal aborts. */
  async follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const { metadata, items } = await this.#client.json<List>(this.#host, this.#path);
      this.#pods.clear();
      for (const pod of items) this.#pods.set(pod.metadata.name, pod);
      this.#tell();
      await this.#watch(metadata.resourceVersion, signal).catch(() => {});
    }
  }

  /** Resolves true when `test` holds of the pod (undefined when there is none), false at the deadline. */
  until(
    name: string,
    test: (pod: WatchedPod | undefined) => boolean,
    deadlineMs: number,
  ): Promise<boolean> {
    return this.#until(() => test(this.#pods.get(name)), deadlineMs);
  }

  /** Waits likewise for a condition on all pods. */
  untilAll(test: (pods: readonly WatchedPod[]) => boolean, deadlineMs: number): Promise<boolean> {
    return this.#until(() => test([...this.#pods.values()]), deadlineMs);
  }

  #until(test: () => boolean, deadlineMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (outcome: boolean) => {
        clearTimeout(timer);
        this.#waiting.delete(look);
        resolve(outcome);
      };
      const look = () => {
        if (test()) end(true);
      };
      const timer = setTimeout(() => end(false), deadlineMs);
      this.#waiting.add(look);
      look();
    });
  }

  async #watch(revision: string, signal: AbortSignal): Promise<void> {
    const path = `${this.#path}?watch=true&resourceVersion=${revision}`;
    const response = await this.#client.stream(this.#host, path, signal);
    let rest = '';
    for await (const chunk of response as AsyncIterable<Buffer>) {
      const lines = (rest + chunk.toString('utf8')).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) this.#take(JSON.parse(line) as Event);
      this.#tell();
    }
  }

  #take({ type, object }: Event): void {
    const name = object.metadata?.name;
    if (type === 'DELETED') this.#pods.delete(name);
    else if (type === 'ADDED' || type === 'MODIFIED') this.#pods.set(name, object);
  }

  #tell(): void {
    for (const look of [...this.#waiting]) look();
  }
}

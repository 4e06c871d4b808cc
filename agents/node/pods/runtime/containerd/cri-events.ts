/**
 * containerd's events, for any number of listeners over one stream. containerd 1.7 gives each event
 * to only one of its streams.
 */

import { sleep } from '../../../../../src/lib/async.ts';
import { backoffMs } from '../../../../../src/lib/backoff.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import type { Random } from '../../../../../src/lib/random.ts';
import {
  type ContainerEventResponse,
  ContainerEventType,
} from '../../plugins/generated/cri.generated.ts';
import type { ContainerEvent, ContainerSummary } from '../../ports.ts';
import type { Cri } from './cri.ts';

type Labels = ContainerSummary['labels'];
type Listener = { onConnected(): void; onEvent(event: ContainerEvent): void };

const KINDS: Readonly<Record<number, ContainerEvent['kind']>> = {
  [ContainerEventType.CONTAINER_STARTED_EVENT]: 'started',
  [ContainerEventType.CONTAINER_STOPPED_EVENT]: 'exited',
  [ContainerEventType.CONTAINER_DELETED_EVENT]: 'removed',
};
const RETRY = { initialMs: 200, maxMs: 5_000 };

export class CriEvents {
  readonly #deps: { readonly cri: Cri; readonly clock: Clock; readonly random: Random };
  /** Each listener's label, as `key=value`. */
  readonly #listeners = new Map<Listener, string>();
  /** The labels of what exists, since the event of a removal has none. */
  #labels = new Map<string, Labels>();
  #stream: AbortController | undefined;
  #isConnected = false;

  constructor(deps: { readonly cri: Cri; readonly clock: Clock; readonly random: Random }) {
    this.#deps = deps;
  }

  /** See `ContainerRuntime.watch`. */
  async watch(label: string, listener: Listener, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    this.#listeners.set(listener, label);
    if (this.#stream === undefined) {
      this.#stream = new AbortController();
      void this.#follow(this.#stream.signal);
    } else if (this.#isConnected) listener.onConnected();
    await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
    this.#listeners.delete(listener);
    if (this.#listeners.size > 0) return;
    this.#stream?.abort();
    this.#stream = undefined;
    this.#isConnected = false;
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#deps;
    let failures = 0;
    while (!signal.aborted) {
      const attempt = new AbortController();
      const either = AbortSignal.any([signal, attempt.signal]);
      const connecting = async () => {
        await this.#connect(either);
        failures = 0;
      };
      // Either fails while containerd is down. The relist catches up on missed events.
      await Promise.all([this.#read(either), connecting()]).catch(() => {});
      attempt.abort();
      if (signal.aborted) return;
      this.#isConnected = false;
      await sleep(backoffMs(failures++, RETRY, random), clock, signal).catch(() => {});
    }
  }

  /**
   * containerd confirms no stream before its first event. These lists follow the stream's request
   * on the same connection, so their answer stands for that confirmation.
   */
  async #connect(signal: AbortSignal): Promise<void> {
    const { runtime } = this.#deps.cri;
    const seenMeanwhile = new Map<string, Labels>();
    this.#labels = seenMeanwhile;
    const { items } = await runtime.listPodSandbox({}, { signal });
    const { containers } = await runtime.listContainers({}, { signal });
    signal.throwIfAborted();
    for (const { id, labels } of [...items, ...containers]) seenMeanwhile.set(id, labels);
    this.#isConnected = true;
    for (const listener of [...this.#listeners.keys()]) listener.onConnected();
  }

  async #read(signal: AbortSignal): Promise<void> {
    for await (const event of this.#deps.cri.runtime.getContainerEvents({}, { signal })) {
      this.#tell(event);
    }
    throw new Error('containerd ended the stream of events');
  }

  #tell(event: ContainerEventResponse): void {
    const { containerId: id, podSandboxStatus, containersStatuses } = event;
    const own = [podSandboxStatus, ...containersStatuses].find((one) => one?.id === id);
    const labels = own?.labels ?? this.#labels.get(id);
    if (labels === undefined) return;
    const kind = KINDS[event.containerEventType];
    if (kind === 'removed') this.#labels.delete(id);
    else this.#labels.set(id, labels);
    if (kind === undefined) return;
    for (const [listener, label] of [...this.#listeners]) {
      const [key = '', value] = splitLabel(label);
      if (labels[key] === value) listener.onEvent({ kind, id, labels });
    }
  }
}

/** The key and the value of `key=value`. */
export function splitLabel(label: string): readonly [string, string] {
  const at = label.indexOf('=');
  return [label.slice(0, at), label.slice(at + 1)];
}

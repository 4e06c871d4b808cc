/**
 * Reads the last log lines of failed containers. They are the only input of `why` that is stored on
 * other nodes.
 */

import { buffer } from 'node:stream/consumers';
import type { StreamsFor } from '../../api/streams/pod-target.ts';
import { withDeadline } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import type { EndedRun, WhyContext } from './common/explainer.ts';

type Components = { readonly streamsFor: StreamsFor; readonly clock: Clock };
/** Without `text` the read has failed, and is repeated after `retryAtMs`. */
type Known = { readonly text: string | undefined; readonly retryAtMs: number };

const LINES_MAX = 20;
const BYTES_READ_MAX = 64 * 1024;
const BYTES_KEPT_MAX = 4096;
const READS_PER_QUESTION_MAX = 32;
const RUNS_KEPT_MAX = 256;
/** An answer goes without the output rather than wait for a node that may be dead. */
const READ_DEADLINE_MS = 2000;
const RETRY_MS = 30_000;

/** Reads the output of each run once: it does not change after the run has ended. */
export class LastOutputs {
  readonly #components: Components;
  /** By `keyOf`, the oldest first. */
  readonly #known = new Map<string, Known>();

  constructor(components: Components) {
    this.#components = components;
  }

  /** Runs `answer`. If that has asked for output that is not at hand, reads it and runs it again. */
  async around<T>(answer: (outputOf: WhyContext['outputOf']) => Promise<T>): Promise<T> {
    const wanted = new Map<string, EndedRun>();
    const nowMs = this.#components.clock.monotonicMs();
    const first = await answer((run) => {
      const known = this.#known.get(keyOf(run));
      const isDue = known === undefined || known.retryAtMs <= nowMs;
      if (isDue && wanted.size < READS_PER_QUESTION_MAX) wanted.set(keyOf(run), run);
      return known?.text;
    });
    const texts = await Promise.all(wanted.values().map((run) => this.#learn(run)));
    return texts.some(Boolean) ? answer((run) => this.#known.get(keyOf(run))?.text) : first;
  }

  async #learn(run: EndedRun): Promise<string | undefined> {
    const { clock } = this.#components;
    const limit = { deadlineMs: READ_DEADLINE_MS, clock, what: 'reading the output' };
    const reading = withDeadline((signal) => this.#read(run, signal), limit);
    const text = await reading.catch(() => undefined);
    const retryAtMs = text === undefined ? clock.monotonicMs() + RETRY_MS : Infinity;
    this.#known.set(keyOf(run), { text, retryAtMs });
    const [oldest = ''] = this.#known.keys();
    if (this.#known.size > RUNS_KEPT_MAX) this.#known.delete(oldest);
    return text;
  }

  async #read({ pod, container, isPrevious }: EndedRun, signal: AbortSignal) {
    const streams = await this.#components.streamsFor(pod);
    if (streams === undefined) return undefined;
    const { namespace = '', name, uid: podUid = '' } = pod.metadata;
    const options = { previous: isPrevious, tailLines: LINES_MAX, limitBytes: BYTES_READ_MAX };
    const output = await streams.logs({ namespace, pod: name, podUid, container }, options, signal);
    return (await buffer(output)).subarray(-BYTES_KEPT_MAX).toString();
  }
}

/**
 * The key includes the pod's uid. Anyone who can write a pod's status could otherwise give it the
 * container ID of another pod, and so read that pod's cached log.
 */
const keyOf = ({ pod, containerId }: EndedRun): string => `${pod.metadata.uid} ${containerId}`;

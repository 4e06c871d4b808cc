/** Pulls an image, and distinguishes a registry's refusal from an unreachable registry. */

import type Docker from 'dockerode';
import type { Clock, Timer } from '../../../../../src/lib/clock.ts';
import { taggedName } from '../../images/names.ts';
import type { PullOutcome, PullProgress, RegistryAuth } from '../../ports.ts';
import { viaProxy } from '../pull-failure.ts';
import { dockerMessage, errorOfLine, type StreamLine } from './docker-errors.ts';
import { dockerProxyFor, explainPull } from './explain-pull.ts';

export type PullOptions = {
  /** Longest wait for the registry's first answer. */
  readonly answerMs: number;
  /** Longest time without progress afterwards. */
  readonly stallMs: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly onProgress?: (progress: PullProgress) => void;
};

/** Statuses of a layer being downloaded; the first also appears before its first byte. */
const FETCHING = /^(?:Pulling fs layer|Downloading|Retrying)/;

/** Statuses of a layer that has arrived, and is not yet usable. */
const UNPACKING = /^(?:Verifying Checksum|Download complete|Extracting)/;
/**
 * Docker reports nothing while it unpacks a layer to a slow disk. That silence may last this many
 * times `stallMs`.
 */
const UNPACK_STALLS_MAX = 30;

/**
 * The containerd store repeats a download's last byte count, even while the download is stalled. It
 * counts in whole MiB, so a slow link repeats counts too. Repeated counts are therefore accepted as
 * progress for this many times `stallMs`.
 */
const REPEAT_STALLS_MAX = 4;

/** One line of Docker's response. */
type Line = StreamLine & {
  readonly status?: string;
  readonly id?: string;
  readonly progressDetail?: { readonly current?: number; readonly total?: number };
};

/**
 * Pulls `name`. The registry is unreachable if it does not respond within `answerMs`, or the pull
 * stalls for `stallMs`; time in Docker's download queue or for unpacking does not count. Rejects
 * only when the signal fires.
 */
export async function pullImage(
  docker: Docker,
  name: string,
  auth: RegistryAuth | undefined,
  options: PullOptions,
): Promise<PullOutcome> {
  const { answerMs, stallMs, clock, signal } = options;
  const layers = new Layers(options.onProgress);
  const stallTimer = new StallTimer(clock, {
    answerMs,
    stallMs,
    stallsAllowed: () => layers.stallsAllowed(),
  });
  const either = AbortSignal.any([signal, stallTimer.signal]);
  let advancedMs = clock.monotonicMs();
  const outcomeOf = (message: string): Promise<PullOutcome> =>
    explainPull(docker, { name, auth, message, answered: stallTimer.answered }, options);
  try {
    const stream = await docker.pull(name, {
      ...(auth ? { authconfig: auth } : {}),
      abortSignal: either,
    });
    const failure = await follow(stream, either, (line) => {
      if (!layers.isRepetition(line)) advancedMs = clock.monotonicMs();
      const isStalled = clock.monotonicMs() - advancedMs > REPEAT_STALLS_MAX * stallMs;
      if (errorOfLine(line) === undefined && !isStalled) stallTimer.reset();
      layers.add(line);
    });
    return failure === undefined ? { kind: 'pulled' } : outcomeOf(failure);
  } catch (error) {
    signal.throwIfAborted();
    if (stallTimer.signal.aborted) {
      const proxy = await dockerProxyFor(docker, name, options);
      return {
        kind: 'unreachable',
        message: stallTimer.message + viaProxy('Docker', proxy),
        answered: stallTimer.answered,
      };
    }
    return outcomeOf(dockerMessage(error));
  } finally {
    stallTimer.end();
  }
}

/** Takes `name` from what a failed pull has stored, and gives it back to the image `id`, if any. */
export async function restoreName(
  docker: Docker,
  { name, id }: { readonly name: string; readonly id: string | undefined },
  abortSignal: AbortSignal,
): Promise<void> {
  await docker.getImage(name).remove({ abortSignal });
  if (id !== undefined) await docker.getImage(id).tag({ repo: taggedName(name), abortSignal });
}

type Timeouts = Pick<PullOptions, 'answerMs' | 'stallMs'> & {
  /** How many times `stallMs` the pull may be silent in its present state. */
  readonly stallsAllowed: () => number;
};

/** Aborts a pull that makes no progress. */
class StallTimer {
  readonly #clock: Clock;
  readonly #timeouts: Timeouts;
  readonly #controller = new AbortController();
  #timer: Timer;
  #stalls = 0;
  answered = false;

  constructor(clock: Clock, timeouts: Timeouts) {
    this.#clock = clock;
    this.#timeouts = timeouts;
    this.#timer = clock.after(timeouts.answerMs, () => this.#controller.abort());
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get message(): string {
    const { answerMs, stallMs } = this.#timeouts;
    return this.answered
      ? `the pull made no progress for ${(this.#stalls * stallMs) / 1000} s`
      : `the registry did not answer within ${answerMs / 1000} s`;
  }

  reset(): void {
    this.answered = true;
    this.#stalls = 0;
    this.#timer.cancel();
    this.#wait();
  }

  end(): void {
    this.#timer.cancel();
  }

  #wait(): void {
    this.#timer = this.#clock.after(this.#timeouts.stallMs, () => {
      if (++this.#stalls < this.#timeouts.stallsAllowed()) this.#wait();
      else this.#controller.abort();
    });
  }
}

/** Sums up the progress of all layers. */
class Layers {
  readonly #onProgress: ((progress: PullProgress) => void) | undefined;
  readonly #layers = new Map<string, { readonly current: number; readonly total: number }>();
  readonly #statuses = new Map<string, string>();

  constructor(onProgress: ((progress: PullProgress) => void) | undefined) {
    this.#onProgress = onProgress;
  }

  /**
   * How many times `stallMs` the pull may be silent now. A running download gets one. A layer in
   * Docker's download queue may wait forever, because all pulls share that queue and it may be
   * long.
   */
  stallsAllowed(): number {
    const statuses = [...this.#statuses.values()];
    if (statuses.some((status) => FETCHING.test(status))) return 1;
    if (statuses.includes('Waiting')) return Number.POSITIVE_INFINITY;
    return statuses.some((status) => UNPACKING.test(status)) ? UNPACK_STALLS_MAX : 1;
  }

  /** True if the line reports as many downloaded bytes as the layer's previous one. */
  isRepetition({ id = '', status, progressDetail }: Line): boolean {
    const known = this.#layers.get(id);
    return (
      status === 'Downloading' && known !== undefined && known.current === progressDetail?.current
    );
  }

  add({ id, status, progressDetail }: Line): void {
    const { current, total } = progressDetail ?? {};
    if (id !== undefined && status !== undefined) this.#statuses.set(id, status);
    if (id === undefined) return;
    const known = this.#layers.get(id);
    if (status === 'Downloading' && current !== undefined && total !== undefined) {
      this.#layers.set(id, { current, total });
    } else if (status === 'Download complete' && known !== undefined) {
      this.#layers.set(id, { current: known.total, total: known.total });
    } else return;
    let doneBytes = 0;
    let totalBytes = 0;
    for (const layer of this.#layers.values()) {
      doneBytes += layer.current;
      totalBytes += layer.total;
    }
    this.#onProgress?.({ doneBytes, totalBytes });
  }
}

/** Reads the answer to its end; resolves with the failure that it reports, if any. */
async function follow(
  stream: NodeJS.ReadableStream,
  signal: AbortSignal,
  onLine: (line: Line) => void,
): Promise<string | undefined> {
  const onAbort = () => (stream as unknown as { destroy(): void }).destroy();
  signal.addEventListener('abort', onAbort, { once: true });
  let rest = '';
  let failure: string | undefined;
  try {
    for await (const chunk of stream) {
      rest += String(chunk);
      const lines = rest.split('\n');
      rest = lines.pop() ?? '';
      for (const text of lines) {
        if (text.trim() === '') continue;
        const line = JSON.parse(text) as Line;
        onLine(line);
        failure = errorOfLine(line) ?? failure;
      }
    }
    signal.throwIfAborted();
    return failure;
  } finally {
    signal.removeEventListener('abort', onAbort);
  }
}

/** Does a node's part of a scrub. It runs beside the keeper's steps, since it may take hours. */

import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../../lib/errors.ts';
import {
  COPIES_WANTED,
  copiesInSync,
  isInDoubt,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { isDigested, type ScrubProgress } from '../kinds/scrub.ts';
import type { ScrubScan } from './digests.ts';
import type { MonitorDeps } from './link-monitor.ts';
import type { ReceiverDaemon } from './receiver.ts';
import type { Session } from './session.ts';
import type { Peer } from './steps.ts';

/** A task is abandoned when any of its fields changes. */
type Task = { readonly epoch: number } & (
  | { readonly kind: 'begin' }
  | { readonly kind: 'digest'; readonly scan: ScrubScan }
  | { readonly kind: 'compare'; readonly scan: ScrubScan; readonly peers: readonly Peer[] }
);

/**
 * A task is tried several times before the scrub fails. An attempt also fails when the other node
 * has just gone down, which the status shows only a little later.
 */
const ATTEMPTS_MAX = 3;
const RETRY_MS = 10_000;
const CONFLICTS_MAX = 10;
const ERROR_LENGTH_MAX = 500;

export class Scrubber {
  readonly #deps: MonitorDeps;
  readonly #receiver: ReceiverDaemon;
  #running: { readonly task: Task; readonly abort: AbortController } | undefined;
  #failures = { count: 0, untilMs: 0 };
  /**
   * The last scrub run that this node has compared or tried to compare. Comparing ends the tracking
   * of writes, so another attempt needs a new run.
   */
  #spentRun: string | undefined;

  constructor(deps: MonitorDeps, receiver: ReceiverDaemon) {
    this.#deps = deps;
    this.#receiver = receiver;
  }

  /** Starts the task that the status asks for, and aborts a task that it no longer asks for. */
  check(session: Session | undefined): void {
    const { clock, log } = this.#deps;
    const task = this.#nextTask(session);
    if (this.#running && !isDeepStrictEqual(task, this.#running.task)) this.stop();
    if (this.#running || !task || clock.monotonicMs() < this.#failures.untilMs) return;
    const abort = new AbortController();
    this.#running = { task, abort };
    this.#perform(task, session, abort.signal)
      .catch((error: unknown) => (abort.signal.aborted ? undefined : this.#failed(task, error)))
      .then((change) => change && this.#record(task, change))
      .catch((error: unknown) => log.warn({ error: messageOf(error) }, 'cannot record a scrub'))
      .finally(() => {
        if (task.kind === 'compare') this.#spentRun = task.scan.run;
        this.#running = undefined;
      });
  }

  stop(): void {
    this.#running?.abort.abort();
  }

  #nextTask(session: Session | undefined): Task | undefined {
    const { api } = this.#deps;
    const { spec, status } = api.cached() ?? {};
    if (!spec || !status?.scrub?.requestedAt || isInDoubt(status, api.cluster)) return undefined;
    const { epoch, primary, scrub } = status;
    const copies = copiesInSync(status);
    if (!primary?.isMounted || primary.isClosing || copies.length < COPIES_WANTED) return undefined;
    if (copies.some(({ problem }) => problem !== undefined)) return undefined;
    const scan = scrub.run && { run: scrub.run, bytesPerSecond: spec.rebuildBytesPerSecond };
    if (session === undefined || session.key !== primary.key) {
      const isAsked = copies.some(({ node, receiver }) => node === api.node && receiver);
      const isDone = scrub.digested?.includes(api.node);
      return scan && isAsked && !isDone ? { kind: 'digest', epoch, scan } : undefined;
    }
    if (!scan || scan.run !== session.scrubRun || scan.run === this.#spentRun) {
      return { kind: 'begin', epoch };
    }
    const peers = copies.flatMap(({ link, receiver }) => (receiver ? { link, receiver } : []));
    return isDigested(status) ? { kind: 'compare', epoch, scan, peers } : undefined;
  }

  async #perform(
    task: Task,
    session: Session | undefined,
    signal: AbortSignal,
  ): Promise<ScrubProgress> {
    const { node } = this.#deps.api;
    if (task.kind === 'digest') {
      await this.#receiver.digest(task.scan, signal);
      return { kind: 'digested', node, run: task.scan.run };
    }
    if (session === undefined) throw new Error('the volume has no session on this node');
    if (task.kind === 'begin') {
      const run = randomBytes(8).toString('hex');
      await session.beginScrub(run, signal);
      return { kind: 'begin-scrub', node, run };
    }
    const differingBytes = await session.compare(task.peers, task.scan, signal);
    return { kind: 'scrubbed', node, run: task.scan.run, differingBytes };
  }

  #failed(task: Task, cause: unknown): ScrubProgress | undefined {
    const { api, clock, log } = this.#deps;
    const error = `on ${api.node}: ${messageOf(cause).slice(-ERROR_LENGTH_MAX)}`;
    log.warn({ task: task.kind, error }, 'a scrub failed');
    this.#failures = { count: this.#failures.count + 1, untilMs: clock.monotonicMs() + RETRY_MS };
    if (task.kind === 'begin' || this.#failures.count < ATTEMPTS_MAX) return undefined;
    return { kind: 'scrub-failed', node: api.node, run: task.scan.run, error };
  }

  /**
   * Writes a task's result to the status. The result is discarded if the epoch, and so the set of
   * links, has changed since the task began.
   */
  async #record({ kind, epoch }: Task, change: ScrubProgress): Promise<void> {
    const { api } = this.#deps;
    if (kind !== 'begin') this.#failures = { count: 0, untilMs: 0 };
    for (let conflicts = 0; conflicts < CONFLICTS_MAX; conflicts++) {
      const volume = await api.read();
      if (volume?.status?.epoch !== epoch) return;
      if ((await api.write(volume, change)) !== 'conflict') return;
    }
  }
}

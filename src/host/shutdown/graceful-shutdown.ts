/** Drains the node before its machine goes down, and undoes that if the machine stays up. */

import type { PodsAgent } from '../../../agents/node/pods/pods-agent.ts';
import { withDeadline } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import { type Inhibitor, inhibitShutdown } from './logind.ts';
import { extendStopTimeout, isSystemStopping } from './systemd.ts';
import type { ShutdownVolumes } from './volumes.ts';

/** The machine's init system. */
export type Init = {
  readonly inhibit: typeof inhibitShutdown;
  readonly isSystemStopping: typeof isSystemStopping;
  readonly extendStopTimeout: typeof extendStopTimeout;
};

export type ShutdownComponents = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Undefined without systemd. */
  readonly init: Init | undefined;
  readonly pods: Pick<PodsAgent, 'shutDown' | 'cancelShutdown'>;
  readonly volumes: ShutdownVolumes;
  readonly addresses: { withdraw(): Promise<void>; resume(): void };
  readonly transferLeadership: () => Promise<void>;
};

export const SYSTEMD: Init = { inhibit: inhibitShutdown, isSystemStopping, extendStopTimeout };

/**
 * logind's delay is this much longer than the drain's limit, so that the node releases its lock
 * before logind gives up.
 */
const LOCK_MARGIN_MS = 5_000;
/** The time that the node gets to stop after the drain. Equals the unit's TimeoutStopSec. */
const STOP_MS = 40_000;

export class GracefulShutdown {
  readonly #components: ShutdownComponents;
  readonly #limitMs: number;
  readonly #stopping = new AbortController();
  readonly #init: Init | undefined;
  readonly #inhibitor: Inhibitor | undefined;
  /** A promise chain that runs drains and their cancellations one after the other. */
  #steps = Promise.resolve();
  #isDrained = false;
  #isMachineStopping = false;

  /** Takes logind's delay lock. A `limitMs` of 0 turns graceful shutdown off. */
  constructor(components: ShutdownComponents, limitMs: number) {
    this.#components = components;
    this.#limitMs = limitMs;
    this.#init = limitMs > 0 ? components.init : undefined;
    this.#inhibitor = this.#init?.inhibit(
      { ...components, onPreparing: (isPreparing) => void this.#follow(isPreparing) },
      { delayMs: limitMs + LOCK_MARGIN_MS, signal: this.#stopping.signal },
    );
  }

  /**
   * Called when the node is told to stop. If the whole machine is shutting down, resolves once the
   * node is drained; otherwise resolves at once. Never rejects.
   */
  async drainIfMachineStops(): Promise<void> {
    const init = this.#init;
    if (init === undefined || !(await this.#isSystemStopping())) return;
    this.#isMachineStopping = true;
    await Promise.all([
      init.extendStopTimeout(this.#limitMs + STOP_MS).catch(this.#warning('no time was granted')),
      this.#follow(true),
    ]);
  }

  /** Releases the delay lock, and aborts a drain in progress. */
  stop(): void {
    this.#stopping.abort();
  }

  /**
   * Called after the node has stopped. Unmounts its volumes if the whole machine is shutting down.
   * Never rejects.
   */
  async finish(): Promise<void> {
    if (!this.#isMachineStopping) return;
    await this.#components.volumes.unmount().catch(this.#warning('volumes stay mounted'));
  }

  #follow(isPreparing: boolean): Promise<void> {
    this.#steps = this.#steps.then(async () => {
      if (isPreparing === this.#isDrained || this.#stopping.signal.aborted) return;
      // Once systemd is stopping units, ignore logind's report that no shutdown is being prepared.
      if (!isPreparing && (await this.#isSystemStopping())) return;
      this.#isDrained = isPreparing;
      if (isPreparing) await this.#drain();
      else this.#resume();
    });
    return this.#steps;
  }

  async #drain(): Promise<void> {
    const { clock, log, pods, volumes, addresses, transferLeadership } = this.#components;
    const { signal } = this.#stopping;
    const deadlineMs = this.#limitMs;
    const startMs = clock.monotonicMs();
    log.info({ limitMs: deadlineMs }, 'the machine shuts down: stopping the pods');
    const steps = () =>
      Promise.all([
        pods.shutDown(deadlineMs, signal).then(() => volumes.untilClosed(signal)),
        transferLeadership().catch(this.#warning('leadership could not be transferred')),
        addresses.withdraw().catch(this.#warning('addresses could not be handed over')),
      ]);
    await withDeadline(steps, { deadlineMs, clock, what: 'the drain', signal }).catch(
      this.#warning('the shutdown goes on without waiting'),
    );
    const tookMs = Math.round(clock.monotonicMs() - startMs);
    log.info({ tookMs }, 'the node is ready for the shutdown');
    this.#inhibitor?.release();
  }

  #resume(): void {
    const { log, pods, addresses } = this.#components;
    log.info({}, 'the shutdown was cancelled: starting the pods again');
    this.#inhibitor?.take();
    pods.cancelShutdown();
    addresses.resume();
  }

  async #isSystemStopping(): Promise<boolean> {
    const answer = this.#init?.isSystemStopping().catch(this.#warning('systemd did not answer'));
    return (await answer) === true;
  }

  #warning(message: string): (error: unknown) => void {
    return (error) => this.#components.log.warn({ error: messageOf(error) }, message);
  }
}

/** Restarts the daemon of the container runtime if it hangs, where that is safe; see the README. */

import type { Evidence, NodePart } from '../../contracts/node-health.ts';
import { sleep, withDeadline } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { RUNTIME_TITLES } from '../../settings/runtime-settings.ts';
import { RESTART_MEMORY_MS, restartObstacle } from './decide-restart.ts';
import type { RuntimeService } from './runtime-service.ts';

export type RestarterComponents = {
  readonly clock: Clock;
  readonly log: Logger;
  readonly evidence: Pick<Evidence, 'symptoms' | 'onChange'>;
  readonly service: RuntimeService;
};

/**
 * The daemon hangs if it leaves one request unanswered for so many intervals. Each interval has its
 * own timer, so that a pause of this process counts as one interval only.
 */
const SILENT_INTERVALS = 6;
const INTERVAL_MS = 10_000;
const OBSERVE_DEADLINE_MS = 30_000;

/** Acts whenever the node's evidence has a symptom of the runtime. Returns its stop function. */
export function restartHungRuntime(components: RestarterComponents): () => void {
  const restarter = new Restarter(components);
  const unsubscribe = components.evidence.onChange(() => void restarter.run());
  void restarter.run();
  return () => {
    unsubscribe();
    restarter.stop();
  };
}

class Restarter {
  readonly #components: RestarterComponents;
  readonly #stopping = new AbortController();
  #restartsMs: readonly number[] = [];
  #isRunning = false;

  constructor(components: RestarterComponents) {
    this.#components = components;
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Runs for as long as the symptom lasts. Never rejects. */
  async run(): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    const { clock, log, service } = this.#components;
    const { signal } = this.#stopping;
    let logged: string | undefined;
    while (this.#hasSymptom('runtime') && !signal.aborted) {
      const reason = await this.#maybeRestart().catch(messageOf);
      if (reason !== undefined && reason !== logged && !signal.aborted) {
        log.warn({ reason }, `${RUNTIME_TITLES[service.name]} does not work, but is not restarted`);
      }
      logged = reason;
      await sleep(INTERVAL_MS, clock, signal).catch(() => {});
    }
    this.#isRunning = false;
  }

  /** Resolves with the reason if the daemon is still broken and was not restarted. */
  async #maybeRestart(): Promise<string | undefined> {
    const { clock, log, service } = this.#components;
    const { signal } = this.#stopping;
    const { name } = service;
    const title = RUNTIME_TITLES[name];
    const isHung = await this.#staysSilent();
    if (!this.#hasSymptom('runtime')) return undefined;
    if (!isHung) return 'the daemon as a whole does not hang';
    const limit = { clock, signal, deadlineMs: OBSERVE_DEADLINE_MS };
    const isDiskBroken = this.#hasSymptom('disk');
    // On a hung disk, each observation would leave another thread waiting.
    const daemon = isDiskBroken
      ? undefined
      : await withDeadline(() => service.observe(), { ...limit, what: `reading ${title}'s state` });
    const nowMs = clock.monotonicMs();
    const obstacle = restartObstacle({
      name,
      daemon,
      isDiskBroken,
      restartsMs: this.#restartsMs,
      nowMs,
    });
    if (obstacle !== undefined) return obstacle;
    const recentMs = this.#restartsMs.filter((atMs) => nowMs - atMs < RESTART_MEMORY_MS);
    this.#restartsMs = [...recentMs, nowMs];
    const facts = { silentMs: SILENT_INTERVALS * INTERVAL_MS, restartsInDay: recentMs.length + 1 };
    log.warn(facts, `restarting ${title}, which hangs; containers go on`);
    await service.restart();
    return undefined;
  }

  /** Rejects if the node stops meanwhile. */
  async #staysSilent(): Promise<boolean> {
    const { clock, service } = this.#components;
    const ended = new AbortController();
    const signal = AbortSignal.any([ended.signal, this.#stopping.signal]);
    const silence = service.isSilent(signal);
    void silence.then((isSilent) => isSilent || ended.abort());
    for (let done = 0; done < SILENT_INTERVALS && !signal.aborted; done++) {
      await sleep(INTERVAL_MS, clock, signal).catch(() => {});
    }
    ended.abort();
    this.#stopping.signal.throwIfAborted();
    return silence;
  }

  #hasSymptom(part: NodePart): boolean {
    return this.#components.evidence.symptoms().some((symptom) => symptom.part === part);
  }
}

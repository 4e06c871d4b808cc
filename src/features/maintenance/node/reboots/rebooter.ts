/** A node's side of reboots. ../../cluster/reboots/README.md describes the leader's. */

import { readBootId } from '../../../../extension/disruption/boot-id.ts';
import { planRestart, restartHost } from '../../../../extension/disruption/restart-host.ts';
import { THIS_SYSTEM } from '../../../../host/upgrade-guard.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { messageOf } from '../../../../lib/errors.ts';
import type { Logger } from '../../../../lib/logger.ts';
import type { RebootOrder, RebootReport } from '../../protocol/reboots.ts';
import { REFUSAL_CHARACTERS_MAX } from '../../protocol/reboots.ts';
import { rebootNeedOf } from './reboot-need.ts';

export interface Machine {
  bootId(): Promise<string>;
  /** Rejects with the reason if the system cannot tell. */
  asksForReboot(): Promise<boolean>;
  /** Returns a function that reboots the machine. Rejects with the reason if this node may not. */
  prepare(): Promise<() => Promise<void>>;
}

/**
 * The real machine. It refuses to reboot unless this process is a systemd service on a whole
 * machine, or on a lab host.
 */
export const THIS_MACHINE: Machine = {
  bootId: readBootId,
  asksForReboot: rebootNeedOf(THIS_SYSTEM),
  async prepare() {
    const plan = await planRestart({ how: 'reboot' }, process.pid);
    return () => restartHost(plan);
  },
};

/**
 * The leader repeats its order every few seconds. The OS is asked to reboot again only after this
 * long.
 */
const ATTEMPT_MS = 5 * 60_000;

type Components = { readonly machine: Machine; readonly clock: Clock; readonly log: Logger };

export class Rebooter {
  readonly #components: Components;
  #attempt: { readonly untilMs: number; readonly outcome: Promise<void> } | undefined;

  constructor(components: Components) {
    this.#components = components;
  }

  /**
   * Reports the machine's state, and reboots it if `endBoot` is the current boot ID and the OS
   * needs a reboot. So a repeated order cannot reboot the machine twice.
   */
  async obey({ endBoot }: RebootOrder): Promise<RebootReport> {
    const { machine, clock, log } = this.#components;
    const report = { bootId: await machine.bootId(), isRequired: false };
    try {
      report.isRequired = await machine.asksForReboot();
      if (clock.monotonicMs() >= (this.#attempt?.untilMs ?? 0)) this.#attempt = undefined;
      // Skip the checks during an attempt. They may fail on a system that is already shutting down,
      // and that must not be reported as a refusal.
      const reboot = this.#attempt === undefined ? await machine.prepare() : undefined;
      if (reboot && report.isRequired && endBoot === report.bootId && this.#attempt === undefined) {
        log.info({}, 'rebooting the machine for a RebootPolicy');
        this.#attempt = { untilMs: clock.monotonicMs() + ATTEMPT_MS, outcome: reboot() };
      }
      await this.#attempt?.outcome;
      return report;
    } catch (error) {
      return { ...report, refusal: messageOf(error).slice(0, REFUSAL_CHARACTERS_MAX) };
    }
  }
}

/** Evaluates the CEL selectors for one scheduling attempt, and limits the work of that attempt. */

import { withinBudget } from '../../../../src/lib/event-loop/work-budget.ts';
import { compileDeviceSelector } from '../../../../src/resources/cel/device-selector.ts';
import type { DeviceSelector } from '../../../common/kinds.ts';
import type { PoolDevice } from './pools.ts';

export type Match = { readonly matches: boolean } | { readonly error: string };

/** Limits in units of work. A unit is one check of `withinBudget`, some 50 µs. */
const UNITS_MAX = { evaluation: 1_000, node: 10_000, pod: 40_000 };
const UNITS_PER_EVALUATION = 0.25;

/**
 * The work that one pod may cause. Each node has its own limit within that budget, so that a single
 * node cannot use it all up.
 */
class Budget {
  #spent = 0;
  #limit = UNITS_MAX.node;

  beginNode(): void {
    this.#limit = Math.min(UNITS_MAX.pod, this.#spent + UNITS_MAX.node);
  }

  spend(units: number): void {
    this.#spent += units;
  }

  get isExceeded(): boolean {
    return this.#spent > this.#limit;
  }
}

type Program = {
  readonly evaluate: ReturnType<typeof compileDeviceSelector>;
  /**
   * Cached results by device id. Several requests may use the same class, and several nodes may
   * reach the same network-attached device.
   */
  readonly results: Map<string, Match>;
};

export class Matcher {
  readonly budget = new Budget();
  readonly #programs = new Map<string, Program>();

  /** Applies the selectors in order, up to the first that fails or is false. Yields after each. */
  *match(selectors: readonly DeviceSelector[], device: PoolDevice): Generator<void, Match> {
    for (const { cel: { expression = '' } = {} } of selectors) {
      const program = this.#programs.get(expression) ?? {
        evaluate: compileDeviceSelector(expression),
        results: new Map<string, Match>(),
      };
      this.#programs.set(expression, program);
      const match = program.results.get(device.id) ?? this.#evaluate(program, device);
      program.results.set(device.id, match);
      yield;
      if ('error' in match || !match.matches) return match;
    }
    return { matches: true };
  }

  #evaluate(program: Program, { slice, device }: PoolDevice): Match {
    let units = UNITS_PER_EVALUATION;
    const attempt = withinBudget(
      () => program.evaluate({ ...device, driver: slice.driver }),
      () => ++units > UNITS_MAX.evaluation,
    );
    this.budget.spend(units);
    if (attempt.kind === 'done') return attempt.value;
    return { error: 'the selector takes too long for the scheduler, use a simpler one' };
  }
}

/** StressChaos: one stress-ng for each container and kind of stressor. */

import type { CompanionState } from '../../../../faults/types.ts';
import { sleep } from '../../../../lib/async.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { memoryLimitOf, startStress, stressUsage } from '../../faults/pods/stress.ts';
import { addToTally, tallyOf } from '../../faults/pods/tally.ts';
import type { StressChaosSpec } from '../../kinds/schemas/pod-faults.ts';
import { planStress } from '../../kinds/stress-chaos.ts';
import type { Injector } from '../injector.ts';
import { containerOf, injectEach } from './per-target.ts';

/**
 * How long to wait after starting stress-ng. It exits within this time if an argument is bad, so
 * that its error message reaches the status.
 */
const START_MS = 200;

export const stressChaos: Injector = {
  async inject({ spec, targets, lease, clock, signal }) {
    const ids = new Set(targets.map((target) => containerOf(target)?.id));
    for (const name of await lease.names()) {
      if (name.includes('/') && !ids.has(name.split('/')[0])) await lease.revert(name);
    }
    return injectEach(targets, async (target) => {
      const container = containerOf(target);
      if (container === undefined) return false;
      const runs = planStress(spec.fault as StressChaosSpec, await memoryLimitOf(container))
        .map((plan) => ({ ...plan, name: `${container.id}/${plan.name}` }))
        .filter(({ name }) => hasFailed(lease.companion(name)));
      for (const run of runs) await startStress(lease, container, run);
      if (runs.length > 0) await sleep(START_MS, clock, signal);
      const failed = runs.map(({ name }) => lease.companion(name)).find(hasFailed);
      if (failed) throw failureOf(failed);
      return true;
    });
  },

  async measure({ targets, lease }) {
    const names = await lease.names();
    let memoryBytes = 0;
    for (const container of targets.flatMap((target) => containerOf(target) ?? [])) {
      for (const name of names.filter((one) => one.startsWith(`${container.id}/`))) {
        const { group = 0, ...state } = lease.companion(name);
        // If the container has ended, that is not a failure: its replacement gets new stressors.
        const usage = await stressUsage(container, group).catch(() => undefined);
        if (usage === undefined) continue;
        if (hasFailed(state)) throw failureOf(state);
        addToTally(lease, 'cpuSeconds', String(group), usage.cpuSeconds);
        memoryBytes += usage.memoryBytes;
      }
    }
    const cpuSeconds = Math.round(tallyOf(lease, 'cpuSeconds') * 100) / 100;
    return { counters: { cpuSeconds, memoryBytes } };
  },
};

/** A stress-ng that exited with 0 has reached its own `--timeout`, and is not started again. */
const hasFailed = ({ isRunning, output }: CompanionState): boolean =>
  !isRunning && !output.endsWith('exited with code 0');

function failureOf({ output }: CompanionState): SkeinError {
  const lines = output.split('\n').filter((line) => !line.includes(' info: '));
  return new SkeinError('command-failed', `stress-ng has ended: ${lines.join('; ').slice(0, 400)}`);
}

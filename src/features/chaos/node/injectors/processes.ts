/**
 * The injectors of IOChaos and TimeChaos. A helper process (the companion) injects the fault, and
 * the injector passes it orders through files in the lease's directory.
 */

import { fileURLToPath } from 'node:url';
import { bootMs } from '../../../../faults/lease.ts';
import { sleep } from '../../../../lib/async.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { readProcessStat } from '../../../../lib/linux/process-stat.ts';
import type { IoFault } from '../../faults/processes/io/fault.ts';
import {
  type OrderedContainer,
  type Report,
  readReport,
  renewOrders,
  writeOrders,
} from '../../faults/processes/orders.ts';
import type { TimeFault } from '../../faults/processes/time/patch.ts';
import type { TargetStatus } from '../../kinds/injection.ts';
import { ioFaultOf } from '../../kinds/io-chaos.ts';
import type { IOChaosSpec, TimeChaosSpec } from '../../kinds/schemas/pod-faults.ts';
import { timeFaultOf } from '../../kinds/time-chaos.ts';
import type { Injector, InjectorContext, LocalTarget } from '../injector.ts';
import { containerOf } from './per-target.ts';

const COMPANION = 'processes';
const POLL_MS = 20;
const REPORT_DEADLINE_MS = 15_000;

export const ioInjector: Injector = processInjector(
  new URL('../../faults/processes/io/main.ts', import.meta.url),
  (spec): IoFault => ioFaultOf(spec as IOChaosSpec),
);

export const timeInjector: Injector = processInjector(
  new URL('../../faults/processes/time/main.ts', import.meta.url),
  (spec): TimeFault => timeFaultOf(spec as TimeChaosSpec),
);

function processInjector(program: URL, faultOf: (spec: unknown) => unknown): Injector {
  async function order({ lease, spec, targets }: InjectorContext): Promise<OrderedContainer[]> {
    const containers = (await Promise.all(targets.map(orderedContainerOf))).flat();
    const untilMs = bootMs() + lease.remainingMs();
    const fault = faultOf(spec.fault);
    await writeOrders(lease.directory, { owner: lease.id, fault, containers, untilMs });
    return containers;
  }
  return {
    async inject(context) {
      const { lease, targets } = context;
      if (process.arch !== 'x64') {
        const problem = `${context.spec.faultKind} needs x86-64: select pods on such nodes`;
        return targets.map((target) => statusOf(target, problem));
      }
      const containers = await order(context);
      await lease.start({
        name: COMPANION,
        command: [process.execPath, fileURLToPath(program)],
        isCounted: true,
      });
      const { problems } = await reportOn(containers, context);
      return targets.flatMap((target) => {
        const problem = problems[containerOf(target)?.id ?? ''];
        // A container that does not run has no report yet. It is injected when it starts.
        return problem === undefined ? [] : statusOf(target, problem);
      });
    },
    async measure(context) {
      if (process.arch !== 'x64') return { counters: {} };
      requireCompanion(context);
      return { counters: (await readReport(context.lease.directory))?.counters ?? {} };
    },
    async renew({ lease }) {
      if (process.arch === 'x64')
        await renewOrders(lease.directory, bootMs() + lease.remainingMs());
    },
  };
}

async function orderedContainerOf(target: LocalTarget): Promise<OrderedContainer[]> {
  const container = containerOf(target);
  const stat = container && (await readProcessStat(container.pid));
  return stat ? [{ id: container.id, pid: stat.pid, startTime: stat.startTime }] : [];
}

/** Waits until the companion has followed the orders for exactly these containers. */
async function reportOn(
  containers: readonly OrderedContainer[],
  context: InjectorContext,
): Promise<Report> {
  const { lease, clock, signal } = context;
  const ordered = new Set(containers.map(({ id }) => id));
  const [startMs, askedMs] = [clock.monotonicMs(), bootMs()];
  for (;;) {
    requireCompanion(context);
    const report = await readReport(lease.directory);
    const reported = new Set(Object.keys(report?.problems ?? {}));
    if (report && report.atMs >= askedMs && reported.symmetricDifference(ordered).size === 0)
      return report;
    if (clock.monotonicMs() - startMs > REPORT_DEADLINE_MS)
      throw new SkeinError('command-failed', "the fault's program does not answer");
    await sleep(POLL_MS, clock, signal);
  }
}

function requireCompanion({ lease }: InjectorContext): void {
  const { isRunning, output } = lease.companion(COMPANION);
  if (!isRunning)
    throw new SkeinError('command-failed', `the fault's program has ended: ${output}`);
}

function statusOf({ id, selectorKey }: LocalTarget, problem: string | null): TargetStatus {
  if (problem === null) return { id, selectorKey, phase: 'Injected' };
  return { id, selectorKey, phase: 'Failed', message: problem };
}

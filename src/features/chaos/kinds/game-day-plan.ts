/** What a GameDay's spec means: its defaults, and the steps that follow from a seed. Pure. */

import { seededRandom } from '../../../lib/random.ts';
import { chaosDurationMs } from './duration.ts';
import type { Check, Sampling } from './probes.ts';
import type { GameDayFault, GameDaySpec, SteadyProbe } from './schemas/game-day.ts';

export type PlannedProbe = Sampling & {
  readonly name: string;
  readonly source: SteadyProbe;
  /** Absent for `ready` and `metric` probes, which the leader samples itself. */
  readonly check?: Check;
  /** The labels of the pods in which the check runs. Absent if it runs on nodes. */
  readonly podLabels?: Readonly<Record<string, string>>;
  readonly isContinuous: boolean;
  readonly maxErrorPercent: number;
  readonly latencyPercentile: number;
};

export type PlannedStep = GameDayFault & {
  /** The seed with which the step's experiment chooses its targets. */
  readonly seed: number;
  /** 0 for a fault without a duration, such as pod-kill. */
  readonly durationMs: number;
  readonly recoveryMs: number;
};

export type GameDayPlan = {
  readonly seed: number;
  readonly probes: readonly PlannedProbe[];
  readonly steps: readonly PlannedStep[];
  /** Rounded up to whole seconds. */
  readonly steadyForMs: number;
  readonly goesOnAfterFailure: boolean;
};

export const SEED_MAX = 2 ** 31 - 1;

/** The same spec and seed always give the same plan. */
export function planGameDay(spec: GameDaySpec, seed: number): GameDayPlan {
  const { faults, draw, recovery = '60s' } = spec;
  const random = seededRandom(seed);
  // Each step draws all its random numbers before the next step does. So with the same seed,
  // raising `draw` adds steps and leaves the earlier ones unchanged.
  const steps = Array.from({ length: draw ?? faults.length }, (_, index) => {
    const fault = (draw === undefined ? faults[index] : undefined) ?? random.pick(faults);
    return {
      ...fault,
      seed: random.int(0, SEED_MAX),
      durationMs: msOf(String(fault.spec['duration'] ?? '0')),
      recoveryMs: msOf(fault.recovery ?? recovery),
    };
  });
  return {
    seed,
    probes: spec.steadyState.map(planProbe),
    steps,
    steadyForMs: steadyForMsOf(spec),
    goesOnAfterFailure: spec.onFailure === 'Continue',
  };
}

export function steadyForMsOf({ steadyFor = '5s' }: GameDaySpec): number {
  return Math.ceil(msOf(steadyFor) / 1000) * 1000;
}

export function planProbe(source: SteadyProbe): PlannedProbe {
  const { name, http, tcp, exec, maxLatency } = source;
  const connects = (http ?? tcp) !== undefined;
  const check = checkOf(source);
  const pods = exec ?? (http ?? tcp)?.from;
  return {
    name,
    source,
    ...(check && { check }),
    ...(pods && { podLabels: pods.labelSelectors }),
    intervalMs: msOf(source.interval ?? (connects ? '200ms' : '1s')),
    timeoutMs: msOf(source.timeout ?? (connects ? '1s' : '5s')),
    ...(maxLatency !== undefined && { slowMs: msOf(maxLatency) }),
    isContinuous: source.mode === undefined ? connects : source.mode === 'Continuous',
    maxErrorPercent: source.maxErrorPercent ?? 0,
    latencyPercentile: source.latencyPercentile ?? 99,
  };
}

function checkOf({ http, tcp, exec }: SteadyProbe): Check | undefined {
  if (tcp) return { type: 'tcp', address: tcp.address };
  if (exec) return { type: 'exec', command: exec.command };
  if (http === undefined) return undefined;
  const { from: _from, statusCode = '200-399', ...request } = http;
  return { type: 'http', ...request, statusCode };
}

function msOf(duration: string): number {
  return chaosDurationMs(duration) ?? Number.NaN;
}

/** The schedule of faults: depends only on the seed, the number of hosts and the kinds. Pure. */

import { type Random, seededRandom } from '../../lib/random.ts';
import { COMPANIONS, FAULTS, type FaultKind, faultOf } from './fault-kinds.ts';

export type PlannedFault = {
  readonly kind: FaultKind;
  /** Index of the affected host, unless the kind affects the leader. */
  readonly victim: number;
  /** Index of another host. */
  readonly other: number;
  /**
   * Intensity, from 0 to 1, whose meaning depends on the kind: milliseconds of delay, direction of
   * a clock, ...
   */
  readonly amount: number;
};

export type Step = {
  readonly number: number;
  /** One fault, or two at the same time on different hosts. */
  readonly faults: readonly PlannedFault[];
  /** Duration of the faults. */
  readonly lastMs: number;
  /** Time without faults afterwards, once the cluster has recovered. */
  readonly quietMs: number;
};

export type ScheduleOptions = {
  readonly seed: number;
  readonly hosts: number;
  /** Default: every kind. */
  readonly kinds?: readonly FaultKind[];
};

const QUIET_MS_MAX = 1_500;
const COMPANY = 0.3;

/**
 * Yields steps without end. Each kind comes once before any comes twice, so that a short run has
 * most of them.
 */
export function* planSteps(options: ScheduleOptions): Generator<Step, never> {
  const { seed, hosts, kinds = Object.keys(FAULTS) as FaultKind[] } = options;
  const random = seededRandom(seed);
  const companions = COMPANIONS.filter((kind) => kinds.includes(kind));
  let bag: FaultKind[] = [];
  for (let number = 1; ; number++) {
    if (bag.length === 0) bag = [...kinds];
    const kind = random.pick(bag);
    bag.splice(bag.indexOf(kind), 1);
    const { lastMs, alone = false } = faultOf(kind);
    const first = planFault(kind, hosts, random);
    const fitting = companions.filter((companion) => companion !== kind);
    const accompanied = random.chance(COMPANY) && !alone && fitting.length > 0;
    const companion = accompanied ? random.pick(fitting) : undefined;
    const second =
      companion === undefined ? [] : [planFault(companion, hosts, random, first.other)];
    yield {
      number,
      faults: [first, ...second],
      lastMs: random.int(...lastMs),
      quietMs: random.int(0, QUIET_MS_MAX),
    };
  }
}

function planFault(
  kind: FaultKind,
  hosts: number,
  random: Random,
  victim = random.int(0, hosts - 1),
): PlannedFault {
  const other = (victim + random.int(1, hosts - 1)) % hosts;
  return { kind, victim, other, amount: random.float() };
}

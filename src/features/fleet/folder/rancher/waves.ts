/** Makes waves of Rancher's `rolloutStrategy`. Pure. */

import { WAVES_MAX, type Wave } from '../../kinds/bundle.ts';
import type { Strategy } from './fields.ts';

/** The number or percentage of sites that may change at a time. */
type Step = { readonly size: number; readonly unit: '' | '%' };

/** Returns no waves if the strategy limits nothing. Errors name the field. */
export function wavesOf(strategy: Strategy): { waves: Wave[]; warnings: string[] } {
  const { partitions = [], autoPartitionSize } = strategy;
  const overall = stepOf(strategy.maxUnavailable, 'maxUnavailable');
  const automatic = stepOf(autoPartitionSize || undefined, 'autoPartitionSize');
  const waves: Wave[] = [];
  const warnings: string[] = [];
  const cut = (field: string, last: Wave | undefined) =>
    warnings.push(
      `rolloutStrategy${field}: a Bundle has at most ${WAVES_MAX} waves, so after ${last?.sites ?? 0} of its sites the others change at once; for other steps, write rollout.waves`,
    );
  if (partitions.length === 0) {
    const steps = stepsOf(overall ?? automatic, WAVES_MAX);
    if (steps.isCut) cut('', steps.waves.at(-1));
    return { waves: steps.waves, warnings };
  }
  for (const [index, { clusterSelector: selector, maxUnavailable }] of partitions.entries()) {
    const step = stepOf(maxUnavailable, `partitions[${index}].maxUnavailable`) ?? overall;
    const steps = stepsOf(step, Math.floor(WAVES_MAX / partitions.length) - 1);
    if (steps.isCut) cut(`.partitions[${index}]`, steps.waves.at(-1));
    waves.push(...[...steps.waves, {}].map((wave) => ({ selector, ...wave }) as Wave));
  }
  if (partitions.every(({ clusterSelector }) => Object.keys(clusterSelector).length > 0))
    warnings.push(
      'rolloutStrategy.partitions: sites in no partition follow last, whereas Rancher never updates them; leave them out of the selector, or add a partition with "clusterSelector: {}"',
    );
  return { waves, warnings };
}

/** Undefined if all may change at once. */
function stepOf(value: number | string | undefined, field: string): Step | undefined {
  if (value === undefined) return undefined;
  const [, digits, unit] = /^(\d+)(%?)$/.exec(String(value)) ?? [];
  if (digits === undefined)
    throw new Error(`rolloutStrategy.${field}: give a number of sites, or a whole percentage`);
  const size = Number(digits);
  if (unit && size >= 100) return undefined;
  return size === 0 ? { size: 1, unit: '' } : { size, unit: unit ? '%' : '' };
}

function stepsOf(step: Step | undefined, room: number): { waves: Wave[]; isCut: boolean } {
  if (step === undefined) return { waves: [], isCut: false };
  const { size, unit } = step;
  const wanted = unit ? Math.ceil(100 / size) - 1 : Number.POSITIVE_INFINITY;
  const waves = Array.from({ length: Math.min(wanted, room) }, (_, index) => {
    const sites = size * (index + 1);
    return { sites: unit ? `${sites}%` : sites };
  });
  return { waves, isCut: wanted > room };
}

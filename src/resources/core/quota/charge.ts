/** The usage of a ResourceQuota: admission of one write against it, and its full recomputation. */

import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import {
  type Amounts,
  addAmounts,
  NO_AMOUNTS,
  readAmounts,
  writeAmounts,
} from '../../common/amounts.ts';
import { exceeds, formatQuantity, subtractQuantities, ZERO } from '../../common/quantity.ts';
import type { Pod, ResourceQuota, ResourceQuotaStatus } from '../../generated/kinds.ts';
import type { KubeObject } from '../../types.ts';
import { unspecified } from './pod-usage.ts';
import { isInScope } from './scopes.ts';
import { type Measured, namesFor, usageOf } from './usage.ts';

/** An object to be written. */
export type ChargedWrite = {
  readonly measured: Measured;
  readonly object: KubeObject;
  /** The stored object, for an update: only an increase is charged. */
  readonly old?: KubeObject | undefined;
  readonly nowMs: number;
};

export type Charge =
  /** The quota does not apply. */
  | { readonly kind: 'free' }
  /** The quota allows it; `used` is set if the write changes its usage. */
  | { readonly kind: 'allowed'; readonly used?: Record<string, string> }
  /** Exceeds the quota; `why` is upstream's message. */
  | { readonly kind: 'refused'; readonly why: string };

/** All objects of one kind in the quota's namespace. */
export type Stock = { readonly measured: Measured; readonly objects: () => Iterable<KubeObject> };

/** Charges one quota for a write. */
export function chargeQuota(quota: ResourceQuota, write: ChargedWrite): Charge {
  const { measured, object } = write;
  const { spec, status, metadata } = quota;
  const { hard = {}, used = {} } = status ?? {};
  const wanted = [...new Set([...Object.keys(spec.hard ?? {}), ...Object.keys(hard)])];
  if (namesFor(measured, wanted).length === 0 || !isInScope(spec, measured, object)) {
    return { kind: 'free' };
  }
  // A quota is not enforced until its usage was computed for the first time.
  const bounded = namesFor(measured, Object.keys(hard));
  if (bounded.length === 0) return { kind: 'allowed' };
  const missing = isPod(measured) ? unspecified(object as Pod, bounded) : undefined;
  if (missing !== undefined) return refused(`failed quota: ${metadata.name}: ${missing}`);
  if (bounded.some((name) => used[name] === undefined)) {
    const names = [...bounded].sort().join(',');
    return refused(`status unknown for quota: ${metadata.name}, resources: ${names}`);
  }
  const isCounted = write.old !== undefined && isInScope(spec, measured, write.old);
  const grown = growthOf(isCounted ? write : { ...write, old: undefined });
  const growth = new Map([...grown].filter(([name]) => hard[name] !== undefined));
  if (growth.size === 0) return { kind: 'allowed' };
  const before = readAmounts(used);
  const after = addAmounts(before, growth);
  const limits = readAmounts(hard);
  const exceeded = [...growth.keys()]
    .filter((name) => exceeds(after.get(name), limits.get(name)))
    .sort();
  if (exceeded.length === 0) return { kind: 'allowed', used: writeAmounts(after) };
  const list = (amounts: Amounts) => exceeded.map((name) => `${name}=${textOf(amounts, name)}`);
  return refused(
    `exceeded quota: ${metadata.name}, requested: ${list(growth)}, used: ${list(before)}, limited: ${list(limits)}`,
  );
}

function refused(why: string): Charge {
  return { kind: 'refused', why };
}

function isPod({ group, plural }: Measured): boolean {
  return group === '' && plural === 'pods';
}

/**
 * The increase in usage that a write causes. Decreases are left out: they are credited only after
 * the write has taken effect.
 */
function growthOf({ measured, object, old, nowMs }: ChargedWrite): Amounts {
  const usage = usageOf(measured, object, nowMs);
  const before = old === undefined ? undefined : usageOf(measured, old, nowMs);
  const growth = [...usage].map(([name, amount]) => {
    const had = before?.get(name);
    return [name, had === undefined ? amount : subtractQuantities(amount, had)] as const;
  });
  return new Map(growth.filter(([, { nanos }]) => nanos > 0n));
}

function textOf(amounts: Amounts, name: string): string {
  const amount = amounts.get(name);
  return amount === undefined ? '0' : formatQuantity(amount);
}

/** The quota's up-to-date status: `hard`, and `used` for each of its resources. */
export function* countQuota(
  quota: ResourceQuota,
  stocks: readonly Stock[],
  nowMs: number,
): Steps<ResourceQuotaStatus> {
  const hard = quota.spec.hard ?? {};
  const names = Object.keys(hard);
  let total: Amounts = NO_AMOUNTS;
  for (const { measured, objects } of stocks) {
    if (namesFor(measured, names).length === 0) continue;
    for (const object of objects()) {
      yield;
      if (!isInScope(quota.spec, measured, object)) continue;
      total = addAmounts(total, usageOf(measured, object, nowMs));
    }
  }
  const used = names.map((name) => [name, formatQuantity(total.get(name) ?? ZERO)]);
  return { hard, used: Object.fromEntries(used) };
}

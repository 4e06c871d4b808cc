/**
 * Limits the new certificates of each namespace, since all share the limits of one account. Pure.
 * A budget is a leaky bucket that holds a week's certificates.
 */

import type { Budgets } from '../../kinds/certificate-issuer.ts';

const WEEK_MS = 7 * 86_400_000;

/** The budgets with one certificate taken from the namespace's; if `waitMs` is positive, none was left. */
export function spendBudget(
  before: Budgets,
  namespace: string,
  { weekly, nowMs }: { readonly weekly: number; readonly nowMs: number },
): { readonly budgets: Budgets; readonly waitMs: number } {
  const eachMs = WEEK_MS / weekly;
  const budgets = new Map<string, Budgets[string]>();
  for (const [name, { spent, since }] of Object.entries(before)) {
    // A time in the future is of a clock that was ahead.
    const sinceMs = Math.min(nowMs, Date.parse(since));
    const regained = Math.floor((nowMs - sinceMs) / eachMs);
    if (regained < spent)
      budgets.set(name, {
        spent: spent - regained,
        since: new Date(sinceMs + regained * eachMs).toISOString(),
      });
  }
  const { spent, since } = budgets.get(namespace) ?? {
    spent: 0,
    since: new Date(nowMs).toISOString(),
  };
  if (spent < weekly) budgets.set(namespace, { spent: spent + 1, since });
  const waitMs =
    spent < weekly ? 0 : Math.max(1, Date.parse(since) + (spent - weekly + 1) * eachMs - nowMs);
  return { budgets: Object.fromEntries(budgets), waitMs };
}

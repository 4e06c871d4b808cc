/**
 * Limits how many new certificates each namespace may order, since all namespaces share the rate
 * limits of one ACME account. A budget is a leaky bucket that holds a week's certificates. Pure.
 */

import type { Budgets } from '../../kinds/certificate-issuer.ts';

const WEEK_MS = 7 * 86_400_000;

/**
 * Charges one certificate to the namespace, and returns the new budgets. If its budget is used up,
 * nothing is charged, and `waitMs` is the positive time until it allows another certificate.
 */
export function spendBudget(
  before: Budgets,
  namespace: string,
  { weekly, nowMs }: { readonly weekly: number; readonly nowMs: number },
): { readonly budgets: Budgets; readonly waitMs: number } {
  const eachMs = WEEK_MS / weekly;
  const budgets = new Map<string, Budgets[string]>();
  for (const [name, { spent, since }] of Object.entries(before)) {
    // A time in the future was written by a clock that was ahead, and counts as now.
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

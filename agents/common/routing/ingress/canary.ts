/** Divides the requests of a path between its backend and that of a canary Ingress. */

import type { Backend, Condition, Target } from '../model.ts';
import { balanceOf, configureBackend, mayBeReady, resolvePort } from './backends.ts';
import type { Route } from './hosts.ts';
import { whyNoPattern } from './paths.ts';
import type { ServedIngress } from './served-ingress.ts';

export type Split = {
  readonly conditions: readonly Condition[];
  readonly targets: readonly Target[];
};

const WEIGHT_TOTAL = 100;

/** By header, then by cookie, then by weight. A canary that cannot answer gets no requests. */
export function splitsOf({ owner, canary }: Route, primary: Backend): readonly Split[] {
  const toPrimary = [{ weight: 1, backend: primary }];
  const port =
    canary && !canary.owner.closes ? resolvePort(canary.owner, canary.backend) : undefined;
  const configured =
    port && mayBeReady(owner.view, port) ? configureBackend(port, owner) : undefined;
  if (!canary || !configured) return [{ conditions: [], targets: toPrimary }];

  const { settings } = canary.owner;
  const backend = { ...configured, ...balanceOf(settings) };
  const toCanary = [{ weight: 1, backend }];
  const alwaysOrNever = (on: 'header' | 'cookie', name: string): Split[] => [
    { conditions: [{ on, name, match: { type: 'exact', value: 'always' } }], targets: toCanary },
    { conditions: [{ on, name, match: { type: 'exact', value: 'never' } }], targets: toPrimary },
  ];
  const splits: Split[] = [];
  const given = settings['canary-by-header']?.toLowerCase();
  // nginx treats `x_canary` and `x-canary` as the same header, so match both. By default only the
  // spelling with a hyphen passes the proxy.
  for (const name of new Set(given === undefined ? [] : [given, given.replaceAll('_', '-')])) {
    const match = headerMatchOf(canary.owner);
    if (match === undefined) splits.push(...alwaysOrNever('header', name));
    else splits.push({ conditions: [{ on: 'header', name, match }], targets: toCanary });
  }
  const cookie = settings['canary-by-cookie'];
  if (cookie !== undefined) splits.push(...alwaysOrNever('cookie', cookie));

  const total = settings['canary-weight-total'] ?? WEIGHT_TOTAL;
  const weight = Math.min(settings['canary-weight'] ?? 0, total);
  const targets = [
    { weight: total - weight, backend: primary },
    { weight, backend },
  ];
  return [...splits, { conditions: [], targets: targets.filter((one) => one.weight > 0) }];
}

function headerMatchOf({ settings, warn }: ServedIngress) {
  const { 'canary-by-header-value': value, 'canary-by-header-pattern': pattern } = settings;
  if (value !== undefined) return { type: 'exact', value } as const;
  if (pattern === undefined) return undefined;
  const problem = whyNoPattern(pattern);
  if (problem === undefined) return { type: 'regex', value: pattern } as const;
  warn('InvalidAnnotation', `canary-by-header-pattern: ${problem}; it is ignored`);
  return undefined;
}

/** Derives the facts that are shown to users from a Site's status. Pure. */

import { findCondition, isConditionTrue } from '../../../resources/common/conditions.ts';
import type { BundleState } from './bundle-sections.ts';
import { CONNECTED } from './names.ts';
import type { Site } from './site.ts';

export type SiteFacts = {
  readonly isConnected: boolean;
  readonly isUnhealthy: boolean;
  /** Bundles whose objects had to be repaired lately. */
  readonly driftCount: number;
  readonly bundleCounts: Readonly<Partial<Record<BundleState, number>>>;
};

export function factsOf(site: Site): SiteFacts {
  const bundles = site.status?.bundles ?? [];
  const bundleCounts: Partial<Record<BundleState, number>> = {};
  for (const { state } of bundles) bundleCounts[state] = (bundleCounts[state] ?? 0) + 1;
  return {
    isConnected: isConditionTrue(site, CONNECTED),
    isUnhealthy: findCondition(site, 'Healthy')?.status === 'False',
    driftCount: bundles.filter(({ drift }) => drift?.length).length,
    bundleCounts,
  };
}

/** Holds a revision back at a site until the Bundles that it depends on are ready there. Pure. */

import { roundOf } from '../../kinds/bundle-sequence.ts';
import type { SiteDecision } from './decide-site.ts';
import type { Plan } from './plan.ts';

/** The hub's Bundles, and what `decideSite` has decided for each at one site. */
export type Neighbours = {
  planOf(bundle: string): Plan | undefined;
  readonly decisions: ReadonlyMap<string, SiteDecision>;
};

/**
 * Marks the assignment as `staged` (fetch, but do not apply) while a dependency is not ready at the
 * site. Sites of every Skein release obey that flag. An assignment that the site has already begun
 * to apply is not held back, and neither is an undo at a site that runs the Bundle.
 */
export function withDependencies(
  bundle: string,
  decision: SiteDecision,
  neighbours: Neighbours,
): SiteDecision {
  const { assignment, standing } = decision;
  const plan = neighbours.planOf(bundle);
  if (plan?.kind !== 'rollout' || !assignment || 'removed' in assignment) return decision;
  const isUntried = plan.gate !== 'open' && assignment.revision === plan.revision.name;
  const obstacles = plan.dependsOn.flatMap(
    (other) => obstacleOf({ bundle, isUntried }, other, neighbours) ?? [],
  );
  const obstacle = obstacles.find((one) => one.isStuck) ?? obstacles[0];
  if (obstacle === undefined || standing.state === 'ahead') return decision;
  const report = standing.site.reports.find(({ name }) => name === bundle);
  const hasBegun =
    report?.sequence === assignment.sequence &&
    !report.staged &&
    (report.applied === assignment.revision || !['Waiting', 'Held'].includes(report.state));
  if (hasBegun || (assignment.isUndo && report?.applied !== undefined)) return decision;
  // A new site is first assigned the last good revision (see `isNewcomer` in decide-site.ts). Once
  // it had reported a staged assignment it would no longer count as new, and would not get that
  // revision. So assign nothing to it until the dependency is ready.
  const staysNew = report === undefined && roundOf(assignment.sequence) < plan.round;
  return {
    ...(!staysNew && { assignment: { ...assignment, staged: true } }),
    standing:
      standing.state === 'failed' ? standing : { ...standing, state: 'blocked', ...obstacle },
  };
}

function obstacleOf(
  { bundle, isUntried }: { readonly bundle: string; readonly isUntried: boolean },
  other: string,
  { planOf, decisions }: Neighbours,
): { readonly message: string; readonly isStuck: boolean } | undefined {
  const because = (why: string, isStuck = true) => ({
    message: `the Bundle ${other}, which ${why}`,
    isStuck,
  });
  const { state = 'removing' } = decisions.get(other)?.standing ?? {};
  const plan = planOf(other);
  if (plan?.kind !== 'rollout') return because('the hub does not roll out');
  // After its undo the dependency is ready again, but it lacks the change that this Bundle's new
  // revision may rely on.
  if (plan.isUndone && isUntried) return because('has failed and was undone');
  if (state === 'ready') return undefined;
  if (state === 'removing') return because('does not select that site');
  if (dependenciesOf(other, planOf).has(bundle)) return because(`in turn depends on ${bundle}`);
  return because('is not ready there', false);
}

/** Returns the Bundle itself and its direct and transitive dependencies. */
function dependenciesOf(bundle: string, planOf: Neighbours['planOf']): Set<string> {
  const found = new Set([bundle]);
  for (const name of found) {
    const plan = planOf(name);
    if (plan?.kind === 'rollout') for (const other of plan.dependsOn) found.add(other);
  }
  return found;
}

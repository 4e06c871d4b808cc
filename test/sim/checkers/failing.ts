/** Reports violations of the checkers' laws, unless the checker is disabled. */

import type { World } from '../world/world.ts';
import { CheckFailure } from '../world/world.ts';

/** The names of the laws in reports and for `--skip`. */
export const checkerNames = [
  'one leader per term',
  'one vote per term',
  'log matching',
  'leader completeness',
  'commit order',
  'commit quorum',
  'durable before sent',
  'durable before applied',
  'applied alike',
  'applied once',
  'configuration',
  'snapshot',
  'writes survive',
  'reads',
  'watches',
  'fencing',
  'rotation',
  'roles',
  'witness',
  'linearizability',
  'durability',
  'liveness',
  'rollback',
  'one node per pod',
  'containers',
  'one pod per identity',
  'one writer',
  'stand-ins',
  'singleton epoch',
  'replicas',
  'addresses',
  'patience',
  'quiescence',
] as const;

export type CheckerName = (typeof checkerNames)[number];

export type Fail = (
  checker: CheckerName,
  law: string,
  facts: Readonly<Record<string, unknown>>,
) => void;

/**
 * Returns a function that ends the run, except for the checkers in `skipped`; it throws, so that
 * the code after the violation does not continue.
 */
export function failing(world: World, skipped: ReadonlySet<CheckerName>): Fail {
  return (checker, law, facts) => {
    if (skipped.has(checker)) return;
    const failure = new CheckFailure(checker, law, facts);
    world.fail(failure);
    throw failure;
  };
}

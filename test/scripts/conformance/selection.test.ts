import t from 'tap';
import { type Choice, roundsOf } from '../../../scripts/lib/conformance/selection.ts';

const ADDS_RANGE =
  '[sig-network] Service CIDRs should create Services and serve on different Service CIDRs';
const USES_RANGE = '[sig-network] Services should complete a service status lifecycle';
const OTHER = '[sig-apps] Job should delete a job';

/** Returns the specs that each round starts. Ginkgo runs a spec if any focus and no skip matches. */
function specsByRound(focus: string[], chosen: string[]): string[][] {
  const choice: Choice = { only: undefined, focus, skip: [] };
  return roundsOf(choice, chosen, 4).map(({ ginkgoFlags }) => {
    const patternsOf = (flag: string) =>
      ginkgoFlags.flatMap((one) =>
        one.startsWith(flag) ? new RegExp(one.slice(flag.length)) : [],
      );
    const [focused, skipped] = [patternsOf('--focus='), patternsOf('--skip=')];
    return [ADDS_RANGE, USES_RANGE, OTHER].filter(
      (spec) =>
        (focused.length === 0 || focused.some((pattern) => pattern.test(spec))) &&
        !skipped.some((pattern) => pattern.test(spec)),
    );
  });
}

t.test('conformance: the spec that adds a ServiceCIDR runs alone, after the others', async (t) => {
  t.same(specsByRound([], [ADDS_RANGE, USES_RANGE, OTHER]), [[USES_RANGE, OTHER], [ADDS_RANGE]]);
  t.same(specsByRound(['sig-network'], [ADDS_RANGE, USES_RANGE]), [[USES_RANGE], [ADDS_RANGE]]);
});

t.test('conformance: a round without a chosen spec is left out', async (t) => {
  t.same(specsByRound(['sig-apps'], [OTHER]), [[OTHER]]);
  t.same(specsByRound(['CIDRs'], [ADDS_RANGE]), [[ADDS_RANGE]]);
});

import t from 'tap';
import { type Pair, verdictOf } from '../../../../scripts/benchmarks/against/verdict.ts';
import { seededRandom } from '../../../../src/lib/random.ts';

/** `noise` is the standard deviation of one turn, as a share of its value. */
type Run = { readonly rounds: number; readonly noise: number; readonly costMax?: number };

const RUNS = 1000;
const REQUESTS: Run = { rounds: 24, noise: 0.08 };
const STARTS: Run = { rounds: 6, noise: 0.025 };
const ELECTIONS: Run = { rounds: 14, noise: 0.2, costMax: 1.5 };

const random = seededRandom(1);
const normal = () =>
  Math.sqrt(-2 * Math.log(1 - random.float())) * Math.cos(2 * Math.PI * random.float());

/** The machine's speed varies much between rounds, and each cluster has a bias of its own. */
function pairsOf({ rounds, noise }: Run, cost: number): Pair[] {
  const bias = Math.exp(0.015 * normal());
  return Array.from({ length: rounds }, () => {
    const machine = Math.exp(0.3 * normal());
    const turn = () => machine * Math.exp(noise * normal());
    return { checkout: cost * bias * turn(), release: turn() };
  });
}

function sharesOf(run: Run, cost: number) {
  const kinds = Array.from({ length: RUNS }, () => verdictOf(pairsOf(run, cost), run).kind);
  const share = (kind: string) => kinds.filter((one) => one === kind).length / RUNS;
  return { passed: share('passed'), worse: share('worse'), noisy: share('too noisy to tell') };
}

const pairsWith = (costs: readonly number[]) => costs.map((checkout) => ({ checkout, release: 1 }));

t.test('bench: equal programs pass at usual noise', async (t) => {
  for (const run of [REQUESTS, STARTS, ELECTIONS]) {
    const { passed, worse } = sharesOf(run, 1);
    t.ok(passed >= 0.99 && worse <= 0.005, `${run.rounds} rounds: ${passed} pass, ${worse} worse`);
  }
});

t.test('bench: a loss of 20 % is called worse at usual noise', async (t) => {
  for (const run of [REQUESTS, STARTS]) {
    const { passed, worse } = sharesOf(run, 1.2);
    t.ok(worse >= 0.95 && passed <= 0.02, `${run.rounds} rounds: ${worse} worse, ${passed} pass`);
  }
  t.ok(sharesOf(ELECTIONS, 1.6).worse >= 0.95, 'and one of 60 % in the pause of writes');
});

t.test('bench: much noise raises no alarm, and passes no loss', async (t) => {
  const busy = { rounds: 8, noise: 0.5 };
  const equal = sharesOf(busy, 1);
  t.ok(equal.worse <= 0.005 && equal.noisy >= 0.75, JSON.stringify(equal));
  t.ok(sharesOf(busy, 1.2).passed <= 0.07);
});

t.test("bench: the bounds are those of Student's t", async (t) => {
  // Mean 0.2, standard error 0.0707, four degrees of freedom.
  const verdict = verdictOf(pairsWith([0, 0.1, 0.2, 0.3, 0.4].map(Math.exp)));
  const logs = 'cost' in verdict && Object.values(verdict.cost).map((x) => Math.log(x).toFixed(3));
  t.strictSame(logs, ['0.200', '-0.125', '0.351']);
});

t.test('bench: a lower rate is a loss, and a lower time is none', async (t) => {
  const lower = pairsWith([0.8, 0.81, 0.79, 0.8]);
  t.equal(verdictOf(lower, { isMoreBetter: true }).kind, 'worse');
  t.equal(verdictOf(lower).kind, 'passed');
});

t.test('bench: one disturbed turn among ten changes no verdict', async (t) => {
  const nine = (cost: number) => new Array<number>(9).fill(cost);
  t.equal(verdictOf(pairsWith([...nine(1), 8])).kind, 'passed');
  t.equal(verdictOf(pairsWith([...nine(1.2), 0.1])).kind, 'worse');
});

t.test('bench: a steady difference of 4 % passes, and one of 6 % does not', async (t) => {
  t.equal(verdictOf(pairsWith([1.04, 1.04, 1.04])).kind, 'passed');
  t.equal(verdictOf(pairsWith([1.06, 1.06, 1.06])).kind, 'worse');
});

t.test('bench: a figure without two pairs of positive numbers is not measured', async (t) => {
  for (const costs of [[], [1], [1, 1, 0], [1, 1, -1], [1, 1, Number.NaN], [1, 1, Infinity]]) {
    t.equal(verdictOf(pairsWith(costs)).kind, 'not measured', `[${costs}]`);
  }
});

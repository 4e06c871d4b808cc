import t from 'tap';
import { divideReplicas } from '../../../../../src/features/fleet/cluster/rollout/divide-replicas.ts';
import { atOnce } from '../../../../../src/lib/event-loop/time-budget.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';

function divide(replicas: number, sizes: readonly number[]): number[] {
  const sites = sizes.map((size, index) => ({
    name: `s${index}`,
    labels: { size: `${size}` },
    labelChanges: 0,
    reports: [],
    link: 'up' as const,
  }));
  const weights = sizes.map((weight) => ({
    weight,
    selector: { matchLabels: { size: `${weight}` } },
  }));
  const workloads = [{ kind: 'Deployment', name: 'web', replicas }];
  return [...atOnce(divideReplicas({ workloads, weights }, sites, undefined)).values()]
    .flat()
    .map((one) => one.replicas);
}

t.test('divide: shares follow the weights', async (t) => {
  t.same(divide(12, [1, 2, 3, 0]), [2, 4, 6, 0]);
  t.same(divide(5, [0, 0]), [0, 0]);
});

t.test(
  'divide: shares add up, and neither a lost site nor a further replica shrinks one',
  async (t) => {
    const holds = (seed: number): boolean => {
      const random = seededRandom(seed);
      const sizes = Array.from({ length: random.int(2, 12) }, () => random.pick([1, 1, 2, 3, 50]));
      const replicas = random.int(0, 60);
      const shares = divide(replicas, sizes);
      const keeps = (other: number[]) =>
        other.every((share, index) => share >= (shares[index] ?? 0));
      return (
        shares.reduce((a, b) => a + b) === replicas &&
        keeps(divide(replicas, sizes.slice(0, -1))) &&
        keeps(divide(replicas + 1, sizes))
      );
    };
    t.same(
      [...Array(300).keys()].filter((seed) => !holds(seed)),
      [],
    );
  },
);

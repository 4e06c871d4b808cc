import t from 'tap';
import { compareFigures, numbersOf } from '../../../../scripts/benchmarks/soak/figures.ts';
import { SOAK_SHAPES, soakPod } from '../../../../scripts/benchmarks/soak/pods.ts';
import { seededRandom } from '../../../../src/lib/random.ts';

t.test('soak: one container more is a leak, a few connections more are none', async (t) => {
  const before = { containers: 2, 'open files of the process': 50 };
  const leaked = (after: object) =>
    compareFigures(before, { ...before, ...after })
      .filter((one) => one.leaked)
      .map(({ what }) => what);
  t.same(leaked({}), []);
  t.same(leaked({ containers: 1, 'open files of the process': 60 }), []);
  t.same(leaked({ containers: 3, 'open files of the process': 90 }), Object.keys(before));
});

t.test('soak: a count that failed is no zero', async (t) => {
  t.same(numbersOf('mounts: 3\npod addresses: 0\n'), { mounts: 3, 'pod addresses': 0 });
  t.throws(() => numbersOf('mounts: \n'), /no count: mounts/);
});

t.test('soak: a seed gives the same pods, and every shape comes', async (t) => {
  const pods = (seed: number) => {
    const random = seededRandom(seed);
    return Array.from({ length: 30 }, (_, index) => soakPod(index, random));
  };
  t.same(pods(7), pods(7));
  t.notSame(pods(7), pods(8));
  t.same(new Set(pods(7).map(({ shape }) => shape)), new Set(SOAK_SHAPES));
});

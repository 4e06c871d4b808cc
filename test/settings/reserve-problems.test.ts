import t from 'tap';
import { reserveProblems } from '../../src/settings/reserve-problems.ts';

const BOARD = { memoryBytes: 490 * 2 ** 20, cpus: 2 };
const DEFAULTS = {
  kubeReserved: undefined,
  systemReserved: ['memory=100Mi'],
  evictionHard: ['memory.available<49Mi', 'nodefs.available<10%'],
};
const problems = (change: object): string =>
  reserveProblems({ ...DEFAULTS, ...change }, BOARD).join();

t.test('reserves: those that leave room for pods have no problem', async (t) => {
  t.equal(problems({}), '');
  t.equal(problems({ kubeReserved: ['cpu=1999m', 'memory=340Mi'] }), '');
});

t.test('reserves: those that leave nothing are named with their sum', async (t) => {
  t.match(problems({ kubeReserved: ['memory=341Mi'] }), /keep 490 MiB of .* 490: .* fits; lower/);
  t.match(problems({ systemReserved: ['memory=1Gi'] }), /1273 MiB .* nothing limits the others/);
  t.match(problems({ evictionHard: ['memory.available<90%'] }), /keep 741 MiB/);
  t.match(problems({ systemReserved: ['cpu=100'] }), /keep 100 of this machine's 2 CPUs/);
});

t.test('reserves: a value without memory for Skein is warned of', async (t) => {
  for (const kubeReserved of [['cpu=100m'], ['memory=200m'], ['memory=200'], []]) {
    t.match(problems({ kubeReserved }), /keeps no memory for Skein/, kubeReserved.join());
  }
});

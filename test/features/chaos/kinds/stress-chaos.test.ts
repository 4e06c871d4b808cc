import t from 'tap';
import type { StressChaosSpec } from '../../../../src/features/chaos/kinds/schemas/pod-faults.ts';
import { planStress, stressChaosRules } from '../../../../src/features/chaos/kinds/stress-chaos.ts';

const spec = (fields: Partial<StressChaosSpec>): StressChaosSpec => ({
  selector: {},
  mode: 'all',
  ...fields,
});
const cpu = (...options: string[]) => ({ stressors: { cpu: { workers: 1, options } } });
const memory = (fields: object) => ({ stressors: { memory: { workers: 1, ...fields } } });

t.test('StressChaos: what is not carried out is refused by name', async (t) => {
  const cases: readonly (readonly [Partial<StressChaosSpec>, string, RegExp])[] = [
    [{}, 'stressors', /set cpu, memory/],
    [{ stressors: { cpu: { workers: 0 } } }, 'stressors.cpu.workers', /1 or more/],
    [cpu('--log-file x'), 'stressors.cpu.options', /^--log-file is not carried out: use only/],
    [cpu('--cpu-l 5'), 'stressors.cpu.options', /--cpu-l is not carried out/],
    [cpu('--cpu', '--job=x'), 'stressors.cpu.options', /--cpu needs a number/],
    [cpu('--vm-keep=--job'), 'stressors.cpu.options', /--job is not carried out/],
    [cpu('--timeout'), 'stressors.cpu.options', /--timeout needs a time/],
    [cpu('--hdd 1 --hdd-bytes 257M'), 'stressors.cpu.options', /at most 256M/],
    [cpu('--hdd 1 --hdd-bytes 90%'), 'stressors.cpu.options', /at most 256M/],
    [cpu('--hdd 0'), 'stressors.cpu.options', /from 1 to 4/],
    [cpu('-d 8192'), 'stressors.cpu.options', /from 1 to 4/],
    [memory({ size: '101%' }), 'stressors.memory.size', /percentage/],
    [memory({ size: 'much' }), 'stressors.memory.size', /such as 256MB/],
    [{ stressngStressors: '--timeout 5' }, 'stressngStressors', /names no stressor/],
    [{ stressngStressors: '--sock 1' }, 'stressngStressors', /--sock is not carried out/],
  ];
  for (const [fields, field, detail] of cases) {
    const errors = stressChaosRules.validate(spec(fields), 'spec');
    t.match([errors.length, errors[0]], [1, { field: `spec.${field}`, detail }]);
    t.throws(() => planStress(spec(fields), 1), { code: 'config-invalid' });
  }
});

t.test('StressChaos: sizes and options become arguments of stress-ng', async (t) => {
  const argsOf = (fields: Partial<StressChaosSpec>) =>
    planStress(spec(fields), 4e6)[0]?.args.join(' ');
  const sizes = { '1MB': 1e6, '1 MiB': 2 ** 20, '1.5g': 1.5e9, '50%': 2e6, '1': 65_536 };
  for (const [size, bytes] of Object.entries(sizes)) {
    t.match(argsOf(memory({ size })), `--vm-bytes ${bytes} `);
  }
  t.match(
    argsOf(cpu('-c 2', '--timeout=600')),
    /^--cpu 1 --cpu-load 100 .* --cpu 2 --timeout 600$/,
  );
  t.equal(argsOf({ ...cpu(), stressngStressors: '--vm 1' }), '--vm 1', 'as in Chaos Mesh');
  t.equal(argsOf({ stressngStressors: ' --hdd 1 ' }), '--hdd-bytes 268435456 --hdd 1');
});

t.test(
  'StressChaos: only an administrator may protect the stressor from the OOM killer',
  async (t) => {
    const needs = (oomScoreAdj: number) =>
      stressChaosRules.needs?.(spec(memory({ oomScoreAdj })), 'spec', 'a');
    t.same(needs(0), []);
    t.match(needs(-1), [{ field: 'spec.stressors.memory.oomScoreAdj', resource: '*' }]);
  },
);

t.test("StressChaos: only an administrator may write to the node's disk", async (t) => {
  const fields = (more: Parameters<typeof spec>[0]) =>
    stressChaosRules.needs?.(spec(more), 'spec', 'a').map(({ field }) => field);
  const cpu = (...options: string[]) => ({ stressors: { cpu: { workers: 1, options } } });
  t.same(fields({ stressngStressors: '--cpu 1' }), []);
  t.same(fields({ stressngStressors: '--cpu 1 --hdd=1' }), ['spec.stressngStressors']);
  t.same(fields(cpu('-d', '1')), ['spec.stressors.cpu.options']);
  t.same(fields(memory({ options: ['--hdd 2'] })), ['spec.stressors.memory.options']);
});

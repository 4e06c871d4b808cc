import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import type { Lease } from '../../../../../src/faults/lease.ts';
import { withMemory } from '../../../../../src/features/chaos/faults/processes/memory.ts';
import { timeInjector } from '../../../../../src/features/chaos/node/injectors/processes.ts';
import { readProcessStat } from '../../../../../src/lib/linux/process-stat.ts';
import { endLease, shortenLease, testLease } from '../../../../faults/support/lease.ts';
import { testdir } from '../../../../support/testdir.ts';
import { until } from '../../../../support/until.ts';
import { injectorContext } from '../support/context.ts';
import { companionOf, type Program, startProgram } from '../support/program.ts';

t.jobs = 2;

const HOUR_MS = 3_600_000;
const PERL_UNTIL_SHIFTED = `select undef, undef, undef, 0.02 until time > ${(Date.now() + HOUR_MS) / 1000}`;

async function shift(t: Test, programs: Program[], fault: object, lease?: Lease) {
  const context = injectorContext({
    lease: lease ?? (await testLease(t)),
    spec: { faultKind: 'TimeChaos', fault },
    targets: programs.map(({ target }) => target),
  });
  return { context, lease: context.lease as Lease, statuses: await timeInjector.inject(context) };
}

/** True if the program's reading lies between two of ours, both shifted. */
async function isShiftedBy(program: Program, offsetMs: number): Promise<boolean> {
  const before = Date.now();
  const read = (await program.run<number>('Date.now()')) - offsetMs;
  return before - 1 <= read && read <= Date.now() + 1;
}

/** The part of the vDSO that holds its functions. */
const functionsOf = (program: Program): Buffer => vdsoOf(program).subarray(0, -256);

function vdsoOf({ pid }: Program): Buffer {
  const [, start, end] =
    /^(\w+)-(\w+) .*\[vdso\]$/m.exec(readFileSync(`/proc/${pid}/maps`, 'utf8')) ?? [];
  const address = Number(`0x${start}`);
  return withMemory(pid, (memory) => memory.read(address, Number(`0x${end}`) - address));
}

t.test('the wall clock is shifted exactly, and the end restores the process', async (t) => {
  const [program, bystander] = [await startProgram(t), await startProgram(t, 'other')];
  const original = functionsOf(program);
  const { context, lease, statuses } = await shift(t, [program], { timeOffset: '-1h0.75s' });
  t.match(statuses, [{ id: 'default/app/main', phase: 'Injected' }]);
  t.ok(await isShiftedBy(program, -HOUR_MS - 750));
  t.ok(await isShiftedBy(bystander, 0));
  t.ok((await program.run<number>('process.uptime()')) > 0, 'the monotonic clock is not');
  t.same(await timeInjector.measure(context), { counters: { processesShifted: 1 } });
  await endLease(lease);
  t.ok(await isShiftedBy(program, 0));
  t.ok(functionsOf(program).equals(original));
});

t.test('a program that starts later is shifted, in time(2) too', async (t) => {
  const program = await startProgram(t);
  await shift(t, [program], { timeOffset: '48h' });
  const wait = `${PERL_UNTIL_SHIFTED}; print time`;
  const output = await program.run<string>(
    `child_process.execFileSync('perl', ['-e', '${wait}'], { encoding: 'utf8' })`,
  );
  t.equal(Math.round((Number(output) * 1000 - Date.now()) / HOUR_MS), 48);
});

t.test('a process that was forked just before the end gets its clock back', async (t) => {
  const program = await startProgram(t);
  const { context, lease } = await shift(t, [program], { timeOffset: '48h' });
  const script = `$| = 1; ${PERL_UNTIL_SHIFTED}; print 1; <STDIN>; fork or do { print time while <STDIN> }; wait`;
  await program.run(`perl = child_process.spawn('perl', ['-e', '${script}']);
    ask = (text) => (perl.stdin.write(text), events.once(perl.stdout, 'data').then(Number)); ask('')`);
  const hoursAhead = async (input: string) =>
    Math.round(((await program.run<number>(`ask('${input}')`)) * 1000 - Date.now()) / HOUR_MS);
  // The companion must not see the child while its parent is a target.
  const companion = companionOf(lease);
  process.kill(companion, 'SIGSTOP');
  t.equal(await hoursAhead('\\n\\n'), 48);
  const injected = timeInjector.inject({ ...context, targets: [] });
  await until(() => !readFileSync(`${lease.directory}/orders.json`, 'utf8').includes('id-of-app'));
  process.kill(companion, 'SIGCONT');
  await injected;
  t.equal(Math.abs(await hoursAhead('\\n')), 0);
});

t.test('a container that does not run is no failure, and a renewal adds no process', async (t) => {
  const [ended, other] = [await startProgram(t), await startProgram(t, 'other')];
  await ended.run('process.exit()');
  await until(async () => (await readProcessStat(ended.pid)) === undefined);
  const { context, lease, statuses } = await shift(t, [ended], { timeOffset: '1h' });
  t.same(statuses, []);
  // As if another process had got the id of the container's.
  await timeInjector.renew?.({ ...context, targets: [other.target] });
  t.match(readFileSync(`${lease.directory}/orders.json`, 'utf8'), '"containers":[]');
});

t.test('a 32-bit program fails its target, although its parent is shifted', async (t) => {
  const [program, cwd] = [await startProgram(t), testdir(t)];
  // It calls write(2) with one byte, and then pause(2).
  const input = `.globl _start; _start: mov $4, %eax; mov $1, %ebx; mov %esp, %ecx; mov $1, %edx
    int $0x80; mov $29, %eax; int $0x80\n`;
  execFileSync('sh', ['-c', 'as --32 -o old.o && ld -m elf_i386 -o old old.o'], { cwd, input });
  await program.run(`events.once(child_process.spawn('${cwd}/old').stdout, 'data')`);
  const { statuses } = await shift(t, [program], { timeOffset: '1h' });
  t.match(statuses, [{ phase: 'Failed', message: /32-bit/ }]);
});

t.test('only the named clocks are shifted', async (t) => {
  const program = await startProgram(t);
  await shift(t, [program], { timeOffset: '1h', clockIds: ['CLOCK_MONOTONIC'] });
  t.ok(await isShiftedBy(program, 0));
  t.equal(Math.floor((await program.run<number>('performance.now()')) / HOUR_MS), 1);
});

t.test('threads that read the clock without a pause survive shifts that come and go', async (t) => {
  const program = await startProgram(t);
  await program.run(`void new worker_threads.Worker('for (;;) Date.now()', { eval: true })`);
  for (let round = 1; round <= 3; round++) {
    const { lease } = await shift(t, [program], { timeOffset: `${round}h` });
    await until(() => isShiftedBy(program, round * HOUR_MS));
    await endLease(lease);
    t.ok(await isShiftedBy(program, 0));
  }
});

t.test('without its companion the shift ends at the deadline', async (t) => {
  const program = await startProgram(t);
  const { context, lease } = await shift(t, [program], { timeOffset: '1h' });
  const before = vdsoOf(program);
  shortenLease(lease, 6000);
  await timeInjector.renew?.(context);
  await until(() => !vdsoOf(program).equals(before), 'the program has the new deadline');
  process.kill(companionOf(lease), 'SIGKILL');
  await until(() => !lease.companion('processes').isRunning);
  t.ok(await isShiftedBy(program, HOUR_MS));
  await t.rejects(timeInjector.measure(context), /the fault's program has ended/);
  await until(() => isShiftedBy(program, 0));
  t.equal(lease.remainingMs(), 0);
});

t.test(
  'a target that is left out gets its clock back, and a second shift says why it fails',
  async (t) => {
    const [first, second] = [await startProgram(t), await startProgram(t, 'second')];
    const { lease } = await shift(t, [first, second], { timeOffset: '1h' });
    await shift(t, [first], { timeOffset: '1h' }, lease);
    const { statuses } = await shift(t, [first, second], { timeOffset: '2h' });
    t.match(statuses, [{ phase: 'Failed', message: /another TimeChaos/ }, { phase: 'Injected' }]);
    t.ok(await isShiftedBy(first, HOUR_MS));
    t.ok(await isShiftedBy(second, 2 * HOUR_MS));
  },
);

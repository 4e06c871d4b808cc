import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import { ioInjector } from '../../../../../src/features/chaos/node/injectors/processes.ts';
import { endLease, testLease } from '../../../../faults/support/lease.ts';
import { scratch } from '../../../../support/data-dir.ts';
import { until } from '../../../../support/until.ts';
import { injectorContext } from '../support/context.ts';
import { companionOf, startProgram } from '../support/program.ts';

t.jobs = 2;

/** A program that works in a volume, where it has opened `data.db` as `fd` before the fault. */
async function disturb(t: Test, fault: object, pattern?: string) {
  const [program, volumePath] = [await startProgram(t), await scratch(t)];
  for (const name of ['data.db', 'notes.txt'])
    writeFileSync(`${volumePath}/${name}`, 'x'.repeat(64));
  await program.run(`process.chdir('${volumePath}'); fd = fs.openSync('data.db', 'r+')`);
  const lease = await testLease(t);
  const path = pattern && `${volumePath}/${pattern}`;
  const spec = { faultKind: 'IOChaos' as const, fault: { volumePath, path, ...fault } };
  const context = injectorContext({ lease, spec, targets: [program.target] });
  t.match(await ioInjector.inject(context), [{ phase: 'Injected' }]);
  const counted = (name: string, count: number) =>
    until(async () => (await ioInjector.measure(context)).counters[name] === count);
  const content = () => readFileSync(`${volumePath}/data.db`, 'latin1');
  const isTraced = () =>
    !/TracerPid:\s+0/.test(readFileSync(`/proc/${program.pid}/status`, 'utf8'));
  return { ...program, volumePath, lease, context, counted, content, isTraced };
}

t.test(
  'fault: matching calls fail without effect, also on open files and in threads',
  async (t) => {
    const scene = await disturb(t, { action: 'fault', errno: 28, methods: ['WRITE'] }, '**/*.db');
    const { run } = scene;
    t.equal(await run(`fs.writeSync(fd, 'new')`), 'ENOSPC');
    t.equal(await run(`fs.promises.appendFile('data.db', 'new')`), 'ENOSPC');
    t.equal(scene.content(), 'x'.repeat(64));
    t.equal(await run(`fs.readFileSync('data.db').length`), 64, 'another method');
    t.equal(await run(`fs.writeFileSync('notes.txt', 'new')`), null, 'another file');
    await scene.counted('operationsFailed', 2);
    await endLease(scene.lease);
    t.equal(await run(`fs.writeSync(fd, 'new')`), 3);
    t.notOk(scene.isTraced());
  },
);

t.test('fault: every way to name a file, in children too; close still closes', async (t) => {
  const { run, volumePath } = await disturb(t, { action: 'fault', errno: 5 });
  for (const call of [
    `statSync('${volumePath}//sub/../notes.txt')`,
    `mkdirSync('made')`,
    `renameSync('/nowhere', 'notes.txt')`,
    `fsyncSync(fd)`,
    `readdirSync('.')`,
    `closeSync(fd)`,
  ]) {
    t.equal(await run(`fs.${call}`), 'EIO', call);
  }
  t.equal(await run('fs.fstatSync(fd)'), 'EBADF');
  t.equal(await run(`fs.statSync('${volumePath}-beside')`), 'ENOENT');
  const stderr = await run(
    `child_process.spawnSync('/bin/cat', ['notes.txt'], { env: {} }).stderr.toString()`,
  );
  t.match(stderr, /Input\/output error/);
});

t.test('fault: volumePath and the program may each go through a linked directory', async (t) => {
  const root = await scratch(t);
  mkdirSync(`${root}/run/db`, { recursive: true });
  symlinkSync(`${root}/run`, `${root}/absolute`);
  symlinkSync('run/../run', `${root}/relative`);
  const volumePath = `${root}/absolute/db`;
  const fault = { action: 'fault', errno: 28, methods: ['write', 'mkdir'] };
  const { run } = await disturb(t, { ...fault, volumePath, path: `${volumePath}/*.db` });
  for (const way of ['absolute', 'relative', 'run']) {
    t.equal(await run(`fs.writeFileSync('${root}/${way}/db/a.db', 'x')`), 'ENOSPC', way);
    t.equal(await run(`fs.mkdirSync('${root}/${way}/db/b.db')`), 'ENOSPC', way);
    t.equal(await run(`fs.writeFileSync('${root}/${way}/db/a.txt', 'x')`), null, way);
    t.equal(await run(`fs.writeFileSync('${root}/${way}/db.db', 'x')`), null, way);
  }
});

t.test('a container without volumePath says so', async (t) => {
  const fault = { action: 'fault', errno: 5, volumePath: '/no/such/volume' };
  const [{ target }, lease] = [await startProgram(t), await testLease(t)];
  const context = injectorContext({ lease, spec: { fault }, targets: [target] });
  t.match(await ioInjector.inject(context), [{ phase: 'Failed', message: /has no \/no\/such/ }]);
});

t.test('fault: io_submit takes the requests before the first that is hit', async (t) => {
  const scene = await disturb(t, { action: 'fault', errno: 28, methods: ['write'] }, '*.db');
  // io_setup, then io_submit with a write to each of the files.
  const perl = `syscall 206, 8, $context = pack "Q"; $data = "new";
    @iocbs = map { open $file{$_}, "+<", $_; pack "x16 S x2 L P Q x24", 1, fileno $file{$_}, $data, 3 } @ARGV;
    $taken = syscall 209, unpack("Q", $context), 0 + @iocbs, $list = pack "(P)*", @iocbs;
    print $taken < 0 ? -($! + 0) : $taken`;
  const submit = (...files: string[]) =>
    scene.run(`+child_process.execFileSync('perl', ${JSON.stringify(['-e', perl, ...files])})`);
  t.equal(await submit('notes.txt', 'notes.txt'), 2);
  t.equal(await submit('notes.txt', 'data.db'), 1);
  t.equal(await submit('data.db', 'notes.txt'), -28);
  t.equal(scene.content(), 'x'.repeat(64));
  await scene.counted('operationsFailed', 1);
});

t.test('percent: that share of the calls is hit, and counted', async (t) => {
  const { run, counted } = await disturb(t, {
    action: 'fault',
    errno: 5,
    percent: 20,
    methods: ['getattr'],
  });
  const fails = `(() => { try { fs.fstatSync(fd); } catch { return true; } })`;
  const failed = await run<number>(`Array.from({ length: 5000 }).filter(${fails}).length`);
  // More than five standard deviations.
  t.ok(Math.abs(failed - 1000) < 150, `${failed} of 5000`);
  await counted('operationsFailed', failed);
});

t.test('latency: a call waits, and then does its work', async (t) => {
  const scene = await disturb(t, { action: 'latency', delay: '300ms', methods: ['write'] });
  const tookMs = await scene.run<number>(
    `begin = performance.now(); fs.writeSync(fd, 'new'); performance.now() - begin`,
  );
  t.ok(tookMs >= 295, `${tookMs} ms`);
  t.match(scene.content(), /^newx/);
  await scene.counted('operationsDelayed', 1);
});

t.test('a held thread goes on when the companion is killed, and another takes over', async (t) => {
  const scene = await disturb(t, { action: 'latency', delay: '1h', methods: ['write'] });
  const written = scene.run(`fs.writeSync(fd, 'new')`);
  await scene.counted('operationsDelayed', 1);
  process.kill(companionOf(scene.lease), 'SIGKILL');
  t.equal(await written, 3);
  await until(() => !scene.lease.companion('processes').isRunning);
  await ioInjector.inject(scene.context);
  const again = scene.run(`fs.writeSync(fd, 'new')`);
  await scene.counted('operationsDelayed', 2);
  await endLease(scene.lease);
  t.equal(await again, 3);
});

t.test('a held thread goes on when its container is no target any more', async (t) => {
  const scene = await disturb(t, { action: 'latency', delay: '1h', methods: ['write'] });
  const written = scene.run(`fs.writeSync(fd, 'new')`);
  await scene.counted('operationsDelayed', 1);
  await ioInjector.inject({ ...scene.context, targets: [] });
  await until(() => scene.content().startsWith('new'));
  t.equal(await written, 3);
  t.ok(scene.lease.companion('processes').isRunning);
});

t.test('attrOverride: stat and statx show the attributes', async (t) => {
  const mtime = { sec: 86_400, nsec: 0 };
  const { run } = await disturb(
    t,
    { action: 'attrOverride', attr: { perm: 0o110, size: 7, uid: 42, mtime } },
    '*.db',
  );
  t.match(await run(`fs.statSync('data.db')`), {
    mode: 0o100110,
    size: 7,
    uid: 42,
    mtimeMs: 86_400_000,
    nlink: 1,
  });
  t.match(await run(`fs.statSync('notes.txt')`), { size: 64 });
  const perl = `print join " ", (stat "data.db")[2, 7, 4, 9]`;
  const output = await run(
    `child_process.execFileSync('perl', ['-e', '${perl}'], { encoding: 'utf8' })`,
  );
  t.equal(output, `${0o100110} 7 42 86400`);
});

t.test('mistake: in a read only the result is wrong', async (t) => {
  const mistake = { filling: 'zero', maxOccurrences: 1, maxLength: 4 };
  const { run, content } = await disturb(t, { action: 'mistake', mistake, methods: ['read'] });
  t.match(await run(`fs.readFileSync('data.db', 'latin1')`), /^(?=.{64}$)x*\0{1,4}x*$/);
  const parts = `parts = [1, 2, 3, 58].map((size) => Buffer.alloc(size)); fs.readvSync(fd, parts, 0)`;
  t.match(await run(`${parts}; parts.join('')`), /^(?=.{64}$)x*\0{1,4}x*$/);
  t.equal(content(), 'x'.repeat(64));
});

t.test('mistake: in a write only the written part of the file is wrong', async (t) => {
  const { run, content } = await disturb(t, {
    action: 'mistake',
    mistake: { maxLength: 1 },
    methods: ['write'],
  });
  t.equal(
    await run(`data = Buffer.from('ab'); fs.writeSync(fd, data, 0, 2, 10); data.toString()`),
    'ab',
  );
  await run(`fs.appendFileSync('data.db', 'cd')`);
  t.match(content(), /^x{10}(\0b|a\0)x{52}(\0d|c\0)$/);
});

t.test("mistake: the kernel's own files are not written with the companion's rights", async (t) => {
  const fault = { action: 'mistake', mistake: { filling: 'random' }, volumePath: '/proc' };
  const { run } = await disturb(t, { ...fault, methods: ['write'] });
  await run(`path = '/proc/self/oom_score_adj'; fd = fs.openSync(path, 'w')`);
  // The file takes only digits, which one random byte in 26 is.
  const write = `() => (fs.writeSync(fd, '5', 0), Number(fs.readFileSync(path)))`;
  t.same(await run(`[...new Set(Array.from({ length: 300 }, ${write}))]`), [5]);
});

t.test('signals and job control work under tracing, and a former target is let go', async (t) => {
  const { run, pid, context, isTraced } = await disturb(t, { action: 'fault', errno: 5 });
  await run(`void (signalled = new Promise((resolve) => process.on('SIGUSR2', resolve)))`);
  process.kill(pid, 'SIGUSR2');
  t.equal(await run('signalled'), 'SIGUSR2');
  process.kill(pid, 'SIGSTOP');
  await ioInjector.inject({ ...context, targets: [] });
  await until(() => !isTraced() && /State:\s+T/.test(readFileSync(`/proc/${pid}/status`, 'utf8')));
  process.kill(pid, 'SIGCONT');
  t.equal(await run(`fs.writeSync(fd, 'new')`), 3);
});

t.test('a second experiment on the container says why it fails', async (t) => {
  const { context } = await disturb(t, { action: 'fault', errno: 5 });
  const statuses = await ioInjector.inject({ ...context, lease: await testLease(t) });
  t.match(statuses, [{ phase: 'Failed', message: /another experiment traces it/ }]);
});

import { copyFileSync, existsSync, mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import t from 'tap';
import { Daemon, stopDaemons } from '../../../../agents/node/common/daemon.ts';
import { readText } from '../../../../src/faults/lease-files.ts';
import { waitUntil } from '../../../../src/lab/wait.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { findProgram } from '../../../../src/lib/linux/find-program.ts';

const root = mkdtempSync(`${tmpdir()}/skein-daemons-`);
t.teardown(() => stopDaemons(root));

const HOLD_MEMORY =
  "held = Buffer.alloc(2 ** 28, 1); console.log('full'); setTimeout(() => {}, 6e5)";
const sleeper = { program: 'sleep', args: ['600'], package: 'coreutils' };
const isAlive = (pid: number): boolean =>
  existsSync(`/proc/${pid}`) && readFileSync(`/proc/${pid}/cmdline`, 'utf8') !== '';
const until = (what: string, check: () => boolean) =>
  waitUntil(what, async () => check(), { deadlineMs: 20_000 });

async function nextPid(daemon: Daemon, previous?: number): Promise<number> {
  await until('a new process', () => ![undefined, previous].includes(daemon.pid()));
  return daemon.pid() as number;
}

t.test('daemon: outlives its starter, restarts without it, and is adopted', async (t) => {
  const module = import.meta.resolve('../../../../agents/node/common/daemon.ts');
  const starter = `const { Daemon } = await import('${module}');
    await new Daemon('a', '${root}').ensure(${JSON.stringify(sleeper)});
    process.kill(-process.pid, 'SIGKILL');`;
  await t.rejects(runCommand(process.execPath, ['-e', starter], { ownGroup: true }), /SIGKILL/);
  const daemon = new Daemon('a', root);
  const first = await nextPid(daemon);
  process.kill(first, 'SIGKILL');
  const second = await nextPid(daemon, first);
  t.equal(await daemon.ensure(sleeper), 'adopted');
  t.equal(daemon.pid(), second);

  t.equal(await daemon.ensure({ ...sleeper, args: ['601'] }), 'started', 'another command');
  const third = await nextPid(daemon, second);
  t.notOk(isAlive(second));
  await stopDaemons(root);
  t.notOk(isAlive(third));
  t.notOk(existsSync(root));
});

t.test('daemon: a program that lost its supervisor is replaced, not doubled', async (t) => {
  const daemon = new Daemon('b', root);
  await daemon.ensure(sleeper);
  const orphan = await nextPid(daemon);
  const supervisor = Number.parseInt(readFileSync(`${daemon.directory}/supervisor`, 'utf8'), 10);
  process.kill(supervisor, 'SIGKILL');
  await until('the end of the supervisor', () => !isAlive(supervisor));
  t.equal(await daemon.ensure(sleeper), 'started');
  t.notOk(isAlive(orphan));
});

t.test('daemon: a supervisor that is exiting is not adopted', async (t) => {
  const daemon = new Daemon('exiting', root);
  const command = { program: process.execPath, args: ['-e', HOLD_MEMORY], package: 'nodejs' };
  await daemon.ensure({ ...command, once: true });
  const pid = await nextPid(daemon);
  await until('the allocation', () => daemon.lastOutput() === 'full');
  // A shell exits too quickly, so the large program is recorded in its place.
  copyFileSync(`${daemon.directory}/program`, `${daemon.directory}/supervisor`);
  process.kill(pid, 'SIGKILL');
  while (readText(`/proc/${pid}/cmdline`) !== '');
  t.equal(await daemon.ensure(command), 'started');
  await daemon.stop();
});

t.test('daemon: a program has exited while the kernel still frees its memory', async (t) => {
  const daemon = new Daemon('large', root);
  await daemon.ensure({
    program: process.execPath,
    args: ['-e', HOLD_MEMORY],
    package: 'nodejs',
    once: true,
  });
  const pid = await nextPid(daemon);
  await until('the allocation', () => daemon.lastOutput() === 'full');
  t.notOk(daemon.hasExited());
  process.kill(pid, 'SIGKILL');
  // The command line goes with the memory, before any socket closes.
  while (readText(`/proc/${pid}/cmdline`) !== '');
  t.ok(daemon.hasExited());
});

t.test('daemon: the log is bounded and has the exit code', async (t) => {
  const daemon = new Daemon('c', root);
  await daemon.ensure({ program: 'sh', args: ['-c', 'seq 450; exit 3'], package: 'dash' });
  await until('the exit', () => daemon.lastOutput().endsWith('450\nexited with code 3'));
  t.ok(readFileSync(`${daemon.directory}/log.1`, 'utf8').split('\n').length <= 201);
  t.throws(() => findProgram({ program: 'no-such', package: 'some' }), /apt-get install some/);
});

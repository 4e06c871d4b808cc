import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { bootMs, type Lease, leaseOf, openLeases } from '../../src/faults/lease.ts';
import { addStep, readText, recordOf } from '../../src/faults/lease-files.ts';
import type { Change, Command } from '../../src/faults/types.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { scratch } from '../support/data-dir.ts';
import { until } from '../support/until.ts';
import { endLease, testLease } from './support/lease.ts';

t.jobs = 4;

const sh = (script: string, ...args: string[]): Command => ['sh', '-c', script, 'sh', ...args];
const rootOf = (lease: Lease) => dirname(lease.directory);
const ended = (lease: Lease) => until(() => lease.state().kind === 'ended');
const runs = (pid: number) => recordOf(pid) !== undefined;
const pidIn = (path: string) => Number.parseInt(readText(path), 10);

/** A file to which changes and inverses append their names. */
async function journal(t: Test) {
  const path = join(await scratch(t), 'journal');
  const write = (line: string) => sh('printf "%s\\n" "$1" >> "$2"', line, path);
  return {
    path,
    write,
    change: (name: string): Change => ({ name, apply: write(`+${name}`), undo: write(`-${name}`) }),
    lines: () => readText(path).split('\n').slice(0, -1),
  };
}

t.test('lease: the end undoes the newest change first, and refuses later ones', async (t) => {
  const [log, lease] = [await journal(t), await testLease(t)];
  const odd = `it's "$(odd)" \\ *`;
  for (const name of ['a', odd, 'c', 'a']) await lease.change(log.change(name));
  await lease.revert('c');
  await lease.revert('unknown');
  t.same(await leaseOf(lease.directory).names(), ['a', odd]);
  t.same(await lease.end('Stopped'), []);
  await t.rejects(lease.change(log.change('d')), { code: 'lease-ended' });
  await t.rejects(lease.start({ name: 'e', command: ['true'] }), { code: 'lease-ended' });
  t.same(log.lines(), ['+a', `+${odd}`, '+c', '+a', '-c', `-${odd}`, '-a']);
  await lease.end('Requested');
  t.same(lease.state(), { kind: 'ended', reason: 'Stopped', failures: [] });
  t.notOk(existsSync(lease.directory));
  await until(() => !runs(pidIn(join(rootOf(lease), 'watchdog'))));
  await lease.remove();
  t.same(openLeases(dirname(rootOf(lease))), []);
});

t.test('lease: a change that is repeated with another inverse keeps both', async (t) => {
  const [log, lease] = [await journal(t), await testLease(t)];
  for (const undo of ['first', 'second']) {
    await lease.change({ name: 'a', apply: ['true'], undo: log.write(undo) });
  }
  await endLease(lease);
  t.same(log.lines(), ['second', 'first']);
});

t.test('lease: it expires by itself, and no renewal revives it', async (t) => {
  const [log, lease] = [await journal(t), await testLease(t)];
  await lease.change(log.change('a'));
  writeFileSync(join(rootOf(lease), 'deadline'), `${Math.floor(bootMs() / 10)}\n`);
  t.notOk(lease.renew(bootMs() + 60_000));
  await ended(lease);
  t.match(lease.state(), { reason: 'LeaseExpired' });
  t.same(log.lines(), ['+a', '-a']);
});

t.test('lease: a renewal extends the deadline, but not beyond the duration', async (t) => {
  const long = await testLease(t, { ttlMs: 60_000 });
  t.ok(long.renew(bootMs() + 100_000));
  long.renew(bootMs() + 1000);
  t.ok(long.remainingMs() > 60_000);
  const short = await testLease(t, { durationMs: 500 });
  short.renew(bootMs() + 100_000);
  await ended(short);
  t.match(short.state(), { reason: 'DurationOver' });
});

t.test('lease: a failed change is undone, says why, and is not on record', async (t) => {
  const [log, lease] = [await journal(t), await testLease(t)];
  const apply = sh('cat >&2; exit 3');
  await t.rejects(lease.change({ ...log.change('a'), apply, input: 'no such device' }), {
    code: 'command-failed',
    message: /^a: no such device$/,
  });
  await t.rejects(lease.change({ ...log.change('b'), undo: ['no-such-program'] }), {
    code: 'prerequisite-missing',
  });
  t.same([log.lines(), await lease.names()], [['-a'], []]);
});

t.test('lease: a holder that froze between record and change cannot make it later', async (t) => {
  const [log, lease] = [await journal(t), await testLease(t)];
  const root = rootOf(lease);
  const { path } = addStep(root, { name: 'a', undo: 'true', owner: '' });
  await endLease(lease);
  const late = ['setsid', 'busybox', 'sh', `${root}/script`, root, 'apply', path];
  await t.rejects(runCommand('busybox', [...late, ...log.write('+a')]), /the lease has ended/);
  t.same(log.lines(), []);
});

t.test('lease: a change in progress is killed before its inverse runs', async (t) => {
  const [log, lease] = [await journal(t), await testLease(t)];
  const apply = sh('trap "" TERM; echo $$ > "$1.pid"; sleep 100', log.path);
  const undo = sh(
    'grep -s "^State:.[RS]" /proc/$(cat "$1.pid")/status >> "$1"; echo -a >> "$1"',
    log.path,
  );
  const refused = t.rejects(lease.change({ name: 'a', apply, undo }), { code: 'lease-ended' });
  await until(() => pidIn(`${log.path}.pid`) > 0);
  await endLease(lease);
  await refused;
  t.same(log.lines(), ['-a']);
});

t.test('lease: inverses that fail or hang hold up no other, and are repeated', async (t) => {
  const [log, lease] = [await journal(t), await testLease(t, { undoTimeoutMs: 2000 })];
  const unlessMended = (script: string) => sh(`[ -e "$1.mended" ] || { ${script}; }`, log.path);
  await lease.change(log.change('a'));
  await lease.change({ name: 'fails', apply: ['true'], undo: unlessMended('echo busy; exit 4') });
  await lease.change({ name: 'hangs', apply: ['true'], undo: unlessMended('sleep 100') });
  await t.rejects(lease.revert('fails'), /^fails: busy/);
  t.same(await lease.end('Requested'), [
    { name: 'hangs', message: 'its inverse did not end in time' },
    { name: 'fails', message: 'busy\nits inverse ended with code 4' },
  ]);
  t.same([log.lines(), lease.state().kind], [['+a', '-a'], 'ending']);
  writeFileSync(`${log.path}.mended`, '');
  await ended(lease);
  t.match(lease.state(), { failures: { length: 0 } });
});

t.test(
  'lease: the inverse of a change that has vanished with its process is left out',
  async (t) => {
    const [log, lease] = [await journal(t), await testLease(t)];
    const child = spawn('sleep', ['100']);
    const pid = child.pid ?? 0;
    await lease.change({ ...log.change('gone'), process: pid });
    await lease.change({ ...log.change('reused'), process: process.pid });
    // The record of an earlier process that had this one's id.
    writeFileSync(
      join(rootOf(lease), 'steps/999999998/owner'),
      `${process.pid} ${process.pid} 1\n`,
    );
    await lease.change({ ...log.change('stays'), process: process.pid });
    child.kill();
    await once(child, 'exit');
    await t.rejects(lease.change({ ...log.change('late'), process: pid }), /has ended/);
    await endLease(lease);
    t.same(log.lines(), ['+gone', '+reused', '+stays', '-stays']);
  },
);

t.test('lease: a companion runs once, and ends with its children', async (t) => {
  const [log, lease] = [await journal(t), await testLease(t)];
  const command = sh('trap "" TERM; sleep 100 & echo "$WORD"; echo $! >> "$1"; wait', log.path);
  for (const _ of [1, 2]) await lease.start({ name: 'a', command, env: { WORD: 'up' } });
  await lease.start({ name: 'b', command: sh('echo no port >&2; exit 7') });
  await until(() => log.lines().length > 0 && !lease.companion('b').isRunning);
  t.has(lease.companion('a'), { isRunning: true, output: 'up' });
  t.equal(lease.companion('b').output, 'no port\nexited with code 7');
  await endLease(lease);
  t.same(log.lines().map(Number).map(runs), [false]);
});

t.test(
  'lease: the end finds orphans of a companion, and spares a process with its id',
  async (t) => {
    const [log, lease] = [await journal(t), await testLease(t)];
    const recordAt = (step: number) => join(rootOf(lease), `steps/${step}/process`);
    await lease.start({ name: 'a', command: sh('echo $$ >> "$1"; exec sleep 100', log.path) });
    await until(() => log.lines().length > 0);
    process.kill(pidIn(recordAt(999_999_999)), 'SIGKILL');
    await lease.change(log.change('b'));
    const other = spawn('sleep', ['100'], { detached: true });
    t.teardown(() => void other.kill());
    writeFileSync(recordAt(999_999_998), `${other.pid} ${other.pid} 1\n`);
    await endLease(lease);
    t.same([runs(Number(log.lines()[0])), runs(other.pid ?? 0)], [false, true]);
  },
);

t.test('lease: companions end together, and before the change that they followed', async (t) => {
  const [log, lease] = [await journal(t), await testLease(t)];
  await lease.change(log.change('a'));
  const awaitOther = 'touch "$1.$2"; until [ -e "$1.$3" ]; do sleep 0.01; done; echo end >> "$1"';
  const script = `finish() { ${awaitOther}; exit; }; trap 'finish "$@"' TERM; echo up; sleep 100 & wait`;
  for (const [name, other] of [
    ['x', 'y'],
    ['y', 'x'],
  ] as const) {
    await lease.start({ name, command: sh(script, log.path, name, other) });
    await until(() => lease.companion(name).output === 'up');
  }
  await endLease(lease);
  t.same(log.lines(), ['+a', 'end', 'end', '-a']);
});

t.test('lease: its removal is atomic for those who guard or end it meanwhile', async (t) => {
  const lease = await testLease(t);
  await endLease(lease);
  let isRemoved = false;
  const removed = lease.remove().finally(() => {
    isRemoved = true;
  });
  const states = new Set<string>();
  for (; !isRemoved; await nextTurn()) {
    lease.requestEnd('Stopped');
    states.add(lease.state().kind);
  }
  await removed;
  t.same([[...states], readdirSync(dirname(rootOf(lease)))], [['ended'], []]);
});

for (const victims of [['guard'], ['watchdog'], ['watchdog', 'guard']]) {
  t.test(`lease: it ends although ${victims.join(' and ')} got SIGKILL`, async (t) => {
    const [log, lease] = [await journal(t), await testLease(t)];
    await lease.change(log.change('a'));
    await until(() => pidIn(join(rootOf(lease), 'guard')) > 0);
    const pids = victims.map((file) => pidIn(join(rootOf(lease), file)));
    for (const pid of pids) process.kill(pid, 'SIGKILL');
    await until(() => !pids.some(runs));
    writeFileSync(join(rootOf(lease), 'deadline'), '1\n');
    // Only the loss of both needs the holder.
    if (victims.length === 2) await lease.guard();
    await ended(lease);
    t.same(log.lines(), ['+a', '-a']);
  });
}

t.test('lease: a watchdog that reads only a part of its record stays in charge', async (t) => {
  const [log, lease] = [await journal(t), await testLease(t)];
  await lease.change(log.change('a'));
  const record = join(rootOf(lease), 'watchdog');
  // After the first digit of its group.
  truncateSync(record, readText(record).indexOf(' ') + 2);
  lease.requestEnd('Requested');
  await ended(lease);
  t.same(log.lines(), ['+a', '-a']);
});

t.test('lease: a watchdog that cannot be recorded says so, and still undoes', async (t) => {
  const [log, lease] = [await journal(t), await testLease(t)];
  await lease.change(log.change('a'));
  const [record, guard] = [join(rootOf(lease), 'watchdog'), join(rootOf(lease), 'guard')];
  await until(() => pidIn(guard) > 0);
  const pids = [record, guard].map(pidIn);
  for (const pid of pids) process.kill(pid, 'SIGKILL');
  await until(() => !pids.some(runs));
  await rm(record);
  await mkdir(record);
  await t.rejects(lease.guard(), /cannot be recorded/);
  lease.requestEnd('Requested');
  await ended(lease);
  t.same(log.lines(), ['+a', '-a']);
});

t.test('lease: SIGTERM, as at a shutdown, makes the watchdog undo and exit', async (t) => {
  const [log, lease] = [await journal(t), await testLease(t)];
  await lease.change(log.change('a'));
  await until(() => pidIn(join(rootOf(lease), 'guard')) > 0);
  const [pid, group] = readFileSync(join(rootOf(lease), 'watchdog'), 'utf8').split(' ');
  process.kill(-Number(group), 'SIGTERM');
  await until(() => !runs(Number(pid)));
  t.same([log.lines(), lease.state().kind], [['+a', '-a'], 'ended']);
});

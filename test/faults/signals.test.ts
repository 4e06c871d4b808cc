import { spawn } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import {
  identify,
  isAlive,
  pauseProcess,
  signalProcess,
  waitGone,
} from '../../src/faults/signals.ts';
import { readThreadStates } from '../../src/lib/linux/process-stat.ts';
import { dyingProcess } from '../support/dying-process.ts';
import { lateMainThread } from '../support/late-main-thread.ts';

t.test('lab: a process is known by pid and start time: a reused pid is another', async (t) => {
  const child = spawn('sleep', ['60'], { stdio: 'ignore' });
  t.teardown(() => child.kill('SIGKILL'));
  const id = await identify(child.pid ?? 0);
  t.ok(id);
  if (!id) return;
  t.ok(await isAlive(id));
  const reused = { pid: id.pid, startTime: String(Number(id.startTime) - 1) };
  t.notOk(await isAlive(reused));
  t.notOk(await signalProcess(reused, 'SIGKILL'), 'and is never signalled');
  t.ok(await isAlive(id), 'the other one lives on');
  t.notOk(await waitGone(id, 30), 'it outlives a deadline');
  t.ok(await signalProcess(id, 'SIGTERM'));
  t.ok(await waitGone(id, 5000));
  t.notOk(await isAlive(id));
  t.notOk(await signalProcess(id, 'SIGTERM'), 'a second signal finds nobody');
});

t.test('lab: an unused pid is no process', async (t) => {
  t.equal(await identify(0x3fffffff), undefined);
  t.notOk(await isAlive(undefined));
  t.notOk(await signalProcess(undefined, 'SIGKILL'));
  t.ok(await waitGone(undefined, 0));
  t.equal(await readThreadStates(0x3fffffff), '');
});

t.test('lab: a process is not gone while one of its threads runs', async (t) => {
  const id = await dyingProcess(t);
  t.notOk(await waitGone(id, 30));
  t.ok(await signalProcess(id, 'SIGKILL'));
  t.ok(await waitGone(id, 5000));
});

t.test('lab: a pause is complete only when all threads have stopped', async (t) => {
  const { id, release } = await lateMainThread(t);
  const pausing = pauseProcess(id);
  t.equal(await Promise.race([pausing, delay(300, 'waits')]), 'waits');
  t.match(await readThreadStates(id?.pid ?? 0), /^D[^T]+$/, 'the signal has stopped no thread');
  await release();
  t.ok(await pausing);
  t.match(await readThreadStates(id?.pid ?? 0), /^T{2,}$/);
});

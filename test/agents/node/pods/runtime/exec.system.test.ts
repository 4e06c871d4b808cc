/** Commands in containers whose caller gives up, on a real Docker daemon. */

import t from 'tap';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker-runtime.ts';
import { startDockerd, until } from '../../../../support/dockerd.ts';

const dockerd = await startDockerd();
t.teardown(() => dockerd.stop());
await dockerd.importBusybox('busybox:1');
const runtime = createDockerRuntime({ socketPath: dockerd.socketPath });
const { signal } = new AbortController();
const id = await runtime.create(
  {
    name: 'host',
    image: 'busybox:1',
    labels: {},
    command: ['sleep', '1000'],
    network: 'private',
    ipc: 'private',
    pid: 'private',
  },
  signal,
);
await runtime.start(id, signal);

/** Whether a process of the container has this word in its command line. */
async function runs(word: string): Promise<boolean> {
  // The word is put together there, so that the search does not find itself.
  const script = `cat /proc/[0-9]*/cmdline | tr '\\0' ' ' 2>/dev/null; true`;
  const { output } = await runtime.execSync(id, ['sh', '-c', script], {}, signal);
  return output.includes(word);
}

const streams = { stdin: true, stdout: true, stderr: true };

t.test('exec: a command that took too long is killed with what it started', async (t) => {
  const patience = new AbortController();
  const script = 'trap "" HUP TERM; sleep 711; sleep 712';
  const result = runtime.execSync(id, ['sh', '-c', script], {}, patience.signal);
  const refused = t.rejects(result, { code: 'aborted' });
  await until('it runs', 5_000, () => runs('sleep 711'));
  patience.abort();
  await refused;
  await until('it has ended', 5_000, async () => !(await runs('sleep 711')));
  t.notOk(await runs('sleep 712'), 'nor does it go on with the next');
});

t.test('exec: one that is given up before it began does not run on', async (t) => {
  for (let waitMs = 0; waitMs < 60; waitMs += 10) {
    const patience = new AbortController();
    const result = runtime.execSync(id, ['sleep', '721'], {}, patience.signal);
    const refused = t.rejects(result, { code: 'aborted' });
    await new Promise((resolve) => setTimeout(resolve, waitMs));
    patience.abort();
    await refused;
  }
  await until('all have ended', 8_000, async () => !(await runs('sleep 721')));
});

t.test('exec: a terminal whose client is gone hangs up', async (t) => {
  const client = new AbortController();
  const options = { ...streams, command: ['sh', '-c', 'sleep 731; true'], tty: true };
  await runtime.exec(id, options, client.signal);
  await until('it runs', 5_000, () => runs('sleep 731'));
  client.abort();
  await until('it has ended', 5_000, async () => !(await runs('sleep 731')));
  t.pass('nothing is left of it');
});

t.test('exec: without a terminal the input ends first, and then SIGHUP follows', async (t) => {
  for (const script of ['trap "" HUP; cat; sleep $((740 + 1))', 'sleep 751; true']) {
    const options = { ...streams, tty: false, command: ['sh', '-c', script] };
    const session = await runtime.exec(id, options, signal);
    await session.writeStdin(Buffer.from('half of it'));
    await until('it runs', 5_000, () => runs(script));
    session.abort();
  }
  await until('its input has ended', 5_000, () => runs('sleep 741'));
  await until('the other has ended', 15_000, async () => !(await runs('sleep 751')));
  t.ok(await runs('sleep 741'), 'one that ignores SIGHUP, as under nohup, is not disturbed');
});

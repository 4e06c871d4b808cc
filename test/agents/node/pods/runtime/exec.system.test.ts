/** Commands in containers whose caller gives up, and their terminals, on a real Docker daemon. */

import t, { type Test } from 'tap';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { DETACH_KEYS } from '../../../../../agents/node/pods/runtime/docker/terminal-input.ts';
import type { ExecSession } from '../../../../../src/contracts/container-streams.ts';
import { startDockerd, until } from '../../../../support/dockerd.ts';

t.setTimeout(180_000);

const dockerd = await startDockerd();
t.teardown(() => dockerd.stop());
await dockerd.importBusybox('busybox:1');
const runtime = createDockerRuntime({ socketPath: dockerd.socketPath });
const { signal } = new AbortController();
const HOST = {
  name: 'host',
  image: 'busybox:1',
  labels: {},
  command: ['sleep', '1000'],
  network: 'private',
  ipc: 'private',
  pid: 'private',
} as const;
const id = await runtime.createContainer(HOST, signal);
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
  await until('it runs', 30_000, () => runs('sleep 711'));
  patience.abort();
  await refused;
  await until('it has ended', 30_000, async () => !(await runs('sleep 711')));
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
  await until('all have ended', 30_000, async () => !(await runs('sleep 721')));
});

t.test('exec: a terminal whose client is gone hangs up', async (t) => {
  const client = new AbortController();
  const options = { ...streams, command: ['sh', '-c', 'sleep 731; true'], tty: true };
  await runtime.exec(id, options, client.signal);
  await until('it runs', 30_000, () => runs('sleep 731'));
  client.abort();
  await until('it has ended', 30_000, async () => !(await runs('sleep 731')));
  t.pass('nothing is left of it');
});

t.test('exec: without a terminal the input ends first, and then SIGHUP follows', async (t) => {
  for (const script of ['trap "" HUP; cat; sleep $((740 + 1))', 'sleep 751; true']) {
    const options = { ...streams, tty: false, command: ['sh', '-c', script] };
    const session = await runtime.exec(id, options, signal);
    await session.writeStdin(Buffer.from('half of it'));
    await until('it runs', 30_000, () => runs(script));
    session.abort();
  }
  await until('its input has ended', 30_000, () => runs('sleep 741'));
  await until('the other has ended', 30_000, async () => !(await runs('sleep 751')));
  t.ok(await runs('sleep 741'), 'one that ignores SIGHUP, as under nohup, is not disturbed');
});

/** Prints each byte of its input in hex as soon as it has it. */
const ECHO_BYTES = [
  'sh',
  '-c',
  'busybox stty raw -echo; touch /tmp/raw; while :; do busybox dd bs=1 count=1 2>/dev/null | busybox xxd -p; done',
];

async function isRaw(container: string): Promise<boolean> {
  return (await runtime.execSync(container, ['test', '-e', '/tmp/raw'], {}, signal)).exitCode === 0;
}

/** Types every control key alone, and then Ctrl-P Ctrl-Q and the keys that Docker was told at once. */
async function typeInto(t: Test, session: ExecSession): Promise<void> {
  let printed = '';
  const reading = (async () => {
    for await (const { data } of session.output) printed += Buffer.from(data).toString();
  })().catch(() => {});
  const echoed = () => printed.replace(/\s/g, '');
  const controls = Array.from({ length: 32 }, (_, key) => [key]);
  const detach = DETACH_KEYS.split(',').map((key) => key.charCodeAt('ctrl-'.length) - 64);
  let typed = '';
  for (const keys of [...controls, [0xff], [0x10, 0x11], detach]) {
    await session.writeStdin(Buffer.from(keys));
    typed += Buffer.from(keys).toString('hex');
    await until(`${typed} has arrived`, 30_000, () => echoed().length >= typed.length);
  }
  t.equal(echoed(), typed);
  session.closeStdin();
  await reading;
}

t.test('exec: a terminal gets every key without waiting for the next', async (t) => {
  const session = await runtime.exec(id, { ...streams, command: ECHO_BYTES, tty: true }, signal);
  await until('the terminal is raw', 30_000, () => isRaw(id));
  await typeInto(t, session);
});

t.test('attach: a terminal gets every key without waiting for the next', async (t) => {
  const request = { ...HOST, name: 'terminal', command: ECHO_BYTES, stdin: true, tty: true };
  const terminal = await runtime.createContainer(request, signal);
  await runtime.start(terminal, signal);
  await until('the terminal is raw', 30_000, () => isRaw(terminal));
  await typeInto(t, await runtime.attach(terminal, { ...streams, tty: true }, signal));
});

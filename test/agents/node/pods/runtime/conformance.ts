/** The conformance suite of container runtimes: Docker, containerd and the one in memory alike. */

import type { Test } from 'tap';
import type {
  ContainerEvent,
  ContainerRequest,
  ContainerRuntime,
} from '../../../../../agents/node/pods/ports.ts';
import { SANDBOX_IMAGE } from '../../../../../src/resources/core/pod/image-name.ts';
import { until } from '../../../../support/dockerd.ts';
import { runSandbox, sandboxOf, scriptIn } from './requests.ts';

const signal = new AbortController().signal;

async function textOf(source: AsyncIterable<Uint8Array>): Promise<string> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of source) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}

/** Runs the suite; the runtime has the image busybox:1 and reaches no registry. */
export async function runtimeConformance(t: Test, runtime: ContainerRuntime): Promise<void> {
  await runtime.ensureSandboxImage(SANDBOX_IMAGE, signal);
  const shared = await runSandbox(runtime);
  t.teardown(() => runtime.remove(shared.sandboxId, signal));
  const request = (script: string, more?: Partial<ContainerRequest>) =>
    scriptIn(shared, script, more);
  const run = async (script: string, more?: Partial<ContainerRequest>) => {
    const id = await runtime.create(request(script, more), signal);
    await runtime.start(id, signal);
    return id;
  };
  const ended = async (id: string) => {
    await until('the container has ended', 30_000, async () => {
      return (await runtime.inspect(id, signal))?.state === 'exited';
    });
    return runtime.inspect(id, signal);
  };

  t.test('runtime: a container goes from created to running to exited', async (t) => {
    const id = await runtime.create(request('echo hi; exit 3'), signal);
    t.match(await runtime.inspect(id, signal), { state: 'created', pid: 0, startedAtMs: 0 });
    await runtime.start(id, signal);
    const info = await ended(id);
    t.match(info, { exitCode: 3, oomKilled: false, pid: 0, labels: { suite: 'conformance' } });
    t.ok(info && info.startedAtMs > 0 && info.finishedAtMs >= info.startedAtMs);
    t.match(info?.imageId, /sha256:[0-9a-f]{64}$/);
    await runtime.remove(id, signal);
    t.equal(await runtime.inspect(id, signal), undefined);
  });

  t.test('runtime: starting what runs already changes nothing', async (t) => {
    const id = await run('sleep 1000');
    const before = await runtime.inspect(id, signal);
    await runtime.start(id, signal);
    t.same(await runtime.inspect(id, signal), before);
    t.ok((before?.pid ?? 0) > 0);
    await runtime.remove(id, signal);
  });

  t.test('runtime: the list shows what carries the label, in every state', async (t) => {
    const labels = { suite: 'listed' };
    const running = await run('sleep 1000', { labels });
    const over = await run('exit 0', { labels });
    await ended(over);
    const created = await runtime.create(request('exit 0', { labels }), signal);
    const states = Object.fromEntries(
      (await runtime.list('suite=listed', signal)).map(({ id, state }) => [id, state]),
    );
    t.same(states, { [running]: 'running', [over]: 'exited', [created]: 'created' });
    t.same(await runtime.list('suite=absent', signal), []);
    for (const id of [running, over, created]) await runtime.remove(id, signal);
  });

  t.test('runtime: events tell of starts, ends and removals of labelled containers', async (t) => {
    const events: ContainerEvent[] = [];
    let connections = 0;
    const stop = new AbortController();
    const listener = {
      onConnected: () => void connections++,
      onEvent: (event: ContainerEvent) => void events.push(event),
    };
    const watching = runtime.watch('suite=watched', listener, stop.signal);
    await until('the stream is in place', 30_000, () => connections === 1);
    const id = await run('exit 0', { labels: { suite: 'watched' } });
    await run('exit 0').then((other) => runtime.remove(other, signal));
    await ended(id);
    await runtime.remove(id, signal);
    await until('three events came', 30_000, () => events.length >= 3);
    t.same(
      events.map(({ kind, id }) => ({ kind, id })),
      [
        { kind: 'started', id },
        { kind: 'exited', id },
        { kind: 'removed', id },
      ],
    );
    t.equal(events[1]?.labels['suite'], 'watched');
    stop.abort();
    await watching;
  });

  t.test('runtime: a process that handles the stop signal ends in its own way', async (t) => {
    const id = await run('trap "exit 5" TERM; echo set; sleep 1000 & wait');
    await until('its trap is set', 30_000, async () => {
      return (await textOf(await runtime.logs(id, {}, signal))) === 'set\n';
    });
    await runtime.stop(id, 10, signal);
    t.match(await runtime.inspect(id, signal), { state: 'exited', exitCode: 5 });
    await runtime.remove(id, signal);
  });

  t.test('runtime: a process that ignores the stop signal is killed after the grace', async (t) => {
    const id = await run('sleep 1000');
    const startedMs = performance.now();
    await runtime.stop(id, 1, signal);
    t.ok(performance.now() - startedMs >= 900);
    t.match(await runtime.inspect(id, signal), { state: 'exited', exitCode: 137 });
    await runtime.stop(id, 1, signal);
    await runtime.remove(id, signal);
    await runtime.stop(id, 1, signal);
  });

  t.test('runtime: kill and removal of what is over or gone are no errors', async (t) => {
    const id = await run('sleep 1000');
    await runtime.kill(id, signal);
    t.match(await ended(id), { exitCode: 137 });
    await runtime.kill(id, signal);
    await runtime.remove(id, signal);
    await runtime.remove(id, signal);
    await runtime.kill(id, signal);
    t.equal(await runtime.inspect(id, signal), undefined);
  });

  t.test('runtime: a name that is taken goes to the newer container', async (t) => {
    const body = request('sleep 1000');
    const first = await runtime.create(body, signal);
    const second = await runtime.create(body, signal);
    t.not(first, second);
    t.equal(await runtime.inspect(first, signal), undefined);
    await runtime.remove(second, signal);
  });

  t.test('runtime: a program that does not exist refuses to start and says so', async (t) => {
    const id = await runtime.create(request('', { command: ['no-such-program'] }), signal);
    await t.rejects(runtime.start(id, signal), {
      code: 'runtime-failed',
      message: /no-such-program/,
    });
    const info = await runtime.inspect(id, signal);
    t.match(info, { startedAtMs: 0, exitCode: /^12[78]$/ });
    t.match(info?.error, /no-such-program/);
    await runtime.remove(id, signal);
  });

  t.test('runtime: nothing starts in a sandbox that has been removed', async (t) => {
    const own = await runSandbox(runtime);
    const id = await runtime.create(request('sleep 1000', own), signal);
    await runtime.remove(own.sandboxId, signal);
    await t.rejects(runtime.start(id, signal), { code: 'runtime-failed' });
    t.match(await runtime.inspect(id, signal), { pid: 0, startedAtMs: 0 });
    await runtime.remove(id, signal);
  });

  t.test('runtime: a sandbox is listed and watched like a container', async (t) => {
    const labels = { suite: 'one-sandbox' };
    const kinds: string[] = [];
    let isConnected = false;
    const stop = new AbortController();
    t.teardown(() => stop.abort());
    const listener = {
      onConnected: () => {
        isConnected = true;
      },
      onEvent: ({ kind }: ContainerEvent) => void kinds.push(kind),
    };
    void runtime.watch('suite=one-sandbox', listener, stop.signal);
    await until('the stream is in place', 30_000, () => isConnected);
    const { sandboxId: id } = await runSandbox(runtime, { labels });
    t.match(await runtime.list('suite=one-sandbox', signal), [{ id, labels, state: 'running' }]);
    t.ok(((await runtime.inspect(id, signal))?.pid ?? 0) > 0);
    await runtime.remove(id, signal);
    t.same(await runtime.list('suite=one-sandbox', signal), []);
    await until('its removal is told', 30_000, () => kinds.includes('removed'));
    t.same([...new Set(kinds)].sort(), ['exited', 'removed', 'started']);
  });

  t.test('runtime: a second sandbox of the same attempt replaces the first', async (t) => {
    const sandbox = sandboxOf({ labels: { suite: 'twins' } });
    await runtime.runSandbox(sandbox, signal);
    const id = await runtime.runSandbox(sandbox, signal);
    t.same(
      (await runtime.list('suite=twins', signal)).map((one) => one.id),
      [id],
    );
    await runtime.remove(id, signal);
  });

  t.test('runtime: an exited container and its log outlast the sandbox', async (t) => {
    const labels = { suite: 'outlasting' };
    const own = await runSandbox(runtime, { labels });
    const id = await run('echo last words; exit 3', { ...own, labels });
    await ended(id);
    await runtime.remove(own.sandboxId, signal);
    t.not((await runtime.inspect(own.sandboxId, signal))?.state, 'running');
    t.match(await runtime.inspect(id, signal), { state: 'exited', exitCode: 3 });
    t.equal(await textOf(await runtime.logs(id, {}, signal)), 'last words\n');
    await runtime.remove(id, signal);
    t.same(await runtime.list('suite=outlasting', signal), []);
  });

  t.test(
    'runtime: an image is present or not, and a silent registry is told from a refusal',
    async (t) => {
      t.match(await runtime.image('busybox:1', signal), { id: /^sha256:/, user: '' });
      t.equal(await runtime.image('absent:1', signal), undefined);
      t.match(await runtime.pull('absent:1', undefined, signal), { kind: 'unreachable' });
      await t.rejects(runtime.create(request('', { image: 'absent:1' }), signal), {
        code: 'runtime-failed',
      });
      const names = (await runtime.images(signal)).flatMap(({ names }) => names);
      t.ok(
        names.some((name) => /(^|\/)busybox:1$/.test(name)),
        `${names}`,
      );
    },
  );

  t.test('runtime: a command runs to its end with its code and bounded output', async (t) => {
    const id = await run('sleep 1000');
    const result = await runtime.execSync(id, ['sh', '-c', 'echo hello; exit 4'], {}, signal);
    t.same(result, { exitCode: 4, output: 'hello\n' });
    const cut = await runtime.execSync(id, ['echo', 'hello'], { outputBytesMax: 2 }, signal);
    t.equal(cut.output, 'he');
    await runtime.remove(id, signal);
  });

  t.test('runtime: a session takes input and gives output until it ends', async (t) => {
    const id = await run('sleep 1000');
    const options = { command: ['cat'], stdin: true, stdout: true, stderr: true, tty: false };
    const session = await runtime.exec(id, options, signal);
    await session.writeStdin(Buffer.from('to and fro'));
    session.closeStdin();
    let text = '';
    for await (const { data } of session.output) text += Buffer.from(data).toString();
    t.equal(text, 'to and fro');
    t.same(await session.exit, { kind: 'exited', code: 0 });
    await runtime.remove(id, signal);
  });

  t.test('runtime: logs are read from the tail, followed, and limited', async (t) => {
    const id = await run('echo one; echo two; sleep 1; echo three');
    const followed = runtime.logs(id, { follow: true }, signal).then(textOf);
    t.equal(await followed, 'one\ntwo\nthree\n');
    t.equal(await textOf(await runtime.logs(id, { tailLines: 1 }, signal)), 'three\n');
    t.equal(await textOf(await runtime.logs(id, { limitBytes: 5 }, signal)), 'one\nt');
    const stamped = await textOf(await runtime.logs(id, { timestamps: true }, signal));
    t.match(stamped, /^\d{4}-\d\d-\d\dT[\d:.]+Z one\n/);
    await runtime.remove(id, signal);
  });

  t.test('runtime: logs begin at a time or an age', async (t) => {
    const id = await run('echo one');
    await ended(id);
    const since = async (options: { sinceTime?: string; sinceSeconds?: number }) =>
      textOf(await runtime.logs(id, options, signal));
    t.equal(await since({ sinceSeconds: 3600 }), 'one\n');
    t.equal(await since({ sinceTime: '2020-01-01T00:00:00Z' }), 'one\n');
    t.equal(await since({ sinceTime: '2100-01-01T00:00:00Z' }), '');
    await until('the line is older than a second', 30_000, async () => {
      return (await since({ sinceSeconds: 1 })) === '';
    });
    await runtime.remove(id, signal);
  });

  t.test('runtime: what a container may use is changed while it runs', async (t) => {
    const half = { cpuShares: 512, cpuQuotaUs: 50_000, memoryBytes: 64 * 2 ** 20 };
    const id = await run('sleep 1000', { resources: half });
    const before = await runtime.inspect(id, signal);
    t.same(before?.limits, half);
    const more = { cpuShares: 1024, cpuQuotaUs: 100_000, memoryBytes: 128 * 2 ** 20 };
    await runtime.resize(id, more, signal);
    t.match(await runtime.inspect(id, signal), { limits: more, pid: before?.pid });
    await runtime.remove(id, signal);
  });

  t.test('runtime: a container without a memory limit is resized, and may get one', async (t) => {
    const unlimited = { cpuShares: 512, cpuQuotaUs: 0, memoryBytes: 0 };
    const id = await run('sleep 1000', { resources: unlimited });
    const pid = (await runtime.inspect(id, signal))?.pid;
    for (const change of [{ cpuShares: 1024 }, { memoryBytes: 64 * 2 ** 20 }]) {
      const limits = { ...unlimited, ...change };
      await runtime.resize(id, limits, signal);
      t.match(await runtime.inspect(id, signal), { state: 'running', limits, pid });
    }
    await runtime.remove(id, signal);
  });

  t.test('runtime: attaching to a container that has ended is refused', async (t) => {
    const id = await run('exit 0');
    await ended(id);
    const streams = { stdin: true, stdout: true, stderr: true, tty: false };
    await t.rejects(runtime.attach(id, streams, signal), { code: 'runtime-failed' });
    await runtime.remove(id, signal);
  });

  t.test('runtime: a call whose signal has fired rejects with code aborted', async (t) => {
    const fired = AbortSignal.abort();
    await t.rejects(runtime.create(request(''), fired), { code: 'aborted' });
    await t.rejects(runtime.list('suite=conformance', fired), { code: 'aborted' });
  });
}

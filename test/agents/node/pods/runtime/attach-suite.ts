/** Sessions with a container's main process. */

import type { Test } from 'tap';
import { until } from '../../../../support/dockerd.ts';
import {
  ECHO_BYTES,
  follow,
  PIPES,
  PRINT_SIZE,
  resizeTwice,
  resultOf,
  signal,
  TERMINAL,
  TestContainer,
  typeEveryKey,
} from './commands.ts';
import type { TestDaemon } from './daemons.ts';

export function attachSuite(t: Test, daemon: TestDaemon): void {
  const { runtime } = daemon;
  const exit = { kind: 'exited', code: 0 };

  t.test('attach: with stdinOnce the end of the input reaches the container', async (t) => {
    const id = await daemon.run('busybox wc -c; echo bye >&2', { stdin: true, stdinOnce: true });
    const session = await runtime.attach(id, PIPES, signal);
    await session.writeStdin(Buffer.alloc(2_000_000));
    session.closeStdin();
    t.same(await resultOf(session), { stdout: '2000000\n', stderr: 'bye\n', exit });
  });

  t.test('attach: with stdinOnce a client that is gone ends the input', async (t) => {
    const id = await daemon.run('cat', { stdin: true, stdinOnce: true });
    const session = await runtime.attach(id, PIPES, signal);
    await session.writeStdin(Buffer.from('here'));
    await follow(session).untilPrinted('here');
    session.abort();
    const hasExited = async () => (await runtime.inspect(id, signal))?.state === 'exited';
    await t.resolves(until('the container has exited', 30_000, hasExited));
  });

  t.test('attach: without stdinOnce the end of the input only detaches', async (t) => {
    const id = await daemon.run('cat', { stdin: true });
    for (const word of ['first', 'second']) {
      const session = await runtime.attach(id, PIPES, signal);
      const { untilPrinted, ended } = follow(session);
      await session.writeStdin(Buffer.from(word));
      await untilPrinted(word);
      session.closeStdin();
      await ended;
      t.same(await session.exit, exit);
    }
  });

  t.test('attach: a terminal gets every key without waiting for the next', async (t) => {
    const container = await TestContainer.start(daemon, ECHO_BYTES, { stdin: true, tty: true });
    await container.untilHas('/tmp/raw');
    await typeEveryKey(t, await runtime.attach(container.id, TERMINAL, signal));
  });

  t.test('attach: the container decides whether there is a terminal to resize', async (t) => {
    const id = await daemon.run(PRINT_SIZE, { stdin: true, tty: true });
    await resizeTwice(t, await runtime.attach(id, PIPES, signal));
  });
}

/** Exec sessions. */

import { createHash, randomBytes } from 'node:crypto';
import type { Test } from 'tap';
import {
  ECHO_BYTES,
  follow,
  PIPES,
  PRINT_SIZE,
  resizeTwice,
  resultOf,
  sh,
  signal,
  TERMINAL,
  TestContainer,
  typeEveryKey,
} from './commands.ts';
import type { TestDaemon } from './daemons.ts';

const MIB = 1024 * 1024;
/** More than all buffers between a test and a command hold. */
const LARGE_MIB = 48;

export function execSuite(t: Test, daemon: TestDaemon): void {
  streams(t, daemon);
  ends(t, daemon);
  terminals(t, daemon);
}

function streams(t: Test, daemon: TestDaemon): void {
  const { runtime } = daemon;

  t.test('exec: the streams stay apart, and the exit code is reported', async (t) => {
    const container = await TestContainer.start(daemon);
    const script = 'echo out; echo err >&2; exit 7';
    const exit = { kind: 'exited', code: 7 };
    t.same(await resultOf(await container.exec(script)), {
      stdout: 'out\n',
      stderr: 'err\n',
      exit,
    });
    const options = { ...PIPES, stdin: false, stdout: false, command: sh(script) };
    const chosen = await runtime.exec(container.id, options, signal);
    t.same(await resultOf(chosen), { stdout: '', stderr: 'err\n', exit });
    const missing = await runtime.exec(container.id, { ...PIPES, command: ['absent'] }, signal);
    t.match(await resultOf(missing), { stdout: /absent/, exit: { kind: 'exited', code: 126 } });
  });

  t.test('exec: a paused reader holds up the input, and no byte is lost', async (t) => {
    const container = await TestContainer.start(daemon);
    const session = await container.exec('cat');
    const [sent, received] = [createHash('sha1'), createHash('sha1')];
    let sentMib = 0;
    const writing = (async () => {
      for (; sentMib < LARGE_MIB; sentMib++) {
        const data = randomBytes(MIB);
        sent.update(data);
        await session.writeStdin(data);
      }
      session.closeStdin();
    })();
    // Wait until the input has stood still for a second.
    for (let before = -1; before !== sentMib; await container.outputOf('sleep 1')) before = sentMib;
    t.ok(sentMib < LARGE_MIB, `the writer waits, after ${sentMib} MiB`);
    for await (const { data } of session.output) received.update(data);
    await writing;
    t.equal(received.digest('hex'), sent.digest('hex'));
    t.same(await session.exit, { kind: 'exited', code: 0 });
  });

  t.test('exec: output that is read long after the exit is complete', async (t) => {
    const container = await TestContainer.start(daemon);
    const session = await container.exec('busybox head -c 300000 /dev/zero; touch /tmp/done');
    await container.untilHas('/tmp/done');
    await container.outputOf('sleep 4');
    const { stdout, exit } = await resultOf(session);
    t.same([stdout.length, exit], [300_000, { kind: 'exited', code: 0 }]);
  });

  t.test('exec: a command that exits without reading its input has its result', async (t) => {
    const container = await TestContainer.start(daemon);
    const session = await container.exec('sleep 1; echo enough; exit 5');
    void session.writeStdin(Buffer.alloc(LARGE_MIB * MIB)).catch(() => {});
    const { stdout, exit } = await resultOf(session);
    t.same([stdout, exit], ['enough\n', { kind: 'exited', code: 5 }]);
  });
}

function ends(t: Test, daemon: TestDaemon): void {
  t.test('exec: without a terminal the input ends first, and then SIGHUP follows', async (t) => {
    const container = await TestContainer.start(daemon);
    for (const script of ['trap "" HUP; cat; sleep $((740 + 1))', 'sleep 751; true']) {
      const session = await container.exec(script);
      await session.writeStdin(Buffer.from('half of it'));
      await container.untilRuns(script);
      session.abort();
    }
    await container.untilRuns('sleep 741');
    await container.untilEnded('sleep 751');
    t.ok(await container.runs('sleep 741'), 'one that ignores SIGHUP is not disturbed');
  });

  t.test('exec: of equal commands among probes, only the aborted one hangs up', async (t) => {
    const container = await TestContainer.start(daemon);
    const probing = new AbortController();
    const probe = () => daemon.runtime.execSync(container.id, ['true'], { isProbe: true }, signal);
    const probes = (async () => {
      while (!probing.signal.aborted) await probe();
    })();
    const script = 'read n; sleep $n; true';
    const sessions = await Promise.all([761, 762, 763].map(() => container.exec(script)));
    for (const [index, session] of sessions.entries()) {
      await session.writeStdin(Buffer.from(`${761 + index}\n`));
      await container.untilRuns(`sleep ${761 + index}`);
    }
    probing.abort();
    await probes;
    sessions[1]?.abort();
    await container.untilEnded('sleep 762');
    t.same([await container.runs('sleep 761'), await container.runs('sleep 763')], [true, true]);
    for (const session of sessions) session.abort();
  });
}

function terminals(t: Test, daemon: TestDaemon): void {
  t.test('exec: a terminal whose client is gone hangs up', async (t) => {
    const container = await TestContainer.start(daemon);
    const client = new AbortController();
    const options = { ...TERMINAL, command: sh('sleep 731; true') };
    await daemon.runtime.exec(container.id, options, client.signal);
    await container.untilRuns('sleep 731');
    client.abort();
    await t.resolves(container.untilEnded('sleep 731'));
  });

  t.test('exec: a terminal gets every key without waiting for the next', async (t) => {
    const container = await TestContainer.start(daemon);
    const session = await container.exec(ECHO_BYTES, TERMINAL);
    await container.untilHas('/tmp/raw');
    await typeEveryKey(t, session);
  });

  t.test('exec: a terminal is resized, and carries stderr and the exit code', async (t) => {
    const container = await TestContainer.start(daemon);
    await resizeTwice(t, await container.exec(PRINT_SIZE, TERMINAL));
    const result = await resultOf(await container.exec('echo err >&2; exit 9', TERMINAL));
    t.same(result, { stdout: 'err\r\n', stderr: '', exit: { kind: 'exited', code: 9 } });
  });
}

export async function lossOfTheDaemon(t: Test, daemon: TestDaemon): Promise<void> {
  const script = 'while :; do echo on; sleep 0.2; done';
  const container = await TestContainer.start(daemon, script);
  const sessions = [
    await container.exec(script),
    await daemon.runtime.attach(container.id, { ...PIPES, stdin: false }, signal),
  ];
  const outputs = sessions.map(follow);
  for (const { untilPrinted } of outputs) await untilPrinted('on');
  await daemon.restart();
  for (const { ended } of outputs) await ended;
  for (const { exit } of sessions) t.match(await exit, { kind: 'failed' });
}

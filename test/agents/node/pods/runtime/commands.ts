/** Observes and drives commands in containers. */

import type { Test } from 'tap';
import type { ContainerRuntime } from '../../../../../agents/node/pods/ports.ts';
import { DETACH_KEYS } from '../../../../../agents/node/pods/runtime/docker/terminal-input.ts';
import type { ExecSession } from '../../../../../src/contracts/container-streams.ts';
import { until } from '../../../../support/dockerd.ts';
import type { TestDaemon } from './daemons.ts';

export const { signal } = new AbortController();
export const PIPES = { stdin: true, stdout: true, stderr: true, tty: false } as const;
export const TERMINAL = { ...PIPES, tty: true } as const;

/** Prints each byte of its input in hex as soon as it has it. */
export const ECHO_BYTES =
  'busybox stty raw -echo; touch /tmp/raw; while :; do busybox dd bs=1 count=1 2>/dev/null | busybox xxd -p; done';

export const sh = (script: string): string[] => ['sh', '-c', script];

export class TestContainer {
  readonly id: string;
  readonly #runtime: ContainerRuntime;

  static async start(daemon: TestDaemon, ...request: Partial<Parameters<TestDaemon['run']>>) {
    const [script = 'sleep 1000', more] = request;
    return new TestContainer(daemon.runtime, await daemon.run(script, more));
  }

  constructor(runtime: ContainerRuntime, id: string) {
    this.#runtime = runtime;
    this.id = id;
  }

  exec(script: string, streams: typeof PIPES | typeof TERMINAL = PIPES): Promise<ExecSession> {
    return this.#runtime.exec(this.id, { ...streams, command: sh(script) }, signal);
  }

  async outputOf(script: string): Promise<string> {
    return (await this.#runtime.execSync(this.id, sh(script), {}, signal)).output;
  }

  /** Whether a process of the container has these words in its command line. */
  async runs(words: string): Promise<boolean> {
    return (await this.outputOf(`cat /proc/[0-9]*/cmdline`)).replaceAll('\0', ' ').includes(words);
  }

  untilRuns(words: string): Promise<unknown> {
    return until(`${words} runs`, 30_000, () => this.runs(words));
  }

  untilEnded(words: string): Promise<unknown> {
    return until(`${words} has ended`, 30_000, async () => !(await this.runs(words)));
  }

  async has(path: string): Promise<boolean> {
    return (await this.outputOf(`test -e ${path} && echo yes`)) === 'yes\n';
  }

  untilHas(path: string): Promise<unknown> {
    return until(`${path} exists`, 30_000, () => this.has(path));
  }
}

/** The output of a session so far. `ended` also resolves if the output breaks off. */
export function follow(session: ExecSession) {
  const seen = { stdout: '', stderr: '' };
  const read = async () => {
    for await (const { channel, data } of session.output) seen[channel] += Buffer.from(data);
  };
  return {
    seen,
    ended: read().catch(() => {}),
    untilPrinted: (text: string) =>
      until(`${text} is printed`, 30_000, () => seen.stdout.includes(text)),
  };
}

export async function resultOf(session: ExecSession) {
  const { seen, ended } = follow(session);
  await ended;
  return { ...seen, exit: await session.exit };
}

/** Types every control key alone, and then Ctrl-P Ctrl-Q and the keys that Docker was told at once. */
export async function typeEveryKey(t: Test, session: ExecSession): Promise<void> {
  const { seen, ended } = follow(session);
  const echoed = () => seen.stdout.replace(/\s/g, '');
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
  await ended;
}

/** Asserts that a terminal which runs PRINT_SIZE gets each new size. */
export async function resizeTwice(t: Test, session: ExecSession): Promise<void> {
  const { untilPrinted } = follow(session);
  for (const [columns, rows] of [
    [101, 31],
    [57, 19],
  ] as const) {
    // Docker ignores a size for a command that has not started.
    await untilPrinted('size');
    session.resize(columns, rows);
    await t.resolves(untilPrinted(`${rows} ${columns}`));
  }
  session.abort();
}

export const PRINT_SIZE = 'while :; do echo size; busybox stty size; sleep 0.2; done';

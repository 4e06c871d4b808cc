import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import t, { type Test } from 'tap';
import type { StallFacts } from '../../../src/lib/event-loop/loop-watch.ts';

const PROGRAM = new URL('../../support/watched-loops.ts', import.meta.url).pathname;
const ATTEMPTS_MAX = 5;

type Line = Partial<StallFacts> & { readonly message: string; readonly metrics?: string };

/**
 * Starts the program; returns it and a function that waits for the next matching line of its
 * output.
 */
function start(t: Test, ...args: string[]) {
  const child: ChildProcess = spawn(process.execPath, [PROGRAM, ...args], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  t.teardown(async () => {
    child.kill('SIGKILL');
    if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
  });
  const lines: Line[] = [];
  const waiting = new Set<() => void>();
  createInterface(child.stdout as NodeJS.ReadableStream).on('line', (text) => {
    lines.push(JSON.parse(text));
    for (const look of waiting) look();
  });
  const line = (fits: (line: Line) => boolean) =>
    new Promise<Line>((resolve) => {
      const look = () => {
        const found = lines.findIndex(fits);
        if (found === -1) return;
        waiting.delete(look);
        resolve(lines.splice(found, 1)[0] as Line);
      };
      waiting.add(look);
      look();
    });
  return { child, line, say: (words: string) => child.stdin?.write(`${words}\n`) };
}

const stallOf = (loop: string) => (line: Line) => line.loop === loop;
const names = (line: Line, name: string) =>
  line.heaviest?.some((top) => top.includes(name)) ||
  line.stack?.some((frame) => frame.includes(name));

/**
 * Provokes a stall of the API's loop of over `ms`, and returns its line. A busy machine may starve
 * the loop for as long, before that stall or during it: then it is provoked again.
 */
async function longStall(
  line: ReturnType<typeof start>['line'],
  ms: number,
  provoke: () => unknown,
): Promise<Line> {
  for (let attempt = 1; ; attempt++) {
    await provoke();
    const stall = await line((each) => stallOf('api')(each) && Number(each.stallMs) > ms);
    if (stall.cause !== 'starved' || attempt === ATTEMPTS_MAX) return stall;
  }
}

t.test('loop watch: a stall names the function that held the loop, in either thread', async (t) => {
  const { line, say } = start(t);
  await line(({ message }) => message === 'ready');
  for (const loop of ['api', 'consensus']) {
    say(`${loop} compute`);
    const stall = await line((each) => stallOf(loop)(each) && Number(each.cpuMs) > 200);
    t.ok(names(stall, 'computeForLong test/support/watched-loops.ts:'), JSON.stringify(stall));
  }
  say('metrics');
  const { metrics = '' } = await line(({ message }) => message === 'metrics');
  t.match(metrics, /skein_event_loop_stall_seconds_count\{loop="api",cause="\w+"\} \d/);
});

t.test('loop watch: a stall that ends a rest is measured and sampled', async (t) => {
  const { line, say } = start(t, 'resting');
  await line(({ message }) => message === 'resting');
  say('api compute');
  const stall = await line((each) => stallOf('api')(each) && Number(each.cpuMs) > 200);
  t.ok(names(stall, 'computeForLong test/support/watched-loops.ts:'), JSON.stringify(stall));
  t.ok(Number(stall.stallMs) >= 1000);
});

t.test('loop watch: a call that does not return is told apart from computing', async (t) => {
  const { line, say } = start(t);
  await line(({ message }) => message === 'ready');
  const stall = await longStall(line, 1500, () => say('api wait'));
  t.equal(stall.cause, 'blocked');
  t.ok(names(stall, 'waitForLong test/support/watched-loops.ts:'), JSON.stringify(stall));
});

t.test('loop watch: a process that was paused is not blamed on its code', async (t) => {
  const { child, line } = start(t);
  await line(({ message }) => message === 'ready');
  const stall = await longStall(line, 1000, async () => {
    child.kill('SIGSTOP');
    await pause(1500); // The pause itself.
    child.kill('SIGCONT');
  });
  t.equal(stall.cause, 'paused', JSON.stringify(stall));
});

import { setImmediate as turn } from 'node:timers/promises';
import t from 'tap';
import { FileQueue, type QueueOptions } from '../../scripts/lib/test-runner/file-queue.ts';

/** Two jobs with a file for each letter. Every step resolves with the files that run after it. */
async function play(letters: string, options: Partial<QueueOptions> = {}) {
  const running = new Map<string, () => void>();
  const observations: ((hasRoom: boolean) => void)[] = [];
  const hasRoom = () => new Promise<boolean>((resolve) => observations.push(resolve));
  const jobs = new FileQueue([...letters], { jobs: 2, hasRoom, ...options }).jobs();
  const done = Promise.all(
    jobs.map(async (files) => {
      for await (const file of files) {
        await new Promise<void>((resolve) => running.set(file, resolve));
        running.delete(file);
      }
    }),
  );
  const settle = () => turn().then(() => [...running.keys()].join(''));
  await settle();
  return {
    done,
    observe(machine: 'idle' | 'busy') {
      for (const resolve of observations.splice(0)) resolve(machine === 'idle');
      return settle();
    },
    end(file: string) {
      running.get(file)?.();
      return settle();
    },
  };
}

t.test('file queue: one further file starts when the machine is idle, and only then', async (t) => {
  const { observe, end } = await play('abcdef');
  t.equal(await observe('busy'), 'ab');
  t.equal(await observe('idle'), 'abc');
  t.equal(await observe('idle'), 'abc', 'never a fourth');
  t.equal(await end('a'), 'bc', 'the room is not inherited');
  t.equal(await end('b'), 'cd', 'two run on any machine');
});

t.test('file queue: room that was seen while a file started does not count', async (t) => {
  const { observe, end } = await play('abcd');
  await end('a');
  t.equal(await observe('idle'), 'bc');
  t.equal(await observe('idle'), 'bcd');
});

t.test('file queue: the further file is the next one that may start', async (t) => {
  const { observe } = await play('abcde', { mayStart: (file) => file !== 'c' });
  t.equal(await observe('idle'), 'abd');
});

t.test('file queue: a run ends on a machine that is always busy', async (t) => {
  const { observe, end, done } = await play('abc');
  for (const file of 'abc') await end(file);
  t.equal(await observe('busy'), '');
  await t.resolves(done);
});

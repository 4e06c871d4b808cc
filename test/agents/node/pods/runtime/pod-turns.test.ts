import { once } from 'node:events';
import t from 'tap';
import { PodTurns } from '../../../../../agents/node/pods/runtime/containerd/pod-turns.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

const never = new AbortController().signal;

/** Begins work for the pod `a` that ends only when it is cancelled. Its caller then gives up. */
async function abandon(reason?: unknown) {
  const clock = new VirtualClock();
  const turns = new PodTurns(clock);
  const caller = new AbortController();
  const begun = Promise.withResolvers<AbortSignal>();
  const waiting = turns.run('a', caller.signal, (signal) => {
    begun.resolve(signal);
    return once(signal, 'abort');
  });
  const signal = await begun.promise;
  caller.abort(reason);
  await waiting.catch(() => {});
  return { clock, turns, signal };
}

t.test(
  'turns: abandoned work holds up only its own pod, and for two minutes at most',
  async (t) => {
    const { clock, turns, signal } = await abandon();
    const done: string[] = [];
    const next = turns.run('a', never, async () => done.push('a'));
    await turns.run('b', never, async () => done.push('b'));
    await clock.advance(119_000);
    t.same([signal.aborted, done], [false, ['b']]);
    await clock.advance(1_000);
    await next;
    t.same([signal.aborted, done], [true, ['b', 'a']]);
  },
);

t.test('turns: a deadline cancels the work at once', async (t) => {
  for (const reason of [
    new SkeinError('deadline-exceeded', 'too late'),
    new DOMException('too late', 'TimeoutError'),
  ]) {
    t.equal((await abandon(reason)).signal.aborted, true, reason.name);
  }
});

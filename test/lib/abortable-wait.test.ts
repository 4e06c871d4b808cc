import t from 'tap';
import { abortableWait } from '../../src/lib/async.ts';

t.test(
  'abortableWait: work that fails after an earlier abort is no unhandled rejection',
  async (t) => {
    const work = Promise.withResolvers<void>();
    await t.rejects(abortableWait(work.promise, AbortSignal.abort()), { code: 'aborted' });
    // tap fails the test on an unhandled rejection, which Node reports before the next turn.
    work.reject(new Error('too late'));
    await new Promise(setImmediate);
  },
);

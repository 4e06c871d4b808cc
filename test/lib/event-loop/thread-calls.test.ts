import t, { type Test } from 'tap';
import { SkeinError } from '../../../src/lib/errors.ts';
import { ThreadCalls } from '../../../src/lib/event-loop/thread-calls.ts';
import { connectedPorts } from '../../support/connected-ports.ts';

/** Both ends of a connection, and the errors of their listeners. */
function connect(t: Test) {
  const errors: unknown[] = [];
  const onError = (error: unknown) => void errors.push(error);
  const [left, right] = connectedPorts();
  const near = new ThreadCalls(left, onError);
  const far = new ThreadCalls(right, onError);
  t.teardown(() => near.end());
  return { near, far, errors };
}

t.test(
  'thread calls: what is called and told arrives in its order, bytes as they were',
  async (t) => {
    const { near, far } = connect(t);
    const seen: unknown[] = [];
    far.listen('note', ([value]) => seen.push(value));
    far.serve('echo', ([value]) => {
      seen.push('called');
      return value;
    });
    near.tell('note', 1);
    const bytes = Uint8Array.of(1, 2, 3).subarray(1);
    const answer = near.call('echo', [{ bytes, missing: undefined }]);
    near.tell('note', 2);
    t.strictSame(await answer, { bytes: Buffer.of(2, 3), missing: undefined });
    t.strictSame(seen, [1, 'called', 2]);
  },
);

t.test(
  'thread calls: an error keeps its code, and a listener that throws harms nobody',
  async (t) => {
    const { near, far, errors } = connect(t);
    far.serve('fail', () => {
      throw new SkeinError('store-full', 'no room', { retryable: true });
    });
    far.listen('fail', () => {
      throw new Error('of a listener');
    });
    near.tell('fail');
    await t.rejects(near.call('fail', []), {
      code: 'store-full',
      message: 'no room',
      retryable: true,
    });
    await t.rejects(near.call('nothing', []), { code: 'remote-failed' });
    t.match(errors, [{ message: 'of a listener' }]);
  },
);

t.test(
  'thread calls: a cancelled call aborts the signal of the handler, with the reason',
  async (t) => {
    const { near, far } = connect(t);
    const withdrawn = new Promise((resolve) => {
      far.serve('hang', (_args, signal) => {
        signal?.addEventListener('abort', () => resolve(signal.reason));
        return new Promise(() => {});
      });
    });
    const controller = new AbortController();
    const call = near.call('hang', [], controller.signal);
    setImmediate(() => controller.abort(new SkeinError('deadline-exceeded', 'too late')));
    await t.rejects(call, { code: 'deadline-exceeded' });
    t.match(await withdrawn, { code: 'deadline-exceeded' });
  },
);

t.test('thread calls: the end of the connection rejects every pending call', async (t) => {
  const { near, far } = connect(t);
  far.serve('hang', () => new Promise(() => {}));
  const call = near.call('hang', []);
  near.end(new SkeinError('aborted', 'over'));
  await t.rejects(call, { code: 'aborted', message: 'over' });
  await t.rejects(near.call('hang', []), { code: 'aborted' });
});

t.test(
  'thread calls: what is asked before the question leaves can be shared, later not',
  async (t) => {
    const { near, far } = connect(t);
    far.serve('echo', ([value]) => value);
    const order: string[] = [];
    const first = near.call('echo', [1]);
    near.whenSent(() => order.push('sent'));
    order.push('still here');
    await first;
    t.strictSame(order, ['still here', 'sent']);
    near.whenSent(() => order.push('at once'));
    t.equal(order.at(-1), 'at once', 'nothing waits to leave');
  },
);

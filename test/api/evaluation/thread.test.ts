/** The worker thread for long evaluations: its queue, its limits, and when it is used. */

import t, { type Test } from 'tap';
import { evaluateExpressions } from '../../../src/api/evaluation/evaluate.ts';
import type { Task } from '../../../src/api/evaluation/tasks.ts';
import {
  asFailed,
  EvaluationThread,
  evaluationThread,
} from '../../../src/api/evaluation/thread.ts';
import { spend, withinBudget } from '../../../src/lib/event-loop/work-budget.ts';
import type { AskPermission } from '../../../src/resources/cel/library/authorizer.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const MET = { kind: 'met' };
const ask: AskPermission = ({ verb }) => {
  if (verb === 'break') throw new Error('broken');
  return { allowed: verb === 'get', reason: '' };
};
const facts = { object: null, oldObject: null, request: {}, ask };
const condition = (expression: string) =>
  ({ compiler: 'conditions', source: [{ name: 'c', expression }] }) as const;
const task = (expression: string): Task => ({ do: 'expressions', ...condition(expression), facts });

function setUp(t: Test) {
  const clock = new VirtualClock();
  t.teardown(() => clock.advance(60_000));
  return { clock, thread: new EvaluationThread(clock) };
}

t.setTimeout(120_000);

t.test('evaluation: work that catches the end of its budget has no result', async (t) => {
  const work = () => {
    try {
      spend(5_000);
      return 'right';
    } catch {
      return 'wrong';
    }
  };
  t.strictSame(
    withinBudget(work, () => true),
    { kind: 'out-of-time' },
  );
  t.strictSame(
    withinBudget(work, () => false),
    { kind: 'done', value: 'right' },
  );
});

t.test('evaluation: a short expression starts no thread, not even the first', async (t) => {
  const short = condition("['a', 'B'].all(x, x.matches('(?i)^[[:lower:]]$'))");
  const before = evaluationThread.isStarted;
  t.strictSame(await evaluateExpressions({ name: 'a', groups: [] }, short, facts), MET);
  t.equal(evaluationThread.isStarted, before);
});

t.test('evaluation: the worker asks the authorizer, and ends when idle', async (t) => {
  const { clock, thread } = setUp(t);
  const check = (verb: string) => `authorizer.path('/').check('${verb}')`;
  const all = `${check('get')}.allowed() && !${check('put')}.allowed() && ${check('break')}.errored()`;
  t.strictSame(await thread.run('a', task(all)), MET);
  t.ok(thread.isStarted);
  await clock.advance(10_000);
  t.notOk(thread.isStarted);
});

t.test('evaluation: a task without end fails at the deadline, and the next runs', async (t) => {
  const { clock, thread } = setUp(t);
  const endless = thread
    .run('a', task(`'${'a'.repeat(99)}!'.matches('^(?=a)(a+)+$')`))
    .catch(asFailed);
  const next = thread.run('a', task('true'));
  await clock.advance(30_000);
  t.match(await endless, { kind: 'failed', why: /longer than 30 s/ });
  t.strictSame(await next, MET);
});

t.test('evaluation: a user who fills the queue gets 429, and others their turn', async (t) => {
  const { thread } = setUp(t);
  const order: string[] = [];
  const users = [...new Array<string>(70).fill('flood'), 'calm'];
  const results = await Promise.allSettled(
    users.map((user) => thread.run(user, task('true')).then(() => order.push(user), asFailed)),
  );
  const refused = results.filter(({ status }) => status === 'rejected');
  t.equal(refused.length, 6, 'one runs and 64 wait');
  t.match(refused[0], { reason: { status: { code: 429, details: { retryAfterSeconds: 1 } } } });
  t.equal(order.indexOf('calm'), 2);
});

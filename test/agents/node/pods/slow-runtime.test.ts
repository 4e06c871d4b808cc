/** A whole pod agent on virtual time, over a runtime that answers late or not at all. */

import { setTimeout as delay } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { sleep } from '../../../../src/lib/async.ts';
import { type Logger, silentLogger } from '../../../../src/lib/logger.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';
import { MemoryRuntime } from './memory-runtime.ts';
import { NODE, TestNode } from './support/cluster.ts';
import { memoryMounter } from './support/volumes.ts';

const CALLS = ['info', 'images', 'list', 'ensureSandboxImage'] as const;
const HANG = 86_400;

/** How long each call takes, in seconds, or the error that it fails with. */
type Delays = { [Call in (typeof CALLS)[number]]?: number | Error };

async function setUp(t: Test, delays: Delays) {
  const clock = new VirtualClock();
  const runtime = new MemoryRuntime(clock);
  const abandoned: string[] = [];
  for (const name of CALLS) {
    const answer = runtime[name].bind(runtime) as (...args: unknown[]) => unknown;
    const slowly = async (...args: unknown[]) => {
      const [how, signal] = [delays[name], args.at(-1) as AbortSignal];
      if (how instanceof Error) throw how;
      signal.addEventListener('abort', () => abandoned.push(name));
      if (how !== undefined) await sleep(how * 1000, clock, signal);
      return answer(...args);
    };
    Object.assign(runtime, { [name]: slowly });
  }
  const lines: string[] = [];
  const record = (facts: object, text: string) => lines.push(`${text} ${JSON.stringify(facts)}`);
  const logger: Logger = { ...silentLogger, info: record, warn: record, child: () => logger };
  const node = await TestNode.start({ runtime, clock, logger, mounter: memoryMounter });
  t.teardown(() => node.stop());
  const pass = async (seconds: number) => {
    for (let left = seconds; left > 0; left--) {
      await delay(0);
      clock.advance(1000);
    }
    await delay(0);
  };
  const registered = () => node.client.get('Node', { name: NODE }).then(Boolean, () => false);
  /** The agent also reads its directory, which takes real time. */
  const until = async (condition: () => boolean | Promise<boolean>) => {
    for (let left = 1000; left > 0 && !(await condition()); left--) await pass(1);
    return condition();
  };
  const logged = (pattern: RegExp) => lines.filter((line) => pattern.test(line));
  return { agent: node.agent, abandoned, pass, until, registered, logged };
}

t.test('slow runtime: the Node registers, and the log has the wait once', async (t) => {
  const { abandoned, pass, until, registered, logged } = await setUp(t, { info: 45, images: 30 });
  t.ok(await until(registered));
  await pass(200);
  t.strictSame(abandoned, []);
  t.match(logged(/Node/), [/waits for the container runtime.*its description/]);
  t.equal(logged(/Node/).length, 1);
});

t.test('slow runtime: a request for a log ends, and does not call the pod gone', async (t) => {
  const { agent, pass } = await setUp(t, { list: HANG });
  const target = { namespace: 'default', pod: 'web', podUid: 'web', container: 'main' };
  const answer = agent.streams.logs(target, {}, new AbortController().signal).catch(String);
  await pass(20);
  t.match(await answer, /has not listed its containers yet/);
});

t.test('slow runtime: the node is not ready while it waits, and then is', async (t) => {
  const delays: Delays = { ensureSandboxImage: 100, list: 30 };
  const { agent, abandoned, until, logged } = await setUp(t, delays);
  t.ok(await until(() => /did not end within 60000 ms/.test(agent.runtimeProblem() ?? '')));
  t.ok(await until(() => agent.runtimeProblem() === undefined));
  t.strictSame(abandoned, []);
  t.equal(logged(/runtime is not ready/).length, 1);
});

t.test('slow runtime: one that hangs makes the node not ready within 50 s', async (t) => {
  const delays: Delays = {};
  const { agent, pass, until } = await setUp(t, delays);
  let told = agent.runtimeProblem();
  agent.onReadiness(() => {
    told = agent.runtimeProblem();
  });
  t.ok(await until(() => told === undefined));
  for (const name of CALLS) delays[name] = HANG;
  await pass(52);
  t.match(told, /the list call did not end within 20000 ms/);
  for (const name of CALLS) delete delays[name];
  await pass(23);
  t.equal(told, undefined);
});

t.test('slow runtime: a call that is never answered is made again', async (t) => {
  const delays: Delays = { info: HANG };
  const { pass, until, registered } = await setUp(t, delays);
  await pass(5);
  delete delays.info;
  t.ok(await until(registered));
});

t.test('slow runtime: an error is logged once, and again after a recovery', async (t) => {
  const refused = new Error('connection refused');
  const delays: Delays = { info: refused };
  const { pass, until, registered, logged } = await setUp(t, delays);
  await pass(30);
  t.equal(logged(/Node.*connection refused/).length, 1);
  delete delays.info;
  t.ok(await until(registered));
  await pass(5);
  delays.info = refused;
  await pass(60);
  t.equal(logged(/Node.*connection refused/).length, 2);
});

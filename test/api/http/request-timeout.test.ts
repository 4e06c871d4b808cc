/** The query parameter `timeout`, which shortens the deadline of a request. */

import { once } from 'node:events';
import t, { type Test } from 'tap';
import type { RequestContext } from '../../../src/api/types.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { startServer } from './harness.ts';
import { watch } from './watch-client.ts';

const CM = '/api/v1/namespaces/default/configmaps';

/** A server whose gets and deletes let a minute pass, and fail when their request is aborted. */
function startSlowServer(t: Test) {
  const clock = new VirtualClock();
  const slow = async ({ signal = AbortSignal.abort() }: RequestContext): Promise<never> => {
    setImmediate(() => clock.advance(60_000));
    await once(signal, 'abort');
    throw signal.reason;
  };
  return startServer(t, { clock, wrap: (verbs) => ({ ...verbs, get: slow, delete: slow }) });
}

t.test('timeout: a malformed value gets 400, at public paths too', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const refusal = (why: string) => ({
    code: 400,
    body: {
      reason: 'BadRequest',
      message: `invalid timeout specified in the request URL - ${why}`,
    },
  });
  for (const path of ['/version', '/livez', '/api', CM]) {
    const answer = await server.ask(`${path}?timeout=soon`);
    t.has(answer, refusal('time: invalid duration "soon"'), path);
    for (const valid of ['', '0s', '-1s', '32s', '3m0s']) {
      t.equal((await server.ask(`${path}?timeout=${valid}`)).code, 200, `${path} with "${valid}"`);
    }
  }
  const write = { method: 'POST', body: { metadata: { name: 'a' } } };
  t.has(await server.ask(`${CM}?timeout=5`, write), refusal('time: missing unit in duration "5"'));
  t.equal((await server.ask(`${CM}/a`)).code, 404, 'the refused write has no effect');
});

t.test('timeout: shortens the deadline, and never extends or removes it', async (t) => {
  const server = await startSlowServer(t);
  const deadlines = { '1.5s': 1_500, '1ns': 1, '3m': 60_000, '0s': 60_000, '-1s': 60_000 };
  for (const [timeout, ms] of Object.entries(deadlines)) {
    const body = { reason: 'Timeout', message: new RegExp(`within ${ms} ms$`) };
    t.match(await server.ask(`${CM}/a?timeout=${timeout}`), { code: 504, body }, timeout);
  }
});

t.test('timeout: the answer to a late write says that it may have been applied', async (t) => {
  const server = await startSlowServer(t);
  const answer = await server.ask(`${CM}/a?timeout=2s`, { method: 'DELETE' });
  t.match(answer, { code: 504, body: { message: /within 2000 ms; .*may have been applied/ } });
  t.equal(answer.headers['retry-after'], undefined, 'clients do not repeat it by themselves');
});

t.test('timeout: long-running requests ignore it', async (t) => {
  const clock = new VirtualClock();
  const server = await startServer(t, { clock });
  await server.createNamespace();
  const short = await watch(t, server, `${CM}?watch=1&timeout=1s`);
  const malformed = await watch(t, server, `${CM}?watch=1&timeout=soon`);
  await clock.advance(2_000);
  await server.create(CM, { metadata: { name: 'a' } });
  for (const watcher of [short, malformed]) t.match(await watcher.next(), { type: 'ADDED' });
  for (const subresource of ['log', 'proxy/']) {
    const path = `/api/v1/namespaces/default/pods/none/${subresource}?timeout=5`;
    t.equal((await server.ask(path)).code, 404, subresource);
  }
});

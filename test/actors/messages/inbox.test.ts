import { readFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import * as v from 'valibot';
import { createInbox } from '../../../src/actors/messages/inbox.ts';
import { askPeer, declareMessage } from '../../../src/actors/messages/message.ts';
import { MessageActor } from '../../../src/actors/messages/message-actor.ts';
import { createActorSystem } from '../../../src/actors/system.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { silentLogger as logger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import type { Mesh } from '../../../src/mesh/types.ts';
import { startCluster } from '../../mesh/support.ts';
import { pacedClock as clock } from '../../support/paced-clock.ts';
import { until } from '../../support/until.ts';

const GREET = declareMessage({
  method: 'test/greet',
  senders: ['replica'],
  body: v.object({ word: v.string() }),
  answer: v.object({ echo: v.string() }),
  deadlineMs: 60_000,
  concurrentMax: 2,
});

/** The receiver's handler acts on the word that it gets. `wait` returns after `gate` is opened. */
async function startScene(t: Test) {
  const [receiver, a, b] = (await startCluster(t, 3)) as unknown as [Mesh, Mesh, Mesh];
  const actors = createActorSystem({ clock, logger, random: seededRandom(1) }, { node: 'r' });
  t.teardown(() => actors.shutdown());
  const gate = Promise.withResolvers<void>();
  const got: { readonly body: unknown; readonly signal: AbortSignal }[] = [];
  createInbox(receiver, actors).serve(GREET, async (body, _from, signal) => {
    const { word } = body;
    got.push({ body, signal });
    if (word === 'wait') await gate.promise;
    if (word === 'bug') throw new TypeError('a bug');
    if (word === 'refused') throw new SkeinError('not-leader', 'it does not lead');
    if (word === 'missing') await readFile('/no/such/file');
    return { echo: word === 'garbled' ? (7 as never) : word };
  });
  const greet = (word: string, from = a, signal?: AbortSignal) =>
    askPeer(from, GREET, { peer: receiver.self, body: { word }, signal });
  const actor = () => actors.tree().children.find(({ path }) => path.endsWith('/test.greet'));
  return { receiver, a, b, actors, gate, got, greet, actor };
}

t.test('inbox: the first request spawns the actor, which `skein actors` then shows', async (t) => {
  const { greet, actor } = await startScene(t);
  t.equal(actor(), undefined);
  t.strictSame(await Promise.all([greet('a'), greet('b')]), [{ echo: 'a' }, { echo: 'b' }]);
  t.equal(actor()?.processed, 2);
});

t.test('inbox: fields that the schema does not name do not reach the handler', async (t) => {
  const { receiver, a, got } = await startScene(t);
  await a.request(receiver.self, GREET.method, { word: 'a', node: 'b' }, { deadlineMs: 60_000 });
  t.strictSame(got[0]?.body, { word: 'a' });
});

t.test('inbox: a malformed answer is an error that names its field', async (t) => {
  const { greet } = await startScene(t);
  await t.rejects(greet('garbled'), {
    code: 'message-invalid',
    message: 'the answer to test/greet is malformed at echo',
  });
});

t.test('inbox: a sender at its limit is refused, and delays no other sender', async (t) => {
  const { b, gate, greet } = await startScene(t);
  const waiting = [greet('wait'), greet('wait')];
  await t.rejects(greet('third'), { code: 'overloaded', retryable: true });
  t.strictSame(await greet('other', b), { echo: 'other' });
  gate.resolve();
  await Promise.all(waiting);
  t.strictSame(await Promise.all([greet('a'), greet('b')]), [{ echo: 'a' }, { echo: 'b' }]);
});

t.test('inbox: a cancelled request counts until its handler has ended', async (t) => {
  const { a, got, greet } = await startScene(t);
  const cancel = new AbortController();
  const waiting = [1, 2].map(() => t.rejects(greet('wait', a, cancel.signal), { code: 'aborted' }));
  await until(() => got.length === 2);
  cancel.abort();
  await Promise.all(waiting);
  await until(() => got.every(({ signal }) => signal.aborted));
  await t.rejects(greet('third'), { code: 'overloaded' });
});

t.test('inbox: only a bug restarts the actor, and other requests survive that', async (t) => {
  const { b, gate, got, greet, actor } = await startScene(t);
  const waiting = greet('wait', b);
  await until(() => got.length === 1);
  await t.rejects(greet('refused'), { code: 'not-leader' });
  await t.rejects(greet('missing'), { code: 'remote-failed', message: /ENOENT/ });
  await greet('after them');
  t.equal(actor()?.restarts, 0);
  for (let count = 0; count < 20; count++)
    await t.rejects(greet('bug'), { code: 'remote-failed', message: /a bug/ });
  t.strictSame(await greet('again'), { echo: 'again' });
  t.match(actor(), { restarts: 20, lastFailure: 'a bug' });
  gate.resolve();
  t.strictSame(await waiting, { echo: 'wait' });
});

for (const wasSpawned of [false, true]) {
  t.test(`inbox: a stopping node refuses at once (spawned: ${wasSpawned})`, async (t) => {
    const { actors, greet } = await startScene(t);
    if (wasSpawned) await greet('first');
    await actors.shutdown();
    await t.rejects(greet('late'), { code: 'actor-stopped' });
  });
}

t.test('inbox: a request that is still in the mailbox at the stop is refused', async (t) => {
  const actors = createActorSystem({ clock, logger, random: seededRandom(1) }, { node: 'r' });
  const actor = new MessageActor(actors, { name: 'queued' }, () => 'answered');
  const refused = t.rejects(actor.ask(null, 'a', AbortSignal.any([])), { code: 'actor-stopped' });
  await actors.shutdown();
  await refused;
});

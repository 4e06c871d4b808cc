/** Audit sinks: a rotated file and a webhook; neither may block a request. */

import { once } from 'node:events';
import { readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { WebhookClient } from '../../../src/api/access/kubeconfig/webhook-client.ts';
import { readWebhookServer } from '../../../src/api/access/kubeconfig/webhook-server.ts';
import { type LogFileComponents, openLogFile, outdated } from '../../../src/api/audit/log-file.ts';
import { createWebhookSink } from '../../../src/api/audit/webhook.ts';
import { type Clock, systemClock } from '../../../src/lib/clock.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { testdir } from '../../support/testdir.ts';
import { until } from '../../support/until.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const GRACE_MS = 10_000;
const limits = { fileBytesMax: 1_000, backupsMax: 2, ageDaysMax: 0 };

function components(write?: LogFileComponents['write']) {
  const lost = { events: 0 };
  const onLost = (events: number) => {
    lost.events += events;
  };
  const parts = { clock: systemClock, log: silentLogger, random: seededRandom(1), onLost };
  return { lost, parts: write === undefined ? parts : { ...parts, write } };
}

t.test(
  'audit file: one event a line, readable by root only, with a maximum of backups',
  async (t) => {
    const path = join(testdir(t), 'logs', 'audit.log');
    const { parts, lost } = components();
    const file = await openLogFile(parts, { path, ...limits });
    const line = (index: number) => JSON.stringify({ index, text: 'x'.repeat(300) });
    for (let index = 0; index < 12; index++) {
      file.take(line(index));
      // Each in a write of its own, so that files fill up one after the other.
      while (!(await readFile(path, 'utf8').catch(() => '')).includes(`"index":${index},`)) {
        await new Promise((resolve) => setImmediate(resolve));
      }
    }
    await file.close(GRACE_MS);
    t.equal(lost.events, 0);
    t.equal((await stat(path)).mode & 0o777, 0o600);
    const names = (await readdir(join(path, '..'))).sort();
    t.equal(names.length, 3, 'the present one and two before it');
    t.match(names[0], /^audit-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}\.log$/);
    const kept = await Promise.all(names.map((name) => readFile(join(path, '..', name), 'utf8')));
    const indexes = kept.flatMap((text) =>
      text
        .trimEnd()
        .split('\n')
        .map((one) => JSON.parse(one).index),
    );
    t.same(indexes, [3, 4, 5, 6, 7, 8, 9, 10, 11]);
  },
);

t.test('audit file: rotations within one millisecond overwrite no backup', async (t) => {
  const directory = testdir(t);
  const path = join(directory, 'audit.log');
  const parts = { ...components().parts, clock: new VirtualClock() };
  const events = ['a', 'b', 'c', 'd'].map((letter) => letter.repeat(limits.fileBytesMax));
  for (const event of events) {
    const file = await openLogFile(parts, { path, ...limits, backupsMax: 0 });
    file.take(event);
    await file.close(GRACE_MS);
  }
  const names = (await readdir(directory)).sort();
  const kept = await Promise.all(names.map((name) => readFile(join(directory, name), 'utf8')));
  t.same(
    kept.map((text) => text.trimEnd()),
    events,
  );
});

t.test('audit file: backups are deleted by number and age, other files are not', async (t) => {
  const names = [
    'audit.log',
    'audit-2026-01-03T10-00-00.000.log',
    'audit-2026-01-02T10-00-00.000.log',
    'audit-2026-01-01T10-00-00.000.log',
    'audit-notes.log',
    'other-2020-01-01T10-00-00.000.log',
  ];
  const now = Date.parse('2026-01-03T12:00:00Z');
  const gone = (backupsMax: number, ageDaysMax: number) =>
    outdated(names, { path: '/var/log/audit.log', backupsMax, ageDaysMax }, now);
  t.same(gone(2, 0), [names[3]]);
  t.same(gone(0, 1), [names[2], names[3]]);
  t.same(gone(0, 0), []);
});

t.test('audit file: no backup is deleted by age while the time is in doubt', async (t) => {
  const directory = testdir(t);
  const [old, recent] = ['2025', '2027'].map((year) => `audit-${year}-01-01T10-00-00.000.log`);
  for (const name of [old, recent]) await writeFile(`${directory}/${name}`, '');
  const time = new VirtualClock(Date.UTC(2027, 0, 2));
  let errorMs = 365 * 86_400_000;
  const clock: Clock = {
    ...systemClock,
    nowMs: () => time.nowMs() + errorMs,
    after: (delayMs, action) => time.after(delayMs, action),
    isInDoubt: () => errorMs !== 0,
  };
  const options = { ...limits, path: join(directory, 'audit.log'), ageDaysMax: 30 };
  const file = await openLogFile({ ...components().parts, clock }, options);
  const names = async () => (await readdir(directory)).sort();
  t.same(await names(), [old, recent, 'audit.log']);
  errorMs = 0;
  time.advance(60_000);
  await until(async () => (await names()).length < 3);
  t.same(await names(), [recent, 'audit.log']);
  await file.close(GRACE_MS);
});

t.test('audit file: a hanging disk blocks nobody, and dropped events are counted', async (t) => {
  const path = join(testdir(t), 'audit.log');
  const hung = Promise.withResolvers<void>();
  const written: string[] = [];
  const { parts, lost } = components(async (_fd, bytes) => {
    await hung.promise;
    written.push(bytes.toString());
    return bytes.length;
  });
  const file = await openLogFile(parts, { path, ...limits, queueBytesMax: 100 });
  const event = 'x'.repeat(49);
  file.take(event);
  await new Promise((resolve) => setImmediate(resolve));
  for (let index = 0; index < 5; index++) file.take(event);
  t.equal(lost.events, 3, 'one is being written, two wait');
  hung.resolve();
  await file.close(GRACE_MS);
  t.equal(written.join('').length, 150);
});

t.test('audit file: a full disk loses events, and writing resumes', async (t) => {
  const path = join(testdir(t), 'audit.log');
  let isFull = true;
  const written: string[] = [];
  const { parts, lost } = components(async (_fd, bytes) => {
    if (isFull) throw Object.assign(new Error('no space left'), { code: 'ENOSPC' });
    written.push(bytes.toString());
    return bytes.length;
  });
  const file = await openLogFile(parts, { path, ...limits });
  file.take('a');
  while (lost.events === 0) await new Promise((resolve) => setImmediate(resolve));
  isFull = false;
  file.take('b');
  await file.close(GRACE_MS);
  t.same([lost.events, written], [1, ['b\n']]);
});

type Received = { readonly path: string; readonly token: string; readonly events: unknown[] };

/** A server that takes EventLists after refusing `refusals` of them. */
async function receiver(t: Test, refusals: number) {
  const received: Received[] = [];
  let left = refusals;
  const server = createServer(async (request, response) => {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk);
    if (left-- > 0) {
      response.writeHead(503).end();
      return;
    }
    const { kind, apiVersion, items } = JSON.parse(Buffer.concat(chunks).toString());
    t.same([kind, apiVersion], ['EventList', 'audit.k8s.io/v1']);
    const token = request.headers.authorization ?? '';
    received.push({ path: request.url ?? '', token, events: items });
    response.writeHead(200).end();
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => server.close());
  const config = join(testdir(t), 'webhook.yaml');
  await writeFile(
    config,
    `
clusters: [{name: a, cluster: {server: 'http://127.0.0.1:${(server.address() as AddressInfo).port}/audit'}}]
users: [{name: b, user: {token: hush}}]
contexts: [{name: c, context: {cluster: a, user: b}}]
current-context: c
`,
  );
  return {
    received,
    client: new WebhookClient(systemClock, await readWebhookServer(config, t.fail)),
  };
}

t.test('audit webhook: events arrive in order, in batches, also after a failure', async (t) => {
  const { received, client } = await receiver(t, 2);
  const { parts, lost } = components();
  const sink = createWebhookSink(parts, client, { retryMs: 1, batchWaitMs: 60_000 });
  for (let index = 0; index < 900; index++) sink.take(String(index));
  await sink.close(GRACE_MS);
  t.same(
    received.map(({ events }) => events.length),
    [400, 400, 100],
  );
  t.same(
    received.flatMap(({ events }) => events),
    Array.from({ length: 900 }, (_, index) => index),
  );
  t.match(received[0], { path: '/audit', token: 'Bearer hush' });
  t.equal(lost.events, 0);
});

t.test('audit webhook: a permanently refused batch is lost and counted', async (t) => {
  const { received, client } = await receiver(t, 5);
  const { parts, lost } = components();
  const sink = createWebhookSink(parts, client, { retryMs: 1, batchWaitMs: 1 });
  sink.take('1');
  while (lost.events === 0) await new Promise((resolve) => setTimeout(resolve, 1));
  sink.take('2');
  await sink.close(GRACE_MS);
  t.equal(lost.events, 1);
  t.same(
    received.map(({ events }) => events),
    [[2]],
  );
});

t.test('audit webhook: an invalid kubeconfig is reported with its path', async (t) => {
  const path = join(testdir(t, { a: 'kind: Config' }), 'a');
  await t.rejects(readWebhookServer(path, t.fail), {
    code: 'config-invalid',
    message: /a: expected a kube/,
  });
});

t.test('audit file: rotation goes on after the file was removed', async (t) => {
  const path = join(testdir(t, { 'audit.log': 'x'.repeat(limits.fileBytesMax) }), 'audit.log');
  const { parts, lost } = components();
  const file = await openLogFile(parts, { path, ...limits });
  await rm(path);
  file.take('next');
  await file.close(GRACE_MS);
  t.equal(lost.events, 0);
  t.equal(await readFile(path, 'utf8'), 'next\n');
});

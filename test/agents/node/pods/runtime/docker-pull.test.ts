import { PassThrough } from 'node:stream';
import type Docker from 'dockerode';
import t from 'tap';
import { isRegistryUnreachable } from '../../../../../agents/node/pods/images/unreachable.ts';
import { pullImage } from '../../../../../agents/node/pods/runtime/docker/docker-pull.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

const settle = () => new Promise((resolve) => setImmediate(resolve));

/** A pull under way; `say` is a line of Docker's, `pass` lets seconds go by. */
function pulling() {
  const clock = new VirtualClock();
  const answer = new PassThrough();
  const docker = { pull: async () => answer } as unknown as Docker;
  const options = {
    answerMs: 60_000,
    stallMs: 120_000,
    clock,
    signal: new AbortController().signal,
  };
  const outcome = pullImage(docker, 'app:1', undefined, options);
  const say = async (line: object) => {
    answer.write(`${JSON.stringify(line)}\n`);
    await settle();
  };
  const pass = async (seconds: number) => {
    await settle();
    clock.advance(seconds * 1000);
    await settle();
  };
  return { outcome, say, pass, end: () => answer.end() };
}

t.test('pull: one that Docker keeps waiting for other images is no failure', async (t) => {
  const { outcome, say, pass, end } = pulling();
  await say({ status: 'Pulling from app', id: '1' });
  for (const id of ['a', 'b']) await say({ status: 'Pulling fs layer', id });
  for (const id of ['a', 'b']) await say({ status: 'Waiting', id });
  for (let minutes = 0; minutes < 60; minutes++) await pass(60);
  await say({ status: 'Downloading', id: 'a', progressDetail: { current: 1, total: 2 } });
  await pass(100);
  end();
  t.same(await outcome, { kind: 'pulled' });
});

t.test(
  'pull: one that stands still is given up, and says whether anybody had answered',
  async (t) => {
    const stalled = pulling();
    await stalled.say({ status: 'Downloading', id: 'a' });
    await stalled.say({ status: 'Waiting', id: 'b' });
    await stalled.pass(121);
    t.match(await stalled.outcome, { kind: 'unreachable', answered: true, message: /120 s/ });
    const silent = pulling();
    await silent.pass(61);
    t.match(await silent.outcome, { kind: 'unreachable', answered: false, message: /within 60 s/ });
    const broken = pulling();
    await broken.say({ status: 'Downloading', id: 'a' });
    await broken.say({ error: 'read tcp: connection reset by peer' });
    broken.end();
    t.match(await broken.outcome, { kind: 'unreachable', answered: true });
  },
);

t.test('pull: a slow unpack is no stall, unless it is silent for an hour', async (t) => {
  const outcomeAfter = async (minutes: number, ...statuses: string[]) => {
    const { outcome, say, pass, end } = pulling();
    for (const [id, status] of statuses.entries()) await say({ status, id: String(id) });
    for (let minute = 0; minute < minutes; minute++) await pass(60);
    end();
    return outcome;
  };
  for (const status of ['Verifying Checksum', 'Download complete', 'Extracting']) {
    t.same(await outcomeAfter(59, 'Pull complete', status), { kind: 'pulled' }, status);
  }
  t.match(await outcomeAfter(61, 'Extracting'), { kind: 'unreachable', message: /for 3600 s/ });
  t.match(await outcomeAfter(3, 'Extracting', 'Downloading'), { kind: 'unreachable' });
});

t.test('pull: a rate limit or an outage is no refusal', async (t) => {
  const outcomeOf = async (error: string) => {
    const { outcome, say, end } = pulling();
    await say({ error });
    end();
    return outcome;
  };
  for (const message of [
    'toomanyrequests: Slow down',
    'error from registry: You have reached your unauthenticated pull rate limit.',
    'error parsing HTTP 429 response body: invalid character',
    'unexpected status from HEAD request to https://r/v2/x/manifests/1: 429 Too Many Requests',
  ]) {
    const limited = { kind: 'unreachable', message, answered: true, limited: true };
    t.strictSame(await outcomeOf(message), limited);
  }
  for (const message of [
    'received unexpected HTTP status: 502 Proxy Error',
    'unexpected status code https://r/v2/x/blobs/sha256:0: 504 Gateway Time-out',
    'error from registry: service unavailable',
  ]) {
    t.strictSame(await outcomeOf(message), { kind: 'unreachable', message, answered: true });
  }
  for (const message of [
    'manifest for r:503/toomanyrequests:429 not found: manifest unknown',
    'pull access denied for toomanyrequests, repository does not exist',
    'unexpected status from HEAD request to https://r/v2/x/manifests/503: 403 Forbidden',
  ]) {
    t.strictSame(await outcomeOf(message), { kind: 'refused', message });
  }
});

t.test('images: an unreachable registry is distinguished from a refusal', async (t) => {
  t.ok(isRegistryUnreachable('Get "https://r/v2/": dial tcp: lookup r: no such host'));
  t.ok(
    isRegistryUnreachable(
      'net/http: request canceled (Client.Timeout exceeded while awaiting headers)',
    ),
  );
  t.ok(isRegistryUnreachable('failed to do request: Head "https://r/v2/x/manifests/1": EOF'));
  t.notOk(isRegistryUnreachable('pull access denied for x, repository does not exist'));
  t.notOk(isRegistryUnreachable('manifest for x:1 not found: manifest unknown'));
});

t.test('pull: the containerd store repeats the progress of a stalled download', async (t) => {
  const outcomeWith = async (status: string, bytesAt: (minute: number) => number) => {
    const { outcome, say, pass, end } = pulling();
    for (let minute = 0; minute < 20; minute++) {
      await say({ status, id: 'a', progressDetail: { current: bytesAt(minute), total: 9 } });
      await pass(60);
    }
    end();
    return outcome;
  };
  t.match(await outcomeWith('Downloading', () => 1), { kind: 'unreachable', answered: true });
  t.same(await outcomeWith('Downloading', (minute) => Math.floor(minute / 6)), { kind: 'pulled' });
  t.same(await outcomeWith('Extracting', () => 1), { kind: 'pulled' });
});

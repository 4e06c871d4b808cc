/** A request whose body will never end does not keep its place among those in progress. */

import { once } from 'node:events';
import { request } from 'node:https';
import t, { type Test } from 'tap';
import { bodyStreamOf } from '../../../src/api/http/request.ts';
import type { HttpRequest } from '../../../src/api/types.ts';
import { until } from '../../support/until.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { type Harness, startServer } from './harness.ts';
import { http2Client } from './http2-client.ts';

const PATH = '/api/v1/namespaces';
const HEADERS = { 'content-type': 'application/json', 'content-length': '2' };
const TIMEOUT_MS = 60_000;

/** Each sends a write with that much of its body, and returns the function that disconnects. */
const SENDERS = {
  'HTTP/1.1': (api: Harness, body: string) => {
    const options = { ...identityOf(api), method: 'POST', headers: HEADERS };
    const outgoing = request(`${api.url}${PATH}`, options).on('error', () => undefined);
    outgoing.write(body);
    return () => outgoing.destroy();
  },
  'HTTP/2': (api: Harness, body: string) => {
    const { session } = http2Client(api.url, identityOf(api));
    const stream = session.request({ ...HEADERS, ':method': 'POST', ':path': PATH });
    stream.on('error', () => undefined).write(body);
    return () => session.destroy();
  },
};

function identityOf({ authority, admin }: Harness) {
  return { ca: authority.certificatePem, cert: admin.certificatePem, key: admin.keyPem };
}

/** A server with room for one request; the first is authenticated once `delay` has resolved. */
async function start(t: Test, delay: (incoming: HttpRequest) => Promise<unknown>) {
  const clock = new VirtualClock();
  const api = await startServer(t, { clock, requestsMax: 1, requestTimeoutMs: TIMEOUT_MS });
  const { authenticator } = api;
  const { authenticate } = authenticator;
  const arrived = Promise.withResolvers<void>();
  authenticator.authenticate = async (incoming) => {
    authenticator.authenticate = authenticate;
    const user = await authenticator.authenticate(incoming);
    arrived.resolve();
    await delay(incoming);
    return user;
  };
  const status = async () => (await api.ask(PATH)).code;
  const hasRoom = () => api.until(async () => (await status()) === 200);
  return { api, clock, arrived: arrived.promise, status, hasRoom };
}

for (const [protocol, send] of Object.entries(SENDERS)) {
  for (const body of ['{', '{}']) {
    t.test(`bodies: ${protocol}, the sender of ${body} leaves during authentication`, async (t) => {
      const { api, arrived, status, hasRoom } = await start(t, async (incoming) => {
        await once(incoming.socket, 'close').catch(() => undefined);
        const stream = bodyStreamOf(incoming);
        await api.until(() => stream.destroyed || stream.readableEnded);
      });
      const leave = send(api, body);
      await arrived;
      t.equal(await status(), 429);
      leave();
      await t.resolves(hasRoom());
    });
  }

  t.test(`bodies: ${protocol}, a sender stalls beyond the deadline`, async (t) => {
    const { api, clock, arrived, status, hasRoom } = await start(t, async () => undefined);
    const leave = send(api, '{');
    await arrived;
    t.equal(await status(), 429);
    clock.advance(TIMEOUT_MS);
    await t.resolves(hasRoom());
    leave();
  });
}

t.test('bodies: HTTP/2, a stream that stays open after its response is reset later', async (t) => {
  const { api, clock } = await start(t, async () => undefined);
  const { session } = http2Client(api.url, identityOf(api));
  t.teardown(() => session.destroy());
  const tooLarge = { ...HEADERS, 'content-length': String(4 * 1024 * 1024) };
  const stream = session.request({ ...tooLarge, ':method': 'POST', ':path': PATH });
  stream.write('{');
  const [headers] = await once(stream.resume(), 'response');
  t.equal(headers[':status'], 413);
  clock.advance(TIMEOUT_MS - 1);
  await new Promise((resolve) => session.ping(resolve));
  t.notOk(stream.closed, 'the client may finish sending');
  clock.advance(1);
  await t.resolves(until(() => stream.closed));
});

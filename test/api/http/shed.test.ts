/** A server that sends its clients to other replicas, over HTTP/1.1 and HTTP/2. */

import { text } from 'node:stream/consumers';
import t from 'tap';
import { PIECE_BYTES } from '../../../src/api/http/respond.ts';
import { put } from '../../support/store-values.ts';
import { type Harness, startServer } from './harness.ts';
import { http2Client } from './http2-client.ts';
import { watch } from './watch-client.ts';

const CM = '/api/v1/namespaces/default/configmaps';

t.test('shed: a server that sheds its clients ends their watches and connections', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const path = `${CM}?watch=1`;
  const watcher = await watch(t, server, path);
  const idle = await server.open(CM);
  const sockets = [watcher.response.socket, idle.socket];
  await text(idle);
  const { certificatePem: cert, keyPem: key } = server.admin;
  const http2 = http2Client(server.url, { ca: server.authority.certificatePem, cert, key });
  t.teardown(() => http2.session.destroy());
  const events = text(await http2.open({ method: 'GET', path, headers: {} }));

  server.shed();
  t.equal(await watcher.next(), undefined);
  t.equal(await events, '', 'without an error, so that the client resumes the watch');
  await server.until(() => http2.session.destroyed && sockets.every(({ destroyed }) => destroyed));

  const next = await watch(t, server, path);
  await server.create(CM, { metadata: { name: 'a' } });
  t.match(await next.next(), { type: 'ADDED' }, 'a client that comes back is served');
});

t.test(
  'shed: a request that is in progress at a shed is told that its connection closes',
  async (t) => {
    const server: Harness = await startServer(t, {
      wrap: (verbs) => ({
        ...verbs,
        list(...call) {
          server.shed();
          return verbs.list(...call);
        },
      }),
    });
    t.match(await server.ask(CM), { code: 200, headers: { connection: 'close' } });
  },
);

for (const [event, interrupt] of [
  ['a shed', (server: Harness) => server.shed()],
  ['the stop', (server: Harness) => void server.close()],
] as const) {
  t.test(`shed: a large answer that is in progress at ${event} arrives whole`, async (t) => {
    const server: Harness = await startServer(t, {
      wrap: (verbs) => ({
        ...verbs,
        list(...call) {
          interrupt(server);
          return verbs.list(...call);
        },
      }),
    });
    await server.createNamespace();
    const data = { text: 'x'.repeat(4 * PIECE_BYTES) };
    const operations = [put('/core/configmaps/default/a', { metadata: { name: 'a' }, data })];
    await server.store.transact({ checks: [], operations });
    const response = await server.open(CM);
    const { socket } = response;
    t.ok(JSON.parse(await text(response)).items[0].data.text === data.text);
    await server.until(() => socket.destroyed);
  });
}

import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { TIMEOUT_MS_MAX } from '../../src/lib/clock.ts';
import { checkOnlyWhileConnected } from '../../src/lib/connection-checks.ts';
import { until } from '../support/until.ts';

t.test('connection checks: slow clients time out, and without one no check is due', async (t) => {
  const server = createServer({ headersTimeout: 50, connectionsCheckingInterval: 10 });
  checkOnlyWhileConnected(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
  const key = Object.getOwnPropertySymbols(server).find(
    ({ description }) => description === 'http.server.connectionsCheckingInterval',
  );
  const isSuspended = () => Reflect.get(server, key as symbol)._repeat === TIMEOUT_MS_MAX;
  t.ok(isSuspended());
  for (const client of ['the first', 'a later one']) {
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
    socket.write('GET / HTTP/1.1\r\n');
    t.match(await text(socket), /^HTTP\/1.1 408/, client);
    await until(isSuspended);
  }
});

import t from 'tap';
import { silentLogger } from '../../src/lib/logger.ts';
import { serveRequests } from '../../src/mesh/rpc-server.ts';
import { encodeRpcFrame } from '../../src/mesh/rpc-wire.ts';
import { MemoryNetwork } from '../support/memory-mesh.ts';
import { until } from '../support/until.ts';

t.test('requests: none is read while the peer leaves the responses unread', async (t) => {
  const network = new MemoryNetwork();
  const [a, b] = [network.start('a'), network.start('b')];
  let served = 0;
  const handlers = new Map([['count', async () => ++served]]);
  const options = { handlers, clock: network.clock, log: silentLogger, servedMax: 1000 };
  b.handle('/test/1', (stream) => serveRequests(stream, options));
  const stream = await a.openStream('b', '/test/1', { deadlineMs: 3000 });
  const total = 100;
  for (let id = 0; id < total; id++) {
    stream.write(
      encodeRpcFrame({ kind: 'request', id, method: 'count', deadlineMs: 60_000, body: 0 }),
    );
    await new Promise(setImmediate);
  }
  t.ok(served > 0 && served < total / 2, `${served} requests were served`);
  let answers = 0;
  stream.receive(() => answers++).catch(() => {});
  await t.resolves(until(() => answers === total));
});

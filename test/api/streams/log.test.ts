/** Logs for clients that take their time. */

import t from 'tap';
import { startServer } from '../http/harness.ts';
import { fakeContainers } from './fake-container.ts';

const CHUNK = Buffer.alloc(64 * 1024, 'x');
/** Bytes that sockets and streams may buffer, with a margin. */
const UNDER_WAY_MAX = 16 * 1024 * 1024;

t.test('log: backpressure reaches the source, and its end is noticed', async (t) => {
  let readBytes = 0;
  const left = Promise.withResolvers<void>();
  const api = await startServer(t, {
    streamsFor: () => ({
      ...fakeContainers(),
      logs: async () =>
        (async function* () {
          try {
            for (;;) {
              readBytes += CHUNK.length;
              yield CHUNK;
            }
          } finally {
            left.resolve();
          }
        })(),
    }),
  });
  await api.createNamespace();
  const pods = '/api/v1/namespaces/default/pods';
  const spec = { nodeName: 'n1', containers: [{ name: 'app', image: 'x' }] };
  await api.create(pods, { metadata: { name: 'one' }, spec });
  const log = await api.open(`${pods}/one/log?follow=true`);
  log.on('error', () => {});
  log.pause();
  let before = -1;
  await api.until(async () => {
    const still = before === readBytes;
    before = readBytes;
    await new Promise((resolve) => setTimeout(resolve, 100));
    return still && readBytes > 0;
  });
  t.ok(readBytes < UNDER_WAY_MAX, `${readBytes} bytes were read`);
  log.destroy();
  await left.promise;
});

import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import t from 'tap';
import { readBytes, serveBytes } from '../../src/extension/byte-stream.ts';
import { systemClock as clock } from '../../src/lib/clock.ts';
import { startCluster } from '../mesh/support.ts';

const CONTENT = randomBytes(500_000);
const { signal } = new AbortController();
const released = Promise.withResolvers<void>();

const [near, far] = await startCluster(t, 2);
if (near === undefined || far === undefined) throw new Error('no mesh');
serveBytes(far, '/test/bytes', async function* (request) {
  try {
    do yield CONTENT;
    while (request === 'endless');
    if (request === 'broken') throw new Error('the disk failed');
  } finally {
    if (request === 'endless') released.resolve();
  }
});
far.handle('/test/silent', (stream) => stream.closeWrite());
const read = (request: string, protocol = '/test/bytes') =>
  readBytes(near, far.self, { protocol, request, clock, signal });

t.test('byte streams: the reader gets all bytes, or an error', async (t) => {
  t.ok(CONTENT.equals(await buffer(read('whole'))));
  await t.rejects(buffer(read('broken')), /the disk failed/);
  await t.rejects(buffer(read('', '/test/silent')), { code: 'stream-closed' });
});

t.test('byte streams: a reader that leaves ends the source', async (t) => {
  for await (const _ of read('endless')) break;
  await t.resolves(released.promise);
});

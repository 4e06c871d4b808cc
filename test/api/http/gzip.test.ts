/** Large responses are compressed for clients that accept gzip, without blocking other requests. */

import { gunzipSync } from 'node:zlib';
import t from 'tap';
import { COMPRESSIONS_MAX, compress } from '../../../src/api/http/gzip.ts';
import { put } from '../../support/store-values.ts';
import { type Harness, startServer } from './harness.ts';

const CM = '/api/v1/namespaces/default/configmaps';
const GZIP = { 'accept-encoding': 'br;q=1.0, gzip;q=0.8' };

async function ask(server: Harness, path: string, headers: Record<string, string> = {}) {
  const response = await server.open(path, { headers });
  const chunks = await response.toArray();
  return { headers: response.headers, bytes: Buffer.concat(chunks) };
}

async function fill(server: Harness, objects: number, text: string): Promise<void> {
  await server.createNamespace();
  for (let n = 0; n < objects; n++) {
    const metadata = { name: `c${n}`, namespace: 'default', uid: `u${n}` };
    const operations = [put(`/core/configmaps/default/c${n}`, { metadata, data: { text } })];
    await server.store.transact({ checks: [], operations });
  }
}

/** Without the continue token, which says when the list began. */
const contentOf = (bytes: Buffer): string => bytes.toString().replace(/"continue":"[^"]+"/, '');

t.test('gzip: large responses are compressed on request, with the same content', async (t) => {
  const server = await startServer(t);
  await fill(server, 200, 'x'.repeat(1_000));
  const paths = [CM, `${CM}?limit=190`, '/openapi/v2', '/openapi/v3/apis/apps/v1'];
  for (const path of paths) {
    const plain = await ask(server, path);
    t.notOk(plain.headers['content-encoding'], path);
    const packed = await ask(server, path, GZIP);
    t.equal(packed.headers['content-encoding'], 'gzip');
    t.match(packed.headers['vary'], 'Accept-Encoding');
    t.ok(packed.bytes.length < plain.bytes.length / 4);
    t.ok(contentOf(gunzipSync(packed.bytes)) === contentOf(plain.bytes));
  }
  const { headers } = await ask(server, '/openapi/v2', GZIP);
  const held = { ...GZIP, 'if-none-match': String(headers['etag']) };
  t.equal((await server.open('/openapi/v2', { headers: held })).statusCode, 304);
  const refused = await ask(server, CM, { 'accept-encoding': 'gzip;q=0' });
  t.notOk(refused.headers['content-encoding'], 'a quality of nothing is a refusal');
  for (const path of [`${CM}/c0`, `${CM}?limit=9`, `${CM}?watch=1&timeoutSeconds=1`]) {
    t.notOk((await ask(server, path, GZIP)).headers['content-encoding'], path);
  }
});

t.test('gzip: a streamed list, and a client that disconnects', async (t) => {
  const server = await startServer(t);
  await fill(server, 1_200, 'x'.repeat(9_000));
  const plain = await ask(server, CM);
  t.equal(plain.headers['transfer-encoding'], 'chunked');
  for (let time = 0; time <= COMPRESSIONS_MAX; time++) {
    const left = await server.open(CM, { headers: GZIP });
    t.equal(left.headers['content-encoding'], 'gzip', 'those before have made room');
    left.destroy();
    await server.until(async () => (await compress([Buffer.alloc(1)])) !== undefined);
  }
  const packed = await ask(server, CM, GZIP);
  t.ok(gunzipSync(packed.bytes).equals(plain.bytes));
});

t.test('gzip: beyond a few at once, responses are not compressed', async (t) => {
  const body = [Buffer.from('a'), Buffer.from('b')];
  const tries = Array.from({ length: COMPRESSIONS_MAX + 2 }, () => compress(body));
  const made = (await Promise.all(tries)).map((one) => one && gunzipSync(one).toString());
  t.strictSame(made, [...Array(COMPRESSIONS_MAX).fill('ab'), undefined, undefined]);
  t.ok(await compress(body), 'there is room again');
});

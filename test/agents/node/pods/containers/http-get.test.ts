/** The HTTP request of probes and hooks, against a server on loopback. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import t from 'tap';
import type { HTTPGetAction } from '../../../../../agents/common/kinds.ts';
import { httpGet, httpTarget } from '../../../../../agents/node/pods/containers/http-get.ts';

const server = createServer(({ url, headers }, response) => {
  if (url === '/cgi') return response.socket?.end('HTTP/1.1 200 OK\r\nX-A: b\n\nfrom a script');
  if (url === '/ssh') return response.socket?.end('SSH-2.0-server\r\n');
  if (url === '/long') return response.end('x'.repeat(20_000));
  return response.end(url === '/headers' ? Object.keys(headers).sort().join() : url);
}).listen(0, '127.0.0.1');
await once(server, 'listening');
t.teardown(() => server.close());
const { port } = server.address() as AddressInfo;

async function get(action: Omit<HTTPGetAction, 'port'>): Promise<string> {
  const target = httpTarget({ ...action, port }, { podIP: '127.0.0.1', port });
  const result = await httpGet(target, { userAgent: 'test', signal: new AbortController().signal });
  return result.kind === 'answered' ? result.body : result.message;
}

t.test('httpGet: spaces and non-ASCII in the path are escaped, once', async (t) => {
  t.equal(await get({ path: '/a b/€%20?c=d' }), '/a%20b/%E2%82%AC%20?c=d');
});

t.test('httpGet: an empty Accept or User-Agent removes the header', async (t) => {
  const httpHeaders = ['Accept', 'User-Agent'].map((name) => ({ name, value: '' }));
  t.equal(await get({ path: '/headers', httpHeaders }), 'connection,host');
});

t.test('httpGet: a long body is truncated, not dropped', async (t) => {
  t.equal((await get({ path: '/long' })).length, 10_240);
});

t.test('httpGet: header lines may end without a carriage return', async (t) => {
  t.equal(await get({ path: '/cgi' }), 'from a script');
  t.match(await get({ path: '/ssh' }), /^Get "http:.*: Parse Error/, 'but the answer must be HTTP');
});

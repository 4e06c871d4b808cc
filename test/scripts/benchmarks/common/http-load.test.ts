/** The load generator counts what is answered, and knows a refusal, in both versions of HTTP. */

import { createSecureServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import t from 'tap';
import { runLoad } from '../../../../scripts/benchmarks/common/http-load.ts';
import { createAuthority, issueClient, issueServing } from '../../../../src/api/auth/pki.ts';

const CODES = [200, 201, 204, 301, 400, 404, 409, 422, 429, 500, 503, 504];
/** Longer than a frame. */
const BODY = Buffer.alloc(100_000, 'x');

t.test('load: every answer is counted, refusals by their codes', async (t) => {
  const authority = await createAuthority();
  const serving = await issueServing(authority, { nodeName: 'load', addresses: [] });
  const client = await issueClient(authority, { name: 'load', groups: [] });
  const bodies: number[] = [];
  const options = { key: serving.keyPem, cert: serving.certificatePem, allowHTTP1: true };
  const server = createSecureServer(options, async (request, response) => {
    let length = 0;
    for await (const chunk of request) length += (chunk as Buffer).length;
    bodies.push(length);
    const code = Number(request.url?.slice(1));
    const body = code === 204 ? '' : BODY;
    response.writeHead(code, { 'Content-Length': body.length });
    response.end(body);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  const target = {
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
    ca: authority.certificatePem,
    cert: client.certificatePem,
    key: client.keyPem,
  };
  const make = (index: number) => ({
    method: 'POST',
    path: `/${CODES[index % CODES.length]}`,
    body: 'body',
  });
  const each = 5;
  const refused = Object.fromEntries(
    CODES.filter((code) => code >= 300).map((code) => [code, each]),
  );
  for (const way of [{ connections: 3 }, { connections: 2, streams: 7 }]) {
    bodies.length = 0;
    const result = await runLoad(target, { ...way, count: CODES.length * each }, make);
    t.same(result.refused, refused);
    t.same(bodies, new Array(CODES.length * each).fill(4));
  }
});

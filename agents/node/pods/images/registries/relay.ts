/** A registry on loopback, where runtimes accept plain HTTP, that forwards one pull to an endpoint. */

import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { http } from '../../../../../src/lib/node-http.ts';
import type { RegistryAuth } from '../../ports.ts';
import type { EndpointClient } from './endpoint-client.ts';

export type Relay = {
  /** The image name to pull, without a tag. */
  readonly repository: string;
  /**
   * The relay's random credentials. They keep other users of the machine from pulling with the
   * node's registry credentials.
   */
  readonly auth: RegistryAuth;
  /** The latest outage that a request to the endpoint has met, if any. */
  failure(): unknown;
  close(): void;
};

const NAME = 'skein-relay';
const PATH = new RegExp(`^/v2/${NAME}/((?:manifests|blobs)/\\w[\\w.:-]*)$`);
const REQUEST_HEADERS = ['accept', 'range'];
const RESPONSE_HEADERS = [
  'accept-ranges',
  'content-encoding',
  'content-length',
  'content-range',
  'content-type',
  'docker-content-digest',
];
const CONNECTIONS_MAX = 512;

/** Listens on a free port. Rejects with system errors. */
export async function startRelay(
  client: Pick<EndpointClient, 'request' | 'errorOf'>,
): Promise<Relay> {
  const password = randomBytes(24).toString('hex');
  const expected = hash('sha256', `Basic ${btoa(`${NAME}:${password}`)}`);
  let failure: unknown;

  const forward = async (path: string, request: IncomingMessage, response: ServerResponse) => {
    const gone = new AbortController();
    response.once('close', () => response.writableFinished || gone.abort());
    try {
      const method = request.method === 'HEAD' ? 'HEAD' : 'GET';
      const headers = pick(request, REQUEST_HEADERS);
      const answer = await client.request(path, { method, headers, signal: gone.signal });
      if (answer.status < 300) {
        response.writeHead(answer.status, pick(answer, RESPONSE_HEADERS));
        return await pipeline(answer.body, response);
      }
      const error = await client.errorOf(answer);
      if (error.verdict === 'outage') failure = error;
      response.writeHead(Math.max(answer.status, 400), { 'content-type': 'application/json' });
      response.end(JSON.stringify({ errors: [{ code: 'DENIED', message: error.message }] }));
    } catch (error) {
      if (!gone.signal.aborted) failure = error;
      if (response.headersSent) response.destroy();
      // After a header that Node.js has refused, the answer's length would still be the endpoint's.
      else response.writeHead(502, { 'content-length': 0 }).end();
    }
  };

  const server = http.createServer((request, response) => {
    const path = PATH.exec(request.url ?? '')?.[1];
    if (hash('sha256', request.headers.authorization ?? '') !== expected) {
      response.writeHead(401, { 'www-authenticate': `Basic realm="${NAME}"` }).end();
    } else if (path === undefined) response.writeHead(request.url === '/v2/' ? 200 : 404).end();
    else void forward(path, request, response);
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    repository: `${host}/${NAME}`,
    auth: { username: NAME, password, serveraddress: host },
    failure: () => failure,
    close: () => server.close().closeAllConnections(),
  };
}

function pick(
  { headers }: { readonly headers: IncomingHttpHeaders },
  names: readonly string[],
): Record<string, string> {
  return Object.fromEntries(
    names.flatMap((name) => (name in headers ? [[name, String(headers[name])]] : [])),
  );
}

/** Requests over HTTP/2, with the answers in the shape that HTTP/1.1's have. */

import type { IncomingMessage } from 'node:http';
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type OutgoingHttpHeaders,
} from 'node:http2';
import type { SecureContextOptions } from 'node:tls';

export type Http2Request = {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string | string[]>>;
  readonly body?: Buffer | undefined;
};

/** HTTP/2 forbids connection-specific headers (RFC 9113, 8.2.2). */
const OF_CONNECTIONS = /^(connection|upgrade|transfer-encoding)$/i;
/** Large bodies wait in the client until the server takes them. */
const SESSION_MEMORY_MB = 200;

/** `close` breaks the request off with an error code. */
export type Http2Answer = IncomingMessage & Pick<ClientHttp2Stream, 'close'>;

export type Http2Client = {
  readonly session: ClientHttp2Session;
  /** Resolves when the head of the answer is in. */
  open(request: Http2Request): Promise<Http2Answer>;
};

export function http2Client(url: string, identity: SecureContextOptions): Http2Client {
  const session = connect(url, { ...identity, maxSessionMemory: SESSION_MEMORY_MB });
  // Each request hears of it as well.
  session.on('error', () => undefined);
  const open = ({ method, path, headers, body }: Http2Request) => {
    const head: OutgoingHttpHeaders = { ':method': method, ':path': path };
    for (const [name, value] of Object.entries(headers)) {
      if (!OF_CONNECTIONS.test(name)) head[name.toLowerCase()] = value;
    }
    return new Promise<Http2Answer>((resolve, reject) => {
      const stream = session.request(head, { endStream: body === undefined });
      stream.on('error', reject);
      stream.on('response', ({ ':status': statusCode, ...received }) => {
        const answer = Object.assign(stream, { statusCode, headers: received });
        resolve(answer as unknown as Http2Answer);
      });
      if (body !== undefined) stream.end(body);
    });
  };
  return { session, open };
}

/** Reads a file from an HTTP server as a blob. */

import type { IncomingMessage } from 'node:http';
import https from 'node:https';
import { getCACertificates } from 'node:tls';
import type { OpenBlob } from '../../../../contracts/blobs.ts';
import { withDeadline } from '../../../../lib/async.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { http } from '../../../../lib/node-http.ts';
import { VERSION } from '../../../../lib/version.ts';
import { Refusal } from './machine.ts';

/** `sizeBytes` is 0 if the server does not say. `offset` is 0 if it cannot resume. */
export type Download = OpenBlob & { readonly offset: number };

type Options = {
  readonly offset: number;
  readonly clock: Clock;
  /**
   * Always abort this signal when the download is over, even on success, to free the connection.
   */
  readonly signal: AbortSignal;
};

/** Longest time without progress. */
const STALL_MS = 60_000;
const REDIRECTS_MAX = 10;

/** Obeys the proxy variables. No error quotes a URL, which may hold a password or a token. */
export async function download(address: string, options: Options): Promise<Download> {
  const { offset, clock } = options;
  const inTime = <T>(work: () => Promise<T>): Promise<T> =>
    withDeadline(work, { deadlineMs: STALL_MS, clock, what: 'the wait for data' }).catch(
      (error) => {
        throw unavailable(describe(error));
      },
    );
  const response = await inTime(() => followRedirects(address, options));
  const { statusCode: status, headers } = response;
  const isResumed = status === 206 && headers['content-range']?.startsWith(`bytes ${offset}-`);
  if (offset > 0 && !isResumed && (status === 206 || status === 416)) {
    return download(address, { ...options, offset: 0 });
  }
  if (status !== 200 && !isResumed) throw unavailable(`the server answered ${status}`);
  const reader = response[Symbol.asyncIterator]();
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const { done, value } = await inTime(() => reader.next());
      if (done) return;
      yield value;
    }
  }
  const start = isResumed ? offset : 0;
  const length = headers['content-length'];
  return { offset: start, sizeBytes: length ? start + Number(length) : 0, chunks: chunks() };
}

/** Follows redirects. The URL's username and password are passed on only within the same origin. */
async function followRedirects(address: string, options: Options): Promise<IncomingMessage> {
  let url = new URL(address);
  const { origin, username, password } = url;
  for (let hops = 0; hops <= REDIRECTS_MAX; hops++) {
    const response = await get(url, options);
    const { statusCode = 0, headers } = response;
    if (statusCode < 300 || statusCode >= 400 || !headers.location) return response;
    response.destroy();
    url = new URL(headers.location, url);
    if (url.origin === origin) Object.assign(url, { username, password });
  }
  throw unavailable(`there are more than ${REDIRECTS_MAX} redirects`);
}

function get(url: URL, { offset, signal }: Options): Promise<IncomingMessage> {
  const isSecure = url.protocol === 'https:';
  const protocol = isSecure ? https : http;
  // The timeout frees the connection to a proxy that never answers.
  const agent = new protocol.Agent({ proxyEnv: process.env, timeout: STALL_MS });
  const headers = {
    'accept-encoding': 'identity',
    'user-agent': `skein/${VERSION}`,
    ...(offset > 0 && { range: `bytes=${offset}-` }),
  };
  const ca = isSecure ? authorities() : undefined;
  return new Promise((resolve, reject) => {
    protocol.get(url, { agent, headers, ca, signal }, resolve).on('error', reject);
  });
}

/**
 * The trusted CAs. Node.js's bundled CAs are included, because Skein's package only recommends
 * ca-certificates, so the system may have none.
 */
function authorities(): string[] {
  const all = [...getCACertificates('system'), ...getCACertificates('default')];
  return [...new Set(all.map((pem) => pem.trim()))];
}

function describe(error: NodeJS.ErrnoException & { readonly statusCode?: number }): string {
  const { code = '', statusCode } = error;
  // Node's message may quote the proxy's URL.
  if (code.startsWith('ERR_PROXY')) {
    return `the proxy failed (${statusCode ?? code}); check HTTPS_PROXY and HTTP_PROXY of the service`;
  }
  if (/CERT|SIGNATURE/.test(code)) {
    return `it is not trusted (${code}); check its name and the clock, or add its CA with update-ca-certificates and restart the node`;
  }
  return messageOf(error) || code;
}

const unavailable = (text: string): Refusal => new Refusal('PackageUnavailable', text);

/** One POST of a review. Errors quote nothing of the response, which may repeat a token. */

import type { Agent, IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { isRecord } from '../../../lib/is-record.ts';
import { jsonOrUndefined } from '../../../lib/json-or-undefined.ts';
import { http } from '../../../lib/node-http.ts';
import type { WebhookServer } from '../../audit/webhook-config.ts';

export type Post = {
  readonly server: WebhookServer;
  readonly agent: Agent;
  /** JSON. */
  readonly body: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
};

/** `again`: another attempt may succeed at once. */
export type Posted =
  | { readonly kind: 'answered'; readonly status: unknown }
  | { readonly kind: 'again' | 'failed'; readonly why: string };

const ANSWER_BYTES_MAX = 256 * 1024;
/** Error codes that occur when the server has just closed an idle connection. */
const CLOSED: readonly unknown[] = ['ECONNRESET', 'EPIPE'];

/** The `status` of the review that the webhook returns. Never rejects. */
export async function postReview(post: Post): Promise<Posted> {
  try {
    return await read(await send(post));
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    return { kind: CLOSED.includes(code) ? 'again' : 'failed', why: message || String(code) };
  }
}

function send({ server, agent, body, timeoutMs, signal }: Post): Promise<IncomingMessage> {
  const { tls, authorization } = server;
  const url = new URL(server.url);
  // Webhooks take their own deadline from this parameter.
  url.searchParams.set('timeout', `${Math.ceil(timeoutMs / 1_000)}s`);
  const headers = {
    'Content-Type': 'application/json',
    Accept: 'application/json',
    'Content-Length': Buffer.byteLength(body),
    ...(authorization !== undefined && { Authorization: authorization }),
  };
  const request = url.protocol === 'http:' ? http.request : httpsRequest;
  return new Promise((resolve, reject) => {
    request(url, { ...tls, agent, method: 'POST', signal, headers }, resolve)
      .on('error', reject)
      .end(body);
  });
}

async function read(response: IncomingMessage): Promise<Posted> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > ANSWER_BYTES_MAX) return { kind: 'failed', why: 'its answer is too large' };
    chunks.push(chunk);
  }
  const { statusCode: code = 0 } = response;
  if (code < 200 || code > 299) {
    const kind = code === 429 || code >= 500 ? 'again' : 'failed';
    return { kind, why: `it answered with status ${code}` };
  }
  const review = jsonOrUndefined(Buffer.concat(chunks).toString('utf8'));
  if (!isRecord(review)) return { kind: 'failed', why: 'its answer is no JSON object' };
  return { kind: 'answered', status: review['status'] ?? {} };
}

/**
 * Client for webhooks: a POST of JSON over TLS, to a URL or to a Service of the cluster. A Service
 * is reached through one of its ready endpoints, and the certificate must be for its DNS name.
 */

import { request as httpsRequest } from 'node:https';
import type { Clock } from '../../lib/clock.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { joinHostPort } from '../../lib/ip.ts';
import { resolveService, type ServiceComponents } from '../objects/pick-endpoint.ts';
import { WebhookAgent } from './connect.ts';

export type WebhookComponents = ServiceComponents & { readonly clock: Clock };

/** `clientConfig` of a webhook, in definitions and configurations. */
export type WebhookAddress = {
  readonly url?: string | undefined;
  readonly service?:
    | {
        readonly namespace: string;
        readonly name: string;
        readonly path?: string | undefined;
        readonly port?: number | undefined;
      }
    | undefined;
  /** PEM in base64. Default: the machine's CAs. */
  readonly caBundle?: string | undefined;
};

export type WebhookCall = {
  readonly body: object;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
};

type Destination = {
  readonly url: URL;
  /** Expected name in the certificate, if it differs from the URL's host. */
  readonly servername?: string;
};

/** Maximum size of a response: the objects of one request, with some reserve. */
const ANSWER_BYTES_MAX = 16 * 1024 * 1024;
const HTTPS_PORT = 443;
/** The kept connections of each node, by the clock that has verified their certificates. */
const agents = new WeakMap<Clock, WebhookAgent>();

/** The JSON response of the webhook. Rejects with a message for every kind of failure. */
export async function callWebhook(
  components: WebhookComponents,
  address: WebhookAddress,
  { body, timeoutMs, signal }: WebhookCall,
): Promise<unknown> {
  const destination = destinationOf(components, address);
  // Webhooks take their own deadline from this parameter.
  destination.url.searchParams.set('timeout', `${Math.ceil(timeoutMs / 1_000)}s`);
  const ended = new AbortController();
  const expired = new SkeinError('deadline-exceeded', 'context deadline exceeded');
  const timer = components.clock.after(timeoutMs, () => ended.abort(expired));
  const signals = signal === undefined ? [ended.signal] : [ended.signal, signal];
  try {
    const through = { agent: agentOf(components.clock), caBundle: address.caBundle };
    return parseJson(await post(destination, through, body, AbortSignal.any(signals)));
  } catch (error) {
    const reason = ended.signal.aborted ? expired : error;
    throw new Error(`Post "${destination.url.href}": ${messageOf(reason)}`, { cause: error });
  } finally {
    timer.cancel();
  }
}

function destinationOf(
  components: WebhookComponents,
  { url, service }: WebhookAddress,
): Destination {
  if (service === undefined) return { url: new URL(url ?? '') };
  const { namespace, name, path = '/', port = HTTPS_PORT } = service;
  const { host, port: target } = resolveService(components, { namespace, name, port });
  return {
    url: new URL(path, `https://${joinHostPort(host, target)}`),
    servername: `${name}.${namespace}.svc`,
  };
}

function agentOf(clock: Clock): WebhookAgent {
  const agent = agents.get(clock) ?? new WebhookAgent(clock);
  agents.set(clock, agent);
  return agent;
}

function post(
  { url, servername }: Destination,
  { agent, caBundle }: { readonly agent: WebhookAgent; readonly caBundle: string | undefined },
  body: object,
  signal: AbortSignal,
): Promise<string> {
  const bytes = Buffer.from(JSON.stringify(body));
  const ca =
    caBundle === undefined || caBundle === '' ? undefined : Buffer.from(caBundle, 'base64');
  return new Promise((resolve, reject) => {
    const request = httpsRequest(url, {
      agent,
      method: 'POST',
      signal,
      ...(ca === undefined ? {} : { ca }),
      ...(servername === undefined ? {} : { servername }),
      headers: {
        'Content-Type': 'application/json',
        Accept: 'application/json',
        'Content-Length': String(bytes.length),
      },
    });
    request.on('error', reject);
    request.on('response', (response) => {
      const chunks: Buffer[] = [];
      let size = 0;
      response.on('error', reject);
      response.on('data', (chunk: Buffer) => {
        size += chunk.length;
        chunks.push(chunk);
        if (size > ANSWER_BYTES_MAX) request.destroy(new Error('the answer is too large'));
      });
      response.on('end', () => {
        const text = Buffer.concat(chunks).toString('utf8');
        if (response.statusCode === 200) resolve(text);
        else reject(new Error(`status ${response.statusCode}: ${text.slice(0, 200)}`));
      });
    });
    request.end(bytes);
  });
}

/**
 * Resolves a receiver's URLs and credentials, and sends requests to it. Error messages never quote
 * a URL, because many webhook URLs contain a secret.
 */

import type { Client } from '../../../client/types.ts';
import type { Clock } from '../../../lib/clock.ts';
import { hasCode } from '../../../lib/errors.ts';
import { joinHostPort } from '../../../lib/ip.ts';
import { errorOfAnswer } from '../../../lib/outbound/answers.ts';
import { OutboundClient } from '../../../lib/outbound/client.ts';
import { OutboundError } from '../../../lib/outbound/outbound-error.ts';
import { hostPortOf } from '../../../lib/outbound/proxy-settings.ts';
import { secretPartsOf } from '../../../lib/outbound/server-reason.ts';
import { VERSION } from '../../../lib/version.ts';
import type { AlertReceiverSpec } from '../kinds/alert-receiver.ts';

export type Endpoint = {
  /** The setting that the URL came from. Error messages name it instead of the URL. */
  readonly field: 'url' | 'heartbeatUrl';
  readonly url: URL;
  readonly authorization?: string | undefined;
  readonly ca?: string | undefined;
};

export type Endpoints = { readonly alerts: Endpoint; readonly heartbeat?: Endpoint };

/** Why a delivery failed, as the receiver's Healthy condition reports it. */
export type Failure = { readonly reason: string; readonly message: string };

/** A 2xx response. `dateMs` is the server's time from the Date header, or NaN. */
type Accepted = { readonly dateMs: number };

type Settings = { readonly [Key in (typeof SECRET_KEYS)[number]]?: string | undefined };

const SECRET_KEYS = ['url', 'heartbeatUrl', 'token', 'username', 'password', 'ca.crt'] as const;
const ALERTS_PATH = '/api/v2/alerts';
const DEADLINE_MS = 15_000;

/**
 * Reads the endpoints from the spec or from its Secret. Credentials are sent only to the URL in the
 * same Secret. Otherwise anyone who may write an AlertReceiver could have the token of any Secret
 * sent to their own server.
 */
export function endpointsOf(spec: AlertReceiverSpec, client: Client): Endpoints | Failure {
  const { secretRef } = spec;
  const settings = secretRef ? readSecret(secretRef, client) : spec;
  const endpoints = typeof settings === 'string' ? settings : parseSettings(settings, spec);
  if (typeof endpoints !== 'string') return endpoints;
  const source = secretRef ? `the Secret ${secretRef.namespace}/${secretRef.name}` : 'the spec';
  return { reason: 'InvalidSettings', message: `${source} ${endpoints}` };
}

/** Posts JSON, and follows no redirect. Rejects only if the signal fires. */
export async function post(
  endpoint: Endpoint,
  body: unknown,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<Failure | Accepted> {
  const { url, authorization, ca } = endpoint;
  const client = new OutboundClient({ tls: { ca }, clock });
  try {
    const answer = await client.request(url, {
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        'user-agent': `Skein/${VERSION}`,
        authorization,
      },
      body: JSON.stringify(body),
      timeoutMs: DEADLINE_MS,
      signal,
    });
    const { status, headers } = answer;
    if (status >= 200 && status < 300) return { dateMs: Date.parse(headers.date ?? '') };
    return failureOf(await errorOfAnswer(answer, [url.hostname, ...secretPartsOf(url)]), endpoint);
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof OutboundError) return failureOf(error, endpoint);
    if (!hasCode(error, 'config-invalid')) throw error;
    return { reason: 'InvalidSettings', message: withoutHost(error.message, endpoint) };
  } finally {
    client.close();
  }
}

function failureOf(error: OutboundError, endpoint: Endpoint): Failure {
  const { hop, kind, status = 0 } = error;
  const said = withoutHost(error.message, endpoint);
  if (hop === 'proxy') return { reason: 'Unreachable', message: said };
  if (kind === 'answered') return { reason: 'Refused', message: `${said}; ${remedyOf(status)}` };
  if (kind === 'untrusted') {
    return { reason: 'Untrusted', message: `${said} (the Secret's ca.crt sets the server's CA)` };
  }
  return { reason: 'Unreachable', message: `${said}; check the uplink and the URL` };
}

/** At some services, even the host name of a webhook is its secret. */
function withoutHost(message: string, { url, field }: Endpoint): string {
  const { host, port } = hostPortOf(url);
  return message
    .replace(`, not ${host}`, '')
    .replace(/[\w.-]*\w(?::\d+)?/g, (word) => (word === host ? '***' : word))
    .replaceAll(joinHostPort(host, port), serverIn(field));
}

/** What messages call an endpoint's server, in place of its host name. */
export function serverIn(field: Endpoint['field']): string {
  return `the server in the setting "${field}"`;
}

function readSecret(key: { namespace: string; name: string }, client: Client): Settings | string {
  const secret = client.informer('Secret').get(key);
  if (secret === undefined) return 'does not exist; create it with the key url';
  const entries = Object.entries(secret.data ?? {});
  const unknown = entries.find(([name]) => !SECRET_KEYS.some((known) => known === name));
  if (unknown) return `has the unknown key ${unknown[0]}; use only ${SECRET_KEYS.join(', ')}`;
  const decode = (value: string) =>
    Buffer.from(value, 'base64')
      .toString()
      .replace(/\r?\n$/, '');
  return Object.fromEntries(entries.map(([name, value]) => [name, decode(value)]));
}

function parseSettings(settings: Settings, spec: AlertReceiverSpec): Endpoints | string {
  const { token, username, password, heartbeatUrl, 'ca.crt': ca } = settings;
  const url = parseUrl(settings.url);
  if (!url) return 'has no valid url; give one that begins with https:// or http://';
  if (spec.type === 'Alertmanager' && !url.pathname.endsWith(ALERTS_PATH))
    url.pathname = url.pathname.replace(/\/?$/, ALERTS_PATH);
  if (!username !== !password || (token && username))
    return 'has incomplete or mixed credentials; give a token, or a username and a password';
  if (token && /[^!-~]/.test(token)) return 'has a space or special character in token; remove it';
  if (ca !== undefined && !(ca.includes('-----BEGIN CERTIFICATE') && url.protocol === 'https:'))
    return 'has a ca.crt that cannot be used; give certificates in PEM, and a url with https://';
  const basic = username && `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`;
  const alerts: Endpoint = {
    field: 'url',
    url,
    ca,
    authorization: token ? `Bearer ${token}` : basic,
  };
  if (heartbeatUrl === undefined) return { alerts };
  const other = parseUrl(heartbeatUrl);
  if (!other) return 'has no valid heartbeatUrl; give one that begins with https:// or http://';
  const shared = other.origin === url.origin && alerts;
  return { alerts, heartbeat: { ...shared, field: 'heartbeatUrl', url: other } };
}

const parseUrl = (text = ''): URL | null => (/^https?:\/\//.test(text) ? URL.parse(text) : null);

function remedyOf(code: number): string {
  if (code === 401 || code === 403) return 'check the credentials in the Secret';
  if (code === 429 || code >= 500) return "read that server's log";
  return code < 400 ? 'give the URL to which it redirects' : 'check the URL and spec.type';
}

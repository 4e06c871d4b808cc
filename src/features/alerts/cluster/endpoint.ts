/**
 * Resolves a receiver's URLs and credentials, and sends requests to it. Error messages never quote
 * a URL, because many webhook URLs contain a secret.
 */

import https from 'node:https';
import type { Client } from '../../../client/types.ts';
import { withDeadline } from '../../../lib/async.ts';
import type { Clock } from '../../../lib/clock.ts';
import { hasCode } from '../../../lib/errors.ts';
import { http } from '../../../lib/node-http.ts';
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
  const server = `the server at ${endpoint.field}`;
  try {
    const deadline = { clock, signal, deadlineMs: DEADLINE_MS, what: 'sending an alert' };
    const { code, dateMs } = await withDeadline(
      (signal) => request(endpoint, body, signal),
      deadline,
    );
    if (code >= 200 && code < 300) return { dateMs };
    return {
      reason: 'Refused',
      message: `${server} answers with status ${code}; ${remedyOf(code)}`,
    };
  } catch (error) {
    signal.throwIfAborted();
    const { code = 'no answer' } = error as NodeJS.ErrnoException;
    if (/CERT|SIGNATURE/.test(code)) {
      const remedy = "check its name and this site's clock, or put its CA into the Secret's ca.crt";
      return { reason: 'Untrusted', message: `${server} is not trusted (${code}); ${remedy}` };
    }
    const why = hasCode(error, 'deadline-exceeded') ? `no answer in ${DEADLINE_MS / 1000} s` : code;
    const message = `${server} cannot be reached (${why}); check the uplink and the URL`;
    return { reason: 'Unreachable', message };
  }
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

/** Resolves with the status code and the date. The answer's body is not read. */
function request({ url, authorization, ca }: Endpoint, body: unknown, signal: AbortSignal) {
  const protocol = url.protocol === 'https:' ? https : http;
  const agent = new protocol.Agent({ proxyEnv: process.env });
  const headers = {
    'content-type': 'application/json',
    'user-agent': `Skein/${VERSION}`,
    ...(authorization && { authorization }),
  };
  return new Promise<Accepted & { code: number }>((resolve, reject) => {
    protocol
      .request(url, { method: 'POST', agent, headers, ca, signal }, (answer) => {
        resolve({ code: answer.statusCode ?? 0, dateMs: Date.parse(answer.headers.date ?? '') });
        answer.destroy();
      })
      .on('error', reject)
      .end(JSON.stringify(body));
  });
}

function remedyOf(code: number): string {
  if (code === 401 || code === 403) return 'check the credentials in the Secret';
  if (code === 429 || code >= 500) return "read that server's log";
  return code < 400 ? 'give the URL to which it redirects' : 'check the URL and spec.type';
}

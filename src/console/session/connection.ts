/** Requests and WebSockets to the present server, with the session's token. */

import { connectionSignal, findServer } from './failover.ts';
import { serverPath } from './site.ts';
import { endSession, server, session } from './state.ts';

const TOKEN_SUBPROTOCOL = 'base64url.bearer.authorization.k8s.io.';
const READ_ATTEMPTS_MAX = 3;
const SESSIONS_PATH = '/skein/v1/sessions';

/**
 * `fetch` for an API path. If the server is gone, a GET is repeated at the next server. A write
 * rejects instead, since it may already have been applied. A 401 ends the session.
 */
export async function apiFetch(path: string, init: RequestInit = {}): Promise<Response> {
  const atServer = serverPath(path);
  const isRead = (init.method ?? 'GET') === 'GET';
  for (let attempt = 1; ; attempt++) {
    const { node, state } = server.peek();
    try {
      if (state === 'connected') return await fetchOnce(atServer, init);
      if (!isRead) throw new TypeError('no node answers');
    } catch (cause) {
      if (init.signal?.aborted) throw cause;
      void findServer();
      if (!isRead) {
        throw new TypeError(`${node} did not answer. Check whether the change was made.`, {
          cause,
        });
      }
      if (attempt >= READ_ATTEMPTS_MAX) throw cause;
    }
    await unlessAborted(findServer(), init.signal);
  }
}

/** Opens a WebSocket at an API path. It is closed when the console gives up the current server. */
export function openSocket(path: string, protocols: readonly string[]): WebSocket {
  const token = base64Url(new TextEncoder().encode(session.peek()?.token));
  const url = server.peek().origin.replace(/^http/, 'ws') + serverPath(path);
  const socket = new WebSocket(url, [...protocols, TOKEN_SUBPROTOCOL + token]);
  socket.binaryType = 'arraybuffer';
  const signal = connectionSignal();
  const close = () => socket.close();
  signal.addEventListener('abort', close);
  socket.addEventListener('close', () => signal.removeEventListener('abort', close));
  return socket;
}

/**
 * Calls an endpoint below SESSIONS_PATH, by default with POST and without credentials. Rejects with
 * the server's error message.
 */
export async function askSessions<T>(
  path: string,
  { token, json, ...init }: RequestInit & { token?: string | undefined; json?: object } = {},
): Promise<T> {
  const { origin, node } = server.peek();
  const response = await fetch(origin + SESSIONS_PATH + path, {
    method: 'POST',
    credentials: 'omit',
    headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
    body: json === undefined ? null : JSON.stringify(json),
    ...init,
  }).catch((cause) => {
    void findServer();
    throw new Error(`${node} does not answer`, { cause });
  });
  const answer = await response.json();
  if (response.ok) return answer as T;
  throw new Error(
    answer.message === 'Unauthorized' ? 'the credential is not valid' : answer.message,
  );
}

/** Base64url without padding (RFC 4648, section 5). */
export function base64Url(bytes: Uint8Array): string {
  const text = btoa(String.fromCharCode(...bytes));
  return text.replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

async function fetchOnce(path: string, init: RequestInit): Promise<Response> {
  const used = session.peek();
  const headers = new Headers(init.headers);
  headers.set('authorization', `Bearer ${used?.token}`);
  const signal = AbortSignal.any([connectionSignal(), ...(init.signal ? [init.signal] : [])]);
  const url = server.peek().origin + path;
  const response = await fetch(url, { ...init, headers, signal, credentials: 'omit' });
  if (response.status === 401 && used !== undefined) await endIfInvalid(used.token);
  return response;
}

/**
 * Ends the session if the node itself rejects the token. The first 401 is no proof, since it may
 * have come from a pod or an extension server.
 */
async function endIfInvalid(token: string): Promise<void> {
  const { status } = await fetch(`${server.peek().origin}/version`, {
    headers: { authorization: `Bearer ${token}` },
    credentials: 'omit',
    signal: connectionSignal(),
  });
  if (status === 401 && session.peek()?.token === token) {
    endSession('Your session has ended. Log in again.');
  }
}

function unlessAborted(work: Promise<void>, signal: AbortSignal | null | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const abort = () => reject(signal?.reason);
    signal?.addEventListener('abort', abort);
    void work.then(resolve).finally(() => signal?.removeEventListener('abort', abort));
  });
}

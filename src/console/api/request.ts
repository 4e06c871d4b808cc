/** Single requests to the API, with the user's credentials, to the node that currently answers. */

import { apiFetch } from '../session/index.ts';
import { errorOf, hasCode, warningsOf } from './errors.ts';
import { withQuery } from './refs.ts';
import type { Query } from './types.ts';

type RequestOptions = {
  /** Default GET. */
  readonly method?: string;
  /** A string is sent as it is, anything else as JSON. */
  readonly body?: unknown;
  /** Default JSON, and a merge patch for PATCH. */
  readonly contentType?: string;
  /** Default JSON. */
  readonly accept?: string;
  readonly query?: Query;
  readonly signal?: AbortSignal | undefined;
  /** Default: the listener of `onWarning`. */
  readonly onWarning?: (text: string) => void;
};

let warn: (text: string) => void = () => {};

/** Sets the listener for API warnings of requests that have no `onWarning` of their own. */
export function onWarning(listener: (text: string) => void): void {
  warn = listener;
}

/** Returns a successful response with its body unread. Throws ApiError for any other. */
export async function send(path: string, options: RequestOptions = {}): Promise<Response> {
  const { method = 'GET', body, accept = 'application/json', signal = null } = options;
  const json = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  const response = await apiFetch(withQuery(path, options.query), {
    method,
    signal,
    headers: { accept, ...(body !== undefined && { 'content-type': options.contentType ?? json }) },
    ...(body !== undefined && { body: typeof body === 'string' ? body : JSON.stringify(body) }),
  });
  const error = response.ok ? undefined : errorOf(response.status, await response.text());
  for (const text of warningsOf(response.headers.get('warning'))) {
    // The API repeats some errors as a warning, for kubectl. Do not show those twice.
    if (text !== error?.message) (options.onWarning ?? warn)(text);
  }
  if (error !== undefined) throw error;
  return response;
}

/**
 * Returns the JSON of the response. A read that fails for lack of a quorum is repeated with
 * resourceVersion 0, which the node answers from its own replica.
 */
export async function request<T>(path: string, options: RequestOptions = {}): Promise<T> {
  const { method = 'GET', query } = options;
  const response = await send(path, options).catch((error: unknown) => {
    const consistent = method === 'GET' && !query?.['resourceVersion'] && !query?.['continue'];
    if (!consistent || !hasCode(error, 503)) throw error;
    return send(path, { ...options, query: { ...query, resourceVersion: '0' } });
  });
  return (await response.json()) as T;
}

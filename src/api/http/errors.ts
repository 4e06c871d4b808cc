/** Errors of the HTTP layer, with upstream's messages. */

import { type ApiError, failure } from '../status.ts';
import type { StatusDetails } from '../types.ts';

/** 404 for paths and resources that are not served. `why` follows upstream's text. */
export function unknownPath(why?: string): ApiError {
  const text = 'the server could not find the requested resource';
  return failure(404, 'NotFound', why === undefined ? text : `${text}: ${why}`, {});
}

/**
 * 401 for invalid credentials. The reason is not disclosed, unless the type of credentials is never
 * supported, or the authenticator has a `cause` to tell.
 */
export function unauthorized(authorization: string | undefined, cause?: string): ApiError {
  if (cause !== undefined) return failure(401, 'Unauthorized', `Unauthorized: ${cause}`);
  const basic = authorization?.slice(0, 6).toLowerCase() === 'basic ';
  const hint = ': user names and passwords are not accepted; use a client certificate or a token';
  return failure(401, 'Unauthorized', basic ? `Unauthorized${hint}` : 'Unauthorized');
}

/** 429 for a watch whose client does not read: it may resume from its last resourceVersion. */
export function tooSlow(): ApiError {
  return failure(
    429,
    'TooManyRequests',
    'the watch was cut off because the client did not read its events; resume from the last resourceVersion',
    { retryAfterSeconds: 1 },
  );
}

/** 429 when the server's request limit is reached. */
export function tooManyRequests(): ApiError {
  return failure(429, 'TooManyRequests', 'Too many requests, please try again later.', {
    retryAfterSeconds: 1,
  });
}

/** 406 for a representation that the resource does not have. */
export function notAcceptable(message: string, details?: StatusDetails): ApiError {
  return failure(406, 'NotAcceptable', message, details);
}

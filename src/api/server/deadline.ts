/** The deadline of a request, which its client can shorten with the query parameter `timeout`. */

import { goDurationMs } from '../../lib/duration.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Exchange } from '../http/exchange.ts';
import { parsePath } from '../http/path.ts';
import type { HttpRequest } from '../types.ts';
import { attributesOf, methodVerb } from './attributes.ts';
import { isLongRunning } from './flow-gate.ts';

type Asked = Pick<Exchange, 'request' | 'path' | 'query'>;

export type Deadline = {
  readonly ms: number;
  /** Set if `timeout` is malformed: the message of the 400. */
  readonly refusal?: string;
};

/** The time that a request may take. A `timeout` of zero or less, or above `maxMs`, means `maxMs`. */
export function deadlineOf(asked: Asked, maxMs: number): Deadline {
  const text = asked.query.text('timeout');
  if (text === undefined || ignoresTimeout(asked)) return { ms: maxMs };
  const parsed = goDurationMs(text);
  if (typeof parsed === 'string') {
    return { ms: maxMs, refusal: `invalid timeout specified in the request URL - ${parsed}` };
  }
  return { ms: parsed > 0 ? Math.min(Math.ceil(parsed), maxMs) : maxMs };
}

/** The error of a request whose deadline has passed. */
export function deadlineError(request: HttpRequest, deadlineMs: number): SkeinError {
  const late = `the request did not complete within ${deadlineMs} ms`;
  // A write that the cluster has already received cannot be taken back.
  const outcome = methodVerb(request) === 'get' ? '' : '; a write may have been applied';
  return new SkeinError('deadline-exceeded', late + outcome);
}

/** True for watches and streams. The query of a proxied request belongs to its backend. */
function ignoresTimeout(asked: Asked): boolean {
  const path = parsePath(asked.path);
  if (path.kind !== 'resource') return false;
  const { subresource = '' } = path;
  return isLongRunning({ subresource }) || attributesOf(asked).attributes.verb === 'watch';
}

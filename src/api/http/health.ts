/** /livez, /readyz and /healthz: plain text, one line per check when asked for more. */

import { messageOf } from '../../lib/errors.ts';
import type { Reading } from '../../lib/instruments.ts';
import type { Exchange } from './exchange.ts';
import { sendText } from './respond.ts';

/** One check: undefined when healthy, otherwise the reason. */
export type HealthCheck = {
  readonly name: string;
  /** `ready` checks decide /readyz and /healthz only; `live` ones all three. */
  readonly of: 'live' | 'ready';
  check(): string | undefined;
};

const PATHS: ReadonlySet<string> = new Set(['/livez', '/readyz', '/healthz']);
const PING: HealthCheck = { name: 'ping', of: 'live', check: () => undefined };

/** The endpoint and the single check (may be empty) of a path, or undefined. */
export function healthPath(
  path: string,
): { readonly endpoint: string; readonly only: string } | undefined {
  if (PATHS.has(path)) return { endpoint: path, only: '' };
  const slash = path.indexOf('/', 1);
  if (slash < 0 || !PATHS.has(path.slice(0, slash))) return undefined;
  return { endpoint: path.slice(0, slash), only: path.slice(slash + 1) };
}

/**
 * Serves a health path: 200 `ok`, or 500 with the list of checks; 404 for an unknown single check.
 */
export function serveHealth(
  exchange: Pick<Exchange, 'query' | 'response'>,
  { endpoint, only }: { readonly endpoint: string; readonly only: string },
  checks: readonly HealthCheck[],
): void {
  const { query, response } = exchange;
  const excluded = query.all('exclude');
  const chosen = checks.filter(
    (check) =>
      decides(check, endpoint) &&
      (only === '' || only === check.name) &&
      !excluded.includes(check.name),
  );
  if (only !== '' && only !== 'ping' && chosen.length === 0) {
    sendText(response, 404, '404 page not found\n');
    return;
  }
  const lines = ['[+]ping ok'];
  let well = true;
  for (const check of chosen) {
    const why = outcomeOf(check);
    if (why !== undefined) well = false;
    lines.push(why === undefined ? `[+]${check.name} ok` : `[-]${check.name} failed: ${why}`);
  }
  const name = endpoint.slice(1);
  if (!well) sendText(response, 500, `${lines.join('\n')}\n${name} check failed\n`);
  else if (query.flag('verbose')) {
    sendText(response, 200, `${lines.join('\n')}\n${name} check passed\n`);
  } else sendText(response, 200, 'ok');
}

/** Runs the checks of every endpoint. A reading is 1 or 0, the check's name, and the endpoint's. */
export function healthReadings(checks: readonly HealthCheck[]): Reading[] {
  return [PING, ...checks].flatMap((check) => {
    const value = outcomeOf(check) === undefined ? 1 : 0;
    const endpoints = [...PATHS].filter((endpoint) => decides(check, endpoint));
    return endpoints.map((endpoint): Reading => [value, check.name, endpoint.slice(1)]);
  });
}

function decides({ of }: HealthCheck, endpoint: string): boolean {
  return of === 'live' || endpoint !== '/livez';
}

/** A check that throws has failed. */
function outcomeOf(check: HealthCheck): string | undefined {
  try {
    return check.check();
  } catch (error) {
    return messageOf(error);
  }
}

/** Checks the query of `GET /skein/v1/logs`. Pure. */

import { badRequest } from '../../../api/status.ts';
import { parseLabelSelector } from '../../../resources/common/labels.ts';
import { type Search, TAIL_LINES_MAX, timeOf } from '../protocol/node-search.ts';
import { SEARCH_KINDS, type SearchQuery } from '../protocol/search.ts';

const PARAMETERS: readonly string[] = [
  ...(['namespace', 'kind', 'name', 'labelSelector', 'container', 'grep', 'ignoreCase'] as const),
  ...(['sinceTime', 'sinceSeconds', 'untilTime', 'untilSeconds', 'tailLines'] as const),
] satisfies (keyof SearchQuery)[];

const PATTERN_CHARACTERS_MAX = 1_000;
/**
 * Matches Perl syntax such as `\d` and `(?`, which stern and Loki accept. It is refused, because
 * `grep -E` would silently search for something else.
 */
const FOREIGN_SYNTAX = /^(?:\\[^\W\d_bBsSwW]|\(\?)$/;
const RFC_3339 = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/;

/** Throws 400, which names the parameter. */
export function readQuery(parameters: URLSearchParams, nowMs: number): Search {
  for (const key of new Set(parameters.keys())) {
    if (!PARAMETERS.includes(key)) throw badRequest(`unknown parameter ${JSON.stringify(key)}`);
    if (parameters.getAll(key).length > 1) throw badRequest(`${key} is given twice`);
  }
  const query: Partial<Record<keyof SearchQuery, string>> = Object.fromEntries(
    [...parameters].filter(([, value]) => value !== ''),
  );
  const { namespace, container, labelSelector = '' } = query;
  if (namespace === undefined) throw badRequest('namespace is required');
  const parsed = parseLabelSelector(labelSelector);
  if (parsed.kind === 'invalid') throw badRequest(`labelSelector: ${parsed.message}`);
  const since = boundOf('since', query.sinceTime, query.sinceSeconds, nowMs);
  const until = boundOf('until', query.untilTime, query.untilSeconds, nowMs);
  if (since && until && since > until)
    throw badRequest(`since (${since}) is later than until (${until}); swap them`);
  const tailLines = whole('tailLines', query.tailLines);
  if (tailLines !== undefined && tailLines > TAIL_LINES_MAX)
    throw badRequest(`tailLines: at most ${TAIL_LINES_MAX}; for more, give a time instead`);
  return {
    namespace,
    container,
    since,
    until,
    tailLines,
    selector: parsed.selector,
    workload: workloadOf(query.kind, query.name),
    pattern: patternOf(query.grep, query.ignoreCase),
  };
}

function workloadOf(word: string | undefined, name: string | undefined): Search['workload'] {
  if (word === undefined && name === undefined) return undefined;
  const kind = SEARCH_KINDS.find((one) => one === word);
  if (kind === undefined) throw badRequest(`kind: expected one of ${SEARCH_KINDS.join(', ')}`);
  if (name === undefined) throw badRequest('name is required with kind');
  return { kind, name };
}

function patternOf(text: string | undefined, ignoreCase = 'false'): Search['pattern'] {
  if (ignoreCase !== 'false' && (ignoreCase !== 'true' || text === undefined))
    throw badRequest('ignoreCase: expected true, together with grep');
  if (text === undefined) return undefined;
  if (text.length > PATTERN_CHARACTERS_MAX || text.includes('\n') || text.includes('\0'))
    throw badRequest(`grep: expected one line of at most ${PATTERN_CHARACTERS_MAX} characters`);
  const foreign = text.match(/\\.|\(\?/g)?.find((piece) => FOREIGN_SYNTAX.test(piece));
  if (foreign !== undefined) {
    const remedy = String.raw`write [0-9] for a digit, \s for a tab, \\ for a backslash, (…) for a group`;
    throw badRequest(`grep: grep -E does not know ${foreign}; ${remedy}`);
  }
  return { text, ignoreCase: ignoreCase === 'true' };
}

function boundOf(name: string, time: string | undefined, ago: string | undefined, nowMs: number) {
  const seconds = whole(`${name}Seconds`, ago);
  if (time === undefined)
    return seconds === undefined ? undefined : timeOf(Math.max(0, nowMs - seconds * 1000));
  if (seconds !== undefined) throw badRequest(`give only one of ${name}Time and ${name}Seconds`);
  const [, local, fraction = '', zone] = RFC_3339.exec(time) ?? [];
  const ms = local === undefined ? Number.NaN : Date.parse(`${local}${zone}`);
  if (!(ms >= 0)) throw badRequest(`${name}Time: expected a time such as 2027-01-31T03:00:00Z`);
  // Times are printed with fewer digits than they have. Pad `since` with 0s and `until` with 9s, so
  // that a line's printed time includes that line when it is used as either bound.
  const digits = fraction.padEnd(9, name === 'until' ? '9' : '0');
  return `${new Date(ms).toISOString().slice(0, -5)}.${digits}Z`;
}

function whole(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (!/^\d+$/.test(text)) throw badRequest(`${name}: expected a whole number of at least 0`);
  return Number(text);
}

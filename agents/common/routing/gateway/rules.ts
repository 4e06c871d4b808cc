/** Translates the rules of a route of any kind. An invalid rule does not affect the others. */

import { parseDurationMs } from '../../../../src/lib/duration.ts';
import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import {
  type Backend,
  type Filter,
  RETRY_STATUSES,
  type Retry,
  type Rule,
  type Target,
} from '../model.ts';
import { type Backends, WEIGHTED_FIELDS } from './backends.ts';
import { fieldOf, Problem } from './conditions.ts';
import { FILTERS, translateFilters } from './filters.ts';
import { type Match, readGrpcMatch, readHttpMatch } from './matches.ts';
import type { RankedRule, Route, RouteKind } from './route.ts';
import {
  anything,
  integer,
  listOf,
  read,
  type Shape,
  type Shaped,
  struct,
  text,
  textThat,
} from './shapes.ts';

/** A route, and the problem of each rule that is not served as written. */
export type Translated = { readonly route: Route; readonly dropped: readonly Problem[] };

type Origin = { readonly kind: RouteKind; readonly source: string; readonly backends: Backends };
type Scope = Origin & { readonly field: string; readonly matches: readonly Match[] };
type Handling = Pick<Rule, 'filters' | 'action'>;

const RETRIES_MAX = 10;
/** HAProxy counts milliseconds in 31 bits. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

const duration = textThat('a duration such as 1m30s', (value) =>
  /^(?:\d{1,5}(?:h|ms|m|s)){1,4}$/.test(value),
);
const retryStatus: Shape<number> = (value) =>
  RETRY_STATUSES.includes(value as number)
    ? undefined
    : ` must be one of ${RETRY_STATUSES.join(', ')}`;
const noBackoff = textThat('0s or absent: retries do not wait', (value) => /^0+m?s$/.test(value));
const MATCHES = listOf(anything, 64);
const REQUEST_RULE = struct(
  {},
  {
    name: text,
    matches: anything,
    filters: FILTERS,
    backendRefs: listOf(struct({ name: text }, { ...WEIGHTED_FIELDS, filters: FILTERS }), 16),
    timeouts: struct({}, { request: duration, backendRequest: duration }),
    retry: struct(
      {},
      { codes: listOf(retryStatus, 64), attempts: integer(0, RETRIES_MAX), backoff: noBackoff },
    ),
  },
);
type RequestRule = Shaped<typeof REQUEST_RULE>;
const STREAM_RULE = struct(
  {},
  { name: text, backendRefs: listOf(struct({ name: text }, WEIGHTED_FIELDS), 16) },
);

/** Translates the items of `spec.rules`. */
export function* translateRules(stored: readonly unknown[], origin: Origin): Steps<Translated> {
  const { kind, backends } = origin;
  const rules: RankedRule[] = [];
  const targets: Target[] = [];
  const terminatedTargets: Target[] = [];
  const dropped: Problem[] = [];
  for (const [index, one] of stored.entries()) {
    const field = `spec.rules[${index}]`;
    if (kind === 'HTTPRoute' || kind === 'GRPCRoute') {
      const problem = yield* addRequestRule(rules, one, { ...origin, field });
      if (problem) dropped.push(problem);
      continue;
    }
    const rule = read(STREAM_RULE, one, field);
    if (rule instanceof Problem) dropped.push(rule);
    for (const ref of rule instanceof Problem ? [] : (rule.backendRefs ?? [])) {
      targets.push(targetOf(ref, backends.forStreams(ref)));
      if (kind === 'TLSRoute')
        terminatedTargets.push(targetOf(ref, backends.forTerminatedStreams(ref)));
    }
  }
  return { route: { kind, source: origin.source, rules, targets, terminatedTargets }, dropped };
}

/**
 * Adds a model rule for each valid match. If any other part of the stored rule is invalid, the
 * valid matches answer with an error. Dropping them instead would let a wider rule serve their
 * requests without the filter that was meant to guard them.
 */
function* addRequestRule(
  rules: RankedRule[],
  stored: unknown,
  scope: Omit<Scope, 'matches'>,
): Steps<Problem | undefined> {
  const { kind, source, field } = scope;
  const list = read(MATCHES, fieldOf(stored, 'matches') ?? [], `${field}.matches`);
  if (list instanceof Problem) return list;
  const readMatch = kind === 'GRPCRoute' ? readGrpcMatch : readHttpMatch;
  const matches: Match[] = [];
  let unfitMatch: Problem | undefined;
  for (const [index, one] of (list.length > 0 ? list : [{}]).entries()) {
    const match = readMatch(one, `${field}.matches[${index}]`);
    if (match instanceof Problem) unfitMatch ??= match;
    else matches.push(match);
    yield;
  }
  const rule = unfitMatch ?? read(REQUEST_RULE, stored, field);
  const handling = rule instanceof Problem ? rule : handlingOf(rule, { ...scope, matches });
  const { filters, action } =
    handling instanceof Problem ? { filters: [], action: failure(kind) } : handling;
  for (const { path, conditions, rank } of matches)
    rules.push({ rule: { source, path, conditions, filters, action }, rank });
  return handling instanceof Problem ? handling : undefined;
}

function handlingOf(rule: RequestRule, scope: Scope): Handling | Problem {
  const own = translateFilters(rule.filters ?? [], { ...scope, field: `${scope.field}.filters` });
  if (own instanceof Problem) return own;
  const targets = targetsOf(rule, scope);
  if (targets instanceof Problem) return targets;
  if (own.action !== undefined) return { filters: own.filters, action: own.action };
  const isServed = targets.some(
    ({ backend, redirect, weight }) => (backend ?? redirect) && weight > 0,
  );
  if (!isServed) return { filters: own.filters, action: failure(scope.kind) };
  return { filters: [...own.filters, ...timeoutOf(rule)], action: { type: 'forward', targets } };
}

function targetsOf(rule: RequestRule, scope: Scope): Target[] | Problem {
  const retry = retryOf(rule);
  const targets: Target[] = [];
  for (const [index, ref] of (rule.backendRefs ?? []).entries()) {
    const field = `${scope.field}.backendRefs[${index}].filters`;
    const own = translateFilters(ref.filters ?? [], { ...scope, field });
    if (own instanceof Problem) return own;
    const found = scope.backends.forRequests(ref);
    const backend = own.action === undefined ? found : undefined;
    const target = {
      ...targetOf(ref, backend && retry ? { ...backend, retry } : backend),
      ...(own.action?.type === 'redirect' && { redirect: own.action }),
    };
    targets.push(own.filters.length > 0 ? { ...target, filters: own.filters } : target);
  }
  return targets;
}

function targetOf({ weight = 1 }: { weight?: number }, backend: Backend | undefined): Target {
  return backend === undefined ? { weight } : { weight, backend };
}

/** The answer without a backend. gRPC clients see 503 as UNAVAILABLE. */
function failure(kind: RouteKind): Rule['action'] {
  return { type: 'respond', status: kind === 'GRPCRoute' ? 503 : 500 };
}

/**
 * Returns a timeout filter with the shorter of `request` and `backendRequest`. 0 means no limit.
 */
function timeoutOf({ timeouts = {} }: RequestRule): Filter[] {
  const limits = Object.values(timeouts).map(limitMs);
  if (limits.length === 0) return [];
  const ms = Math.min(...limits);
  return [{ type: 'timeout', ms: ms > TIMEOUT_MS_MAX ? 0 : ms }];
}

/**
 * The proxy's timeout applies to each try, not to the whole request. So it retries after a timeout
 * only if all tries together fit into `timeouts.request`.
 */
function retryOf({ retry, timeouts }: RequestRule): Retry | undefined {
  if (retry === undefined) return undefined;
  const { attempts = 1, codes = [] } = retry;
  const allTriesMs = (attempts + 1) * limitMs(timeouts?.backendRequest);
  const onTimeout = Number.isFinite(allTriesMs) && allTriesMs <= limitMs(timeouts?.request);
  return { attempts, statuses: [...new Set(codes)], onTimeout };
}

const limitMs = (value = '0s'): number => parseDurationMs(value, 'go') || Number.POSITIVE_INFINITY;

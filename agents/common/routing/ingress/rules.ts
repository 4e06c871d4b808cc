/** Turns the routes of a host into its rules for HTTP and for HTTPS. */

import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { Action, Condition, Filter, PathMatch, Rule } from '../model.ts';
import { CHALLENGES } from '../model.ts';
import type { HostContext } from './authentication.ts';
import { configureBackend, resolveOrDefault, resolvePort } from './backends.ts';
import { splitsOf } from './canary.ts';
import { ingressFiltersOf, routeFiltersOf } from './filters.ts';
import { bypassedBy, describeHost, type Host, hasRuleFor, type Route } from './hosts.ts';
import { regexMatchOf } from './paths.ts';
import { appRootOf, redirectOf, slashRedirectsOf } from './redirects.ts';
import { GETS_503, type ServedIngress } from './served-ingress.ts';

export type HostRules = { readonly http: readonly Rule[]; readonly https: readonly Rule[] };

export type RuleOptions = HostContext & {
  /** An Ingress asks for TLS on this host, even if its Secret is still missing. */
  readonly hasTls: boolean;
  /** A proxy in front may have terminated TLS. */
  readonly trustsForwardedHeaders: boolean;
};

/** Higher than the rank of the longest path that is not exact. */
const EXACT_RANK = 1_000_000;
const UNAVAILABLE: Action = { type: 'respond', status: 503 };
const TO_HTTPS: Action = { type: 'redirect', status: 308, scheme: 'https' };
const WAS_HTTPS: Condition = {
  on: 'header',
  name: 'x-forwarded-proto',
  match: { type: 'exact', value: 'https' },
};

/** The rules in the order in which they are tried. */
export function* rulesOf(options: RuleOptions): Steps<HostRules> {
  const { host } = options;
  const http = [...appRootOf(host), ...slashRedirectsOf(host)];
  const https = [...http];
  const closer = new Map<string, ServedIngress>();
  for (const one of host.ingresses)
    if (one.closes === 'host' && hasRuleFor(one, host)) closer.set(one.namespace, one);
  const filtersByOwner = new Map<ServedIngress, readonly Filter[] | undefined>();
  for (const route of orderedRoutes(host)) {
    const { owner } = route;
    if (!filtersByOwner.has(owner))
      filtersByOwner.set(owner, filtersOf(owner, options, closer.get(owner.namespace)));
    const filters = filtersByOwner.get(owner);
    const isRegex =
      host.withRegex.has(owner.namespace) && route !== host.fallback && !owner.rewritesPrefix;
    const path = isRegex ? regexMatchOf(route.path) : route.match;
    const rules = routeRules(route, path, filters);
    https.push(...rules.https);
    if (!rules.redirects && wantsHttps(route, options)) {
      const forwarded = options.trustsForwardedHeaders ? rules.https : [];
      http.push(
        ...forwarded.map((rule) => ({ ...rule, conditions: [WAS_HTTPS, ...rule.conditions] })),
      );
      http.push(plainRule(owner, path, TO_HTTPS));
    } else http.push(...rules.http);
    if (isRegex || filters?.length || endsStep()) yield;
  }
  return { http, https };
}

/** The rule for a solver of cert-manager: no annotation applies, whichever Ingress holds the path. */
export function challengeRule({ owner, match, backend: reference }: Route): Rule {
  const backend = reference && resolvePort(owner, reference);
  if (backend === undefined) return plainRule(owner, match, UNAVAILABLE);
  return plainRule(owner, match, { type: 'forward', targets: [{ weight: 1, backend }] });
}

/** A rule without conditions and filters. */
export function plainRule({ source }: ServedIngress, path: PathMatch, action: Action): Rule {
  return { source, path, conditions: [], filters: [], action };
}

/**
 * Sorts exact paths first, then the longest; among regular expressions only length counts. At equal
 * length a route without a backend (the 503 that replaces an invalid path) comes first, then a
 * plain `prefix` match before a `begins` match, and then the oldest route.
 */
function orderedRoutes({ routes, withRegex, fallback }: Host): readonly Route[] {
  const rankOf = ({ owner, path, match, backend }: Route): number => {
    const isClosed = backend === undefined;
    if (withRegex.has(owner.namespace)) return path.length * 4 + (isClosed ? 2 : 0);
    if (match.type === 'exact') return EXACT_RANK + match.value.length;
    return match.value.length * 4 + (isClosed ? 2 : 0) + (match.type === 'prefix' ? 1 : 0);
  };
  const ordered = [...routes.values()].sort((a, b) => rankOf(b) - rankOf(a));
  return fallback === undefined || routes.has('prefix /') ? ordered : [...ordered, fallback];
}

/** Undefined if the paths of the Ingress answer 503. */
function filtersOf(owner: ServedIngress, context: HostContext, closer: ServedIngress | undefined) {
  if (owner.closes !== undefined) return undefined;
  const close = (reason: string, why: string) => void owner.warn(reason, `${why}; ${GETS_503}`);
  if (closer !== undefined) {
    const why = `${closer.source} restricts ${describeHost(context.host.name)} in a way that is not supported`;
    return close('UnsupportedAnnotation', why);
  }
  const bypassed = bypassedBy(owner, context.host);
  if (bypassed !== undefined) {
    const what =
      bypassed === owner
        ? 'authentication and source ranges'
        : `the client certificates that ${bypassed.source} asks for`;
    return close('InvalidAnnotation', `ssl-passthrough would bypass ${what}`);
  }
  const filters = ingressFiltersOf(owner, context);
  return 'problem' in filters ? close('InvalidAnnotation', filters.problem) : filters;
}

function routeRules(
  route: Route,
  path: PathMatch,
  filters: readonly Filter[] | undefined,
): HostRules & { readonly redirects?: true } {
  const { owner } = route;
  const only = (action: Action) => {
    const rules = [plainRule(owner, path, action)];
    return { http: rules, https: rules };
  };
  if (filters === undefined || route.backend === undefined) return only(UNAVAILABLE);
  const redirect = redirectOf(route.owner);
  if (redirect !== undefined) return { ...only(redirect), redirects: true };
  const port = resolveOrDefault(owner, route.backend);
  const configured = port && configureBackend(port, owner);
  if (configured === undefined) return only(UNAVAILABLE);
  const followsScheme = owner.settings['backend-protocol'] === 'AUTO_HTTP';
  const rulesFor = (isTls: boolean): Rule[] => {
    const scheme = isTls ? ('HTTPS' as const) : ('HTTP' as const);
    const settings = {
      ...owner.settings,
      ...(followsScheme && { 'backend-protocol': scheme }),
    } as const;
    const asked = { ...route, owner: { ...owner, settings } };
    const backend = followsScheme ? configureBackend(configured, asked.owner) : configured;
    if (backend === undefined) return [plainRule(owner, path, UNAVAILABLE)];
    const splits = splitsOf(asked, backend);
    const all = [...filters, ...routeFiltersOf(route, isTls)];
    return splits.map(({ conditions, targets }) => {
      return {
        source: owner.source,
        path,
        conditions,
        filters: all,
        action: { type: 'forward', targets },
      };
    });
  };
  const https = rulesFor(true);
  const differs = followsScheme || owner.settings.affinity !== undefined;
  return { https, http: differs ? rulesFor(false) : https };
}

function wantsHttps({ owner: { settings }, path }: Route, { hasTls }: RuleOptions): boolean {
  if (path.startsWith(CHALLENGES)) return false;
  return settings['force-ssl-redirect'] || (hasTls && settings['ssl-redirect'] !== false);
}

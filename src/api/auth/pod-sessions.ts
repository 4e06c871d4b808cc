/**
 * Exec, attach and port-forward need the verb `create`, although a WebSocket begins with a GET.
 * Otherwise a role that may read `*` could run commands. A rule that names such a subresource with
 * `get` was written for that purpose, and suffices with a warning.
 */

import type { PolicyRule } from '../../resources/generated/kinds.ts';
import { uncoveredRules } from '../../resources/rbac/policy-rules.ts';
import { type Attributes, type Authorizer, andThen, type Decision } from './authorizer.ts';
import { ruleAllows } from './rbac/role-rules.ts';

type Session = Extract<Attributes, { resource: string }>;

const SESSIONS: readonly string[] = ['exec', 'attach', 'portforward'];

/** Makes `get` on a session depend on `create`. Access reviews thus answer as requests do. */
export function guardPodSessions(inner: Authorizer): Authorizer {
  function requireCreate(attributes: Session, get: Decision): Decision {
    return andThen(inner.authorize({ ...attributes, verb: 'create' }), (create) => {
      if (create.allowed) return get;
      const resource = `pods/${attributes.subresource}`;
      const { resourceRules } = inner.rulesOf(attributes.user, attributes.namespace);
      const named = namedSessions(resourceRules as readonly PolicyRule[], 'get');
      return !create.denied && named.some((rule) => ruleAllows(rule, attributes))
        ? { ...get, warning: warningFor(resource) }
        : { ...create, reason: `it also needs the verb "create" on ${resource}` };
    });
  }
  return {
    rulesOf: (user, namespace) => inner.rulesOf(user, namespace),
    authorize(attributes) {
      const decision = inner.authorize(attributes);
      if (!opensSession(attributes)) return decision;
      return andThen(decision, (get) => (get.allowed ? requireCreate(attributes, get) : get));
    },
  };
}

/**
 * For the escalation check: the pod sessions (exec, attach, port-forward) that `wanted` allows with
 * `get` and that `held` does not allow. Returns them as rules with the verb `create`.
 */
export function uncoveredSessions(
  held: readonly PolicyRule[],
  wanted: readonly PolicyRule[],
): readonly PolicyRule[] {
  const opened = [...held, ...namedSessions(held, 'create')];
  return uncoveredRules(opened, namedSessions(wanted, 'create'));
}

/** A warning for each session that the rules of a role name with `get`, but never with `create`. */
export function sessionWarnings(rules: readonly PolicyRule[]): string[] {
  const sessionsOf = (verb: string) =>
    new Set(rules.filter((rule) => hasCoreVerb(rule, verb)).flatMap(sessionsIn));
  return [...sessionsOf('get').difference(sessionsOf('create'))].map(warningFor);
}

function opensSession(asked: Attributes): asked is Session {
  if (asked.resource !== 'pods' || asked.verb !== 'get') return false;
  return asked.group === '' && SESSIONS.includes(asked.subresource);
}

/**
 * The rules that allow `get` on an explicitly named session subresource, reduced to those
 * subresources and with `verb` as their only verb.
 */
function namedSessions(rules: readonly PolicyRule[], verb: string): PolicyRule[] {
  return rules
    .filter((rule) => hasCoreVerb(rule, 'get'))
    .map((rule) => ({ ...rule, apiGroups: [''], resources: sessionsIn(rule), verbs: [verb] }))
    .filter(({ resources }) => resources.length > 0);
}

function hasCoreVerb({ apiGroups = [], verbs = [] }: PolicyRule, verb: string): boolean {
  const has = (list: readonly string[], value: string) =>
    list.includes(value) || list.includes('*');
  return has(apiGroups, '') && has(verbs, verb);
}

function sessionsIn({ resources = [] }: PolicyRule): string[] {
  const isNamed = (name: string) =>
    resources.includes(`pods/${name}`) || resources.includes(`*/${name}`);
  return SESSIONS.filter(isNamed).map((name) => `pods/${name}`);
}

const warningFor = (resource: string): string =>
  `the verb get on ${resource} opens a session in the pod: add the verb create to the role, or remove ${resource} if it is only to read`;

/** Makes one authorizer of the configured ones, with the limits that hold in every mode. */

import type { UserInfo } from '../types.ts';
import { type Authorizer, type Decision, EVERYTHING, isPrivileged } from './authorizer.ts';
import { ceilingOf } from './ceiling.ts';
import { guardPodSessions } from './pod-sessions.ts';

const PRIVILEGED: Decision = { allowed: true, reason: '' };

/**
 * Allows what the privileged groups or any of `authorizers` allow, asked in order. A refusal
 * contains all their reasons. A user with a ceiling needs each permission for that as well.
 */
export function combineAuthorizers(authorizers: readonly Authorizer[]): Authorizer {
  const any = guardPodSessions(anyOf(authorizers));
  return {
    authorize(attributes) {
      const decision = any.authorize(attributes);
      const user = decision.allowed ? ceilingOf(attributes.user) : undefined;
      if (user === undefined) return decision;
      const limit = any.authorize({ ...attributes, user });
      return limit.allowed
        ? { ...limit, ...decision }
        : { allowed: false, reason: limitedTo(user) };
    },
    rulesOf(user, namespace) {
      const rules = any.rulesOf(user, namespace);
      const ceiling = ceilingOf(user);
      return ceiling === undefined ? rules : { ...rules, incomplete: limitedTo(ceiling) };
    },
  };
}

const limitedTo = ({ name }: UserInfo): string => `the user is limited to what ${name} may do`;

function anyOf(authorizers: readonly Authorizer[]): Authorizer {
  return {
    authorize(attributes) {
      if (isPrivileged(attributes.user)) return PRIVILEGED;
      let reason = '';
      for (const authorizer of authorizers) {
        const decision = authorizer.authorize(attributes);
        if (decision.allowed) return decision;
        if (decision.reason === '') continue;
        reason = reason === '' ? decision.reason : `${reason}\n${decision.reason}`;
      }
      return { allowed: false, reason };
    },
    rulesOf(user, namespace) {
      if (isPrivileged(user)) return EVERYTHING;
      const all = authorizers.map((authorizer) => authorizer.rulesOf(user, namespace));
      const incomplete = all.flatMap((rules) => rules.incomplete ?? []).join(', ');
      return {
        resourceRules: all.flatMap(({ resourceRules }) => resourceRules),
        nonResourceRules: all.flatMap(({ nonResourceRules }) => nonResourceRules),
        ...(incomplete !== '' && { incomplete }),
      };
    },
  };
}

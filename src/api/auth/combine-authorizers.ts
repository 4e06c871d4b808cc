/** Makes one authorizer of the configured ones, with the limits that hold in every mode. */

import type { UserInfo } from '../types.ts';
import {
  type Attributes,
  type Authorizer,
  andThen,
  type Decision,
  EVERYTHING,
  isPrivileged,
} from './authorizer.ts';
import { ceilingOf } from './ceiling.ts';
import { guardPodSessions } from './pod-sessions.ts';

const PRIVILEGED: Decision = { allowed: true, reason: '' };
const NO_OPINION: Decision = { allowed: false, reason: '' };

/**
 * Allows what the privileged groups or any of `authorizers` allow, asked in order, unless an
 * earlier one denies it. A refusal contains all their reasons. If the user has a ceiling (see
 * ceiling.ts), the ceiling's service account must be allowed too.
 */
export function combineAuthorizers(authorizers: readonly Authorizer[]): Authorizer {
  const any = guardPodSessions(anyOf(authorizers));
  return {
    mayWait: authorizers.some(({ mayWait }) => mayWait),
    authorize(attributes) {
      const decision = any.authorize(attributes);
      const user = ceilingOf(attributes.user);
      if (user === undefined) return decision;
      return andThen(decision, (own) =>
        own.allowed
          ? andThen(any.authorize({ ...attributes, user }), (limit) =>
              limit.allowed ? { ...limit, ...own } : { ...limit, reason: limitedTo(user) },
            )
          : own,
      );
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
    authorize: (attributes) =>
      isPrivileged(attributes.user)
        ? PRIVILEGED
        : firstOpinion(authorizers, attributes, NO_OPINION),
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

/**
 * The first decision that allows or denies; otherwise a refusal with all reasons. `before` is the
 * combined refusal of the authorizers that were already asked.
 */
function firstOpinion(
  authorizers: readonly Authorizer[],
  attributes: Attributes,
  before: Decision,
): Decision {
  let refused = before;
  let asked = 0;
  for (const authorizer of authorizers) {
    const decision = authorizer.authorize(attributes);
    asked++;
    if (isOpinion(decision)) return decision;
    if (decision.ask !== undefined) {
      const [rest, soFar] = [authorizers.slice(asked), refused];
      return andThen(decision, (final) =>
        isOpinion(final) ? final : firstOpinion(rest, attributes, joined(soFar, final)),
      );
    }
    refused = joined(refused, decision);
  }
  return refused;
}

const isOpinion = ({ allowed, denied = false }: Decision): boolean => allowed || denied;

function joined(first: Decision, second: Decision): Decision {
  if (second.reason === '' && second.error === undefined) return first;
  const reason = [first.reason, second.reason].filter((one) => one !== '').join('\n');
  const error = first.error ?? second.error;
  return { allowed: false, reason, ...(error !== undefined && { error }) };
}

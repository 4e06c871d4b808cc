/** The authorization modes of --authorization-mode, and the authorizers that they create. */

import type { StoreReader } from '../../store/types.ts';
import { type Authorizer, EVERYTHING } from './authorizer.ts';
import { combineAuthorizers } from './combine-authorizers.ts';
import { createNodeAuthorizer } from './nodes/authorizer.ts';
import { isOwnActor } from './own-actors.ts';
import { createRoleAuthorizer } from './rbac/authorizer.ts';
import { RoleIndex } from './rbac/role-index.ts';

export const AUTHORIZATION_MODES = ['Node', 'RBAC', 'ABAC', 'AlwaysAllow', 'AlwaysDeny'] as const;
export type AuthorizationMode = (typeof AUTHORIZATION_MODES)[number];

/** One authorizer of a chain: a built-in one by its name, or a webhook. */
export type Link = AuthorizationMode | Authorizer;

/** The authorizer, and the RBAC roles for the escalation check. */
export type Permissions = {
  readonly authorizer: Authorizer;
  /** Needed in every mode: the escalation check uses it. */
  readonly roles: RoleIndex;
  /** Authorizes the cluster's own components in every mode: the node authorizer, then RBAC. */
  readonly members: Authorizer;
  /** Replaces the chain behind `authorizer`. */
  setChain(links: readonly Link[]): void;
};

/**
 * The authorizers of one server: a request is allowed if any of `links` allows it. `policies` is
 * the authorizer of ABAC; default: it allows nothing.
 */
export function createPermissions(
  store: Pick<StoreReader, 'get' | 'view' | 'watch'>,
  links: readonly Link[],
  { policies = alwaysDeny }: { readonly policies?: Authorizer } = {},
): Permissions {
  const roles = new RoleIndex(store);
  const authorizers: Readonly<Record<AuthorizationMode, Authorizer>> = {
    Node: createNodeAuthorizer(store),
    RBAC: createRoleAuthorizer(roles),
    ABAC: policies,
    AlwaysAllow: alwaysAllow,
    AlwaysDeny: alwaysDeny,
  };
  const members = combineAuthorizers([authorizers.Node, authorizers.RBAC]);
  const chainOf = (all: readonly Link[]) =>
    combineAuthorizers(
      all.map((link) => (typeof link === 'string' ? authorizers[link] : forOthers(link, members))),
    );
  let chain = chainOf(links);
  return {
    authorizer: {
      get mayWait() {
        return chain.mayWait === true;
      },
      authorize: (attributes) => chain.authorize(attributes),
      rulesOf: (user, namespace) => chain.rulesOf(user, namespace),
    },
    roles,
    members,
    setChain(next) {
      chain = chainOf(next);
    },
  };
}

/**
 * Wraps a webhook so that it is not asked about the cluster's own components, whose permissions
 * admission also checks. `members` decides for those components instead.
 */
function forOthers(webhook: Authorizer, members: Authorizer): Authorizer {
  return {
    mayWait: true,
    authorize: (attributes) =>
      (isOwnActor(attributes.user) ? members : webhook).authorize(attributes),
    rulesOf: (user, namespace) => webhook.rulesOf(user, namespace),
  };
}

const alwaysAllow: Authorizer = {
  authorize: () => ({ allowed: true, reason: '' }),
  rulesOf: () => EVERYTHING,
};

const alwaysDeny: Authorizer = {
  authorize: () => ({ allowed: false, reason: 'Everything is forbidden.' }),
  rulesOf: () => ({ resourceRules: [], nonResourceRules: [] }),
};

/** The authorization modes of --authorization-mode, and the authorizers that they create. */

import type { StoreReader } from '../../store/types.ts';
import { type Authorizer, EVERYTHING } from './authorizer.ts';
import { combineAuthorizers } from './combine-authorizers.ts';
import { createNodeAuthorizer } from './nodes/authorizer.ts';
import { createRoleAuthorizer } from './rbac/authorizer.ts';
import { RoleIndex } from './rbac/role-index.ts';

export const AUTHORIZATION_MODES = ['Node', 'RBAC', 'ABAC', 'AlwaysAllow', 'AlwaysDeny'] as const;
export type AuthorizationMode = (typeof AUTHORIZATION_MODES)[number];

/** The authorizer, and the RBAC roles for the escalation check. */
export type Permissions = {
  readonly authorizer: Authorizer;
  /** Needed in every mode: the escalation check uses it. */
  readonly roles: RoleIndex;
  /** Authorizes the cluster's own components in every mode: the node authorizer, then RBAC. */
  readonly members: Authorizer;
};

/**
 * The authorizers of one server: a request is allowed if any of `modes` allows it. `policies` is
 * the authorizer of ABAC; default: it allows nothing.
 */
export function createPermissions(
  store: Pick<StoreReader, 'get' | 'view' | 'watch'>,
  modes: readonly AuthorizationMode[],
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
  return {
    authorizer: combineAuthorizers(modes.map((mode) => authorizers[mode])),
    roles,
    members: combineAuthorizers([authorizers.Node, authorizers.RBAC]),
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

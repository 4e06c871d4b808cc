/**
 * Authorizes the cluster's own components, regardless of --authorization-mode. Node agents have the
 * rights of system:nodes, and controllers the rights of their roles. The first leader creates these
 * roles while the controllers start. Until all the roles have existed once, a request that the
 * stored roles deny is also checked against the default policy.
 */

import {
  type DefaultPolicy,
  defaultPolicy,
  type FeatureRoles,
} from '../../agents/cluster/roles/default-policy.ts';
import type { Permissions } from '../api/auth/authorization-modes.ts';
import type { Authorizer } from '../api/auth/authorizer.ts';
import { isOwnActor } from '../api/auth/own-actors.ts';
import { createRoleAuthorizer } from '../api/auth/rbac/authorizer.ts';
import { RBAC_GROUP, RoleIndex } from '../api/auth/rbac/role-index.ts';
import { objectKey } from '../store/keys.ts';
import type { Key, StoreReader } from '../store/types.ts';

/** Returns the authorizer for clients in this process. */
export function memberAuthorizer(
  store: Pick<StoreReader, 'get'>,
  { members }: Pick<Permissions, 'members'>,
  featureRoles: FeatureRoles = {},
): Authorizer {
  let planned: Planned | undefined;
  let isComplete = false;
  return {
    authorize(attributes) {
      const decision = members.authorize(attributes);
      if (decision.allowed || isComplete) return decision;
      planned ??= plan(defaultPolicy(featureRoles));
      isComplete = planned.keys.every((key) => store.get(key) !== undefined);
      // The last role may have been created since the first check.
      return (isComplete ? members : planned.authorizer).authorize(attributes);
    },
    rulesOf: (user, namespace) => members.rulesOf(user, namespace),
  };
}

/**
 * Returns the permissions for admission, which checks further verbs such as `attest`. In these
 * checks too, the cluster's own actors may do whatever `member` (a `memberAuthorizer`) allows.
 */
export function admissionPermissions(permissions: Permissions, member: Authorizer): Permissions {
  const { authorizer } = permissions;
  return {
    ...permissions,
    authorizer: {
      get mayWait() {
        return authorizer.mayWait === true;
      },
      authorize(attributes) {
        const decision = isOwnActor(attributes.user) ? member.authorize(attributes) : undefined;
        return decision?.allowed ? decision : authorizer.authorize(attributes);
      },
      rulesOf: (user, namespace) => authorizer.rulesOf(user, namespace),
    },
  };
}

type Planned = { readonly keys: readonly Key[]; readonly authorizer: Authorizer };

function plan(policy: DefaultPolicy): Planned {
  const index = new RoleIndex();
  const keys: Key[] = [];
  for (const kind of Object.keys(policy) as (keyof DefaultPolicy)[]) {
    for (const object of policy[kind]) {
      const { namespace, name } = object.metadata;
      const place = { group: RBAC_GROUP, plural: `${kind.toLowerCase()}s`, name };
      const key = objectKey({ ...place, ...(namespace === undefined ? {} : { namespace }) });
      index.put({ key, object });
      keys.push(key);
    }
  }
  return { keys, authorizer: createRoleAuthorizer(index) };
}

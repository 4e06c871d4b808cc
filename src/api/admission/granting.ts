/**
 * RBAC escalation check: the author of a role must hold its permissions, or the verb `escalate` on
 * it; the author of a binding must hold the role's permissions, or the verb `bind` on it. The check
 * is not repeated when the write is applied: permissions that the author loses at the same moment
 * were valid at the request.
 */

import { sameMeaning } from '../../resources/common/equality.ts';
import type {
  ClusterRole,
  PolicyRule,
  Role,
  RoleBinding,
} from '../../resources/generated/kinds.ts';
import {
  countSingles,
  describeRule,
  quoted,
  uncoveredRules,
} from '../../resources/rbac/policy-rules.ts';
import type { KubeObject } from '../../resources/types.ts';
import { type Decision, isPrivileged, undecided } from '../auth/authorizer.ts';
import { ceilingOf } from '../auth/ceiling.ts';
import { sessionWarnings, uncoveredSessions } from '../auth/pod-sessions.ts';
import { rulesHeld } from '../auth/rbac/authorizer.ts';
import { RBAC_GROUP, roleKey } from '../auth/rbac/role-index.ts';
import { warnOnce } from '../objects/context.ts';
import { forbidden, notFound, subjectOf } from '../status.ts';
import type { AdmissionPlugin, AdmissionRequest } from './types.ts';

/** Only an administrator may write an aggregation rule, since it may select any role. */
const EVERYTHING: readonly PolicyRule[] = [
  { apiGroups: ['*'], resources: ['*'], verbs: ['*'] },
  { nonResourceURLs: ['*'], verbs: ['*'] },
];

/**
 * Maximum of single permissions that the check compares for one role. One rule can name millions:
 * every verb on every resource.
 */
const SINGLES_MAX = 100_000;

export const granting: AdmissionPlugin = {
  name: 'Granting',
  handles: ({ kind }, operation) => kind.group === RBAC_GROUP && operation !== 'delete',
  validate(request) {
    const { context, object, old, target } = request;
    for (const warning of sessionWarnings((object as Role).rules ?? [])) warnOnce(context, warning);
    if (isPrivileged(context.user)) return;
    // The garbage collector must be able to remove ownerReferences from roles that it could not
    // grant.
    if (old !== undefined && sameMeaning(withoutOwnership(object), withoutOwnership(old))) return;
    if (target.kind.plural.endsWith('bindings'))
      return checkBinding(request, object as RoleBinding);
    const role = {
      verb: 'escalate',
      plural: target.kind.plural,
      name: object.metadata.name,
    } as const;
    return unlessPermitted(request, role, () => checkRole(request, object as Role));
  },
};

function checkRole(request: AdmissionRequest, role: Role & ClusterRole): void {
  const { target, old } = request;
  const { name } = role.metadata;
  if (role.aggregationRule !== undefined || (old as ClusterRole)?.aggregationRule !== undefined) {
    if (missingRules(request, EVERYTHING).length > 0) {
      const why = 'must have cluster-admin privileges to use an aggregationRule';
      throw forbidden(subjectOf(target), name, why);
    }
  }
  checkHeld(request, role.rules ?? []);
}

function checkBinding(
  request: AdmissionRequest,
  { roleRef, metadata }: RoleBinding,
): void | Promise<void> {
  const { roles } = request.verbs.permissions ?? {};
  // Validation reports an invalid roleRef.
  if (roles === undefined || typeof roleRef?.name !== 'string') return;
  const plural = roleRef.kind === 'Role' ? 'roles' : 'clusterroles';
  return unlessPermitted(request, { verb: 'bind', plural, name: roleRef.name }, () => {
    const role = roles.rulesOf(roleKey(roleRef, metadata.namespace ?? ''));
    if (role === undefined) throw notFound({ group: RBAC_GROUP, plural }, roleRef.name);
    checkHeld(request, role.all);
  });
}

/**
 * Fails as `check` does, unless the user has the verb on the role. A webhook is asked last, and its
 * failure gives 503.
 */
function unlessPermitted(
  { verbs, context, object }: AdmissionRequest,
  role: { readonly verb: 'escalate' | 'bind'; readonly plural: string; readonly name: string },
  check: () => void,
): void | Promise<void> {
  const decision = verbs.permissions?.authorizer.authorize({
    user: context.user,
    verb: role.verb,
    group: RBAC_GROUP,
    resource: role.plural,
    subresource: '',
    namespace: object.metadata.namespace ?? '',
    name: role.name,
  });
  if (decision === undefined || decision.allowed) return;
  try {
    check();
  } catch (refused) {
    const conclude = ({ allowed, error }: Decision): void => {
      if (!allowed) throw error === undefined ? refused : undecided(error);
    };
    return decision.ask === undefined ? conclude(decision) : decision.ask().then(conclude);
  }
}

function missingRules(request: AdmissionRequest, wanted: readonly PolicyRule[]) {
  const { verbs, context, object } = request;
  if (verbs.permissions === undefined) return [];
  const namespace = object.metadata.namespace ?? '';
  const { roles } = verbs.permissions;
  for (const user of [context.user, ceilingOf(context.user)]) {
    if (user === undefined) continue;
    const held = rulesHeld(roles, user, namespace).rules;
    const missing = uncoveredRules(held, wanted);
    if (missing.length > 0) return missing;
    // By the ordinary comparison, `get` on `*` covers `get` on `pods/exec`. But only the rule that
    // names `pods/exec` opens a session, so check sessions separately.
    const sessions = uncoveredSessions(held, wanted);
    if (sessions.length > 0) return sessions;
  }
  return [];
}

function checkHeld(request: AdmissionRequest, rules: readonly PolicyRule[]): void {
  const singles = countSingles(rules);
  if (singles > SINGLES_MAX) {
    const why = `the rules are ${singles} permissions, each verb on each resource counted, and only ${SINGLES_MAX} can be compared with those held: split the role`;
    throw forbidden(subjectOf(request.target), request.object.metadata.name, why);
  }
  const missing = missingRules(request, rules);
  if (missing.length === 0) return;
  const { user } = request.context;
  const list = missing.map(describeRule).sort().join('\n');
  throw forbidden(
    subjectOf(request.target),
    request.object.metadata.name,
    `user ${JSON.stringify(user.name)} (groups=${quoted(user.groups)}) is attempting to grant RBAC permissions not currently held:\n${list}`,
  );
}

function withoutOwnership(object: KubeObject): KubeObject {
  const { ownerReferences, finalizers, managedFields, resourceVersion, ...metadata } =
    object.metadata;
  return { ...object, metadata };
}

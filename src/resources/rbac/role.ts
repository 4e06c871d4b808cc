/** Roles and ClusterRoles: sets of permissions. */

import { PLAIN_TABLE } from '../common/columns.ts';
import { declareKind, type KindDeclaration, PLAIN } from '../common/declare-kind.ts';
import { invalid, required } from '../common/field-errors.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateLabelSelector } from '../common/selectors-validation.ts';
import type { ClusterRole, PolicyRule, Role } from '../generated/kinds.ts';
import type { FieldError, KubeObject } from '../types.ts';

/** The declaration of Role. */
export const roleKind = declareKind<Role>({
  ...common<Role>('Role'),
  plural: 'roles',
  namespaced: true,
  validate: ({ rules }) => ruleErrors(rules ?? [], true),
});

/** The declaration of ClusterRole. */
export const clusterRoleKind = declareKind<ClusterRole>({
  ...common<ClusterRole>('ClusterRole'),
  plural: 'clusterroles',
  namespaced: false,
  validate: validateClusterRole,
});

function common<T extends KubeObject>(
  kind: string,
): Omit<KindDeclaration<T>, 'plural' | 'namespaced'> {
  const group = 'rbac.authorization.k8s.io';
  const replaced = { storage: `${group}/v1`, lifetime: ['v1.17', 'v1.22'] } as const;
  return {
    ...PLAIN,
    ...PLAIN_TABLE,
    group,
    version: 'v1',
    kind,
    schema: `io.k8s.api.rbac.v1.${kind}`,
    served: [
      olderVersion<T>(kind, group, 'v1beta1', replaced),
      olderVersion<T>(kind, group, 'v1alpha1', replaced),
    ],
    createOnUpdate: true,
    nameRule: 'path-segment',
  };
}

/** Validates a ClusterRole's rules and `aggregationRule`. */
function validateClusterRole(role: ClusterRole): FieldError[] {
  const errors = ruleErrors(role.rules ?? [], false);
  if (role.aggregationRule === undefined) return errors;
  const at = 'aggregationRule.clusterRoleSelectors';
  const selectors = role.aggregationRule.clusterRoleSelectors ?? [];
  if (selectors.length === 0) {
    const why = 'at least one clusterRoleSelector required if aggregationRule is non-nil';
    errors.push(required(at, why));
  }
  selectors.forEach((selector, index) => {
    const found = validateLabelSelector(selector, `${at}[${index}]`);
    errors.push(...found);
    if (found.length > 0) {
      errors.push(invalid(`${at}[${index}]`, undefined, 'invalid label selector.'));
    }
  });
  return errors;
}

function ruleErrors(rules: readonly PolicyRule[], namespaced: boolean): FieldError[] {
  return rules.flatMap((rule, index) => {
    const at = `rules[${index}]`;
    const { verbs = [], apiGroups = [], resources = [], resourceNames = [] } = rule;
    const { nonResourceURLs: urls = [] } = rule;
    const errors: FieldError[] = [];
    if (verbs.length === 0) {
      errors.push(required(`${at}.verbs`, 'verbs must contain at least one value'));
    }
    if (urls.length > 0) {
      const found = (why: string) => errors.push(invalid(`${at}.nonResourceURLs`, urls, why));
      if (namespaced) found('namespaced rules cannot apply to non-resource URLs');
      if (apiGroups.length + resources.length + resourceNames.length > 0) {
        found('rules cannot apply to both regular resources and non-resource URLs');
      }
      return errors;
    }
    if (apiGroups.length === 0) {
      errors.push(required(`${at}.apiGroups`, 'resource rules must supply at least one api group'));
    }
    if (resources.length === 0) {
      errors.push(required(`${at}.resources`, 'resource rules must supply at least one resource'));
    }
    return errors;
  });
}

/** Aggregation of ClusterRoles, and reconciliation of default roles and bindings. Pure. */

import { sameMeaning } from '../../../src/resources/common/equality.ts';
import { matchesSelector, requirementsOf } from '../../../src/resources/common/labels.ts';
import { uncoveredRules } from '../../../src/resources/rbac/policy-rules.ts';
import type { ObjectMeta } from '../../../src/resources/types.ts';
import type {
  ClusterRole,
  ClusterRoleBinding,
  PolicyRule,
  Role,
  RoleBinding,
} from '../../common/kinds.ts';

/** `false` on a default role or binding: it is not reconciled. */
const AUTOUPDATE = 'rbac.authorization.kubernetes.io/autoupdate';

type AnyRole = Role & Pick<ClusterRole, 'aggregationRule'>;
type AnyBinding = RoleBinding | ClusterRoleBinding;

/**
 * The rules of an aggregated role: those of all roles that its selectors match, without duplicates,
 * ordered by role name.
 */
export function aggregatedRules(role: ClusterRole, all: readonly ClusterRole[]): PolicyRule[] {
  const rules: PolicyRule[] = [];
  const byName = all.toSorted((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1));
  for (const selector of role.aggregationRule?.clusterRoleSelectors ?? []) {
    const requirements = requirementsOf(selector);
    if (requirements === undefined) continue;
    for (const { metadata, rules: found = [] } of byName) {
      if (metadata.name === role.metadata.name) continue;
      if (!matchesSelector(requirements, metadata.labels)) continue;
      rules.push(...found.filter((rule) => !rules.some((known) => sameMeaning(known, rule))));
    }
  }
  return rules;
}

/**
 * The present role with the missing parts of the default one; undefined if nothing is missing.
 * Additions by users are kept.
 */
export function completeRole<T extends AnyRole>(present: T, wanted: T): T | undefined {
  const metadata = completeMetadata(present.metadata, wanted.metadata);
  if (metadata === 'protected') return undefined;
  // The rules of an aggregated role come from the roles that it selects.
  const aggregates = wanted.aggregationRule !== undefined;
  const { rules = [] } = present;
  const missing = aggregates ? [] : uncoveredRules(rules, wanted.rules ?? []);
  const regained = aggregates && present.aggregationRule === undefined;
  if (metadata === undefined && missing.length === 0 && !regained) return undefined;
  return {
    ...present,
    metadata: metadata ?? present.metadata,
    ...(regained ? { aggregationRule: wanted.aggregationRule } : {}),
    rules: [...rules, ...missing],
  };
}

/**
 * As completeRole, for the subjects of a binding. A binding with another roleRef belongs to the
 * administrator.
 */
export function completeBinding<T extends AnyBinding>(present: T, wanted: T): T | undefined {
  const metadata = completeMetadata(present.metadata, wanted.metadata);
  if (metadata === 'protected' || !sameMeaning(present.roleRef, wanted.roleRef)) return undefined;
  const { subjects = [] } = present;
  const missing = (wanted.subjects ?? []).filter(
    (subject) => !subjects.some((known) => sameMeaning(known, subject)),
  );
  if (metadata === undefined && missing.length === 0) return undefined;
  return {
    ...present,
    metadata: metadata ?? present.metadata,
    subjects: [...subjects, ...missing],
  };
}

/** Metadata with missing labels and annotations; changed values are kept. */
function completeMetadata(
  present: ObjectMeta,
  wanted: ObjectMeta,
): ObjectMeta | 'protected' | undefined {
  if (present.annotations?.[AUTOUPDATE] === 'false') return 'protected';
  const labels = { ...wanted.labels, ...present.labels };
  const annotations = { ...wanted.annotations, ...present.annotations };
  const same =
    sameMeaning(labels, present.labels ?? {}) &&
    sameMeaning(annotations, present.annotations ?? {});
  return same ? undefined : { ...present, labels, annotations };
}

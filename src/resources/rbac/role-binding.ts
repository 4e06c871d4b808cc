/**
 * RoleBindings and ClusterRoleBindings: grant a role to subjects, in a namespace or in the cluster.
 */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN, wideColumn } from '../common/columns.ts';
import { declareKind, type KindDeclaration, PLAIN } from '../common/declare-kind.ts';
import { sameMeaning } from '../common/equality.ts';
import { invalid, notSupported, required } from '../common/field-errors.ts';
import { pathSegmentProblems } from '../common/names-validation.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateDnsSubdomain, validateName } from '../common/values-validation.ts';
import type { ClusterRoleBinding, RbacSubject, RoleBinding } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

type Binding = RoleBinding | ClusterRoleBinding;
/** In v1alpha1, a subject had an apiVersion in place of apiGroup. */
type AlphaSubject = RbacSubject & { apiVersion?: string | undefined };

const GROUP = 'rbac.authorization.k8s.io';

/** The declaration of RoleBinding. */
export const roleBindingKind = declareKind<RoleBinding>({
  ...common<RoleBinding>('RoleBinding'),
  plural: 'rolebindings',
  namespaced: true,
  validate: (binding) => bindingErrors(binding, ['Role', 'ClusterRole']),
});

/** The declaration of ClusterRoleBinding. */
export const clusterRoleBindingKind = declareKind<ClusterRoleBinding>({
  ...common<ClusterRoleBinding>('ClusterRoleBinding'),
  plural: 'clusterrolebindings',
  namespaced: false,
  validate: (binding) => bindingErrors(binding, ['ClusterRole']),
});

function common<T extends Binding>(
  kind: string,
): Omit<KindDeclaration<T>, 'plural' | 'namespaced'> {
  const replaced = { storage: `${GROUP}/v1`, lifetime: ['v1.17', 'v1.22'] } as const;
  return {
    ...PLAIN,
    group: GROUP,
    version: 'v1',
    kind,
    schema: `io.k8s.api.rbac.v1.${kind}`,
    served: [
      olderVersion<T>(kind, GROUP, 'v1beta1', replaced),
      olderVersion<T>(kind, GROUP, 'v1alpha1', {
        ...replaced,
        convert: {
          toStorage: (binding) => binding.subjects?.forEach(subjectFromAlpha),
          fromStorage: (binding) => binding.subjects?.forEach(subjectToAlpha),
        },
      }),
    ],
    createOnUpdate: true,
    nameRule: 'path-segment',
    defaults: (binding) => {
      binding.roleRef ??= { apiGroup: GROUP, kind: '', name: '' };
      binding.roleRef.apiGroup ||= GROUP;
      for (const subject of binding.subjects ?? []) {
        if (subject.kind === 'User' || subject.kind === 'Group') subject.apiGroup ||= GROUP;
      }
    },
    validateUpdate: validateBindingUpdate,
    columns: [
      NAME_COLUMN,
      column('Role', 'The role that is given.'),
      AGE_COLUMN,
      wideColumn('Users', 'Users who have the role.'),
      wideColumn('Groups', 'Groups that have the role.'),
      wideColumn('ServiceAccounts', 'Service accounts that have the role.'),
    ],
    cells: (binding, nowMs) => [
      binding.metadata.name,
      `${binding.roleRef?.kind ?? ''}/${binding.roleRef?.name ?? ''}`,
      ageCell(binding, nowMs),
      namesOf(binding, 'User'),
      namesOf(binding, 'Group'),
      namesOf(binding, 'ServiceAccount'),
    ],
  };
}

function namesOf(binding: Binding, kind: string): string {
  return (binding.subjects ?? [])
    .filter((subject) => subject.kind === kind)
    .map(({ name, namespace }) => (kind === 'ServiceAccount' ? `${namespace ?? ''}/${name}` : name))
    .join(', ');
}

function subjectFromAlpha(subject: AlphaSubject): void {
  const { apiVersion = '' } = subject;
  delete subject.apiVersion;
  if (subject.kind === 'User' && subject.name === '*') {
    // The user `*` of v1alpha1 meant all authenticated users.
    subject.kind = 'Group';
    subject.name = 'system:authenticated';
  }
  if (['User', 'Group'].includes(subject.kind)) subject.apiGroup = GROUP;
  else if (subject.kind !== 'ServiceAccount' && apiVersion.includes('/')) {
    subject.apiGroup = apiVersion.slice(0, apiVersion.indexOf('/'));
  }
}

function subjectToAlpha(subject: AlphaSubject): void {
  const { apiGroup = '' } = subject;
  delete subject.apiGroup;
  subject.apiVersion = apiGroup === '' ? 'v1' : `${apiGroup}/v1alpha1`;
}

/**
 * Validates an update of either binding: `roleRef` is immutable, since the escalation check was
 * made against the binding's author.
 */
function validateBindingUpdate(binding: Binding, old: Binding): FieldError[] {
  return sameMeaning(binding.roleRef, old.roleRef)
    ? []
    : [invalid('roleRef', binding.roleRef, 'cannot change roleRef')];
}

function bindingErrors(binding: Binding, roleKinds: readonly string[]): FieldError[] {
  const { apiGroup = '', kind = '', name } = binding.roleRef ?? {};
  const errors: FieldError[] = [];
  if (apiGroup !== GROUP) errors.push(notSupported('roleRef.apiGroup', apiGroup, [GROUP]));
  if (!roleKinds.includes(kind)) errors.push(notSupported('roleRef.kind', kind, roleKinds));
  errors.push(...validateName(name, pathSegmentProblems, 'roleRef.name'));
  const namespaced = roleKinds.includes('Role');
  (binding.subjects ?? []).forEach((subject, index) => {
    errors.push(...subjectErrors(subject, namespaced, `subjects[${index}]`));
  });
  return errors;
}

function subjectErrors(subject: RbacSubject, namespaced: boolean, at: string): FieldError[] {
  const { kind = '', name = '', apiGroup = '', namespace = '' } = subject;
  const errors: FieldError[] = [];
  switch (kind) {
    case 'ServiceAccount':
      errors.push(...validateDnsSubdomain(name, `${at}.name`));
      if (apiGroup !== '') errors.push(notSupported(`${at}.apiGroup`, apiGroup, ['']));
      if (!namespaced && namespace === '') errors.push(required(`${at}.namespace`));
      return errors;
    case 'User':
    case 'Group':
      if (name === '') {
        errors.push(required(`${at}.name`));
      }
      if (apiGroup !== GROUP) errors.push(notSupported(`${at}.apiGroup`, apiGroup, [GROUP]));
      return errors;
    default:
      if (name === '') errors.push(required(`${at}.name`));
      errors.push(notSupported(`${at}.kind`, kind, ['ServiceAccount', 'User', 'Group']));
      return errors;
  }
}

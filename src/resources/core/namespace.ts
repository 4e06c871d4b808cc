/** Namespaces. A deleted one stays Terminating until its finalizer is removed. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, PLAIN, takeMetadata, validatorsOf } from '../common/declare-kind.ts';
import { invalid } from '../common/field-errors.ts';
import { validateFinalizerDomain } from '../common/metadata-validation.ts';
import { labelKeyProblems } from '../common/names-validation.ts';
import { validateGrammar } from '../common/values-validation.ts';
import type { Namespace } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

/** Label with the namespace's name, for selectors. */
const NAME_LABEL = 'kubernetes.io/metadata.name';

/** The declaration of Namespace. */
export const namespaceKind = declareKind<Namespace>({
  ...PLAIN,
  group: '',
  version: 'v1',
  kind: 'Namespace',
  plural: 'namespaces',
  shortNames: ['ns'],
  namespaced: false,
  schema: 'io.k8s.api.core.v1.Namespace',
  hasStatus: true,
  subresources: [
    {
      name: 'finalize',
      kind: 'Namespace',
      verbs: ['update'],
      part: { take: takeFinalizers, validate: validateFinalizers },
    },
  ],
  deletedSingly: true,
  nameRule: 'dns-label',
  defaults: (namespace) => {
    if (namespace.metadata.name) {
      namespace.metadata.labels = {
        ...namespace.metadata.labels,
        [NAME_LABEL]: namespace.metadata.name,
      };
    }
    namespace.spec ??= {};
    namespace.status ??= {};
    namespace.status.phase ||= 'Active';
  },
  prepareCreate: (namespace) => {
    namespace.status = { phase: 'Active' };
    const finalizers = namespace.spec?.finalizers ?? [];
    namespace.spec = {
      ...namespace.spec,
      finalizers: finalizers.includes('kubernetes') ? finalizers : [...finalizers, 'kubernetes'],
    };
  },
  prepareUpdate: (namespace, old) => {
    // Only the finalize subresource removes finalizers from `spec.finalizers`.
    namespace.spec = { ...namespace.spec, finalizers: old.spec?.finalizers };
    namespace.status = old.status;
  },
  validate: validateNamespace,
  validateStatusUpdate: validateNamespaceStatus,
  selectableFields: (namespace) => ({ 'status.phase': namespace.status?.phase ?? '' }),
  columns: [NAME_COLUMN, column('Status', 'The status of the namespace.'), AGE_COLUMN],
  cells: (namespace, nowMs) => [
    namespace.metadata.name,
    namespace.status?.phase ?? '',
    ageCell(namespace, nowMs),
  ],
});

/** Validates a Namespace's finalizers. */
function validateNamespace(namespace: Namespace): FieldError[] {
  return (namespace.spec?.finalizers ?? []).flatMap((finalizer) =>
    finalizerErrors(finalizer, 'spec.finalizers'),
  );
}

/** The finalize subresource replaces `spec.finalizers`, and the metadata that clients may write. */
function takeFinalizers(namespace: Namespace, given: Namespace): void {
  takeMetadata(namespace.metadata, given.metadata);
  const finalizers = [...(given.spec?.finalizers ?? [])];
  namespace.spec = finalizers.length > 0 ? { finalizers } : {};
}

/** As `validateNamespace`, for the finalize subresource. */
function validateFinalizers(namespace: Namespace, old: Namespace): FieldError[] {
  const { nameRule, namespaced } = namespaceKind;
  const ofMetadata = validatorsOf<Namespace>({ nameRule, namespaced }).validateUpdate(
    namespace,
    old,
  );
  const ofSpec = (namespace.spec?.finalizers ?? []).flatMap((finalizer, index) =>
    finalizerErrors(finalizer, `spec.finalizers[${index}]`),
  );
  return [...ofMetadata, ...ofSpec];
}

function finalizerErrors(finalizer: string, at: string): FieldError[] {
  return [
    ...validateGrammar(finalizer, labelKeyProblems, at),
    ...validateFinalizerDomain(finalizer, at),
  ];
}

/** Validates a Namespace's status: `phase` is Terminating exactly if deletionTimestamp is set. */
function validateNamespaceStatus({ metadata, status }: Namespace): FieldError[] {
  const [phase, when] =
    metadata.deletionTimestamp === undefined ? ['Active', 'empty'] : ['Terminating', 'not empty'];
  if (status?.phase === phase) return [];
  const why = `may only be '${phase}' if \`deletionTimestamp\` is ${when}`;
  return [invalid('status.Phase', status?.phase ?? '', why)];
}

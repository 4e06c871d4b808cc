/**
 * ControllerRevisions: former pod templates of StatefulSets and DaemonSets. Their data is
 * immutable.
 */
import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, PLAIN } from '../common/declare-kind.ts';
import { required } from '../common/field-errors.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateNonNegative, validateUnchanged } from '../common/values-validation.ts';
import type { ControllerRevision } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

/** The declaration of ControllerRevision. */
export const controllerRevisionKind = declareKind<ControllerRevision>({
  ...PLAIN,
  group: 'apps',
  version: 'v1',
  kind: 'ControllerRevision',
  plural: 'controllerrevisions',
  namespaced: true,
  schema: 'io.k8s.api.apps.v1.ControllerRevision',
  served: (['v1beta2', 'v1beta1'] as const).map((version) =>
    olderVersion<ControllerRevision>('ControllerRevision', 'apps', version, {
      storage: 'apps/v1',
      lifetime: ['v1.9', 'v1.16'],
    }),
  ),
  validate: ({ data, revision }) => [
    ...validateNonNegative(revision, 'revision'),
    ...dataErrors(data),
  ],
  validateUpdate: ({ data }, old) => validateUnchanged(data ?? null, old.data, 'data'),
  columns: [
    NAME_COLUMN,
    column('Controller', 'Whose revision it is.'),
    column('Revision', 'Its number; newer ones are higher.'),
    AGE_COLUMN,
  ],
  cells: (object, nowMs) => [
    object.metadata.name,
    controllerName(object),
    object.revision ?? 0,
    ageCell(object, nowMs),
  ],
});

function dataErrors(data: unknown): FieldError[] {
  if (data === undefined || data === null) return [required('data', 'data is mandatory')];
  if (typeof data === 'object' && !Array.isArray(data)) return [];
  return [required('data', 'data must be a valid JSON object')];
}

/** The owner in kubectl's form: `daemonset.apps/agent`. */
function controllerName({ metadata }: ControllerRevision): string {
  const owner = metadata.ownerReferences?.find(({ controller }) => controller === true);
  if (owner === undefined) return '<none>';
  const [group, version] = (owner.apiVersion ?? '').split('/');
  const suffix = version === undefined ? '' : `.${group}`;
  return `${(owner.kind ?? '').toLowerCase()}${suffix}/${owner.name}`;
}

/**
 * RuntimeClasses: the container runtime handler of pods, with its overhead and scheduling
 * constraints.
 */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, PLAIN } from '../common/declare-kind.ts';
import { meaningOf, repeats } from '../common/equality.ts';
import { duplicate } from '../common/field-errors.ts';
import { validateLabels } from '../common/metadata-validation.ts';
import { dnsLabelProblems } from '../common/names-validation.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateResources } from '../common/resources-validation.ts';
import { validateGrammar, validateUnchanged } from '../common/values-validation.ts';
import { validateTolerations } from '../core/pod/validation/scheduling.ts';
import type { RuntimeClass } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

/** The declaration of RuntimeClass. */
export const runtimeClassKind = declareKind<RuntimeClass>({
  ...PLAIN,
  updatesNeedVersion: true,
  group: 'node.k8s.io',
  version: 'v1',
  kind: 'RuntimeClass',
  plural: 'runtimeclasses',
  namespaced: false,
  schema: 'io.k8s.api.node.v1.RuntimeClass',
  served: [
    olderVersion('RuntimeClass', 'node.k8s.io', 'v1beta1', {
      storage: 'node.k8s.io/v1',
      lifetime: ['v1.22', 'v1.25'],
    }),
  ],
  plainFinalizers: true,
  validate: validateRuntimeClass,
  validateUpdate: ({ handler }, old) => validateUnchanged(handler, old.handler, 'handler'),
  columns: [NAME_COLUMN, column('Handler', 'The runtime, as the node calls it.'), AGE_COLUMN],
  cells: (runtimeClass, nowMs) => [
    runtimeClass.metadata.name,
    runtimeClass.handler ?? '',
    ageCell(runtimeClass, nowMs),
  ],
});

function validateRuntimeClass(given: RuntimeClass): FieldError[] {
  const { handler = '', overhead, scheduling } = given;
  const tolerations = scheduling?.tolerations ?? [];
  const isRepeated = repeats(tolerations.map(meaningOf));
  return [
    ...validateGrammar(handler, dnsLabelProblems, 'handler'),
    ...validateResources({ limits: overhead?.podFixed }, 'overhead'),
    ...validateLabels(scheduling?.nodeSelector, 'scheduling.nodeSelector'),
    // Upstream's path repeats the field's name.
    ...validateTolerations(tolerations, 'scheduling.tolerations.tolerations'),
    ...tolerations.flatMap((toleration, index) =>
      isRepeated[index] ? [duplicate(`scheduling.tolerations[${index}]`, toleration)] : [],
    ),
  ];
}

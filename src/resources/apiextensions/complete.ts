/**
 * Checks the field types of a CustomResourceDefinition's schemas. In some places OpenAPI allows
 * either a schema or another value, so the general check of incoming objects skips those places.
 * They are checked here, before other code relies on them.
 */
import { checkStructure } from '../common/decode.ts';
import { invalid } from '../common/field-errors.ts';
import { forEachSubschema, isSchema } from '../custom/schema.ts';
import type { CustomResourceDefinition, JSONSchemaProps } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

/** Fields that hold a schema or another value. */
const EITHER = ['items', 'additionalProperties'] as const;
const TYPES = 'io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.';

/**
 * Sets required fields that a definition leaves out and drops unknown fields of schemas, in place.
 * Returns an error for each value that is not a schema where one belongs; a definition with such
 * errors must not be read further. Idempotent.
 */
export function completeDefinition(definition: CustomResourceDefinition): FieldError[] {
  definition.spec ??= { group: '', names: { plural: '', kind: '' }, scope: '', versions: [] };
  const { spec } = definition;
  spec.names ??= { plural: '', kind: '' };
  const errors = shape(spec, 'CustomResourceDefinitionSpec', 'spec');
  if (errors.length > 0) return errors;
  spec.versions.forEach((version, index) => {
    const schema = version.schema?.openAPIV3Schema;
    const path = `spec.versions[${index}].schema.openAPIV3Schema`;
    if (schema !== undefined) completeBelow(schema, path, errors);
  });
  return errors;
}

function completeBelow(schema: JSONSchemaProps, path: string, errors: FieldError[]): void {
  for (const name of EITHER) {
    const inner = schema[name];
    if (!isSchema(inner)) continue;
    const at = `${path}.${name}`;
    const wrong = shape(inner, 'JSONSchemaProps', at);
    if (wrong.length === 0) completeBelow(inner, at, errors);
    else errors.push(...wrong);
  }
  forEachSubschema(schema, path, (inner, at) => {
    // The loop above has already completed `items` and `additionalProperties`.
    if (inner !== schema.items && inner !== schema.additionalProperties) {
      completeBelow(inner, at, errors);
    }
  });
}

function shape(value: object, type: string, path: string): FieldError[] {
  return checkStructure(value, TYPES + type)
    .filter(({ kind }) => kind === 'type')
    .map((problem) => invalid(path, '', problem.message));
}

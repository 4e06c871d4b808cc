/**
 * `status.typeChecking` of a ValidatingAdmissionPolicy: its expressions, checked once more with the
 * schemas of the kinds that it matches. Pure. The warnings do not change what the policy does.
 */

import { DYN, namedType, STRING, TIMESTAMP, type Type } from '../cel/types.ts';
import { type FieldSchema, schemaTable, type TypeMeta } from '../common/schema.ts';
import { declaredField, resourceType } from '../custom/rules/types.ts';
import { compileSchema } from '../custom/schema.ts';
import type {
  ExpressionWarning,
  JSONSchemaProps,
  ValidatingAdmissionPolicy,
} from '../generated/kinds.ts';
import { ExpressionScope } from './expression-scope.ts';

/** A kind with the name of its generated schema, or with the schema of its definition. */
export type TypedKind = TypeMeta & { readonly schema: string | JSONSchemaProps };

export type TypeCheck = {
  readonly spec: ValidatingAdmissionPolicy['spec'];
  readonly objects: readonly TypedKind[];
  /** Absent: the policy has no `paramKind`, or no such kind is served. */
  readonly params?: TypedKind | undefined;
};

/**
 * The limit for the total length of a policy's warnings. Each warning quotes its expression, and
 * the status with all warnings has to fit into one request.
 */
const WARNINGS_LENGTH_MAX = 128 * 1024;
const OMITTED = '... further warnings are omitted\n';
const METADATA = 'io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta';
const SCALARS: Readonly<Record<string, Type>> = {
  string: STRING,
  integer: namedType('int'),
  number: namedType('double'),
  boolean: namedType('bool'),
  bytes: namedType('bytes'),
  time: namedType(TIMESTAMP),
  'micro-time': namedType(TIMESTAMP),
  'int-or-string': DYN,
};

/** The warnings about the expressions and message expressions of `validations`. */
export function typeWarnings({ spec, objects, params }: TypeCheck): ExpressionWarning[] {
  const scopes = objects.map((kind) => {
    const scope = new ExpressionScope({ object: typeOf(kind), params: params && typeOf(params) });
    scope.openVariables();
    for (const { name, expression } of spec.variables ?? []) scope.define(name, expression);
    return { scope, title: `${kind.group}/${kind.version}, Kind=${kind.kind}` };
  });
  const warnings: ExpressionWarning[] = [];
  let room = WARNINGS_LENGTH_MAX;
  for (const [index, validation] of (spec.validations ?? []).entries()) {
    for (const field of ['expression', 'messageExpression'] as const) {
      const expression = validation[field];
      if (!expression) continue;
      const warning = scopes
        .flatMap(({ scope, title }) => {
          const issues = scope.typeIssues(expression);
          return issues === undefined ? [] : `${title}: ${issues}\n`;
        })
        .join('\n');
      if (warning === '') continue;
      const fieldRef = `spec.validations[${index}].${field}`;
      if (warning.length > room) {
        const cut = warning.slice(0, room).toWellFormed();
        return [...warnings, { fieldRef, warning: cut + OMITTED }];
      }
      warnings.push({ fieldRef, warning });
      room -= warning.length;
    }
  }
  return warnings;
}

function typeOf({ kind, schema }: TypedKind): Type {
  if (typeof schema === 'string') return generatedType(schema, kind);
  return resourceType(compileSchema(schema), kind, (name) => generatedType(METADATA, name));
}

function generatedType(schema: string, name: string): Type {
  const declared = schemaTable()[schema]?.fields ?? {};
  const fields = (identifier: string) =>
    declaredField(identifier, name, (field, path) =>
      Object.hasOwn(declared, field) ? fieldType(declared[field], path) : undefined,
    );
  return { name, params: [], fields };
}

/** A quantity has no type upstream, so a field that holds quantities counts as undefined. */
function fieldType(field: FieldSchema | undefined, name: string): Type | undefined {
  if (field === undefined) return undefined;
  const { type, ref = '', items, values } = field;
  if (type === 'object' || type === 'any') return generatedType(ref, name);
  if (type === 'array') {
    const item = fieldType(items, `${name}.@idx`);
    return item && namedType('list', item);
  }
  if (type !== 'map') return SCALARS[type];
  const value = fieldType(values, `${name}.@elem`);
  return value && namedType('map', STRING, value);
}

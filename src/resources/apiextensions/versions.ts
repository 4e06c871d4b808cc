/**
 * Validation of the versions of a CustomResourceDefinition: schema, subresources, printer columns
 * and selectable fields.
 */
import { duplicate, forbidden, invalid, required, tooMany } from '../common/field-errors.ts';
import { ruleErrors } from '../custom/rules/rule-errors.ts';
import { compileSchema } from '../custom/schema.ts';
import type { CustomResourceDefinitionVersion, JSONSchemaProps } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { defaultErrors, defaultRuleErrors } from './default-rules.ts';
import { schemaErrors } from './schema-rules.ts';
import { structuralErrors } from './structure.ts';
import type { SharedPart } from './v1beta1.ts';

const COLUMN_TYPES = ['boolean', 'date', 'integer', 'number', 'string'];
const COLUMN_FORMATS = [
  'byte',
  'date',
  'date-time',
  'double',
  'float',
  'int32',
  'int64',
  'password',
];
const SELECTABLE_TYPES = ['string', 'boolean', 'integer'];
const SELECTABLE_FIELDS_MAX = 8;

/**
 * Fields that the root schema may have if the status subresource is enabled. They are restricted
 * because the schema of `status` is split off from the root schema.
 */
const ROOT_FIELDS = [
  'description',
  'type',
  'format',
  'title',
  'maximum',
  'exclusiveMaximum',
  'minimum',
  'exclusiveMinimum',
  'maxLength',
  'minLength',
  'pattern',
  'maxItems',
  'minItems',
  'uniqueItems',
  'multipleOf',
  'required',
  'items',
  'properties',
  'externalDocs',
  'example',
  'x-kubernetes-preserve-unknown-fields',
  'x-kubernetes-validations',
];
/** Fields that count as set even if they are empty. */
const SAID_WHEN_EMPTY = ['$ref', 'x-kubernetes-list-type', 'x-kubernetes-map-type'];

type Version = CustomResourceDefinitionVersion;

/** Describes the fields that `partsErrors` checks: their paths, and the versions they apply to. */
export type PartsContext = {
  readonly path: string;
  readonly schemaPath: string;
  readonly versions: readonly Version[];
  /** False in v1beta1 definitions with `preserveUnknownFields: true`. */
  readonly isStructural: boolean;
};

/** Validates the fields that one version has alone, or that all share. */
export function partsErrors(parts: Pick<Version, SharedPart>, context: PartsContext): FieldError[] {
  const { path } = context;
  const schema = parts.schema?.openAPIV3Schema;
  return [
    ...(schema === undefined ? [] : rootErrors(schema, context)),
    ...scaleErrors(parts.subresources, `${path}.subresources.scale`),
    ...columnErrors(parts.additionalPrinterColumns, `${path}.additionalPrinterColumns`),
    ...selectableErrors(parts.selectableFields, `${path}.selectableFields`, context.versions),
  ];
}

function rootErrors(schema: JSONSchemaProps, context: PartsContext): FieldError[] {
  const { isStructural, versions } = context;
  const path = `${context.schemaPath}.openAPIV3Schema`;
  const hasStatus = versions.some(({ subresources }) => subresources?.status !== undefined);
  const errors = hasStatus ? besideStatusErrors(schema, path) : [];
  if (schema.nullable === true) {
    errors.push(forbidden(`${path}.nullable`, 'nullable cannot be true at the root'));
  }
  const structural = isStructural ? structuralErrors(schema, path) : [];
  errors.push(...structural);
  // Defaults and rules can only be checked in a structural schema.
  if (structural.length === 0) errors.push(...defaultErrors(schema, path));
  errors.push(...schemaErrors(schema, path));
  if (errors.length > 0) return errors;
  const wrongRules = ruleErrors(compileSchema(schema), path);
  return wrongRules.length > 0 ? wrongRules : defaultRuleErrors(schema, path);
}

function besideStatusErrors(schema: JSONSchemaProps, path: string): FieldError[] {
  const { type = '' } = schema;
  if (type !== '' && type !== 'object') {
    const detail =
      'only "object" is allowed as the type at the root of the schema if the status subresource is enabled';
    return [invalid(`${path}.type`, type, detail)];
  }
  const isSaid = (name: string, value: unknown) =>
    value !== undefined && value !== false && (value !== '' || SAID_WHEN_EMPTY.includes(name));
  const others = Object.entries(schema).filter(
    ([name, value]) => isSaid(name, value) && !ROOT_FIELDS.includes(name),
  );
  if (others.length === 0) return [];
  const detail = `only [${ROOT_FIELDS.map(goName).join(' ')}] fields are allowed at the root of the schema if the status subresource is enabled`;
  return [invalid(path, schema, detail)];
}

/** A field's Go name, as upstream's messages have it: `XPreserveUnknownFields`. */
function goName(name: string): string {
  const words = name.replace('kubernetes-', '').split('-');
  return words.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join('');
}

function scaleErrors(subresources: Version['subresources'], at: string): FieldError[] {
  const scale = subresources?.scale;
  if (scale === undefined) return [];
  const check = (name: string, value: string, places: string, roots: readonly string[]) => {
    const field = `${at}.${name}`;
    if (value === '') return [required(field)];
    if (!value.startsWith('.')) return [notSimple(value, field)];
    if (roots.some((root) => value.startsWith(`${root}.`))) return [];
    return [invalid(field, value, `should be a json path under ${places}`)];
  };
  const { specReplicasPath, statusReplicasPath, labelSelectorPath = '' } = scale;
  const either = 'either .spec or .status';
  return [
    ...check('specReplicasPath', specReplicasPath, '.spec', ['.spec']),
    ...check('statusReplicasPath', statusReplicasPath, '.status', ['.status']),
    ...(labelSelectorPath === ''
      ? []
      : check('labelSelectorPath', labelSelectorPath, either, ['.spec', '.status'])),
  ];
}

function columnErrors(
  columns: Version['additionalPrinterColumns'] = [],
  path: string,
): FieldError[] {
  return columns.flatMap((column, index) => {
    const at = `${path}[${index}]`;
    const errors: FieldError[] = [];
    const one = (values: readonly string[]) => `must be one of ${values.join(',')}`;
    if (column.name === '') errors.push(required(`${at}.name`));
    if (column.type === '') errors.push(required(`${at}.type`, one(COLUMN_TYPES)));
    else if (!COLUMN_TYPES.includes(column.type)) {
      errors.push(invalid(`${at}.type`, column.type, one(COLUMN_TYPES)));
    }
    const { format = '', jsonPath } = column;
    if (format !== '' && !COLUMN_FORMATS.includes(format)) {
      errors.push(invalid(`${at}.format`, format, one(COLUMN_FORMATS)));
    }
    if (jsonPath === '') errors.push(required(`${at}.JSONPath`));
    else if (!jsonPath.startsWith('.')) errors.push(notSimple(jsonPath, `${at}.JSONPath`));
    return errors;
  });
}

function notSimple(path: string, field: string): FieldError {
  return invalid(field, path, 'must be a simple json path starting with .');
}

function selectableErrors(
  fields: Version['selectableFields'] = [],
  path: string,
  versions: readonly Version[],
): FieldError[] {
  if (fields.length === 0) return [];
  const schemas = versions.flatMap(({ schema }) => schema?.openAPIV3Schema ?? []);
  if (schemas.length < versions.length) {
    return [invalid(path, '', 'may only be set when validations.schema is included')];
  }
  const errors: FieldError[] = [];
  const seen = new Set<string>();
  fields.forEach(({ jsonPath }, index) => {
    const at = `${path}[${index}].jsonPath`;
    const fault = schemas.map((schema) => selectionFault(jsonPath, schema)).find(Boolean);
    if (jsonPath === '') errors.push(required(at));
    else if (fault !== undefined) errors.push(invalid(at, jsonPath, fault));
    if (seen.has(jsonPath)) errors.push(duplicate(at, jsonPath));
    seen.add(jsonPath);
  });
  if (seen.size > SELECTABLE_FIELDS_MAX) {
    errors.push(tooMany(path, seen.size, SELECTABLE_FIELDS_MAX));
  }
  return errors;
}

/** The error if `jsonPath` cannot be a selectable field. */
function selectionFault(jsonPath: string, schema: JSONSchemaProps): string | undefined {
  const path = (why: string) => `is an invalid path: ${why}`;
  let place: JSONSchemaProps | undefined = schema;
  let rest = jsonPath;
  while (rest !== '') {
    if (rest.startsWith('[')) return path('array notation is not allowed');
    const [step = '', name = ''] = /^\.?([^.[]*)/.exec(rest) ?? [];
    if (!step.startsWith('.')) return path(`expected [ or . but got: ${step}`);
    rest = rest.slice(step.length);
    if (name === '' && rest === '') return path('unexpected end of JSON path');
    place = place?.properties?.[name];
    if (place === undefined) return path('does not refer to a valid field');
  }
  if (jsonPath.startsWith('.metadata.')) return 'must not point to fields in metadata';
  if (SELECTABLE_TYPES.includes(place.type ?? '')) return undefined;
  return 'must point to a field of type string, boolean or integer. Enum string fields and strings with formats are allowed.';
}

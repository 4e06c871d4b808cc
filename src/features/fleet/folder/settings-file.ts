/** Checks the fields of a `fleet.yaml`, Skein's and Rancher's, and those of a Bundle's spec. Pure. */

import { SELECTOR } from '../../../extension/kinds/selector.ts';
import { parseJson } from '../../../lib/exact-json.ts';
import { isRecord } from '../../../lib/is-record.ts';
import { didYouMean } from '../../../lib/near-miss.ts';
import { readYaml } from '../../../lib/read-yaml.ts';
import { fieldErrorText } from '../../../resources/common/field-errors.ts';
import { type LabelOperator, parseLabelSelector } from '../../../resources/common/labels.ts';
import { applyDefaults } from '../../../resources/custom/defaults.ts';
import { compileSchema } from '../../../resources/custom/schema.ts';
import { validateValue } from '../../../resources/custom/validate.ts';
import {
  anyObject,
  flag,
  list,
  object,
  text,
  toOpenApi,
} from '../../../resources/declared/schema.ts';
import type { JSONSchemaProps, LabelSelector } from '../../../resources/generated/kinds.ts';
import {
  BUNDLE_SPEC_SCHEMA,
  type BundleSpec,
  type Overlay,
  SETTINGS_FIELDS,
  type Settings,
  type Values,
} from '../kinds/bundle.ts';
import { CONTENT_FIELDS } from '../kinds/bundle-content.ts';
import { invalid } from './file-tree.ts';
import { isRancherField, RANCHER_FIELDS, type RancherFile, siftFields } from './rancher/fields.ts';

export type OwnOverlay = Omit<Overlay, 'name' | 'content'> & {
  readonly name?: string;
  readonly folder?: string;
  readonly namespace?: string;
  readonly releaseName?: string;
};

export type SettingsFile = {
  readonly own: Omit<Settings, 'overlays'> & {
    readonly name?: string;
    readonly namespace?: string;
    readonly releaseName?: string;
    readonly overlays?: readonly OwnOverlay[];
  };
  /** Undefined if the file has no field that only Rancher has. */
  readonly rancher: RancherFile | undefined;
  readonly warnings: readonly string[];
};

const SPEC_SCHEMA = toOpenApi(BUNDLE_SPEC_SCHEMA);
const { namespace, releaseName } = CONTENT_FIELDS;
const FILE_FIELDS = {
  ...RANCHER_FIELDS,
  name: text(1, 253),
  namespace,
  releaseName,
  selector: SELECTOR,
  ...SETTINGS_FIELDS,
  overlays: list(
    object({
      name: text(1, 63),
      sites: list(text(1, 253), undefined, 1),
      selector: SELECTOR,
      values: anyObject(),
      folder: text(1, 1024),
      namespace,
      releaseName,
      skip: flag,
    }),
  ),
  paused: flag,
};
const FILE_SCHEMA = toOpenApi(object(FILE_FIELDS));
/** For a file in which `dependsOn` has Rancher's entries instead of plain names. */
const SCHEMA_WITH_ENTRIES = toOpenApi(
  object({ ...FILE_FIELDS, dependsOn: RANCHER_FIELDS.dependsOn }),
);
/** Pairs of Skein's and Rancher's field for the same setting. A file may not set both. */
const RIVALS = [
  ['overlays', 'targetCustomizations'],
  ['releaseName', 'helm.releaseName'],
  ['rollout.deadlineSeconds', 'helm.timeoutSeconds'],
  ['rollout.waves', 'rolloutStrategy'],
  ['selector', 'overrideTargets'],
] as const;
const OPERATORS: Partial<Record<LabelOperator, string>> = {
  '=': 'In',
  in: 'In',
  '!=': 'NotIn',
  notin: 'NotIn',
  exists: 'Exists',
  '!': 'DoesNotExist',
};

/** True for `fleet.yaml`, in any spelling. */
export const isSettingsFile = (name: string): boolean => /^fleet\.ya?ml$/i.test(name);

/** Parses and checks a `fleet.yaml`. Errors name the line or the field. */
export function parseSettings(bytes: Uint8Array): SettingsFile {
  const value: Record<string, unknown> = parseFields(bytes, 'fields such as selector and values');
  const { dependsOn } = value;
  const hasEntries = Array.isArray(dependsOn) && dependsOn.some(isRecord);
  if (hasEntries)
    value['dependsOn'] = dependsOn.map((one) => (isRecord(one) ? one : { name: one }));
  const isForeign = (key: string) => isRancherField(key) || (hasEntries && key === 'dependsOn');
  const sifted = siftFields(pick(value, isForeign));
  const given: Record<string, unknown> = {
    ...pick(value, (key) => !isForeign(key)),
    ...sifted.fields,
  };
  if (Object.keys(value).some(isForeign) && given['namespace'] === '') delete given['namespace'];
  const schema = hasEntries ? SCHEMA_WITH_ENTRIES : FILE_SCHEMA;
  const fields = normalize(given, schema, '') as Values;
  validate(fields, schema);
  const has = (path: string) =>
    path.split('.').reduce<unknown>((at, key) => (isRecord(at) ? at[key] : undefined), fields);
  for (const [ours, theirs] of RIVALS)
    if (has(ours) && has(theirs)) throw invalid(`${ours} and ${theirs} set the same; keep one`);
  return {
    own: pick(fields, (key) => !isForeign(key)),
    rancher: Object.keys(value).some(isForeign) ? pick(fields, isForeign) : undefined,
    warnings: sifted.warnings,
  };
}

/** Parses a YAML map. Errors name the line, or say what is `expected` if the file is not a map. */
export function parseFields(bytes: Uint8Array, expected: string): Values {
  // A failed export leaves an empty file. Accepting it would make the sites lose their values.
  if (bytes.length === 0) throw invalid('the file is empty; remove it, or leave a comment in it');
  const value = readYaml(bytes) ?? {};
  if (!isRecord(value)) throw invalid(`expected ${expected}`);
  return value;
}

/**
 * Validates a spec, and returns it with the defaults that the API would add. Errors name the field.
 */
export function completeSpec(fields: object): BundleSpec {
  const spec = parseJson(JSON.stringify(fields)) as BundleSpec;
  applyDefaults(spec, compileSchema(SPEC_SCHEMA));
  validate(spec, SPEC_SCHEMA);
  return spec;
}

/**
 * Parses a label selector in kubectl's text form, or `all`. An empty text is refused, since it may
 * come from an unset shell variable.
 */
export function selectorOf(written: string, field: string): LabelSelector {
  if (written === 'all') return {};
  const refusal = (why: string) =>
    invalid(`${field}: ${why}; expected labels such as region=north, or "all"`);
  const parsed = parseLabelSelector(written);
  if (parsed.kind === 'invalid') throw refusal(parsed.message);
  if (parsed.selector.length === 0) throw refusal('it is empty');
  const labels = new Map<string, string>();
  const matchExpressions = [];
  for (const { key, operator: sign, values } of parsed.selector) {
    const operator = OPERATORS[sign];
    if (operator === undefined) throw refusal('it cannot compare numbers');
    if (sign !== '=')
      matchExpressions.push({ key, operator, ...(values.length > 0 && { values: [...values] }) });
    else if (labels.has(key))
      throw invalid(
        `${field}: no site has two values of ${key}; write "${key} in (${labels.get(key)},${values[0]})"`,
      );
    else labels.set(key, values[0] ?? '');
  }
  return {
    ...(labels.size > 0 && { matchLabels: Object.fromEntries(labels) }),
    ...(matchExpressions.length > 0 && { matchExpressions }),
  };
}

const pick = (fields: Values, keeps: (key: string) => boolean): Values =>
  Object.fromEntries(Object.entries(fields).filter(([key]) => keeps(key)));

/** Expands selectors in text form, drops fields without a value, and refuses unknown ones. */
function normalize(value: unknown, schema: JSONSchemaProps, path: string): unknown {
  const isSelector = schema.properties?.['matchLabels'] !== undefined;
  if (typeof value === 'string' && isSelector) return selectorOf(value, path);
  if (Array.isArray(value) && schema.items)
    return value.map((item, index) =>
      normalize(item, schema.items as JSONSchemaProps, `${path}[${index}]`),
    );
  const { properties } = schema;
  if (!isRecord(value) || properties === undefined) return value;
  const known = Object.keys(properties);
  const entries = Object.entries(value).flatMap(([key, inner]) => {
    const field = path ? `${path}.${key}` : key;
    if (!known.includes(key))
      throw invalid(
        `${field}: unknown field${didYouMean(key, known) || `; expected ${known.join(', ')}`}`,
      );
    // A selector whose fields are all empty would select every site.
    if (
      inner === null &&
      isSelector &&
      Object.values(value).flatMap((one) => Object.keys(one ?? {})).length === 0
    )
      throw invalid(`${field}: it is empty; to select every site, write "selector: all"`);
    return inner === null ? [] : [[key, normalize(inner, properties[key] ?? {}, field)]];
  });
  return Object.fromEntries(entries);
}

function validate(value: object, schema: JSONSchemaProps): void {
  const [error] = validateValue(value, compileSchema(schema), '');
  if (error) throw invalid(fieldErrorText(error));
}

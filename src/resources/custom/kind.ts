/**
 * Kinds made from a CustomResourceDefinition: one declaration for each served version, like those
 * of built-in kinds. Verbs, discovery and tables treat them alike. A schema is compiled for the
 * first object: clusters have hundreds of definitions whose objects are never requested.
 */
import { sameMeaning } from '../common/equality.ts';
import { nextCount } from '../common/int64.ts';
import { validateObjectMeta, validateObjectMetaUpdate } from '../common/metadata-validation.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionVersion,
  JSONSchemaProps,
} from '../generated/kinds.ts';
import type { SchemaNode } from '../schema-types.ts';
import type { CustomForm, FieldError, KubeObject, ResourceKind } from '../types.ts';
import { customColumns } from './columns.ts';
import { contentCheck } from './content.ts';
import { applyDefaults } from './defaults.ts';
import { firstAt, parseJsonPath } from './json-path.ts';
import { mergeTypeOfCustom } from './merge-type.ts';
import { coerceMetadata, prune } from './prune.ts';
import { customScale } from './scale.ts';
import { compileSchema } from './schema.ts';

/** The schema of a version without one: every field is preserved. */
const SCHEMALESS: JSONSchemaProps = {
  type: 'object',
  'x-kubernetes-preserve-unknown-fields': true,
};

/**
 * The kind of one version. The definition must have been validated. `schema` is read on first use;
 * default: the version's own.
 */
export function customKind(
  definition: CustomResourceDefinition,
  version: CustomResourceDefinitionVersion,
  schema: () => JSONSchemaProps | undefined = () => version.schema?.openAPIV3Schema,
): ResourceKind {
  const { group, scope, names: asked } = definition.spec;
  const { acceptedNames } = definition.status ?? {};
  const names = (acceptedNames?.plural ?? '') === '' ? asked : (acceptedNames ?? asked);
  const source = () => schema() ?? SCHEMALESS;
  const root = once(() => compileSchema(source()));
  const hasStatus = version.subresources?.status !== undefined;
  const scale = version.subresources?.scale;
  const check = once(() => contentCheck(root(), scale));
  const mergeType = once(() => mergeTypeOfCustom(root()));
  const selectable = selectableFields(version);
  const deprecation = deprecationOf(definition, version);
  const naming = { nameRule: 'dns-subdomain', namespaced: scope === 'Namespaced' } as const;
  const change = (object: KubeObject, old: KubeObject, written?: 'status'): FieldError[] => {
    const metadataErrors = ({ metadata }: KubeObject): FieldError[] => [
      ...validateObjectMetaUpdate(metadata, old.metadata),
      ...validateObjectMeta(metadata, naming),
    ];
    return check()(metadataErrors, object, old, written);
  };
  return {
    group,
    version: version.name,
    kind: names.kind,
    listKind: names.listKind ?? `${names.kind}List`,
    plural: names.plural,
    singular: names.singular ?? names.kind.toLowerCase(),
    shortNames: names.shortNames ?? [],
    categories: names.categories ?? [],
    schema: `${group.split('.').reverse().join('.')}.${version.name}.${names.kind}`,
    custom: customForm(definition, version, { source, root }),
    get mergeType() {
      return mergeType();
    },
    served: [],
    hasStatus,
    ...(scale === undefined ? {} : { scale: customScale(scale) }),
    subresources: [],
    createOnUpdate: false,
    updatesNeedVersion: true,
    ...naming,
    countsGeneration: true,
    defaults: (object) => {
      applyDefaults(object, root());
    },
    ...(hasStatus ? { prepareCreate: dropStatus } : { prepareUpdate: countAll }),
    validate: (object) => check()(({ metadata }) => validateObjectMeta(metadata, naming), object),
    validateUpdate: change,
    validateStatusUpdate: (object, old) => change(object, old, 'status'),
    ...(deprecation === undefined ? {} : { deprecated: deprecation }),
    ...(selectable === undefined ? {} : { selectableFields: selectable }),
    ...customColumns(version.additionalPrinterColumns),
  };
}

function customForm(
  definition: CustomResourceDefinition,
  version: CustomResourceDefinitionVersion,
  { source, root }: { readonly source: () => JSONSchemaProps; readonly root: () => SchemaNode },
): CustomForm {
  const { metadata, spec } = definition;
  const { name } = version;
  const { group, versions, preserveUnknownFields, conversion } = spec;
  const webhook = conversion?.strategy === 'Webhook' ? conversion.webhook : undefined;
  const storage = versions.find((one) => one.storage)?.name ?? name;
  const apiVersion = `${group}/${name}`;
  const pruneAll = (object: KubeObject): string[] =>
    preserveUnknownFields === true ? [] : prune(object, root());
  return {
    definition: metadata.name,
    state: `${metadata.uid ?? ''}.${metadata.generation ?? 0}`,
    storedAs: `${group}/${storage}`,
    ...(webhook === undefined ? {} : { conversion: webhook }),
    get schema() {
      return root();
    },
    source,
    origin: () => ({ definition, version, schema: root().source }),
    decode: (object) => {
      const problems = coerceMetadata(object, root());
      const unknown = pruneAll(object).map((path) => {
        return { kind: 'unknown', path, message: `unknown field ${JSON.stringify(path)}` } as const;
      });
      return [...problems, ...unknown];
    },
    fromStored: (object) => {
      const pruned = pruneAll(object).length > 0;
      const filled = applyDefaults(object, root());
      const converted = object.apiVersion !== apiVersion;
      object.apiVersion = apiVersion;
      return pruned || filled || converted;
    },
  };
}

/** Memoizes `make`, which is called on first use. */
function once<T>(make: () => T): () => T {
  let made: { readonly value: T } | undefined;
  return () => {
    made ??= { value: make() };
    return made.value;
  };
}

function dropStatus(object: KubeObject): void {
  delete (object as { status?: unknown }).status;
}

/** Without a status subresource, any change outside metadata increments the generation. */
function countAll(object: KubeObject, old: KubeObject): void {
  const { metadata: _new, ...content } = object;
  const { metadata, ...before } = old;
  if (!sameMeaning(content, before))
    object.metadata.generation = nextCount(metadata.generation ?? 0);
}

function selectableFields(
  version: CustomResourceDefinitionVersion,
): ResourceKind['selectableFields'] {
  const fields = (version.selectableFields ?? []).map(({ jsonPath }) => {
    return { name: jsonPath.replace(/^\./, ''), path: parseJsonPath(jsonPath) ?? [] };
  });
  if (fields.length === 0) return undefined;
  return (object) =>
    Object.fromEntries(fields.map(({ name, path }) => [name, String(firstAt(object, path) ?? '')]));
}

function deprecationOf(
  { spec }: CustomResourceDefinition,
  version: CustomResourceDefinitionVersion,
): string | undefined {
  if (version.deprecated !== true) return undefined;
  return (
    version.deprecationWarning ?? `${spec.group}/${version.name} ${spec.names.kind} is deprecated`
  );
}

/**
 * The operations of a group version as OpenAPI paths. kubectl detects the server's features here: a
 * PATCH with the parameter fieldValidation enables validation by the server, and one that accepts
 * strategic merge patches lets it send them.
 */

import { scaleFormOf } from '../../resources/apps/scale-forms.ts';
import type { ResourceKind } from '../../resources/types.ts';
import type { ReviewResource } from '../auth/reviews.ts';
import type { Serving } from '../discovery/catalog.ts';
import { verbsServed } from '../discovery/resource-entries.ts';
import type { Dialect, JsonSchema } from './custom-schemas.ts';
import type { GroupVersionKind, SchemaCollector } from './schemas.ts';

type Parameter = { readonly name: string; readonly type: string; readonly description: string };

const WRITE_PARAMETERS: readonly Parameter[] = [
  { name: 'dryRun', type: 'string', description: 'All: everything happens but the write.' },
  { name: 'fieldManager', type: 'string', description: 'Who makes the change.' },
  {
    name: 'fieldValidation',
    type: 'string',
    description: 'Ignore, Warn or Strict: what happens with unknown and duplicate fields.',
  },
];
const FORCE: Parameter = {
  name: 'force',
  type: 'boolean',
  description: 'Take over fields that others manage (apply patches).',
};
const LIST_PARAMETERS: readonly Parameter[] = [
  { name: 'allowWatchBookmarks', type: 'boolean', description: 'Send bookmarks.' },
  { name: 'continue', type: 'string', description: 'Token of the previous page.' },
  { name: 'fieldSelector', type: 'string', description: 'Only objects with these field values.' },
  { name: 'labelSelector', type: 'string', description: 'Only objects with these labels.' },
  { name: 'limit', type: 'integer', description: 'Most objects per page.' },
  { name: 'resourceVersion', type: 'string', description: 'The state to show.' },
  { name: 'resourceVersionMatch', type: 'string', description: 'Exact or NotOlderThan.' },
  { name: 'sendInitialEvents', type: 'boolean', description: 'Begin a watch with what exists.' },
  { name: 'timeoutSeconds', type: 'integer', description: 'End a watch after that.' },
  { name: 'watch', type: 'boolean', description: 'Stream changes.' },
];
const DELETE_PARAMETERS: readonly Parameter[] = [
  { name: 'dryRun', type: 'string', description: 'All: everything happens but the write.' },
  { name: 'gracePeriodSeconds', type: 'integer', description: 'Time to end in order.' },
  { name: 'orphanDependents', type: 'boolean', description: 'Older form of propagationPolicy.' },
  { name: 'propagationPolicy', type: 'string', description: 'Orphan, Background or Foreground.' },
];

/** The only version in which reviews are described. */
export const REVIEW_VERSION = 'v1';

const DELETE_OPTIONS = 'io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions';
const PATCH = 'io.k8s.apimachinery.pkg.apis.meta.v1.Patch';
const STATUS = 'io.k8s.apimachinery.pkg.apis.meta.v1.Status';
const PATCH_TYPES = [
  'application/json-patch+json',
  'application/merge-patch+json',
  'application/strategic-merge-patch+json',
  'application/apply-patch+yaml',
];
/** Strategic merge patches need merge keys, which the schemas of custom resources do not have. */
const CUSTOM_PATCH_TYPES = PATCH_TYPES.filter((type) => !type.includes('strategic'));
const JSON_TYPES = ['application/json', 'application/yaml'];

/** Writes the operations of one document. */
export class PathWriter {
  readonly #dialect: Dialect;
  readonly #collector: SchemaCollector;

  constructor(dialect: Dialect, collector: SchemaCollector) {
    this.#dialect = dialect;
    this.#collector = collector;
  }

  /** All paths of one served kind. */
  paths(serving: Serving): Record<string, JsonSchema> {
    const { kind, served } = serving;
    const { group, version } = served ?? kind;
    const root = group === '' ? `/api/${version}` : `/apis/${group}/${version}`;
    const collection = kind.namespaced
      ? `${root}/namespaces/{namespace}/${kind.plural}`
      : `${root}/${kind.plural}`;
    if (serving.only !== undefined) return this.#scalePath(serving, collection);
    const schemas = this.#collector.addKind(serving);
    const gvk = { group, version, kind: kind.kind };
    const patchTypes = patchTypesOf(kind);
    const scope = kind.namespaced ? ['namespace'] : [];
    const list = this.#operation('list', gvk, LIST_PARAMETERS, schemas.list);
    const paths: Record<string, JsonSchema> = {
      [collection]: {
        get: list,
        post: this.#operation('post', gvk, WRITE_PARAMETERS, schemas.object, schemas.object),
        ...(kind.deletedSingly === true ? {} : { delete: this.#deleteCollection(gvk) }),
        parameters: this.#inPath(scope),
      },
      [`${collection}/{name}`]: {
        ...this.#readAndWrite(gvk, schemas.object, patchTypes),
        delete: this.#operation(
          'delete',
          gvk,
          DELETE_PARAMETERS,
          this.#collector.ref(STATUS),
          this.#collector.ref(DELETE_OPTIONS),
        ),
        parameters: this.#inPath([...scope, 'name']),
      },
    };
    if (kind.namespaced) paths[`${root}/${kind.plural}`] = { get: list };
    if (kind.writesRefused !== undefined) return readsOf(paths);
    if (verbsServed(kind, 'status') !== undefined) {
      paths[`${collection}/{name}/status`] = {
        ...this.#readAndWrite(gvk, schemas.object, patchTypes),
        parameters: this.#inPath([...scope, 'name']),
      };
    }
    for (const { name, verbs, ...body } of kind.subresources) {
      if (verbs.join() !== 'create') continue;
      const sent = {
        group: body.group ?? group,
        version: body.version ?? version,
        kind: body.kind,
      };
      paths[`${collection}/{name}/${name}`] = this.#createOnly(sent, [...scope, 'name']);
      // A Binding can also be sent without the pod's name in the path.
      if (sent.kind === 'Binding')
        paths[`${root}/namespaces/{namespace}/bindings`] = this.#createOnly(sent, scope);
    }
    return { ...paths, ...this.#scalePath(serving, collection) };
  }

  /** The path of a review. */
  reviewPaths({ group, plural, kind, namespaced }: ReviewResource): Record<string, JsonSchema> {
    const version = REVIEW_VERSION;
    const path = `/apis/${group}/${version}${namespaced ? '/namespaces/{namespace}' : ''}/${plural}`;
    return { [path]: this.#createOnly({ group, version, kind }, namespaced ? ['namespace'] : []) };
  }

  #createOnly(gvk: GroupVersionKind, names: readonly string[]): JsonSchema {
    const object = this.#collector.addSentKind(gvk);
    // Unless version 3 has a PATCH operation for a kind, `kubectl create -f` lists the cluster's
    // CustomResourceDefinitions, which most users may not. Subresources cannot be sent that way.
    const patch = {
      responses: {
        405: {
          description: `A ${gvk.kind} can only be created.`,
          content: content(JSON_TYPES, this.#collector.ref(STATUS)),
        },
      },
      'x-kubernetes-group-version-kind': gvk,
    };
    return {
      post: this.#operation('post', gvk, WRITE_PARAMETERS, object, object),
      ...(this.#dialect === 'v3' && !names.includes('name') ? { patch } : {}),
      parameters: this.#inPath(names),
    };
  }

  #deleteCollection(gvk: GroupVersionKind): JsonSchema {
    return this.#operation(
      'deletecollection',
      gvk,
      [...LIST_PARAMETERS, ...DELETE_PARAMETERS],
      this.#collector.ref(STATUS),
      this.#collector.ref(DELETE_OPTIONS),
    );
  }

  #scalePath({ kind, served }: Serving, collection: string): Record<string, JsonSchema> {
    if (verbsServed(kind, 'scale') === undefined) return {};
    const { group, version } = served ?? kind;
    const { schema, ...gvk } = scaleFormOf(group, version);
    return {
      [`${collection}/{name}/scale`]: {
        ...this.#readAndWrite(gvk, this.#collector.ref(schema), patchTypesOf(kind)),
        parameters: this.#inPath([...(kind.namespaced ? ['namespace'] : []), 'name']),
      },
    };
  }

  #readAndWrite(
    gvk: GroupVersionKind,
    object: JsonSchema,
    patchTypes: readonly string[],
  ): JsonSchema {
    return {
      get: this.#operation('get', gvk, [], object),
      put: this.#operation('put', gvk, WRITE_PARAMETERS, object, object),
      patch: this.#operation(
        'patch',
        gvk,
        [...WRITE_PARAMETERS, FORCE],
        object,
        this.#collector.ref(PATCH),
        patchTypes,
      ),
    };
  }

  #operation(
    action: string,
    gvk: GroupVersionKind,
    parameters: readonly Parameter[],
    answer: JsonSchema,
    body?: JsonSchema,
    bodyTypes: readonly string[] = JSON_TYPES,
  ): JsonSchema {
    const group = gvk.group === '' ? 'core' : gvk.group;
    const common = {
      description: `${action} ${gvk.kind}`,
      tags: [`${group}_${gvk.version}`],
      'x-kubernetes-action': action,
      'x-kubernetes-group-version-kind': gvk,
    };
    const query = parameters.map((parameter) => this.#parameter(parameter, 'query', false));
    if (this.#dialect === 'v2') {
      const inBody = { name: 'body', in: 'body', required: true, schema: body };
      return {
        ...common,
        consumes: body === undefined ? ['*/*'] : bodyTypes,
        produces: JSON_TYPES,
        parameters: unlessEmpty(body === undefined ? query : [inBody, ...query]),
        responses: { 200: { description: 'OK', schema: answer } },
      };
    }
    return {
      ...common,
      parameters: unlessEmpty(query),
      ...(body === undefined ? {} : { requestBody: { content: content(bodyTypes, body) } }),
      responses: { 200: { description: 'OK', content: content(JSON_TYPES, answer) } },
    };
  }

  #inPath(names: readonly string[]): readonly JsonSchema[] | undefined {
    return unlessEmpty(names)?.map((name) =>
      this.#parameter({ name, type: 'string', description: `${name} of the object` }, 'path', true),
    );
  }

  #parameter(parameter: Parameter, where: 'path' | 'query', required: boolean): JsonSchema {
    const { name, type, description } = parameter;
    const kind = this.#dialect === 'v2' ? { type } : { schema: { type } };
    return {
      name,
      in: where,
      description,
      ...(required ? { required } : {}),
      ...kind,
      uniqueItems: this.#dialect === 'v2' ? true : undefined,
    };
  }
}

/** Go omits an empty list, so a document that had one would change when a client writes it again. */
function unlessEmpty<T>(list: readonly T[]): readonly T[] | undefined {
  return list.length === 0 ? undefined : list;
}

function patchTypesOf(kind: ResourceKind): readonly string[] {
  return kind.custom === undefined ? PATCH_TYPES : CUSTOM_PATCH_TYPES;
}

function content(types: readonly string[], schema: JsonSchema): JsonSchema {
  return Object.fromEntries(types.map((type) => [type, { schema }]));
}

/** The paths with their read operations only. */
function readsOf(paths: Readonly<Record<string, JsonSchema>>): Record<string, JsonSchema> {
  const entries = Object.entries(paths).map(([path, { get, parameters }]): [string, JsonSchema] => [
    path,
    parameters === undefined ? { get } : { get, parameters },
  ]);
  return Object.fromEntries(entries);
}

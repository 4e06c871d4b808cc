/** The port through which the manifests agent and Bundles reach the API's verbs and the store. */

import { identityOf, MANIFESTS } from '../../../agents/common/identity.ts';
import type { ApiObject, ObjectApi, Writer } from '../../../agents/common/manifests/object-api.ts';
import { type Authorizer, refusal } from '../../api/auth/authorizer.ts';
import { KindCatalog, type KindSource } from '../../api/discovery/catalog.ts';
import { decodePatch } from '../../api/http/decode-patch.ts';
import type { ApiVerbs, RequestContext, Target } from '../../api/types.ts';
import { sameJson } from '../../resources/common/equality.ts';
import type { KubeObject } from '../../resources/types.ts';
import { objectKey, parseKey, resourcePrefixOf } from '../../store/keys.ts';
import type { Store, StoredObject } from '../../store/types.ts';

export type ObjectApiComponents = {
  readonly verbs: ApiVerbs;
  readonly kinds: KindSource;
  readonly store: Store;
};

type Grant = Writer & { readonly authorizer: Authorizer };
type Named = Target & { readonly name: string };

/** Files and Bundles share it, so that an object that moves between them keeps no former field. */
const FIELD_MANAGER = 'skein-manifests';

/** Creates the port. It costs nothing until it is used. Without a grant it writes as `MANIFESTS`. */
export function objectApiPort(components: ObjectApiComponents, grant?: Grant): ObjectApi {
  const { kinds, store } = components;
  const at = (target: Named) => objectAt(components, target, grant);
  const catalog = new KindCatalog(kinds);
  const groupOf = (name: string) => catalog.groups().find(({ group }) => group === name);
  return {
    decode: decodeDocument,
    readBarrier: async (signal) => void (await store.readBarrier({ signal })),
    get pending() {
      return catalog.pending;
    },
    hasGroup: (name) => groupOf(name) !== undefined,
    find({ apiVersion, kind: wanted, namespace, name }) {
      const [version = '', group = ''] = apiVersion.split('/').toReversed();
      const serving = catalog
        .servings(group, version)
        .find(({ kind, only }) => kind.kind === wanted && !only && !kind.computed);
      if (serving === undefined) return undefined;
      return at({ ...serving, name, ...(serving.kind.namespaced && { namespace }) });
    },
    findByKey(key) {
      const { group = '', plural = '', namespace, name = '' } = parseKey(key) ?? {};
      const versions = groupOf(group)?.versions ?? [];
      const [serving] = versions.flatMap((version) => catalog.find(group, version, plural) ?? []);
      if (serving === undefined) return undefined;
      return at({ kind: serving.kind, name, ...(namespace && { namespace }) });
    },
    stored: (key) => store.get(key),
    storedBelow: (prefix) => store.view(prefix).values(),
    prefixOf: resourcePrefixOf,
    watch(prefix, changed) {
      const started = store.watch(prefix, undefined, (events) =>
        changed(events.map(({ object }) => object.key)),
      );
      return () => started.kind === 'watching' && started.watch.close();
    },
  };
}

/** See `ObjectApi.decode`. */
export function decodeDocument(
  document: string,
  fieldValidation: 'Strict' | 'Ignore' = 'Strict',
): Promise<unknown> {
  const options = { fieldValidation, warnings: [], duplicates: [] };
  return decodePatch(Buffer.from(document), 'apply', options);
}

function objectAt({ verbs, store }: ObjectApiComponents, target: Named, grant?: Grant): ApiObject {
  const { group, plural, kind } = target.kind;
  const key = objectKey({ group, plural, namespace: target.namespace, name: target.name });
  const contextOf = (verb: string, signal: AbortSignal): RequestContext => {
    const request = {
      signal,
      warnings: [],
      fieldManager: FIELD_MANAGER,
      fieldValidation: 'Strict' as const,
    };
    if (grant === undefined) {
      const { user: name, groups } = identityOf(MANIFESTS);
      return { ...request, user: { name, groups } };
    }
    authorize(grant, verb, target);
    const requireCreate = () => authorize(grant, 'create', target);
    return { ...request, user: grant.user, fence: grant.fence, requireCreate };
  };
  return {
    key,
    kind,
    async apply(body, signal) {
      const context = contextOf('patch', signal);
      const before = store.get(key);
      const { item } = await verbs.patch(context, target, { type: 'apply', body, force: true });
      const isChanged = before === undefined || !sameJson(ownEntry(before), ownEntry(item));
      return { revision: item?.revision, warnings: context.warnings, isChanged };
    },
    async dryRun(body, signal) {
      const context = { ...contextOf('patch', signal), dryRun: true };
      await verbs.patch(context, target, { type: 'apply', body, force: true });
    },
    async annotate(name, value, signal) {
      const context = { ...contextOf('patch', signal), fieldManager: 'skein-pruner' };
      const body = { metadata: { annotations: { [name]: value } } };
      await verbs.patch(context, target, { type: 'merge', body });
    },
    allows: (verb) =>
      !grant || grant.authorizer.authorize(attributesOf(grant, verb, target)).allowed,
    async delete(uid, signal) {
      const options = { preconditions: { uid }, propagationPolicy: 'Background' } as const;
      await verbs.delete(contextOf('delete', signal), target, options);
    },
  };
}

/** Unlike the revision, it stays the same if a controller writes the status during an apply. */
function ownEntry(stored: StoredObject | undefined): unknown {
  const entries = (stored?.object as KubeObject | undefined)?.metadata.managedFields;
  return entries?.find((entry) => (entry as { manager?: string }).manager === FIELD_MANAGER);
}

/** A Namespace is authorized within itself, as over HTTPS. */
function attributesOf({ user }: Grant, verb: string, target: Named) {
  const { group, plural: resource } = target.kind;
  const { name, namespace = group === '' && resource === 'namespaces' ? name : '' } = target;
  return { user, verb, group, resource, subresource: '', namespace, name };
}

/** Throws 403. */
function authorize(grant: Grant, verb: string, target: Named): void {
  const attributes = attributesOf(grant, verb, target);
  const decision = grant.authorizer.authorize(attributes);
  if (!decision.allowed) throw refusal(attributes, decision);
}

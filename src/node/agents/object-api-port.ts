/** The port through which the manifests agent reaches the API's verbs and the store. */

import { identityOf, MANIFESTS } from '../../../agents/common/identity.ts';
import type { ApiObject, ObjectApi } from '../../../agents/node/manifests/object-api.ts';
import { KindCatalog, type KindSource } from '../../api/discovery/catalog.ts';
import { decodePatch } from '../../api/http/decode-patch.ts';
import type { ApiVerbs, RequestContext, Target } from '../../api/types.ts';
import { objectKey, parseKey, resourcePrefixOf } from '../../store/keys.ts';
import type { Store } from '../../store/types.ts';

export type ObjectApiComponents = {
  readonly verbs: ApiVerbs;
  readonly kinds: KindSource;
  readonly store: Store;
};

/** Creates the port. It costs nothing until it is used. */
export function objectApiPort({ verbs, kinds, store }: ObjectApiComponents): ObjectApi {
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
      return objectAt(verbs, { ...serving, name, ...(serving.kind.namespaced && { namespace }) });
    },
    findByKey(key) {
      const { group = '', plural = '', namespace, name = '' } = parseKey(key) ?? {};
      const versions = groupOf(group)?.versions ?? [];
      const [serving] = versions.flatMap((version) => catalog.find(group, version, plural) ?? []);
      if (serving === undefined) return undefined;
      return objectAt(verbs, { kind: serving.kind, name, ...(namespace && { namespace }) });
    },
    stored: (key) => store.get(key),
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
export function decodeDocument(document: string): Promise<unknown> {
  const options = { fieldValidation: 'Strict' as const, warnings: [], duplicates: [] };
  return decodePatch(Buffer.from(document), 'apply', options);
}

function objectAt(verbs: ApiVerbs, target: Target & { readonly name: string }): ApiObject {
  const { group, plural, kind } = target.kind;
  return {
    key: objectKey({ group, plural, namespace: target.namespace, name: target.name }),
    kind,
    async apply(body, signal) {
      const context = contextOf(signal);
      const { item } = await verbs.patch(context, target, { type: 'apply', body, force: true });
      return { revision: item?.revision, warnings: context.warnings };
    },
    async delete(uid, signal) {
      const options = { preconditions: { uid }, propagationPolicy: 'Background' } as const;
      await verbs.delete(contextOf(signal), target, options);
    },
  };
}

function contextOf(signal: AbortSignal): RequestContext {
  const { user: name, groups } = identityOf(MANIFESTS);
  const fieldManager = 'skein-manifests';
  return { user: { name, groups }, signal, warnings: [], fieldManager, fieldValidation: 'Strict' };
}

/**
 * A Service, Ingress, Gateway or route that does not exist has no error of its own. Only the
 * Bundle, chart or manifest that should have made it can tell of that outage.
 */

import { GATEWAY_GROUP, GATEWAY_KINDS } from '../../../agents/common/routing/gateway/kinds.ts';
import { ROUTE_KINDS } from '../../../agents/common/routing/gateway/route.ts';
import type { KindName } from '../../client/types.ts';
import type { ObjectRef } from '../../contracts/diagnostics.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { Explainer, World } from './common/explainer.ts';
import { refTo, titleOf } from './common/refs.ts';

/** The list of store keys in the owner's status. */
type Field = 'objects' | 'missing';
type Owner = KubeObject & { readonly status?: { readonly [F in Field]?: readonly string[] } };

const BUILT_IN = new Map<string, KindName>([
  ['services.core', 'Service'],
  ['ingresses.networking.k8s.io', 'Ingress'],
]);

/** Makes an error of the owner an outage if an entry for clients among its `field` is missing. */
export function withMissingEntries(inner: Explainer<KubeObject>, field: Field): Explainer<Owner> {
  return {
    ...inner,
    *explain(owner, world) {
      const own = yield* inner.explain(owner, world);
      if (own.severity !== 'error' || owner.metadata.deletionTimestamp) return own;
      for (const key of owner.status?.[field] ?? []) {
        const outage = missingEntry(key, world);
        if (outage) return { ...own, outage, cause: `${titleOf(outage)} is missing. ${own.cause}` };
        yield;
      }
      return own;
    },
  };
}

function missingEntry(key: string, world: World): ObjectRef | undefined {
  const [, group, plural, namespace = '', name = ''] = key.split('/');
  const definition = `${plural}.${group}`;
  const ifMissing = (kind: KindName, ref: ObjectRef) =>
    world.mayRead(ref) && !world.client.informer(kind).get(ref) ? ref : undefined;
  const builtIn = BUILT_IN.get(definition);
  if (builtIn) return ifMissing(builtIn, refTo(builtIn, namespace, name));
  const kind = (['Gateway', ...ROUTE_KINDS] as const).find(
    (one) => GATEWAY_KINDS[one] === definition,
  );
  if (!kind || !world.client.definitionOutlines().get({ name: definition })) return undefined;
  const apiVersion = `${GATEWAY_GROUP}/v1`;
  return ifMissing(definition as KindName, { apiVersion, kind, namespace, name });
}

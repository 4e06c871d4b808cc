/** Creates the objects that every cluster has: at its start, and again after a deletion. */

import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, KindMap } from '../../../src/client/types.ts';
import type { ResourceKind } from '../../../src/resources/types.ts';
import { API_SERVER } from '../../common/identity.ts';
import type { ServiceCIDR } from '../../common/kinds.ts';
import { createUnlessPresent } from '../../common/writes.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';
import { apiServices, priorityClasses, serviceCidr, storageClasses } from './objects.ts';

export type InitialObjectsOptions = {
  /** Every kind the API serves. */
  readonly kinds: readonly ResourceKind[];
  /** The ranges of cluster IPs. Default 10.96.0.0/16. */
  readonly serviceCidrs?: readonly string[];
};

const NAME = 'initial-objects';

type InitialKind = 'APIService' | 'PriorityClass' | 'ServiceCIDR' | 'StorageClass';

/** Creates an object unless it exists. */
type Restore = (client: Client) => Promise<void>;

/** Creates the controller of initial objects. */
export function createInitialObjectsController(
  deps: ControllerDeps,
  options: InitialObjectsOptions,
) {
  const { kinds, serviceCidrs = ['10.96.0.0/16'] } = options;
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, async (context) => {
    const wanted = new Map<string, Restore>([
      ...restores('PriorityClass', priorityClasses()),
      ...restores('ServiceCIDR', [serviceCidr(serviceCidrs)], addSecondFamily),
      ...restores('StorageClass', storageClasses()),
      ...restores('APIService', apiServices(kinds)),
    ]);
    const watch = <K extends InitialKind>(kind: K) => ({
      kind,
      keys: ({ metadata }: KindMap[K]) => [keyOf(kind, metadata.name)],
      filter: ({ type }: { readonly type: string }) => type === 'deleted',
    });
    const reconciler = runReconciler({
      ...context,
      name: NAME,
      watches: [
        watch('APIService'),
        watch('PriorityClass'),
        watch('ServiceCIDR'),
        watch('StorageClass'),
      ],
      reconcile: async (key) => {
        await wanted.get(key)?.(context.client);
        return { kind: 'done' };
      },
    });
    for (const key of wanted.keys()) reconciler.add(key);
    await reconciler.stopped;
  });
}

/** Appends the range of a family that the cluster has gained since the object was created. */
function addSecondFamily(present: ServiceCIDR, { spec }: ServiceCIDR): ServiceCIDR | undefined {
  const [had, has] = [present.spec?.cidrs ?? [], spec?.cidrs ?? []];
  return had.length < has.length && had[0] === has[0] ? { ...present, spec } : undefined;
}

/** `amend` returns the update of an existing object, if it needs one. */
function restores<K extends InitialKind>(
  kind: K,
  objects: readonly KindMap[K][],
  amend?: (present: KindMap[K], wanted: KindMap[K]) => KindMap[K] | undefined,
): (readonly [key: string, restore: Restore])[] {
  return objects.map((object) => {
    const { name } = object.metadata;
    const restore: Restore = async (client) => {
      const present = client.informer(kind).get({ name });
      if (present !== undefined) {
        const amended = amend?.(present, object);
        if (amended !== undefined) await client.update(kind, amended);
        return;
      }
      await createUnlessPresent(client, kind, object);
    };
    return [keyOf(kind, name), restore];
  });
}

function keyOf(kind: InitialKind, name: string): string {
  return `${kind}/${name}`;
}

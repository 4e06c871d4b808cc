/** The cluster's objects according to the committed history. */

import type { Pod, ReplicaSet, StatefulSet } from '../../../agents/common/kinds.ts';
import type {
  Deployment,
  EndpointSlice,
  Endpoints,
  Node,
  Service,
} from '../../../src/resources/generated/kinds.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { ModelEvent } from '../checkers/store-model.ts';

type Kinds = {
  readonly pods: Pod;
  readonly nodes: Node;
  readonly services: Service;
  readonly endpoints: Endpoints;
  readonly endpointslices: EndpointSlice;
  readonly replicasets: ReplicaSet;
  readonly deployments: Deployment;
  readonly statefulsets: StatefulSet;
};
export type Plural = keyof Kinds;

/** One committed change of an object. */
export type Change = {
  readonly plural: string;
  readonly key: string;
  readonly before: KubeObject | undefined;
  readonly after: KubeObject | undefined;
};

export class ClusterView {
  readonly #objects = new Map<string, Map<string, KubeObject>>();

  /** Applies one event; undefined for internal objects. */
  take({ key, type, text }: ModelEvent): Change | undefined {
    const [, group, plural = ''] = key.split('/');
    if (group === 'skein') return undefined;
    const objects = this.#of(plural);
    const before = objects.get(key);
    const after = type === 'put' ? (JSON.parse(text) as KubeObject) : undefined;
    if (after === undefined) objects.delete(key);
    else objects.set(key, after);
    return { plural, key, before, after };
  }

  list<P extends Plural>(plural: P): Kinds[P][] {
    return [...this.#of(plural).values()] as unknown as Kinds[P][];
  }

  /** Returns the uids of all objects. */
  uids(): Set<string> {
    const all = [...this.#objects.values()].flatMap((objects) => [...objects.values()]);
    return new Set(all.map(({ metadata }) => metadata.uid ?? ''));
  }

  /** Yields all objects. */
  *all(): Iterable<KubeObject> {
    for (const objects of this.#objects.values()) yield* objects.values();
  }

  #of(plural: string): Map<string, KubeObject> {
    let objects = this.#objects.get(plural);
    if (objects === undefined) {
      objects = new Map();
      this.#objects.set(plural, objects);
    }
    return objects;
  }
}

/** Returns the uid of the controller in the object's ownerReferences. */
export function controllerUid({ metadata }: Pick<KubeObject, 'metadata'>): string | undefined {
  return metadata.ownerReferences?.find(({ controller }) => controller === true)?.uid;
}

/** True for a pod of a StatefulSet. */
export function isMember({ metadata }: Pick<KubeObject, 'metadata'>): boolean {
  const owner = metadata.ownerReferences?.find(({ controller }) => controller === true);
  return owner?.kind === 'StatefulSet';
}

/** True for a pod that its owner counts: neither finished nor terminating. */
export function isLive({ metadata, status }: Pod): boolean {
  const finished = status?.phase === 'Succeeded' || status?.phase === 'Failed';
  return metadata.deletionTimestamp === undefined && !finished;
}

export function isReady({ status }: Pod): boolean {
  return status?.conditions?.some((one) => one.type === 'Ready' && one.status === 'True') === true;
}

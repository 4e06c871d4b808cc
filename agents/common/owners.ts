/** Controller references: who controls an object, and the reference in its children. Pure. */

import type { KubeObject, ObjectMeta, OwnerReference } from '../../src/resources/types.ts';

/** A workload that creates pods, as its pods and events refer to it. */
export type PodOwner = {
  readonly apiVersion: string;
  readonly kind: 'ReplicaSet' | 'ReplicationController' | 'DaemonSet' | 'StatefulSet' | 'Job';
  readonly metadata: ObjectMeta;
};

/**
 * Compares objects of one namespace by name. An informer's index lists them in the order of their
 * last change instead.
 */
export function byName(a: Pick<KubeObject, 'metadata'>, b: Pick<KubeObject, 'metadata'>): number {
  return a.metadata.name < b.metadata.name ? -1 : 1;
}

/** The ownerReference with `controller: true`, if any. */
export function controllerOf(object: Pick<KubeObject, 'metadata'>): OwnerReference | undefined {
  return object.metadata.ownerReferences?.find((owner) => owner.controller === true);
}

/** True when `owner` (with a uid) is the controller of `object`. */
export function isControlledBy(object: KubeObject, owner: KubeObject): boolean {
  return controllerOf(object)?.uid === owner.metadata.uid;
}

/** The controller reference for a child of `owner`. */
export function controllerReference(
  owner: KubeObject,
  apiVersion: string,
  kind: string,
): OwnerReference {
  return {
    apiVersion,
    kind,
    name: owner.metadata.name,
    uid: owner.metadata.uid ?? '',
    controller: true,
    blockOwnerDeletion: true,
  };
}

/** The action for one object that an owner may claim. */
export type Claim = 'own' | 'adopt' | 'release' | 'ignore';

/**
 * The rule of adoption: an owner keeps selected objects that it controls, releases those that it no
 * longer selects, adopts matching orphans, and does nothing while it is being deleted.
 */
export function decideClaim(owner: KubeObject, object: KubeObject, selected: boolean): Claim {
  const controller = controllerOf(object);
  const dying = owner.metadata.deletionTimestamp !== undefined;
  if (controller) {
    if (controller.uid !== owner.metadata.uid) return 'ignore';
    if (selected) return 'own';
    return dying || object.metadata.deletionTimestamp !== undefined ? 'ignore' : 'release';
  }
  if (dying || !selected || object.metadata.deletionTimestamp !== undefined) return 'ignore';
  return 'adopt';
}

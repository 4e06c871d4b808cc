/**
 * Looks up namespace uids in the node's copy of the store. The uid distinguishes a namespace from a
 * deleted one with the same name.
 */

import type { ContainerRun } from '../../../../agents/node/common/container-logs.ts';
import { mirroredUid } from '../../../../agents/node/pods/common/static-pods.ts';
import type { Namespace, Pod } from '../../../resources/generated/kinds.ts';
import { objectKey } from '../../../store/keys.ts';
import type { StoreReader } from '../../../store/types.ts';

/** The Namespace that has this name now. */
export function namespaceIn(store: StoreReader, name: string): Namespace | undefined {
  return store.get(objectKey({ group: '', plural: 'namespaces', name }))?.object as Namespace;
}

/**
 * The uid of the pod's namespace, or undefined if the store no longer has the pod. A Namespace is
 * deleted only after its pods, so while the pod exists, the Namespace of that name is the pod's
 * own.
 */
export function namespaceUidOf(
  store: StoreReader,
  { namespace, pod: name, podUid }: Pick<ContainerRun, 'namespace' | 'pod' | 'podUid'>,
): string | undefined {
  const pod = store.get(objectKey({ group: '', plural: 'pods', namespace, name }))?.object as
    | Pod
    | undefined;
  if (pod === undefined || ![pod.metadata.uid, mirroredUid(pod)].includes(podUid)) return undefined;
  return namespaceIn(store, namespace)?.metadata.uid;
}

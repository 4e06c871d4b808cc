/** Finds the object in which the user has written a pod's spec. */

import { controllerOf } from '../../../../agents/common/owners.ts';
import type { ObjectRef } from '../../../contracts/diagnostics.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { World } from './explainer.ts';
import { lookUp } from './lookups.ts';
import { refOf } from './refs.ts';

/** The Deployment of a ReplicaSet's pod, the CronJob of a Job; without a controller, the object. */
export function sourceOf(object: KubeObject, world: Pick<World, 'client' | 'mayRead'>): ObjectRef {
  const owner = controllerOf(object);
  const hasTemplate = !['Pod', 'ReplicaSet', 'Job'].includes(object.kind ?? '');
  // A static pod belongs to its Node, but is written in a file.
  if (!owner || owner.kind === 'Node' || hasTemplate) return refOf(object);
  const { apiVersion, kind, name } = owner;
  const { namespace = '' } = object.metadata;
  if (object.kind === 'Pod' && (kind === 'ReplicaSet' || kind === 'Job')) {
    const found = lookUp(world, kind, { namespace, name });
    if (typeof found !== 'string') return sourceOf(found, world);
  }
  return { apiVersion, kind, namespace, name };
}

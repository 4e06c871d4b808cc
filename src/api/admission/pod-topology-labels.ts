/** PodTopologyLabels: a pod gets the zone and region of its node as labels, for the downward API. */

import type { Binding, Node, Pod } from '../../resources/generated/kinds.ts';
import { objectKey } from '../../store/keys.ts';
import { keyFor } from '../objects/keys.ts';
import type { AdmissionPlugin, AdmissionRequest } from './types.ts';

const COPIED = ['topology.kubernetes.io/zone', 'topology.kubernetes.io/region'];

/** Labels a pod that is created on a node, or else its Binding, whose labels the pod then gets. */
export const podTopologyLabels: AdmissionPlugin = {
  name: 'PodTopologyLabels',
  handles: ({ kind, subresource = 'binding' }, operation) =>
    operation === 'create' && kind.group === '' && kind.kind === 'Pod' && subresource === 'binding',
  mutate(request) {
    const pod = request.object as Pod;
    copyLabels(request, pod.spec.nodeName, pod);
  },
  mutateSubresource(request) {
    const { verbs, target, object } = request;
    const pod = verbs.store.get(keyFor(target, object.metadata.name))?.object as Pod | undefined;
    copyLabels(request, (object as Binding).target?.name, pod);
  },
};

/**
 * Copies the node's topology labels to the request's object. Unlike upstream, a label that the pod
 * already has is kept: with a different value, the pod's controller might disown and replace it.
 */
function copyLabels(
  { verbs, object }: AdmissionRequest,
  name: string | undefined,
  pod: Pod | undefined,
): void {
  if (!name) return;
  const node = verbs.store.get(objectKey({ group: '', plural: 'nodes', name }))?.object;
  for (const key of COPIED) {
    const value = (node as Node | undefined)?.metadata.labels?.[key];
    if (value === undefined || pod?.metadata.labels?.[key] !== undefined) continue;
    object.metadata.labels = { ...object.metadata.labels, [key]: value };
  }
}

/** The involvedObject of pod and node events, and the recorder interface. */

import type { EventRecorder as ClientEvents, EventSubject } from '../../../../src/client/events.ts';
import type { Pod } from '../../../common/kinds.ts';

export type EventText = {
  readonly type: 'Normal' | 'Warning';
  readonly reason: string;
  readonly message: string;
};

/** Records events; never blocks or throws. */
export interface EventRecorder {
  record(subject: EventSubject, event: EventText): void;
}

/** The involvedObject for a pod, with the fieldPath of `container` if given. */
export function podSubject(pod: Pod, container?: string): EventSubject {
  const { name, namespace, uid } = pod.metadata;
  return {
    kind: 'Pod',
    apiVersion: 'v1',
    metadata: { name, namespace: namespace ?? 'default', ...(uid ? { uid } : {}) },
    ...(container ? { fieldPath: `spec.${listOf(pod, container)}{${container}}` } : {}),
  };
}

/** The field of the pod spec that lists the container. */
function listOf({ spec }: Pod, container: string): string {
  const isNamed = ({ name }: { readonly name: string }) => name === container;
  if (spec.initContainers?.some(isNamed)) return 'initContainers';
  return spec.ephemeralContainers?.some(isNamed) ? 'ephemeralContainers' : 'containers';
}

/** The involvedObject for a node. kubectl expects the node's name as its uid. */
export function nodeSubject(nodeName: string): EventSubject {
  return { kind: 'Node', apiVersion: 'v1', metadata: { name: nodeName, uid: nodeName } };
}

/** Adapts the client's recorder. */
export function recorderOn(events: Pick<ClientEvents, 'event'>): EventRecorder {
  return {
    record: (subject, { type, reason, message }) => events.event(subject, type, reason, message),
  };
}

/** Events about pods, as kubectl describe shows them: the subject of each, and the port they go to. */

import type { EventRecorder as ClientEvents, EventSubject } from '../../../../src/client/events.ts';
import type { Pod } from '../kinds.ts';

export type EventText = {
  readonly type: 'Normal' | 'Warning';
  readonly reason: string;
  readonly message: string;
};

/** Takes events; never waits, never throws. */
export interface EventRecorder {
  record(subject: EventSubject, event: EventText): void;
}

/** An event's subject for a pod, or for its container of a name. */
export function podSubject(pod: Pod, container?: string): EventSubject {
  const { name, namespace, uid } = pod.metadata;
  return {
    kind: 'Pod',
    apiVersion: 'v1',
    metadata: { name, namespace: namespace ?? 'default', ...(uid ? { uid } : {}) },
    ...(container ? { fieldPath: `spec.${listOf(pod, container)}{${container}}` } : {}),
  };
}

/** The list of the spec that defines a container. */
function listOf({ spec }: Pod, container: string): string {
  const isNamed = ({ name }: { readonly name: string }) => name === container;
  if (spec.initContainers?.some(isNamed)) return 'initContainers';
  return spec.ephemeralContainers?.some(isNamed) ? 'ephemeralContainers' : 'containers';
}

/** A node as the subject of its own events; kubectl looks for them under its name in place of its uid. */
export function nodeSubject(nodeName: string): EventSubject {
  return { kind: 'Node', apiVersion: 'v1', metadata: { name: nodeName, uid: nodeName } };
}

/** The port on the client's recorder. */
export function recorderOn(events: Pick<ClientEvents, 'event'>): EventRecorder {
  return {
    record: (subject, { type, reason, message }) => events.event(subject, type, reason, message),
  };
}

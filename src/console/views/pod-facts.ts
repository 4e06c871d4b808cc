/** A pod's workload and health. Pure. */

import type { Pod } from '../../resources/generated/kinds.ts';
import type { ObjectRef } from '../api/types.ts';
import { type Tone, toneOf } from '../ui/tone.ts';

export const POD = { apiVersion: 'v1', kind: 'Pod' };
export const NODE = { apiVersion: 'v1', kind: 'Node' };
export const NOT_SUCCEEDED = 'status.phase!=Succeeded';

export type Health = { readonly status: string; readonly tone: Tone };

/**
 * Returns the pod's controller, or else the pod itself. The result must match the workloads that
 * /skein/v1/reachability reports in `parties`.
 */
export function workloadOf({ metadata }: Pod): ObjectRef {
  const { namespace = '', labels, ownerReferences } = metadata;
  const owner = ownerReferences?.find(({ controller, kind }) => controller && kind !== 'Node');
  const { apiVersion, kind, name } = owner ?? { ...POD, name: metadata.name };
  const suffix = `-${labels?.['pod-template-hash']}`;
  return kind === 'ReplicaSet' && name.endsWith(suffix)
    ? { apiVersion, kind: 'Deployment', namespace, name: name.slice(0, -suffix.length) }
    : { apiVersion, kind, namespace, name };
}

export function healthOf({ metadata, status }: Pod): Health {
  if (metadata.deletionTimestamp) return { status: 'Terminating', tone: 'progress' };
  if (status?.phase === 'Failed') return { status: status.reason ?? 'Failed', tone: 'error' };
  if (isReady(status?.conditions)) return { status: 'Ready', tone: 'ok' };
  const failure = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])]
    .map(({ state }) => state?.waiting?.reason ?? state?.terminated?.reason ?? '')
    .find((reason) => toneOf(reason) === 'error');
  if (failure !== undefined) return { status: failure, tone: 'error' };
  return status?.phase === 'Running'
    ? { status: 'Not ready', tone: 'warning' }
    : { status: 'Pending', tone: 'progress' };
}

/** Takes the conditions of a pod or a node. */
export function isReady(conditions: readonly { type: string; status: string }[] = []): boolean {
  return conditions.some(({ type, status }) => type === 'Ready' && status === 'True');
}

export function keyOf({ kind, namespace = '', name }: ObjectRef): string {
  return `${kind} ${namespace}/${name}`;
}

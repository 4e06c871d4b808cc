/** The containers of a pod, and the frame of the tabs that run commands in one of them. */

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { ContainerStatus, Pod } from '../../resources/generated/kinds.ts';
import { useCan } from '../api/access.ts';
import { SelectField } from '../ui/fields.tsx';
import { Empty, Loading } from '../ui/states.tsx';

export type Target = {
  readonly namespace: string;
  readonly pod: string;
  readonly container: string;
};

export const POD = { apiVersion: 'v1', kind: 'Pod' } as const;
const DEFAULT_CONTAINER = 'kubectl.kubernetes.io/default-container';

/** The path of a pod's subresource. */
export const podPath = ({ namespace, pod }: Target, subresource: string): string =>
  `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(pod)}/${subresource}`;

/** Returns the statuses of all of a pod's containers, with kubectl's default container first. */
export function statusesOf({ metadata, spec, status }: Pod): ContainerStatus[] {
  const first = metadata.annotations?.[DEFAULT_CONTAINER] ?? spec.containers[0]?.name;
  return [
    ...(status?.containerStatuses ?? []),
    ...(status?.initContainerStatuses ?? []),
    ...(status?.ephemeralContainerStatuses ?? []),
  ].sort((a, b) => Number(b.name === first) - Number(a.name === first));
}

/** Renders its child for the chosen running container, if the user may exec. */
export function InContainer(props: {
  readonly pod: Pod;
  readonly children: (target: Target) => ComponentChildren;
}) {
  const { namespace = '', name: pod } = props.pod.metadata;
  // Check the verb `get`, because a WebSocket connection begins with a GET request.
  const mayExec = useCan('get', { ...POD, namespace, name: pod }, 'exec');
  const [chosen, choose] = useState('');
  const running = statusesOf(props.pod).flatMap(({ name, state }) =>
    state?.running ? [name] : [],
  );
  const container = running.includes(chosen) ? chosen : running[0];
  if (mayExec === undefined) return <Loading />;
  if (!mayExec)
    return <Empty icon="lock" title="You are not allowed to run commands in this pod" />;
  if (container === undefined) return <Empty title="No container of this pod is running" />;
  return (
    <div class="stack" key={`${props.pod.metadata.uid} ${container}`}>
      {running.length > 1 && (
        <div class="toolbar">
          <SelectField label="Container" value={container} onValue={choose} options={running} />
        </div>
      )}
      {props.children({ namespace, pod, container })}
    </div>
  );
}

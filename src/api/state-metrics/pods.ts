/** `kube_pod_*`. */

import { findCondition } from '../../resources/common/conditions.ts';
import type { Container, ContainerStatus, Pod } from '../../resources/generated/kinds.ts';
import {
  amount,
  type Families,
  info,
  named,
  oneOf,
  ownerRows,
  type Row,
  resourceRows,
  seconds,
  stateResource,
  statusRows,
  type Value,
  withLabels,
} from './families.ts';

const PHASES = ['Pending', 'Succeeded', 'Failed', 'Unknown', 'Running'];
const REASONS = ['Evicted', 'NodeAffinity', 'NodeLost', 'Shutdown', 'UnexpectedAdmissionError'];

export const PODS = stateResource<Pod>({
  group: '',
  plural: 'pods',
  name: 'pod',
  hasUid: true,
  families: {
    info({ metadata, spec, status }) {
      const creator = metadata.ownerReferences?.find(({ controller }) => controller);
      return info({
        host_ip: status?.hostIP,
        pod_ip: status?.podIP,
        node: spec.nodeName,
        created_by_kind: creator?.kind,
        created_by_name: creator?.name,
        priority_class: spec.priorityClassName,
        host_network: spec.hostNetwork === true,
      });
    },
    ips: ({ status }) =>
      (status?.podIPs ?? []).flatMap(({ ip = '' }) =>
        info({ ip, ip_family: ip.includes(':') ? 6 : 4 }),
      ),
    owner: ownerRows,
    start_time: ({ status }) => seconds(status?.startTime),
    completion_time: ({ status }) =>
      seconds(
        status?.containerStatuses
          ?.flatMap(({ state }) => state?.terminated?.finishedAt ?? [])
          .sort()
          .at(-1),
      ),
    deletion_timestamp: ({ metadata }) => seconds(metadata.deletionTimestamp),
    restart_policy: ({ spec }) => named('type', spec.restartPolicy),
    service_account: ({ spec }) => named('service_account', spec.serviceAccountName),
    scheduler: ({ spec }) => named('name', spec.schedulerName),
    runtimeclass_name_info: ({ spec }) => named('runtimeclass_name', spec.runtimeClassName),
    overhead_cpu_cores: ({ spec }) => amount(spec.overhead?.['cpu']),
    overhead_memory_bytes: ({ spec }) => amount(spec.overhead?.['memory']),
    tolerations: ({ spec }) =>
      (spec.tolerations ?? []).flatMap(({ key, operator, value, effect, tolerationSeconds }) =>
        info({ key, operator, value, effect, toleration_seconds: tolerationSeconds?.toString() }),
      ),
    spec_volumes_persistentvolumeclaims_info: (pod) =>
      claimRows(pod).map(([labels]) => [labels, 1]),
    spec_volumes_persistentvolumeclaims_readonly: claimRows,
    status_phase: ({ status }) => oneOf('phase', PHASES, status?.phase),
    status_qos_class: ({ status }) =>
      oneOf('qos_class', ['BestEffort', 'Burstable', 'Guaranteed'], status?.qosClass),
    status_reason: ({ status }) => oneOf('reason', REASONS, status?.reason ?? ''),
    status_ready: (pod) => statusRows('condition', findCondition(pod, 'Ready')),
    status_ready_time: trueSince('Ready'),
    status_initialized_time: trueSince('Initialized'),
    status_container_ready_time: trueSince('ContainersReady'),
    status_scheduled: (pod) => statusRows('condition', findCondition(pod, 'PodScheduled')),
    status_scheduled_time: trueSince('PodScheduled'),
    status_unschedulable: (pod) =>
      findCondition(pod, 'PodScheduled')?.status === 'False' || undefined,
    ...containerFamilies('container'),
    ...containerFamilies('init_container'),
    container_state_started: perStatus('container', ({ state }) =>
      seconds((state?.running ?? state?.terminated)?.startedAt),
    ),
    container_status_last_terminated_exitcode: perStatus(
      'container',
      ({ lastState }) => lastState?.terminated?.exitCode,
    ),
    container_status_last_terminated_timestamp: perStatus('container', ({ lastState }) =>
      seconds(lastState?.terminated?.finishedAt),
    ),
  },
});

type Role = 'container' | 'init_container';

function containerFamilies(role: Role): Families<Pod> {
  const specsOf = ({ spec }: Pod): readonly Container[] =>
    role === 'container' ? spec.containers : (spec.initContainers ?? []);
  const resources = (part: 'requests' | 'limits') => (pod: Pod) =>
    specsOf(pod).flatMap((one) =>
      withLabels(
        { container: one.name, node: pod.spec.nodeName },
        resourceRows(one.resources?.[part]),
      ),
    );
  const families: Families<Pod> = {
    info(pod) {
      const specs = new Map(specsOf(pod).map((one) => [one.name, one]));
      const rowsOf = perStatus(role, ({ name, image, imageID, containerID }) =>
        info({
          image_spec: specs.get(name)?.image,
          image,
          image_id: imageID,
          container_id: containerID,
          ...(role === 'init_container' && { restart_policy: specs.get(name)?.restartPolicy }),
        }),
      );
      return rowsOf(pod);
    },
    resource_requests: resources('requests'),
    resource_limits: resources('limits'),
    status_ready: perStatus(role, ({ ready }) => ready === true),
    status_restarts_total: perStatus(role, ({ restartCount }) => restartCount ?? 0),
    status_running: perStatus(role, ({ state }) => state?.running !== undefined),
    status_waiting: perStatus(role, ({ state }) => state?.waiting !== undefined),
    status_waiting_reason: perStatus(role, ({ state }) => named('reason', state?.waiting?.reason)),
    status_terminated: perStatus(role, ({ state }) => state?.terminated !== undefined),
    status_terminated_reason: perStatus(role, ({ state }) =>
      named('reason', state?.terminated?.reason),
    ),
    status_last_terminated_reason: perStatus(role, ({ lastState }) =>
      named('reason', lastState?.terminated?.reason),
    ),
  };
  return Object.fromEntries(
    Object.entries(families).map(([name, read]) => [`${role}_${name}`, read]),
  );
}

function perStatus(
  role: Role,
  read: (status: ContainerStatus) => Value | Row[],
): (pod: Pod) => Row[] {
  const field = role === 'container' ? 'containerStatuses' : 'initContainerStatuses';
  return (pod) =>
    (pod.status?.[field] ?? []).flatMap((status): Row[] => {
      const result = read(status);
      const labels = { container: status.name };
      return Array.isArray(result) ? withLabels(labels, result) : [[labels, result]];
    });
}

function trueSince(type: string): (pod: Pod) => Value {
  return (pod) => {
    const condition = findCondition(pod, type);
    return condition?.status === 'True' ? seconds(condition.lastTransitionTime) : undefined;
  };
}

/** The value is `readOnly`. */
function claimRows({ spec }: Pod): Row[] {
  return (spec.volumes ?? []).flatMap(({ name, persistentVolumeClaim: claim }): Row[] =>
    claim
      ? [[{ volume: name, persistentvolumeclaim: claim.claimName }, claim.readOnly === true]]
      : [],
  );
}

/** Pods. The spec is immutable but for a few fields; the node that runs a pod writes its status. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN, wideColumn } from '../../common/columns.ts';
import { isConditionTrue } from '../../common/conditions.ts';
import { assignOptional, PLAIN, PROXY_VERBS } from '../../common/declare-kind.ts';
import type { Pod } from '../../generated/kinds.ts';
import type { ResourceKind } from '../../types.ts';
import { summarizePod } from './columns.ts';
import { defaultPod, defaultPodResources, takeAppArmorAnnotations } from './defaults.ts';
import { keepLabelKeys, mergeLabelKeys } from './label-keys.ts';
import { qosClassOf } from './qos.ts';
import { takeResources, validateResize } from './validation/pod-resize.ts';
import { validatePodCreate } from './validation/pod-spec.ts';
import {
  alignAddresses,
  keepObservedGenerations,
  validatePodStatusUpdate,
} from './validation/pod-status.ts';
import { validateEphemeralUpdate, validatePodUpdate } from './validation/pod-update.ts';
import { nameWarnings, podWarnings } from './warnings.ts';

const NONE = '<none>';

/** The declaration of Pod. */
export const podKind: ResourceKind<Pod> = {
  ...PLAIN,
  group: '',
  version: 'v1',
  kind: 'Pod',
  listKind: 'PodList',
  plural: 'pods',
  singular: 'pod',
  shortNames: ['po'],
  categories: ['all'],
  namespaced: true,
  schema: 'io.k8s.api.core.v1.Pod',
  hasStatus: true,
  statusKeeps: ['ownerReferences'],
  subresources: [
    { name: 'attach', kind: 'PodAttachOptions', verbs: ['create', 'get'] },
    { name: 'binding', kind: 'Binding', verbs: ['create'] },
    {
      name: 'ephemeralcontainers',
      kind: 'Pod',
      verbs: ['get', 'patch', 'update'],
      part: {
        take: (pod, given) =>
          assignOptional(pod.spec, 'ephemeralContainers', given.spec.ephemeralContainers),
        validate: validateEphemeralUpdate,
      },
    },
    { name: 'eviction', group: 'policy', version: 'v1', kind: 'Eviction', verbs: ['create'] },
    { name: 'exec', kind: 'PodExecOptions', verbs: ['create', 'get'] },
    { name: 'log', kind: 'Pod', verbs: ['get'] },
    { name: 'portforward', kind: 'PodPortForwardOptions', verbs: ['create', 'get'] },
    { name: 'proxy', kind: 'PodProxyOptions', verbs: PROXY_VERBS },
    {
      name: 'resize',
      kind: 'Pod',
      verbs: ['get', 'patch', 'update'],
      part: { take: takeResources, validate: validateResize },
    },
  ],
  countsGeneration: true,
  defaults: defaultPod,
  prepareCreate: (pod, { nowIso, isBeforeAdmission = false }) => {
    pod.metadata.generation = 1;
    raiseNegativeGrace(pod);
    defaultPodResources(pod.spec);
    takeAppArmorAnnotations(pod);
    // Admission may still change the labels.
    if (!isBeforeAdmission) mergeLabelKeys(pod);
    pod.status = { phase: 'Pending', qosClass: qosClassOf(pod) };
    if ((pod.spec.schedulingGates ?? []).length > 0) {
      pod.status.conditions = [
        {
          type: 'PodScheduled',
          status: 'False',
          lastTransitionTime: nowIso,
          reason: 'SchedulingGated',
          message: 'Scheduling is blocked due to non-empty scheduling gates',
        },
      ];
    }
  },
  prepareUpdate: (pod, old) => {
    assignOptional(pod, 'status', old.status);
    raiseNegativeGrace(pod);
    keepLabelKeys(pod.spec, old.spec);
  },
  prepareStatusUpdate: (pod, old) => {
    // The QoS class follows from the spec; a status update that omits it keeps it.
    if (pod.status !== undefined) {
      assignOptional(pod.status, 'qosClass', pod.status.qosClass ?? old.status?.qosClass);
      alignAddresses(pod.status);
      keepObservedGenerations(pod.status, old.status ?? {});
    }
  },
  validate: validatePodCreate,
  validateUpdate: validatePodUpdate,
  validateStatusUpdate: validatePodStatusUpdate,
  warnings: (pod) => [
    ...nameWarnings(pod.metadata.name, "the Pod's hostname"),
    ...podWarnings(pod),
  ],
  gracePeriodSeconds: graceOf,
  selectableFields: (pod) => ({
    'spec.nodeName': pod.spec?.nodeName ?? '',
    'spec.restartPolicy': pod.spec?.restartPolicy ?? '',
    'spec.schedulerName': pod.spec?.schedulerName ?? '',
    'spec.serviceAccountName': pod.spec?.serviceAccountName ?? '',
    'spec.hostNetwork': String(pod.spec?.hostNetwork ?? false),
    'status.phase': pod.status?.phase ?? '',
    'status.podIP': pod.status?.podIP ?? '',
    // Upstream accepts this field selector, but its value is always empty.
    'status.podIPs': '',
    'status.nominatedNodeName': pod.status?.nominatedNodeName ?? '',
  }),
  columns: [
    NAME_COLUMN,
    column('Ready', 'Ready containers of all containers.'),
    column('Status', 'The state of the pod, summed up.'),
    column('Restarts', 'Restarts of its containers, and when the last was.'),
    AGE_COLUMN,
    wideColumn('IP', 'Address of the pod.'),
    wideColumn('Node', 'Node the pod is assigned to.'),
    wideColumn('Nominated Node', 'Node on which room is being made for the pod.'),
    wideColumn('Readiness Gates', 'Readiness gates that are open, of all.'),
  ],
  cells: (pod, nowMs) => {
    const summary = summarizePod(pod, nowMs);
    return [
      pod.metadata.name,
      summary.ready,
      summary.status,
      summary.restarts,
      ageCell(pod, nowMs),
      pod.status?.podIPs?.[0]?.ip || pod.status?.podIP || NONE,
      pod.spec?.nodeName || NONE,
      pod.status?.nominatedNodeName || NONE,
      readinessGates(pod),
    ];
  },
};

/**
 * The grace period: zero for pods that are not scheduled or have terminated, else the requested
 * one, `terminationGracePeriodSeconds`, or zero.
 */
function graceOf(pod: Pod, requested: number | undefined): number {
  const phase = pod.status?.phase;
  if (!pod.spec.nodeName || phase === 'Succeeded' || phase === 'Failed') return 0;
  const seconds = requested ?? Number(pod.spec.terminationGracePeriodSeconds ?? 0);
  return seconds < 0 ? 1 : seconds;
}

function readinessGates(pod: Pod): string {
  const gates = pod.spec?.readinessGates ?? [];
  if (gates.length === 0) return NONE;
  const open = gates.filter((gate) => isConditionTrue(pod, gate.conditionType));
  return `${open.length}/${gates.length}`;
}

/** Kubernetes reads a pod's negative grace period as one second. Mutates. */
function raiseNegativeGrace({ spec }: Pod): void {
  if ((spec.terminationGracePeriodSeconds ?? 0) < 0) spec.terminationGracePeriodSeconds = 1;
}

/** The checks for an upgrade from 0.5.0. Each names what its note applies to. Pure. */

import { isPodActive, isPodFinished } from '../../../../../agents/cluster/common/pods.ts';
import { controllerOf } from '../../../../../agents/common/owners.ts';
import { firstUntolerated } from '../../../../../agents/common/taints.ts';
import {
  BUNDLE_ANNOTATION,
  GIT_ANNOTATION,
  MANIFEST_ANNOTATION,
} from '../../../../contracts/manifests.ts';
import { isRecord } from '../../../../lib/is-record.ts';
import { ROLLBACK_ANNOTATION } from '../../../../resources/apps/legacy-workloads.ts';
import { isFileDeployer } from '../../../../resources/common/deployer-managers.ts';
import { matchesLabelSelector } from '../../../../resources/common/labels.ts';
import { quantityOf, unitsOf } from '../../../../resources/common/quantity.ts';
import { PROVISIONED_BY } from '../../../../resources/core/volumes/storage.ts';
import type {
  ClusterRole,
  HorizontalPodAutoscaler,
  LabelSelector,
  Namespace,
  PersistentVolume,
  PodSpec,
  Role,
} from '../../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { footprintOf, roomOf } from '../../../../store/footprint.ts';
import type { Cluster } from './cluster.ts';
import { nameOf, reading } from './note.ts';
import { compareReleases } from './releases.ts';
import { grants, isFrozen, ownRoles } from './roles.ts';
import { containersOf, WORKLOAD_LISTS, workloadsOf } from './workloads.ts';

type ManagedFields = { readonly manager?: string; readonly fieldsV1?: unknown };

const MIB = 1024 ** 2;
/** The default quota of 0.5.0. */
const FORMER_QUOTA_BYTES = 2048 * MIB;
/** From this share of its quota on, the store warns. */
const NEARLY_FULL = 0.8;
const FINISHED_PODS_MAX = 12_500;
/** Pod Security checks the hosts of probes from its version v1.34 on. */
const PROBE_HOSTS_SINCE_MINOR = 34;
const ENFORCE = 'pod-security.kubernetes.io/enforce';
const SCALABLE_LISTS = [
  'deployments',
  'statefulsets',
  'replicasets',
  'replicationcontrollers',
] as const;
const DEPLOYED_LISTS = [
  'deployments',
  'statefulsets',
  'daemonsets',
  'jobs',
  'cronjobs',
  'services',
  'ingresses',
  'configmaps',
  'persistentvolumeclaims',
  'namespaces',
] as const;
const FLUX_MARKS = [
  ['reconcile', 'disabled'],
  ['ssa', 'ignore'],
  ['ssa', 'ifnotpresent'],
  ['force', 'enabled'],
] as const;

export const smallReplicas = reading(['nodes', 'pods'], (cluster) => {
  if (hasQuotaSetting(cluster)) return [];
  const replicas = cluster.machines.filter(({ role }) => role === 'replica');
  return replicas.flatMap(({ name }) => {
    const node = cluster.nodes.find(({ metadata }) => metadata.name === name);
    const memoryBytes = unitsOf(quantityOf(node?.status?.capacity?.['memory']));
    if (node === undefined || memoryBytes === 0) return [];
    const share = storeShareWith(cluster, memoryBytes);
    const detail = `${Math.round(share * 100)} % of the quota for ${mib(memoryBytes)} of memory`;
    return share < NEARLY_FULL ? [] : [nameOf(node, detail)];
  });
});

/**
 * True if the store would be nearly full under the lowest quota that any memory limit gives. The
 * status shows the quota of only one replica, so another replica may lack `--store-quota-mib`.
 */
export const mayOutgrowMemoryLimit = reading(['pods'], (cluster) => {
  const replicas = cluster.machines.filter(({ role }) => role === 'replica');
  const isSetOnAll = replicas.length === 1 && hasQuotaSetting(cluster);
  return !isSetOnAll && storeShareWith(cluster, 0) >= NEARLY_FULL;
});

export const manyFinishedPods = reading(['pods'], ({ pods }) => {
  const finished = pods.filter(isPodFinished);
  if (finished.length <= FINISHED_PODS_MAX) return [];
  return [...byNamespace(finished)]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([namespace, { length }]) => `Namespace ${namespace} (${length} finished pods)`);
});

export const frozenNodeControllerRole = reading(['clusterroles'], ({ clusterroles }) =>
  clusterroles
    .filter(
      (role) =>
        role.metadata.name === 'system:controller:node-controller' &&
        isFrozen(role) &&
        !['list', 'watch'].every((verb) =>
          grants(role, { group: 'batch', resource: 'jobs', verb }),
        ),
    )
    .map((role) => nameOf(role)),
);

export const refusedLoopbackProbes = reading([...WORKLOAD_LISTS, 'namespaces'], (cluster) => {
  const enforcing = namesOf(cluster.namespaces.filter(refusesProbeHosts));
  return workloadsOf(cluster)
    .filter(({ object, spec }) => enforcing.has(object.metadata.namespace) && probesLoopback(spec))
    .map(({ object }) => nameOf(object));
});

/** In a namespace without the label, a file on the nodes may set the level of Pod Security. */
export const hasUnlabelledLoopbackProbes = reading([...WORKLOAD_LISTS, 'namespaces'], (cluster) => {
  const labelled = namesOf(cluster.namespaces.filter(({ metadata }) => metadata.labels?.[ENFORCE]));
  return workloadsOf(cluster).some(
    ({ object, spec }) => !labelled.has(object.metadata.namespace) && probesLoopback(spec),
  );
});

export const deviceVolumes = reading(['persistentvolumes', 'pods'], (cluster) =>
  unmountedLocalVolumes(cluster)
    .filter(isBelowDev)
    .map((volume) => nameOf(volume, volume.spec?.local?.path)),
);

/** A path outside /dev may be a link to a block device. */
export const mayHaveLinkedDevices = reading(['persistentvolumes', 'pods'], (cluster) =>
  unmountedLocalVolumes(cluster).some((volume) => !isBelowDev(volume)),
);

export const rivalAutoscalers = reading(
  ['horizontalpodautoscalers', 'pods', ...SCALABLE_LISTS],
  (cluster) => {
    const selectors = selectorsByTarget(cluster);
    const pods = byNamespace(cluster.pods);
    // Two autoscalers are rivals if they share their target or a pod.
    const claims = cluster.horizontalpodautoscalers.flatMap((autoscaler) => {
      const target = targetOf(autoscaler);
      const selected = (pods.get(autoscaler.metadata.namespace) ?? []).filter(({ metadata }) =>
        matchesLabelSelector(selectors.get(target), metadata.labels),
      );
      return [target, ...selected].map((claimed) => ({ autoscaler, claimed }));
    });
    const rivals = [...Map.groupBy(claims, ({ claimed }) => claimed).values()]
      .filter(({ length }) => length > 1)
      .flatMap((shared) => shared.map(({ autoscaler }) => autoscaler));
    return [...new Set(rivals)].map((autoscaler) => nameOf(autoscaler));
  },
);

/** True if an autoscaler beside another one has a target whose selector was not read. */
export const mayHaveRivalAutoscalers = reading(
  ['horizontalpodautoscalers', ...SCALABLE_LISTS],
  (cluster) => {
    const selectors = selectorsByTarget(cluster);
    return [...byNamespace(cluster.horizontalpodautoscalers).values()].some(
      (all) => all.length > 1 && all.some((one) => !selectors.has(targetOf(one))),
    );
  },
);

export const setsThatDeleteClaims = reading(['statefulsets'], ({ statefulsets }) =>
  statefulsets
    .filter(({ spec }) => spec?.persistentVolumeClaimRetentionPolicy?.whenScaled === 'Delete')
    .map((set) => nameOf(set)),
);

export const userNamespaceWorkloads = reading(WORKLOAD_LISTS, (cluster) =>
  workloadsOf(cluster)
    .filter(({ spec }) => spec.hostUsers === false)
    .map(({ object }) => nameOf(object)),
);

export const objectsWithFluxMarks = reading(DEPLOYED_LISTS, (cluster) =>
  deployedObjects(cluster).flatMap((object) => {
    const { annotations, labels } = object.metadata;
    const marks = FLUX_MARKS.flatMap(([name, value]) => {
      const key = `kustomize.toolkit.fluxcd.io/${name}`;
      const given = [annotations?.[key], labels?.[key]].find((one) => one?.toLowerCase() === value);
      return given === undefined ? [] : [`${name}: ${given}`];
    });
    return marks.length === 0 ? [] : [nameOf(object, marks.join(', '))];
  }),
);

export const objectsWithFormerFields = reading(DEPLOYED_LISTS, (cluster) =>
  deployedObjects(cluster).flatMap((object) => {
    const entries = (object.metadata.managedFields ?? []) as readonly ManagedFields[];
    const former = entries.filter(isFileDeployer);
    if (former.length === 0) return [];
    const others = entries.filter((entry) => !former.includes(entry));
    const kept = new Set(others.flatMap(({ fieldsV1 }) => fieldPaths(fieldsV1)));
    const managers = former
      .filter(({ fieldsV1 }) => fieldPaths(fieldsV1).some((path) => !kept.has(path)))
      .map(({ manager }) => manager);
    return managers.length === 0 ? [] : [nameOf(object, `fields of ${managers.join(', ')}`)];
  }),
);

export const claimStatusWriters = reading(['roles', 'clusterroles', 'resourceslices'], (cluster) =>
  ownRoles(cluster)
    .filter((role) => lacksClaimPermission(role, cluster.resourceslices.length > 0))
    .map((role) => nameOf(role)),
);

export const setsWithMaxUnavailable = reading(['statefulsets'], ({ statefulsets }) =>
  statefulsets
    .filter(({ spec }) => (spec?.updateStrategy?.rollingUpdate?.maxUnavailable ?? 1) !== 1)
    .map((set) => nameOf(set)),
);

export const daemonsOnTaintedNodes = reading(['nodes', 'pods'], ({ nodes, pods }) => {
  const taints = new Map(nodes.map(({ metadata, spec }) => [metadata.name, spec?.taints ?? []]));
  return pods.flatMap((pod) => {
    if (controllerOf(pod)?.kind !== 'DaemonSet' || !isPodActive(pod)) return [];
    const { nodeName = '', tolerations = [] } = pod.spec ?? {};
    const taint = firstUntolerated(taints.get(nodeName) ?? [], tolerations, ['NoSchedule']);
    return taint ? [nameOf(pod, `${nodeName} has the taint ${taint.key}`)] : [];
  });
});

export const headlessSlices = reading(['endpointslices', 'services'], (cluster) => {
  const withClusterIp = new Set(
    cluster.services
      .filter(({ spec }) => spec?.clusterIP && spec.clusterIP !== 'None')
      .map(({ metadata }) => `${metadata.namespace}/${metadata.name}`),
  );
  return cluster.endpointslices
    .filter(
      ({ metadata: { namespace, labels = {} } }) =>
        'service.kubernetes.io/headless' in labels &&
        labels['endpointslice.kubernetes.io/managed-by'] !== 'endpointslice-controller.k8s.io' &&
        withClusterIp.has(`${namespace}/${labels['kubernetes.io/service-name']}`),
    )
    .map((slice) => nameOf(slice));
});

export const storedRollbacks = reading(['deployments'], ({ deployments }) =>
  deployments
    .filter(({ metadata }) => metadata.annotations?.[ROLLBACK_ANNOTATION] !== undefined)
    .map((deployment) => nameOf(deployment, deployment.spec?.paused ? 'paused' : undefined)),
);

/** True if `--store-quota-mib` is set. Only an old node shows that, by a quota of another size. */
function hasQuotaSetting({ status }: Cluster): boolean {
  const isOld = compareReleases(status.version, '0.5.0') <= 0;
  return isOld && status.store.quotaBytes !== FORMER_QUOTA_BYTES;
}

/** The share of its quota that the store takes if the smallest replica has `memoryBytes`. */
function storeShareWith({ status, pods }: Cluster<'pods'>, memoryBytes: number): number {
  return footprintOf({ ...status.store, pods: pods.length }) / roomOf(memoryBytes);
}

/**
 * True if the role may write a claim's status, but has the further permission neither of a
 * scheduler nor of a driver. That permission must be for the same verb as the write.
 */
function lacksClaimPermission(role: Role | ClusterRole, hasDrivers: boolean): boolean {
  const may = (part: string, verb: string) =>
    grants(role, { group: 'resource.k8s.io', resource: `resourceclaims/${part}`, verb });
  // Only a ClusterRole can grant the binding. A role that grants the binding through a wildcard
  // may belong to a driver, which needs other verbs.
  const namesBinding = role.rules?.some((rule) =>
    rule.resources?.includes('resourceclaims/binding'),
  );
  const mayBeScheduler = role.metadata.namespace === undefined && (namesBinding || !hasDrivers);
  const suffices = (verb: string) =>
    (mayBeScheduler && may('binding', verb)) ||
    may('driver', `associated-node:${verb}`) ||
    may('driver', `arbitrary-node:${verb}`);
  const verbs = ['update', 'patch'].filter((verb) => may('status', verb));
  return verbs.length > 0 && !verbs.some(suffices);
}

function refusesProbeHosts({ metadata: { labels = {} } }: Namespace): boolean {
  const minor = /^v1\.(\d+)$/.exec(labels[`${ENFORCE}-version`] ?? '')?.[1];
  const hasRule = minor === undefined || Number(minor) >= PROBE_HOSTS_SINCE_MINOR;
  return hasRule && (labels[ENFORCE] ?? 'privileged') !== 'privileged';
}

function probesLoopback(spec: PodSpec): boolean {
  return containersOf(spec).some(({ livenessProbe, readinessProbe, startupProbe, lifecycle }) =>
    [livenessProbe, readinessProbe, startupProbe, lifecycle?.postStart, lifecycle?.preStop]
      .flatMap((handler) => [handler?.httpGet?.host, handler?.tcpSocket?.host])
      .some((host) => host === '127.0.0.1' || host === '::1'),
  );
}

/**
 * Returns the `local` volumes that may be block devices. Release 0.5.0 cannot mount such a volume, so
 * the volume of a running pod is a directory. So is a volume that Skein has provisioned.
 */
function unmountedLocalVolumes(cluster: Cluster<'persistentvolumes' | 'pods'>): PersistentVolume[] {
  const mounted = new Set(
    cluster.pods
      .filter(({ status }) => status?.phase === 'Running')
      .flatMap(({ metadata, spec }) =>
        (spec?.volumes ?? []).flatMap(({ persistentVolumeClaim: claim }) =>
          claim ? [`${metadata.namespace}/${claim.claimName}`] : [],
        ),
      ),
  );
  return cluster.persistentvolumes.filter(
    ({ metadata, spec }) =>
      spec?.local !== undefined &&
      spec.volumeMode !== 'Block' &&
      !metadata.annotations?.[PROVISIONED_BY]?.startsWith('skein.io/') &&
      !mounted.has(`${spec.claimRef?.namespace}/${spec.claimRef?.name}`),
  );
}

function isBelowDev({ spec }: PersistentVolume): boolean {
  return /^\/dev\/(?!shm(\/|$))/.test(spec?.local?.path ?? '');
}

function targetOf({ metadata, spec }: HorizontalPodAutoscaler): string {
  return `${spec?.scaleTargetRef.kind} ${metadata.namespace}/${spec?.scaleTargetRef.name}`;
}

/** The keys are those of `targetOf`. */
function selectorsByTarget(
  cluster: Cluster<(typeof SCALABLE_LISTS)[number]>,
): Map<string, LabelSelector | undefined> {
  const { deployments, statefulsets, replicasets, replicationcontrollers } = cluster;
  return new Map([
    ...[...deployments, ...statefulsets, ...replicasets].map(
      (one) => [nameOf(one), one.spec?.selector] as const,
    ),
    ...replicationcontrollers.map(
      (one) => [nameOf(one), { matchLabels: one.spec?.selector }] as const,
    ),
  ]);
}

/** The objects that a manifest file, a GitRepository or a Bundle has applied. */
function deployedObjects(cluster: Cluster<(typeof DEPLOYED_LISTS)[number]>): KubeObject[] {
  return DEPLOYED_LISTS.flatMap((name): readonly KubeObject[] => cluster[name]).filter(
    ({ metadata: { annotations = {} } }) =>
      [MANIFEST_ANNOTATION, GIT_ANNOTATION, BUNDLE_ANNOTATION].some((key) => key in annotations),
  );
}

/** Returns the paths of the leaves in the `fieldsV1` of an entry of managedFields. */
function fieldPaths(fields: unknown, path = ''): string[] {
  const children = isRecord(fields) ? Object.entries(fields).filter(([key]) => key !== '.') : [];
  if (children.length === 0) return path === '' ? [] : [path];
  return children.flatMap(([key, child]) => fieldPaths(child, `${path}/${key}`));
}

function byNamespace<T extends KubeObject>(objects: readonly T[]): Map<string | undefined, T[]> {
  return Map.groupBy(objects, ({ metadata }) => metadata.namespace);
}

function namesOf(objects: readonly KubeObject[]): Set<string | undefined> {
  return new Set(objects.map(({ metadata }) => metadata.name));
}

function mib(bytes: number): string {
  return `${Math.round(bytes / MIB)} MiB`;
}

/** Computes the desired Node object and its status patch. Pure. */

import { isDeepStrictEqual } from 'node:util';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { writeAmounts } from '../../../../src/resources/common/amounts.ts';
import { findCondition, isConditionTrue } from '../../../../src/resources/common/conditions.ts';
import { DECLARED_FEATURES } from '../../../../src/resources/core/declared-features.ts';
import { canonicalName } from '../../../../src/resources/core/pod/image-name.ts';
import type { Node, NodeCondition, NodeStatus } from '../../../common/kinds.ts';
import { LOCAL_VOLUMES, type LocalVolumeReport } from '../../../common/local-volume-report.ts';
import { PROVIDED_IP_ANNOTATION } from '../../../common/node-addresses.ts';
import { VOLUME_SPACE, type VolumeSpace } from '../../../common/volume-space.ts';
import type { DeviceCounts } from '../devices/devices.ts';
import type { Pressure } from '../eviction/pressure.ts';
import type { ImageSummary, RuntimeInfo } from '../ports.ts';
import { allocatableOf, capacityOf, extendedResources, type Reservations } from './allocatable.ts';
import type { NodeFacts } from './facts.ts';
import { initialSpec, type Registration } from './registration.ts';

export type NodeIdentity = Registration & {
  readonly nodeName: string;
  readonly hostIPs: readonly string[];
  readonly version: string;
  /** Default 0: the kubelet API is not served. */
  readonly kubeletPort?: number;
  readonly nodeLabels?: Readonly<Record<string, string>>;
  readonly podsMax?: number;
  readonly reserved: Reservations;
};

/** The inputs of one status sync. */
export type NodeObservation = {
  readonly facts: NodeFacts;
  readonly runtimeVersion: string;
  /** Default: the Node reports neither runtime handlers nor features. */
  readonly runtime?: Pick<
    RuntimeInfo,
    'handlers' | 'recursiveReadOnly' | 'userNamespaces' | 'lacksStrictGroups'
  >;
  /** Default: no resources of device plugins. */
  readonly devices?: DeviceCounts;
  readonly images: readonly ImageSummary[];
  /** The images that are listed however many the node has. Default none. */
  readonly neededImages?: readonly string[] | undefined;
  /** The pressure conditions; undefined if not yet known. */
  readonly pressures: readonly Pressure[] | undefined;
  /** Default: the Node does not report its space for volumes. */
  readonly volumeSpace?: VolumeSpace | undefined;
  readonly localVolumes?: LocalVolumeReport | undefined;
};

const IMAGES_MAX = 50;
const NAMES_MAX = 5;
/** The status fields that a patch sends whole. */
const WHOLE_FIELDS = [
  'nodeInfo',
  'images',
  'daemonEndpoints',
  'declaredFeatures',
  'features',
  'runtimeHandlers',
] as const;

/** The labels that the kubelet reconciles. */
export function nodeLabels(
  identity: Pick<NodeIdentity, 'nodeName' | 'nodeLabels'>,
  facts: NodeFacts,
): Record<string, string> {
  return {
    ...identity.nodeLabels,
    'kubernetes.io/hostname': identity.nodeName,
    'kubernetes.io/os': 'linux',
    'kubernetes.io/arch': facts.architecture,
    'beta.kubernetes.io/os': 'linux',
    'beta.kubernetes.io/arch': facts.architecture,
  };
}

/** The annotations that the kubelet reconciles. */
export function nodeAnnotations(
  { hasCloudProvider, hostIPs }: NodeIdentity,
  { volumeSpace, localVolumes }: NodeObservation,
): Record<string, string> {
  return {
    ...(hasCloudProvider && { [PROVIDED_IP_ANNOTATION]: hostIPs.join() }),
    'volumes.kubernetes.io/controller-managed-attach-detach': 'true',
    ...(volumeSpace && { [VOLUME_SPACE]: JSON.stringify(volumeSpace) }),
    ...(localVolumes && { [LOCAL_VOLUMES]: JSON.stringify(localVolumes) }),
  };
}

/** The object to register. */
export function newNode(identity: NodeIdentity, observation: NodeObservation, nowMs: number): Node {
  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: {
      name: identity.nodeName,
      labels: { ...identity.startLabels, ...nodeLabels(identity, observation.facts) },
      annotations: nodeAnnotations(identity, observation),
    },
    spec: initialSpec(identity),
    status: nodeStatus(identity, observation, { previous: undefined, nowMs }),
  };
}

/**
 * The status fields that the node reports. It sets Ready only at registration; afterwards the node
 * lifecycle controller, which receives the heartbeats, owns it.
 */
export function nodeStatus(
  identity: NodeIdentity,
  observation: NodeObservation,
  context: {
    /** The status in the API. */
    readonly current?: NodeStatus | undefined;
    /** `current` if this node has reported a status before; otherwise undefined. */
    readonly previous: NodeStatus | undefined;
    readonly nowMs: number;
  },
): NodeStatus {
  const { facts, devices, runtime } = observation;
  const own = capacityOf(facts, identity.podsMax);
  // Extended resources have no reservations.
  const extended = extendedResources(context.current?.capacity, own);
  const ofCloud = identity.hasCloudProvider ? context.current?.addresses : undefined;
  return {
    capacity: { ...writeAmounts(own), ...extended, ...devices?.capacity },
    allocatable: {
      ...writeAmounts(allocatableOf(own, identity.reserved)),
      ...extended,
      ...devices?.allocatable,
    },
    addresses: ofCloud?.length
      ? ofCloud
      : [
          ...identity.hostIPs.map((address) => ({ type: 'InternalIP', address })),
          { type: 'Hostname', address: identity.nodeName },
        ],
    daemonEndpoints: { kubeletEndpoint: { Port: identity.kubeletPort ?? 0 } },
    nodeInfo: {
      machineID: facts.machineId,
      systemUUID: facts.systemUuid,
      bootID: facts.bootId,
      kernelVersion: facts.kernelVersion,
      osImage: facts.osImage,
      containerRuntimeVersion: observation.runtimeVersion,
      kubeletVersion: identity.version,
      kubeProxyVersion: '',
      operatingSystem: 'linux',
      architecture: facts.architecture,
      ...(facts.swapBytes ? { swap: { capacity: facts.swapBytes } } : {}),
    },
    ...(runtime && {
      features: { supplementalGroupsPolicy: !runtime.lacksStrictGroups },
      runtimeHandlers: runtime.handlers.map((name) => ({
        name,
        features: {
          recursiveReadOnlyMounts: runtime.recursiveReadOnly.includes(name),
          userNamespaces: runtime.userNamespaces?.includes(name) ?? false,
        },
      })),
    }),
    declaredFeatures: [...DECLARED_FEATURES],
    images: statusImages(observation),
    conditions: conditions(observation, context),
  };
}

/** Body of a strategic merge patch of the status; undefined when nothing differs. */
export function nodeStatusPatch(
  current: NodeStatus | undefined,
  desired: NodeStatus,
): object | undefined {
  const status: Record<string, unknown> = {};
  for (const field of ['capacity', 'allocatable'] as const) {
    if (isDeepStrictEqual(plain(current?.[field]), plain(desired[field]))) continue;
    // A merge patch removes a key only with an explicit null.
    const gone = Object.keys(current?.[field] ?? {}).filter(
      (name) => !(name in (desired[field] ?? {})),
    );
    status[field] = { ...desired[field], ...Object.fromEntries(gone.map((name) => [name, null])) };
  }
  // A leader of release 0.5.0 drops the default handler's empty name.
  const runtimeHandlers = current?.runtimeHandlers?.map((one) => ({
    ...one,
    name: one.name ?? '',
  }));
  const stored = { ...current, runtimeHandlers };
  for (const field of WHOLE_FIELDS) {
    if (!isDeepStrictEqual(plain(stored[field]), plain(desired[field])))
      status[field] = desired[field];
  }
  if (current?.nodeInfo?.swap && !desired.nodeInfo?.swap) {
    status['nodeInfo'] = { ...desired.nodeInfo, swap: null };
  }
  if (!isDeepStrictEqual(plain(current?.addresses), plain(desired.addresses))) {
    status['addresses'] = [{ $patch: 'replace' }, ...(desired.addresses ?? [])];
  }
  const changed = (desired.conditions ?? []).filter((next) => {
    const old = findCondition({ status: current }, next.type);
    return old?.status !== next.status || old.reason !== next.reason;
  });
  if (changed.length > 0) status['conditions'] = changed;
  return Object.keys(status).length === 0 ? undefined : { status };
}

function conditions(
  observation: NodeObservation,
  context: { readonly previous: NodeStatus | undefined; readonly nowMs: number },
): NodeCondition[] {
  // After a restart, the previous conditions hold until the first observation.
  const has = (type: Pressure) =>
    observation.pressures?.includes(type) ?? isConditionTrue({ status: context.previous }, type);
  const shared = [
    pressure('MemoryPressure', has('MemoryPressure'), {
      yes: 'KubeletHasInsufficientMemory',
      no: 'KubeletHasSufficientMemory',
      what: ['insufficient memory available', 'sufficient memory available'],
    }),
    pressure('DiskPressure', has('DiskPressure'), {
      yes: 'KubeletHasDiskPressure',
      no: 'KubeletHasNoDiskPressure',
      what: ['disk pressure', 'no disk pressure'],
    }),
    pressure('PIDPressure', has('PIDPressure'), {
      yes: 'KubeletHasInsufficientPID',
      no: 'KubeletHasSufficientPID',
      what: ['insufficient PID available', 'sufficient PID available'],
    }),
  ];
  const ready = {
    type: 'Ready',
    status: 'True',
    reason: 'KubeletReady',
    message: 'kubelet is posting ready status',
  };
  const all = context.previous === undefined ? [...shared, ready] : shared;
  const now = isoSeconds(context.nowMs);
  return all.map((next) => {
    const old = findCondition({ status: context.previous }, next.type);
    const since = old?.status === next.status ? (old.lastTransitionTime ?? now) : now;
    return { ...next, lastHeartbeatTime: now, lastTransitionTime: since };
  });
}

function pressure(
  type: string,
  present: boolean,
  words: { readonly yes: string; readonly no: string; readonly what: readonly [string, string] },
): { type: string; status: string; reason: string; message: string } {
  return {
    type,
    status: present ? 'True' : 'False',
    reason: present ? words.yes : words.no,
    message: `kubelet has ${words.what[present ? 0 : 1]}`,
  };
}

/**
 * The largest images first, as a kubelet lists them. Needed images and names are listed beyond the
 * limits, because the scheduler and the leader read from this list which nodes have an image.
 */
function statusImages({
  images,
  neededImages,
}: NodeObservation): NonNullable<NodeStatus['images']> {
  const needed = new Set([...new Set(neededImages)].map(canonicalName));
  const isNeeded = (name: string) => needed.has(canonicalName(name));
  return images
    .filter(({ names }) => names.length > 0)
    .sort((a, b) => b.sizeBytes - a.sizeBytes || (a.id < b.id ? -1 : 1))
    .filter(({ names }, at) => at < IMAGES_MAX || names.some(isNeeded))
    .map(({ names, sizeBytes }) => ({
      names: names.filter((name, at) => at < NAMES_MAX || isNeeded(name)),
      sizeBytes,
    }));
}

function plain(value: unknown): unknown {
  return value === undefined ? undefined : JSON.parse(JSON.stringify(value));
}

/** The pods that read a claim of the old cluster, and that write one in Skein. Pure. */

import {
  type Amounts,
  maxAmounts,
  NO_AMOUNTS,
  podAmounts,
  readAmounts,
  writeAmounts,
} from '../../../resources/common/amounts.ts';
import { SANDBOX_IMAGE } from '../../../resources/core/pod/image-name.ts';
import { SELECTED_NODE } from '../../../resources/core/volumes/storage.ts';
import type {
  PersistentVolumeClaim as Claim,
  Container,
  PodSpec,
} from '../../../resources/generated/kinds.ts';
import { STOPPED } from '../claim-copies.ts';
import type { Workload } from './workload-of.ts';

export type Reading = {
  readonly image: string;
  /** Undefined if the scheduler can tell where the volume is. */
  readonly nodeName: string | undefined;
  readonly workload: Workload | undefined;
};

export const CONTAINER = 'copy';
export const MOUNT_PATH = '/volume';
/** An emptyDir, for the program that copies extended attributes. */
export const SCRATCH_PATH = '/scratch';
/** A helper exits after so long without a heartbeat, which is SIGUSR1. */
export const IDLE_SECONDS = 300;

/**
 * The helper's main process. It exits when a `sleep` ends without a heartbeat interrupting it. An
 * interrupted `sleep` is ended with SIGKILL, because a child that was just forked still has the
 * shell's trap, and would survive SIGTERM.
 */
const AWAIT_SILENCE = `trap : USR1; trap 'exit 0' TERM
while :; do busybox sleep "$1" & wait $! && exit; kill -KILL $!; done`;
/**
 * A ResourceQuota may require both requests and limits. The page cache counts towards the memory
 * limit, but the kernel reclaims it when needed.
 */
const REQUESTS = readAmounts({ cpu: '50m', memory: '32Mi' });
const LIMITS = readAmounts({ cpu: '1', memory: '256Mi' });
const NOBODY = 65534;
/** The reader tolerates this taint, since an administrator may have cordoned the old nodes. */
const CORDONED = { key: 'node.kubernetes.io/unschedulable', operator: 'Exists' } as const;

/**
 * Two specs for the reader pod, to be tried in order. The first runs as root, which Pod Security's
 * `baseline` level admits. The second runs as the workload's user, which `restricted` admits.
 * Neither has an fsGroup, which could make the kubelet change the modes of the volume's files.
 */
export function readerSpecs({ metadata }: Claim, reading: Reading): PodSpec[] {
  const { image, nodeName, workload } = reading;
  const { tolerations = [], imagePullSecrets = [] } = workload?.pod ?? {};
  const { supplementalGroups, ...user } = userOf(workload?.pod);
  const spec = (securityContext: Container['securityContext']): PodSpec => ({
    ...helperSpec(metadata.name, { image, readOnly: true, securityContext }),
    ...(nodeName ? { nodeName } : {}),
    tolerations: [...tolerations, CORDONED],
    imagePullSecrets,
    securityContext: { supplementalGroups },
  });
  return [spec(rootWith('DAC_OVERRIDE')), spec({ ...user, capabilities: { drop: ['ALL'] } })];
}

/**
 * As the claim's first consumer, the writer decides where the volume will be. So it asks the
 * scheduler for what the workload will ask for. `claims` are those of the namespace in Skein.
 */
export function writerSpec(
  claim: Claim,
  workload: Workload | undefined,
  claims: readonly Claim[],
): PodSpec {
  const { name } = claim.metadata;
  const placing = claim.spec.volumeName ? undefined : workload;
  const spec = helperSpec(name, {
    image: SANDBOX_IMAGE,
    readOnly: false,
    securityContext: rootWith('CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'FSETID', 'SETFCAP'),
    needs: placing && needsOf(placing.pod),
  });
  const others = claims.filter(({ metadata }) => metadata.name !== name);
  // List the workload's other claims without mounting them, so that the scheduler picks a node that
  // suits them all.
  const companions = others
    .filter(({ metadata }) => placing?.claims.includes(metadata.name))
    .map(({ metadata }, at) => ({
      name: `other-${at}`,
      persistentVolumeClaim: { claimName: metadata.name, readOnly: true },
    }));
  // Prefer nodes that have no claim of another replica. Pod anti-affinity cannot spread the
  // replicas here, because their pods do not exist yet.
  const taken = others
    .filter(({ metadata }) => placing?.isOfOtherReplica(metadata.name))
    .flatMap(({ metadata }) => metadata.annotations?.[SELECTED_NODE] ?? []);
  const { tolerations = [], affinity } = workload?.pod ?? {};
  const { [STOPPED]: _, ...nodeSelector } = workload?.pod.nodeSelector ?? {};
  const nodeAffinity = {
    ...affinity?.nodeAffinity,
    preferredDuringSchedulingIgnoredDuringExecution: [
      ...(affinity?.nodeAffinity?.preferredDuringSchedulingIgnoredDuringExecution ?? []),
      ...taken.map(avoid),
    ],
  };
  const volumes = [...(spec.volumes ?? []), ...companions];
  return { ...spec, volumes, nodeSelector, tolerations, affinity: { nodeAffinity } };
}

/**
 * For a namespace whose LimitRange refuses the helper's requests or limits. Without them, the
 * LimitRange's defaults apply.
 */
export function withoutResources(spec: PodSpec): PodSpec {
  return { ...spec, containers: spec.containers.map((one) => ({ ...one, resources: {} })) };
}

type Helper = {
  readonly image: string;
  readonly readOnly: boolean;
  readonly securityContext: Container['securityContext'];
  /** The workload's resources, to request in place of smaller ones of the helper. Default: none. */
  readonly needs?: Amounts | undefined;
};

function helperSpec(claimName: string, helper: Helper): PodSpec {
  const { image, readOnly, securityContext, needs = NO_AMOUNTS } = helper;
  const container: Container = {
    name: CONTAINER,
    image,
    // Each node of Skein builds the sandbox image itself. Never pull an image of that name.
    imagePullPolicy: image === SANDBOX_IMAGE ? 'Never' : 'IfNotPresent',
    command: ['busybox', 'sh', '-c', AWAIT_SILENCE, 'sh', String(IDLE_SECONDS)],
    volumeMounts: [
      { name: 'volume', mountPath: MOUNT_PATH, readOnly },
      { name: 'scratch', mountPath: SCRATCH_PATH },
    ],
    resources: {
      requests: writeAmounts(maxAmounts(REQUESTS, needs)),
      limits: writeAmounts(maxAmounts(LIMITS, needs)),
    },
    securityContext: {
      ...securityContext,
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      seccompProfile: { type: 'RuntimeDefault' },
    },
  };
  return {
    containers: [container],
    volumes: [
      { name: 'volume', persistentVolumeClaim: { claimName, readOnly } },
      { name: 'scratch', emptyDir: {} },
    ],
    restartPolicy: 'Never',
    terminationGracePeriodSeconds: 5,
    automountServiceAccountToken: false,
    enableServiceLinks: false,
  };
}

function rootWith(...add: string[]): Container['securityContext'] {
  return { runAsUser: 0, capabilities: { drop: ['ALL'], add } };
}

function userOf(pod: PodSpec | undefined) {
  const { fsGroup, supplementalGroups = [], ...ofPod } = pod?.securityContext ?? {};
  const { runAsUser, runAsGroup } = { ...ofPod, ...pod?.containers[0]?.securityContext };
  return {
    runAsNonRoot: true,
    runAsUser: runAsUser || NOBODY,
    runAsGroup: runAsGroup ?? NOBODY,
    supplementalGroups: [...supplementalGroups, ...(fsGroup === undefined ? [] : [fsGroup])],
  };
}

/**
 * The resources that the pod will request. In a template, a missing request defaults to the limit.
 */
function needsOf(pod: PodSpec): Amounts {
  return new Map([...podAmounts(pod, 'limits'), ...podAmounts(pod, 'requests')]);
}

function avoid(node: string) {
  const matchFields = [{ key: 'metadata.name', operator: 'NotIn' as const, values: [node] }];
  return { weight: 100, preference: { matchFields } };
}

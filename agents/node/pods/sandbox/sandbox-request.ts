/** Builds the runtime and CNI requests for a pod sandbox (the kubelet's PodSandboxConfig). Pure. */

import { SkeinError } from '../../../../src/lib/errors.ts';
import { parseQuantity, unitsOf } from '../../../../src/resources/common/quantity.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { HostPort, PodNetworkTarget } from '../../common/pod-attachment.ts';
import { LABEL, TYPE_SANDBOX } from '../common/labels.ts';
import { graceSecondsOf } from '../common/pod-spec.ts';
import { sandboxOomScoreAdj } from '../common/resources.ts';
import type { NodeSettings } from '../common/settings.ts';
import type { ContainerRequest, RuntimeClasses, RuntimeResources } from '../ports.ts';
import { PAUSE_COMMAND, PAUSE_REAPING_COMMAND } from '../runtime/sandbox-image.ts';
import { sysctlsOf } from '../security/security-context.ts';
import { sandboxSeLinux } from '../security/selinux.ts';
import { CLUSTER_DOMAIN, utsHostnameOf } from './etc-files.ts';

/** The minimum: the pause process is idle. */
const SANDBOX_CPU_SHARES = 2;

const BITS_MIN = 1_000;
const BITS_MAX = 1e15;

/** The request for the pause container, which holds the namespaces. Throws config-invalid. */
export function sandboxRequest(
  pod: Pod,
  settings: NodeSettings,
  how: {
    readonly image: string;
    readonly attempt: number;
    readonly runtime?: string;
    readonly parentGroup?: string | undefined;
  },
): ContainerRequest {
  const { hostNetwork, hostIPC, hostPID, shareProcessNamespace } = pod.spec;
  const sysctls = sysctlsOf(pod);
  const seLinux = sandboxSeLinux(pod);
  const clusterDomain = settings.clusterDns?.domain ?? CLUSTER_DOMAIN;
  return {
    name: runtimeName(pod, 'POD', how.attempt),
    image: how.image,
    labels: {
      ...podLabels(pod, settings),
      [LABEL.type]: TYPE_SANDBOX,
      [LABEL.restartCount]: String(how.attempt),
    },
    // A Docker daemon that shuts down signals all containers at once. With a shared PID namespace
    // the sandbox is process 1, and its exit would kill the other containers, so it gets the pod's
    // grace period. Any other sandbox would ignore SIGTERM and delay the daemon, so it gets
    // SIGKILL.
    ...(shareProcessNamespace
      ? { command: PAUSE_REAPING_COMMAND, stopSeconds: graceSecondsOf(pod) }
      : { command: PAUSE_COMMAND, stopSignal: 'SIGKILL' }),
    ...(hostNetwork ? {} : { hostname: utsHostnameOf(pod, clusterDomain) }),
    network: hostNetwork ? 'host' : 'private',
    ipc: hostIPC ? 'host' : 'shareable',
    pid: hostPID ? 'host' : 'private',
    resources: {
      cpuShares: SANDBOX_CPU_SHARES,
      oomScoreAdj: sandboxOomScoreAdj(settings),
      ...cgroupParent(how.parentGroup),
    },
    ...(Object.keys(sysctls).length > 0 ? { sysctls } : {}),
    ...(seLinux.length > 0 ? { security: { seLinux } } : {}),
    ...(how.runtime ? { runtime: how.runtime } : {}),
  };
}

/** Ports that the pod publishes on the node. */
export function hostPortsOf(pod: Pod): HostPort[] {
  if (pod.spec.hostNetwork) return [];
  const all = [...(pod.spec.initContainers ?? []), ...pod.spec.containers];
  return all.flatMap(({ ports = [] }) =>
    ports.flatMap(({ containerPort, hostPort, hostIP, protocol }) =>
      hostPort
        ? [
            {
              containerPort,
              hostPort,
              protocol: protocol === 'UDP' || protocol === 'SCTP' ? protocol : 'TCP',
              ...(hostIP ? { hostIP } : {}),
            },
          ]
        : [],
    ),
  );
}

/** Docker-style name, unique per attempt. */
export function runtimeName(pod: Pod, container: string, attempt: number): string {
  const { name, namespace = 'default', uid = '' } = pod.metadata;
  return `skein_${container}_${name}_${namespace}_${uid}_${attempt}`;
}

export function podLabels(pod: Pod, settings: NodeSettings): Record<string, string> {
  return {
    [LABEL.node]: settings.nodeName,
    [LABEL.podUid]: pod.metadata.uid ?? '',
    [LABEL.podName]: pod.metadata.name,
    [LABEL.podNamespace]: pod.metadata.namespace ?? 'default',
  };
}

export function cgroupParent(parentGroup: string | undefined): RuntimeResources {
  return parentGroup === undefined ? {} : { parentGroup };
}

/**
 * The handler of the pod's RuntimeClass, a runtime name in the daemon; undefined for the default.
 * Throws config-invalid if the class does not exist.
 */
export function runtimeHandlerOf({ spec }: Pod, classes: RuntimeClasses): string | undefined {
  const name = spec.runtimeClassName;
  if (!name) return undefined;
  const found = classes.runtimeClass(name);
  if (found !== undefined) return found.handler;
  throw new SkeinError('config-invalid', `runtimeclass.node.k8s.io "${name}" not found`);
}

/** The limits in the bandwidth annotations, if any. Throws for an invalid quantity. */
export function bandwidthOf({ metadata }: Pod): PodNetworkTarget['bandwidth'] {
  const ingressBits = bitsOf(metadata.annotations?.['kubernetes.io/ingress-bandwidth']);
  const egressBits = bitsOf(metadata.annotations?.['kubernetes.io/egress-bandwidth']);
  if (ingressBits === undefined && egressBits === undefined) return undefined;
  return {
    ...(ingressBits === undefined ? {} : { ingressBits }),
    ...(egressBits === undefined ? {} : { egressBits }),
  };
}

function bitsOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const quantity = parseQuantity(text);
  const refuse = (why: string) => {
    throw new Error(`failed to get pod bandwidth from annotations: ${why}`);
  };
  if (quantity === undefined) return refuse(`"${text}" is no quantity like 10M`);
  const bits = unitsOf(quantity);
  if (bits < BITS_MIN) return refuse('resource is unreasonably small (< 1kbit)');
  if (bits > BITS_MAX) return refuse('resource is unreasonably large (> 1Pbit)');
  return bits;
}

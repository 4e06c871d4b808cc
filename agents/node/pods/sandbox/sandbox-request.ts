/** Builds the runtime and CNI requests for a pod sandbox (the kubelet's PodSandboxConfig). Pure. */

import { SkeinError } from '../../../../src/lib/errors.ts';
import { parseQuantity, unitsOf } from '../../../../src/resources/common/quantity.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { HostPort, PodNetworkTarget } from '../../common/pod-attachment.ts';
import { LABEL, TYPE_SANDBOX } from '../common/labels.ts';
import { containersOf, graceSecondsOf } from '../common/pod-spec.ts';
import { sandboxOomScoreAdj } from '../common/resources.ts';
import type { NodeSettings } from '../common/settings.ts';
import type { RuntimeClasses, SandboxConfig, SandboxRequest, UserNamespace } from '../ports.ts';
import { sysctlsOf } from '../security/security-context.ts';
import { sandboxSeLinux } from '../security/selinux.ts';
import { CLUSTER_DOMAIN, utsHostnameOf } from './etc-files.ts';

/** What the node has chosen for a pod's sandbox. Each field's default is the runtime's. */
export type SandboxPlace = {
  /** The handler of the pod's RuntimeClass. */
  readonly handler?: string | undefined;
  readonly parentGroup?: string | undefined;
  readonly userNamespace?: UserNamespace | undefined;
};

const BITS_MIN = 1_000;
const BITS_MAX = 1e15;

/** The part of a sandbox's request that its containers need too. Throws config-invalid. */
export function sandboxConfig(
  pod: Pod,
  settings: NodeSettings,
  { handler, parentGroup, userNamespace }: SandboxPlace,
): SandboxConfig {
  const { name, namespace = 'default', uid = '' } = pod.metadata;
  const { hostNetwork = false, hostIPC = false, hostPID, shareProcessNamespace } = pod.spec;
  const clusterDomain = settings.clusterDns?.domain ?? CLUSTER_DOMAIN;
  return {
    pod: { namespace, name, uid },
    ...(hostNetwork ? {} : { hostname: utsHostnameOf(pod, clusterDomain) }),
    hostNetwork,
    hostIpc: hostIPC,
    pid: hostPID ? 'host' : shareProcessNamespace ? 'pod' : 'container',
    isPrivileged: containersOf(pod).some(({ spec }) => spec.securityContext?.privileged),
    stopSeconds: graceSecondsOf(pod),
    ...(userNamespace && { userNamespace }),
    ...(parentGroup === undefined ? {} : { parentGroup }),
    ...(handler ? { handler } : {}),
  };
}

/** The request for the sandbox, which holds the pod's namespaces. Throws config-invalid. */
export function sandboxRequest(
  pod: Pod,
  settings: NodeSettings,
  { image, attempt, ...place }: SandboxPlace & Pick<SandboxRequest, 'image' | 'attempt'>,
): SandboxRequest {
  return {
    ...sandboxConfig(pod, settings, place),
    attempt,
    image,
    labels: {
      ...podLabels(pod, settings),
      [LABEL.type]: TYPE_SANDBOX,
      [LABEL.restartCount]: String(attempt),
    },
    annotations: pod.metadata.annotations ?? {},
    sysctls: sysctlsOf(pod),
    seLinux: sandboxSeLinux(pod),
    oomScoreAdj: sandboxOomScoreAdj(settings),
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

export function podLabels(pod: Pod, settings: NodeSettings): Record<string, string> {
  return {
    [LABEL.node]: settings.nodeName,
    [LABEL.podUid]: pod.metadata.uid ?? '',
    [LABEL.podName]: pod.metadata.name,
    [LABEL.podNamespace]: pod.metadata.namespace ?? 'default',
  };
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

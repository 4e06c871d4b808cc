/** A node's settings as a KubeletConfiguration, for clients of /configz. Pure. */

import { runtimeReserveBytes } from '../../agents/node/pods/node-object/allocatable.ts';
import { parseTaint } from './node-settings.ts';
import { KUBE_RESERVED_MIB } from './resource-settings.ts';
import { runtimeOf } from './runtime-settings.ts';
import type { NodeConfig } from './settings.ts';

type ReserveKey = 'kubeReserved' | 'systemReserved';

const MIB = 1024 * 1024;

/** Returns the effective settings on a machine of that size; fields without a counterpart here are omitted. */
export function kubeletConfiguration(config: NodeConfig, memoryBytes: number): object {
  const fixed = fixedReserves(config);
  const derivedMib =
    KUBE_RESERVED_MIB + runtimeReserveBytes(memoryBytes, fixed, config.maxPods) / MIB;
  return {
    kind: 'KubeletConfiguration',
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    enableServer: config.kubeletPort !== 0,
    port: config.kubeletPort,
    nodeLeaseDurationSeconds: config.nodeLeaseDurationSeconds,
    authentication: { anonymous: { enabled: false }, webhook: { enabled: true } },
    authorization: { mode: 'Webhook' },
    registerNode: true,
    cgroupDriver: 'cgroupfs',
    containerRuntimeEndpoint: `unix://${runtimeOf(config).socketPath}`,
    containerLogMaxSize: `${config.containerLogMaxMib}Mi`,
    containerLogMaxFiles: config.containerLogMaxFiles,
    crashLoopBackOff: { maxContainerRestartPeriod: `${config.maxContainerRestartPeriodSeconds}s` },
    maxPods: config.maxPods,
    allowedUnsafeSysctls: config.allowedUnsafeSysctls,
    registerWithTaints: config.nodeTaint.map(parseTaint),
    ...(config.providerId === '' ? {} : { providerID: config.providerId }),
    podPidsLimit: config.podPidsLimit === 0 ? -1 : config.podPidsLimit,
    cgroupRoot: config.cgroupRoot,
    cgroupsPerQOS: true,
    enforceNodeAllocatable: ['pods'],
    kubeReserved: config.kubeReserved ? fixed.kubeReserved : { memory: `${derivedMib}Mi` },
    systemReserved: fixed.systemReserved,
    evictionHard: pairsOf(config.evictionHard, '<'),
    evictionSoft: pairsOf(config.evictionSoft, '<'),
    evictionSoftGracePeriod: pairsOf(config.evictionSoftGracePeriod, '='),
    evictionMinimumReclaim: pairsOf(config.evictionMinimumReclaim, '='),
    evictionPressureTransitionPeriod: config.evictionPressureTransitionPeriod,
    evictionMaxPodGracePeriod: config.evictionMaxPodGracePeriod,
    imageGCHighThresholdPercent: config.imageGcHighThresholdPercent,
    imageGCLowThresholdPercent: config.imageGcLowThresholdPercent,
    imageMaximumGCAge: config.imageMaximumGcAge,
    ...(config.podManifestPath === '' ? {} : { staticPodPath: config.podManifestPath }),
    shutdownGracePeriod: config.shutdownGracePeriod,
    resolvConf: config.resolvConf,
    clusterDomain: config.clusterDomain,
    failSwapOn: false,
  };
}

/**
 * Returns both reserves by resource. The default of `kubeReserved` omits the part that depends on
 * the machine.
 */
export function fixedReserves(
  config: Pick<NodeConfig, ReserveKey>,
): Record<ReserveKey, Record<string, string>> {
  return {
    kubeReserved: pairsOf(config.kubeReserved ?? [`memory=${KUBE_RESERVED_MIB}Mi`], '='),
    systemReserved: pairsOf(config.systemReserved, '='),
  };
}

/** Parses items like `memory=200Mi` to a map. */
function pairsOf(items: readonly string[], separator: string): Record<string, string> {
  return Object.fromEntries(items.map((item) => item.split(separator)));
}

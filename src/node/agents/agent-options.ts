/** The options of the node agents, from the node's and the cluster's settings. */

import { join } from 'node:path';
import type { NodeAgentsOptions } from '../../../agents/node/index.ts';
import { restartBackoffUpTo } from '../../../agents/node/pods/containers/restart-policy.ts';
import { gitVersion } from '../../api/discovery/version.ts';
import { dataPaths } from '../../data-directory/data-dir.ts';
import { LOG_DIRECTORY } from '../../host/host-logs.ts';
import { parseDurationMs } from '../../lib/duration.ts';
import { VERSION } from '../../lib/version.ts';
import { ZONE_LABEL } from '../../membership/members.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import { fixedReserves } from '../../settings/kubelet-configuration.ts';
import { parseLabel, parseTaint } from '../../settings/node-settings.ts';
import { listenAddress } from '../../settings/own-addresses.ts';
import { kubeletDirOf } from '../../settings/plugin-settings.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { CommonCore } from '../context.ts';

const HOUR_MS = 3_600_000;

/** Returns the options of `createNodeAgents`. Pure. */
export function agentOptions(
  { cluster, nodeAddresses }: Pick<CommonCore, 'cluster' | 'nodeAddresses'>,
  config: NodeConfig,
): NodeAgentsOptions {
  const { clusterCidrs, serviceCidrs } = cidrsOf(cluster);
  const accessLog = config.ingressAccessLog || join(config.dataDir, 'ingress-access.log');
  return {
    network: {
      mode: config.podNetwork,
      encryption: config.podNetworkEncryption,
      keyAgeMsMax: config.podNetworkKeyHours * HOUR_MS,
      confDir: config.cniConfDir,
      cniBinDirs: config.cniBinDirs,
      stateDir: dataPaths(config.dataDir).network,
      nodeAddresses,
      clusterCidrs,
      serviceCidrs,
    },
    proxy: {
      routesServices: config.serviceProxy === 'on',
      apiPort: config.apiPort,
      clusterCidrs,
      serviceCidrs,
    },
    policy: { networkPolicy: config.networkPolicy, clusterCidrs, serviceCidrs },
    announcer: {
      enabled: config.loadBalancer === 'on',
      defaultPool: config.loadBalancerAddresses,
      api: { address: listenAddress(config, nodeAddresses), port: config.apiPort },
      nodeAddresses,
    },
    dns: {
      servers: config.clusterDns,
      domain: config.clusterDomain,
      resolvConfPath: config.resolvConf,
      clusterCidrs,
    },
    ingress: {
      enabled: config.ingress === 'on',
      accessLog: accessLog === 'off' ? undefined : accessLog,
      clusterRanges: [...clusterCidrs, ...serviceCidrs],
      enforcesPolicies: config.networkPolicy,
    },
    pods: podsOptions(config, nodeAddresses),
    dataDir: config.dataDir,
    imageFolder: {
      directory: config.imagesDir,
      ledgerPath: join(dataPaths(config.dataDir).images, 'archives.json'),
    },
    volumesDir: dataPaths(config.dataDir).volumes,
    logReserveBytes: config.diskReserveMib * 1024 ** 2,
    manifestsDir: config.manifestsDir,
  };
}

function podsOptions(
  config: NodeConfig,
  nodeAddresses: readonly string[],
): NodeAgentsOptions['pods'] {
  const paths = dataPaths(config.dataDir);
  return {
    nodeName: config.nodeName,
    hostIPs: nodeAddresses,
    root: paths.pods,
    kubeletDir: kubeletDirOf(config),
    resolvConfPath: config.resolvConf,
    seccompRoot: paths.seccomp,
    version: gitVersion(VERSION),
    imagePullFallback: config.imagePullFallback,
    restartBackoff: restartBackoffUpTo(config.maxContainerRestartPeriodSeconds * 1000),
    imagePullsMax: config.imagePullsMax,
    registriesPath: config.privateRegistry,
    registryConfigPath: config.registryConfig,
    imageCollection: {
      highThresholdPercent: config.imageGcHighThresholdPercent,
      lowThresholdPercent: config.imageGcLowThresholdPercent,
      unusedMsMax: ageOf(config.imageMaximumGcAge),
    },
    deadContainerMsMax: ageOf(config.deadContainerMaximumAge),
    logDirectory: LOG_DIRECTORY,
    manifestPath: config.podManifestPath || paths.manifests,
    cgroupRoot: config.cgroupRoot,
    podPidsMax: config.podPidsLimit,
    ...fixedReserves(config),
    reservesForRuntime: config.kubeReserved === undefined,
    evictionHard: config.evictionHard,
    evictionSoft: config.evictionSoft,
    evictionSoftGracePeriod: config.evictionSoftGracePeriod,
    evictionMinimumReclaim: config.evictionMinimumReclaim,
    evictionPressureTransitionMs: parseDurationMs(config.evictionPressureTransitionPeriod) ?? 0,
    evictionMaxPodGracePeriod: config.evictionMaxPodGracePeriod,
    podsMax: config.maxPods,
    unsafeSysctls: config.allowedUnsafeSysctls,
    startLabels: Object.fromEntries(config.nodeLabel.map(parseLabel)),
    taints: config.nodeTaint.map(parseTaint),
    hasCloudProvider: config.cloudProvider !== '',
    providerId: config.providerId,
    ...(config.zone === '' ? {} : { nodeLabels: { [ZONE_LABEL]: config.zone } }),
  };
}

/** 0s means no limit. */
const ageOf = (text: string): number => parseDurationMs(text) || Number.POSITIVE_INFINITY;

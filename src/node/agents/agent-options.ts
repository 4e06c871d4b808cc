/** The options of the node agents, from the node's and the cluster's settings. */

import { join } from 'node:path';
import type { NodeAgentsOptions } from '../../../agents/node/index.ts';
import { dataPaths } from '../../data-directory/data-dir.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import { listenAddress } from '../../settings/own-addresses.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { ClusterCore } from '../cluster-core.ts';

const HOUR_MS = 3_600_000;

/** Returns the options of `createNodeAgents`. Pure. */
export function agentOptions(
  { cluster, nodeAddresses }: Pick<ClusterCore, 'cluster' | 'nodeAddresses'>,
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
    volumesDir: dataPaths(config.dataDir).volumes,
    manifestsDir: config.manifestsDir,
  };
}

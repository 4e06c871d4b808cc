/** The settings that a node may be given before it knows that it becomes a worker. */

import { readdir } from 'node:fs/promises';
import { flagOf, type NodeConfig, type SettingKey } from '../../settings/settings.ts';

/** They ask for something of this machine that only a replica provides. */
const OF_REPLICAS: Partial<Record<SettingKey, (config: NodeConfig) => boolean>> = {
  apiAddress: () => true,
  clusterName: () => true,
  tlsSan: () => true,
  loadBalancerAddresses: () => true,
  ingress: ({ ingress }) => ingress === 'on',
  loadBalancer: ({ loadBalancer }) => loadBalancer === 'on',
  kubeletPort: ({ kubeletPort }) => kubeletPort !== 0,
  // The API port leads to a replica, whose settings decide who gets in and what is audited.
  anonymousAuth: () => true,
  auditLogPath: () => true,
  auditPolicyFile: () => true,
  auditWebhookConfigFile: () => true,
  authorizationMode: () => true,
  authorizationPolicyFile: () => true,
  console: () => true,
  disableAdmissionPlugins: () => true,
  enableAdmissionPlugins: () => true,
  oidcIssuerUrl: () => true,
  tokenAuthFile: () => true,
};

/** Returns a warning if any of them is given, or the folder of manifests has files. */
export async function unusedSettings(
  config: NodeConfig,
  given: ReadonlySet<SettingKey>,
): Promise<string | undefined> {
  const flags = [...given].filter((key) => OF_REPLICAS[key]?.(config)).map(flagOf);
  const files = await readdir(config.manifestsDir).catch(() => []);
  const unused = [...flags, ...(files.length > 0 ? [`the files in ${config.manifestsDir}`] : [])];
  if (unused.length === 0) return undefined;
  return `this node is a worker, where these have no effect: ${unused.join(', ')}; give them to a replica`;
}

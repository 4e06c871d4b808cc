/**
 * Warnings for settings that have no effect on a worker. A node may be given them before it is
 * known that it joins as a worker.
 */

import { readdir } from 'node:fs/promises';
import { ACCESS_SETTINGS } from './access-settings.ts';
import { AUDIT_SETTINGS } from './audit-settings.ts';
import { flagOf, type NodeConfig, type SettingKey } from './settings.ts';

/** Settings for functions that only a replica provides. */
const OF_REPLICAS: readonly SettingKey[] = [
  // A worker's API port forwards to a replica, whose settings decide access and auditing.
  ...(Object.keys({ ...ACCESS_SETTINGS, ...AUDIT_SETTINGS }) as SettingKey[]),
  'apiAddress',
  'clusterName',
  'tlsSan',
  'tlsCertFile',
  'tlsPrivateKeyFile',
  'serviceNodePortRange',
  'listRemovedVersions',
  'disableAdmissionPlugins',
  'enableAdmissionPlugins',
  'loadBalancerAddresses',
];

const OF_TRUSTED: readonly SettingKey[] = ['ingress', 'ingressAccessLog', 'loadBalancer'];

/**
 * Settings of the store, Raft and the controllers. Every worker that may be promoted should have
 * them, so setting them is not a mistake. `--replicas-max` is not listed, because it is the reason
 * why the node is a worker.
 */
const AFTER_PROMOTION: readonly SettingKey[] = [
  'historyMib',
  'historyMinutes',
  'storeQuotaMib',
  'secretsEncryption',
  'snapshots',
  'snapshotInterval',
  'snapshotRetention',
  'snapshotDir',
  'reads',
  'votersMax',
  'fleetPort',
  'cloudVolumes',
  'chartsDir',
  'helmController',
  'defaultTolerationSeconds',
  'standIns',
  'terminatedPodGcThreshold',
  'nodeLeaseDurationSeconds',
];

/** Returns a warning if any of OF_REPLICAS is given, or the folder of manifests has files. */
export async function unusedSettings(
  config: NodeConfig,
  given: ReadonlySet<SettingKey>,
): Promise<string | undefined> {
  const flags = OF_REPLICAS.filter((key) => given.has(key) && config[key] !== 'off').map(flagOf);
  const files = await readdir(config.manifestsDir).catch(() => []);
  const unused = [...flags, ...(files.length > 0 ? [`the files in ${config.manifestsDir}`] : [])];
  if (unused.length === 0) return undefined;
  return `this node is a worker, where these have no effect: ${unused.join(', ')}; they count only on a replica`;
}

/** Returns a warning if any of AFTER_PROMOTION is given. */
export function dormantSettings(given: ReadonlySet<SettingKey>): string | undefined {
  const flags = AFTER_PROMOTION.filter((key) => given.has(key)).map(flagOf);
  if (flags.length === 0) return undefined;
  return `this node is a worker, where these take effect only after a promotion: ${flags.join(', ')}`;
}

/** Returns a warning if any of OF_TRUSTED is given to a worker whose `record` says that it is not trusted. */
export function untrustedSettings(
  config: NodeConfig,
  given: ReadonlySet<SettingKey>,
  record: { readonly trusted: boolean } | undefined,
): string | undefined {
  const flags = OF_TRUSTED.filter((key) => given.has(key) && config[key] !== 'off').map(flagOf);
  if (flags.length === 0 || record?.trusted !== false) return undefined;
  return `this node is an untrusted worker, where these have no effect: ${flags.join(', ')}`;
}

/** Wires pod network encryption to the node's identity and the members, and loads it on demand. */

import { existsSync } from 'node:fs';
import { openNftables } from '../../../agents/node/common/nftables/libnftables.ts';
import { type Encryption, keyFileOf } from '../../../agents/node/network/encryption.ts';
import type { WireguardDeps } from '../../../agents/node/network/wireguard/wireguard.ts';
import { type ClusterSettings, dataPaths } from '../../data-directory/data-dir.ts';
import { systemClock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { cidrContains } from '../../lib/ip.ts';
import { memberOfNode } from '../../membership/members.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import { completeAddresses } from '../../settings/own-addresses.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { StoreReader } from '../../store/types.ts';

const HOUR_MS = 3_600_000;

/** Undefined if encryption is off and an earlier process has left nothing to remove. */
export async function openNodeEncryption(
  {
    store,
    ...deps
  }: Omit<WireguardDeps, 'identities' | 'nftables'> & { readonly store: StoreReader },
  config: NodeConfig,
  cluster: ClusterSettings,
): Promise<Encryption | undefined> {
  const { nodeName, podNetworkEncryption: mode } = config;
  const { network: stateDir, identity: identityFile } = dataPaths(config.dataDir);
  if (mode === 'off' && !existsSync(keyFileOf(stateDir))) return undefined;
  const { clusterCidrs } = cidrsOf(cluster);
  if (mode === 'required') refuseOwnAddress(config, clusterCidrs);
  const { openWireguard } = await import('../../../agents/node/network/wireguard/wireguard.ts');
  const { loadIdentity } = await import('../../mesh/identity.ts');
  const { signText, verifyText } = await import('../../mesh/signatures.ts');
  const identity = await loadIdentity(identityFile);
  const identities = {
    secret: identity.bytes,
    sign: (text: string) => signText(identity, text),
    peerOf: (name: string) => memberOfNode(store, name)?.peer,
    verify: verifyText,
  };
  return openWireguard(
    { ...deps, identities, nftables: openNftables() },
    { nodeName, mode, clusterCidrs, stateDir, keyAgeMsMax: config.podNetworkKeyHours * HOUR_MS },
  );
}

/** The guard rules would drop every packet to such an address, also after the process has ended. */
function refuseOwnAddress(config: NodeConfig, clusterCidrs: readonly string[]): void {
  for (const address of completeAddresses(config.advertiseAddress, clusterCidrs).nodeAddresses) {
    const cidr = clusterCidrs.find((one) => cidrContains(one, address));
    if (cidr === undefined) continue;
    throw new SkeinError(
      'config-invalid',
      `--pod-network-encryption: required would cut this machine off, since its address ${address} lies in the pod range ${cidr}; use preferred, or an address outside that range`,
    );
  }
}

/** Removes the WireGuard devices, rules and keys of this machine. */
export async function removeNodeEncryption(dataDir: string): Promise<void> {
  const { removeWireguard } = await import('../../../agents/node/network/wireguard/wireguard.ts');
  const deps = { nftables: openNftables(), clock: systemClock };
  await removeWireguard(deps, dataPaths(dataDir).network);
}

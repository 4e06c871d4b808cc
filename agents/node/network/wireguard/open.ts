/** Loads WireGuard's code on the nodes that need it. */

import { existsSync } from 'node:fs';
import { systemClock } from '../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import type { Members } from '../../common/members.ts';
import { openNftables } from '../../common/nftables/libnftables.ts';
import { type Encryption, type EncryptionMode, keyFileOf } from '../encryption.ts';
import type { WireguardDeps, WireguardOptions } from './wireguard.ts';

export type EncryptionDeps = Omit<WireguardDeps, 'identities' | 'nftables' | 'isMetered'> & {
  readonly nodeName: string;
  readonly members: Pick<Members, 'get' | 'identity' | 'isMetered'>;
};

export type EncryptionOptions = Omit<WireguardOptions, 'nodeName' | 'mode'> & {
  readonly encryption: EncryptionMode;
  readonly nodeAddresses: readonly string[];
  readonly clusterCidrs: readonly string[];
};

/**
 * Undefined if encryption is off and an earlier process has left nothing to remove. Rejects with
 * config-invalid if it would cut this machine off.
 */
export async function openEncryption(
  deps: EncryptionDeps,
  options: EncryptionOptions,
): Promise<Encryption | undefined> {
  const { encryption: mode, stateDir } = options;
  if (mode === 'off' && !existsSync(keyFileOf(stateDir))) return undefined;
  const { whyCutOff } = await import('./guard.ts');
  const cutOff = mode === 'required' && whyCutOff(options.nodeAddresses, options.clusterCidrs);
  if (cutOff) throw new SkeinError('config-invalid', cutOff);
  return loadEncryption(deps, options);
}

/** WireGuard in any mode: a node with encryption off needs it once a node cannot be dialled. */
export async function loadEncryption(
  deps: EncryptionDeps,
  options: EncryptionOptions,
): Promise<Encryption> {
  const { members, nodeName } = deps;
  const { openWireguard } = await import('./wireguard.ts');
  const peerOf = (node: string) => members.get(node)?.peer;
  const identities = { ...(await members.identity()), peerOf };
  return openWireguard(
    { ...deps, identities, nftables: openNftables(), isMetered: (node) => members.isMetered(node) },
    { ...options, nodeName, mode: options.encryption },
  );
}

/** Removes the WireGuard devices, rules and keys of this machine. */
export async function removeEncryption(stateDir: string): Promise<void> {
  const { removeWireguard } = await import('./wireguard.ts');
  await removeWireguard({ nftables: openNftables(), clock: systemClock }, stateDir);
}

/**
 * Creates a WireGuard device and loads a key, as a node does. Every node needs WireGuard as soon as
 * any node of the cluster is behind NAT.
 */

import { randomBytes } from 'node:crypto';
import { KEY_PIPE } from '../../../agents/node/network/wireguard/device.ts';
import { deriveKeyPair } from '../../../agents/node/network/wireguard/keys.ts';
import { runCommand } from '../../lib/linux/command.ts';
import { maybeFindProgram, searchPath } from '../../lib/linux/find-program.ts';
import { installCommand } from '../../lib/linux/packages.ts';
import { complaintOf, type Finding, isRoot, notTried, warning } from './finding.ts';

export type WireguardParts = {
  readonly hasTools: boolean;
  readonly hasDevice: boolean;
  /** Why loading the key into the device failed. Undefined if it did not fail. */
  readonly refusal?: string | undefined;
};

const NEEDED_FOR = 'nodes behind NAT and --pod-network-encryption';
const NO_DEVICE = 'no device';
/** The trial may load the kernel module, which takes a long time on an emulated machine. */
const DEADLINE_MS = 180_000;

/**
 * Options of unshare. SCRIPT runs in new namespaces, so that the device, wireguard-go and its
 * socket disappear when it ends. SCRIPT reads the private key from standard input.
 */
const NAMESPACES = ['--net', '--mount', '--pid', '--kill-child'];
const SCRIPT = `mount -n -t tmpfs probe /run || exit
if ! ip link add probe type wireguard 2> /dev/null; then
  command -v wireguard-go > /dev/null || { echo ${NO_DEVICE}; exit; }
  wireguard-go probe < /dev/null > /run/log 2>&1 || { cat /run/log >&2; exit 1; }
fi
command -v wg > /dev/null || exit 0
wg set probe private-key ${KEY_PIPE} && wg show probe public-key`;

/** Never rejects. */
export async function checkWireguard(): Promise<Finding[]> {
  const hasTools = maybeFindProgram('wg') !== undefined;
  if (!isRoot())
    return [...evaluateWireguard({ hasTools, hasDevice: true }), notTried('a WireGuard device')];
  const { privateKey: input, publicKey } = deriveKeyPair(randomBytes(32));
  const options = { input, env: { PATH: searchPath() }, deadlineMs: DEADLINE_MS };
  const args = [...NAMESPACES, 'sh', '-c', SCRIPT];
  try {
    const said = (await runCommand('unshare', args, options)).trim();
    const hasDevice = said !== NO_DEVICE;
    const lacksKey = hasTools && hasDevice && said !== publicKey;
    const refusal = lacksKey ? 'it does not have the key that it was given' : undefined;
    return evaluateWireguard({ hasTools, hasDevice, refusal });
  } catch (error) {
    return evaluateWireguard({ hasTools, hasDevice: true, refusal: complaintOf(error, args) });
  }
}

/** Turns the result of the trial into findings. Pure. */
export function evaluateWireguard({ hasTools, hasDevice, refusal }: WireguardParts): Finding[] {
  const missing = (what: string, from: string) =>
    warning(`missing: ${what}, for ${NEEDED_FOR}`, installCommand([from]));
  const remedy =
    'see whether journalctl -k shows a denial by AppArmor or SELinux; in FIPS mode the kernel has no WireGuard';
  return [
    ...(hasTools ? [] : [missing('the program "wg"', 'wireguard-tools')]),
    ...(hasDevice ? [] : [missing('WireGuard in the kernel or as a program', 'wireguard-go')]),
    ...(refusal
      ? [warning(`a WireGuard device, for ${NEEDED_FOR}, fails: ${refusal}`, remedy)]
      : []),
  ];
}

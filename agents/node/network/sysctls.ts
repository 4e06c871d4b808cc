/** The kernel settings that pods need, on the host and in their own network namespaces. */

import { readdir, readFile, writeFile } from 'node:fs/promises';
import { messageOf, SkeinError } from '../../../src/lib/errors.ts';
import type { IpFamily } from '../../../src/lib/ip.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';

/** Values by their path below /proc/sys. */
export type Sysctls = Readonly<Record<string, string>>;

const IPV4 = '/proc/sys/net/ipv4';
const IPV6 = '/proc/sys/net/ipv6/conf';
const DAD_OF_NEW_LINKS = `${IPV6}/default/accept_dad`;

const SYSCTLS: Readonly<Record<IpFamily, Sysctls>> = {
  IPv4: {
    [`${IPV4}/ip_forward`]: '1',
    // Replies may come back another way than the request left (tunnel out, direct back).
    [`${IPV4}/conf/all/rp_filter`]: '0',
    [`${IPV4}/conf/default/rp_filter`]: '0',
  },
  IPv6: {
    [`${IPV6}/all/forwarding`]: '1',
    [`${IPV6}/default/disable_ipv6`]: '0',
    // Duplicate address detection would silence a new pod's gateway for up to two seconds.
    [DAD_OF_NEW_LINKS]: '0',
  },
};

/**
 * Entries of /proc/sys/net/ipv6/conf that must not get accept_ra=2: `all`, `default` and `lo`, and
 * the links to containers, which must not become the host's router.
 */
const NOT_AN_UPLINK = /^(?:all|default|lo|br-[0-9a-f]{12})$|^(?:veth|docker|cni|skein\.)/;

/** Kinds of links whose owners (Docker, VPNs, virtual machines) may need forwarding as well. */
const ROUTED_KINDS = ['bridge', 'tun', 'wireguard'];

/** Makes the host forward `families`. Rejects with network-failed if a sysctl cannot be set. */
export async function enableForwarding(families: readonly IpFamily[]): Promise<void> {
  for (const [path, value] of await wantedSysctls(families)) await setSysctl(path, value);
}

/** The current values of the sysctls that `enableForwarding` would change. */
export async function pendingSysctls(families: readonly IpFamily[]): Promise<Sysctls> {
  const pending: Record<string, string> = {};
  for (const [path, value] of await wantedSysctls(families)) {
    const current = await readSysctl(path);
    if (current !== value && current !== '') pending[path] = current;
  }
  return pending;
}

/** Sets the values of `pendingSysctls` again. Forwarding stays on if the host's links may need it. */
export async function restoreSysctls(former: Sysctls, linkKinds: readonly string[]): Promise<void> {
  const isRouter = linkKinds.some((kind) => ROUTED_KINDS.includes(kind));
  for (const [path, value] of Object.entries(former).toReversed()) {
    if (isRouter && /forward|accept_ra/.test(path)) continue;
    if (![value, ''].includes(await readSysctl(path))) await writeFile(path, value);
  }
}

/** In the order in which they must be set. */
async function wantedSysctls(families: readonly IpFamily[]): Promise<[string, string][]> {
  const first = families.includes('IPv6') ? await routerAdvertisementSysctls() : [];
  return [...first, ...families.flatMap((family) => Object.entries(SYSCTLS[family]))];
}

/**
 * Turns off duplicate address detection for the links that a pod's namespace gets from now on:
 * plugins wait for it, and IPAM already makes addresses unique. Rejects with command-failed.
 */
export async function disableDad(netnsPath: string): Promise<void> {
  await runCommand('nsenter', [`--net=${netnsPath}`, 'tee', DAD_OF_NEW_LINKS], { input: '0' });
}

/**
 * Turning on forwarding deletes the default routes that links with accept_ra 1 have learned, and
 * makes them ignore further advertisements. With accept_ra 2 they keep both.
 */
async function routerAdvertisementSysctls(): Promise<[string, string][]> {
  if ((await readSysctl(`${IPV6}/all/forwarding`)) !== '0') return [];
  const wanted: [string, string][] = [];
  for (const link of await readdir(IPV6)) {
    const path = `${IPV6}/${link}/accept_ra`;
    if (NOT_AN_UPLINK.test(link) || (await readSysctl(path)) !== '1') continue;
    if ((await readSysctl(`${IPV6}/${link}/forwarding`)) === '0') wanted.push([path, '2']);
  }
  return wanted;
}

/** Empty if the link or the family is gone. */
async function readSysctl(path: string): Promise<string> {
  return (await readFile(path, 'utf8').catch(() => '')).trim();
}

async function setSysctl(path: string, value: string): Promise<void> {
  // In a container /proc/sys is read-only, but may have the value already.
  if ((await readSysctl(path)) === value) return;
  try {
    await writeFile(path, value);
  } catch (cause) {
    const text = `${path} cannot be set to ${value}, and pods need it: ${messageOf(cause)}`;
    throw new SkeinError('network-failed', text, { cause });
  }
}

/**
 * The host side of a CNI attachment: link, addresses, routes to the pod. Network managers remove
 * what they do not know (systemd-networkd at each restart), and plugins do not check after ADD.
 * Pure.
 */

import { familyOf, hostCidr } from '../../../src/lib/ip.ts';
import type { Attachment } from './attachments.ts';
import { isBuiltIn } from './cni.ts';

/** An entry of `ip -j addr show`. */
export type LinkState = {
  readonly ifname: string;
  readonly flags?: readonly string[];
  readonly master?: string;
  readonly addr_info?: readonly { readonly local?: string; readonly prefixlen?: number }[];
};

/** An entry of `ip -j route show`. */
export type RouteState = { readonly dst: string; readonly dev?: string };

export type HostState = {
  readonly links: readonly LinkState[];
  readonly routes: readonly RouteState[];
};

type Wanted = {
  readonly link: string;
  readonly master?: string;
  /** With prefix length: `10.244.1.1/32`. */
  readonly addresses: readonly string[];
  /** Destinations routed to the link, without the kernel's own routes. */
  readonly routes: readonly string[];
};

/**
 * The desired host side for the plugins `ptp` and `bridge`; others have their own daemons. The
 * first releases did not store the result of ADD: `link` is then the last known device of the pod's
 * route.
 */
export function wantedOnHost(attachment: Attachment, link?: string): readonly Wanted[] {
  const { config, result, ips } = attachment;
  if (ips.length === 0) return []; // Not attached yet, or being released.
  const type = isBuiltIn(config) ? 'ptp' : config.plugins[0]?.type;
  const gateways = (result?.ips ?? []).flatMap(({ address, gateway }) =>
    gateway ? [{ gateway, length: address.split('/')[1] }] : [],
  );
  const links = (result?.interfaces ?? []).filter(({ sandbox = '' }) => sandbox === '');
  const [first, second] = links.map(({ name }) => name);
  if (type === 'bridge' && first !== undefined) {
    const isGateway = config.plugins[0]?.['isGateway'] || config.plugins[0]?.['isDefaultGateway'];
    const addresses = isGateway
      ? gateways.map(({ gateway, length }) => `${gateway}/${length}`)
      : [];
    const port =
      second === undefined ? [] : [{ link: second, master: first, addresses: [], routes: [] }];
    return [{ link: first, addresses, routes: [] }, ...port];
  }
  if (type !== 'ptp') return [];
  const own = first ?? link;
  if (own === undefined) return [];
  return [{ link: own, addresses: gateways.map(({ gateway }) => hostCidr(gateway)), routes: ips }];
}

/** A link's addresses, with prefix length. */
export function addressesOn({ addr_info = [] }: LinkState): readonly string[] {
  return addr_info.map(({ local, prefixlen }) => `${local}/${prefixlen}`);
}

/** The line for `ip -batch` that adds an address, usable at once. */
export function addressLine(address: string, link: string): string {
  return `addr replace ${address} dev ${link}${familyOf(address) === 'IPv6' ? ' nodad' : ''}`;
}

/**
 * The lines for `ip -batch` that restore missing state. A missing link was deleted with its pod.
 */
export function repairLines(
  wanted: readonly Wanted[],
  { links, routes }: HostState,
): readonly string[] {
  const lines = wanted.flatMap(({ link, master, addresses, routes: to }) => {
    const state = links.find(({ ifname }) => ifname === link);
    if (state === undefined) return [];
    const isUp = state.flags?.includes('UP') ?? false;
    const has = addressesOn(state);
    const absent = addresses.filter((address) => !has.includes(address));
    // Forwarding needs a link-local address for neighbour discovery. The kernel assigns one only
    // when the link comes up.
    const isIpv6 = addresses.some((address) => familyOf(address) === 'IPv6');
    if (isUp && isIpv6 && !has.some((one) => one.startsWith('fe80:'))) absent.push('fe80::1/64');
    const missing = to.filter((dst) => !routes.some((one) => one.dst === dst && one.dev === link));
    return [
      ...(master === undefined || state.master === master
        ? []
        : [`link set ${link} master ${master}`]),
      ...absent.map((address) => addressLine(address, link)),
      ...(isUp ? [] : [`link set ${link} up`]),
      ...missing.map((dst) => `route replace ${dst} dev ${link} scope host`),
    ];
  });
  return [...new Set(lines)];
}

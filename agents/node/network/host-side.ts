/**
 * The host side of a CNI attachment: link, addresses, routes to the pod. Network managers remove
 * what they do not know (systemd-networkd at each restart), and plugins do not check after ADD.
 * Pure.
 */

import type { Attachment } from './attachments.ts';

/** An entry of `ip -j addr show`. */
export type LinkState = {
  readonly ifname: string;
  readonly flags?: readonly string[];
  readonly master?: string;
  readonly addr_info?: readonly { readonly local?: string; readonly prefixlen?: number }[];
};

/** An entry of `ip -j -4 route show`. */
export type RouteState = { readonly dst: string; readonly dev?: string };

export type HostState = {
  readonly links: readonly LinkState[];
  readonly routes: readonly RouteState[];
};

type Wanted = {
  readonly link: string;
  readonly master?: string;
  /** With its prefix length: `10.244.1.1/32`. */
  readonly address?: string;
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
  const [type] = config.plugins.map((plugin) => plugin.type);
  const [address] = result?.ips ?? [];
  const links = (result?.interfaces ?? []).filter(({ sandbox = '' }) => sandbox === '');
  const [first, second] = links.map(({ name }) => name);
  if (type === 'bridge' && first !== undefined) {
    const length = address?.address.split('/')[1] ?? '32';
    const isGateway = config.plugins[0]?.['isGateway'] || config.plugins[0]?.['isDefaultGateway'];
    const gateway =
      isGateway && address?.gateway ? { address: `${address.gateway}/${length}` } : {};
    const port = second === undefined ? [] : [{ link: second, master: first, routes: [] }];
    return [{ link: first, ...gateway, routes: [] }, ...port];
  }
  if (type !== 'ptp') return [];
  const own = first ?? link;
  if (own === undefined) return [];
  return [
    { link: own, ...(address?.gateway ? { address: `${address.gateway}/32` } : {}), routes: ips },
  ];
}

/**
 * The lines for `ip -batch` that restore missing state. A missing link was deleted with its pod.
 */
export function repairLines(
  wanted: readonly Wanted[],
  { links, routes }: HostState,
): readonly string[] {
  const lines = wanted.flatMap(({ link, master, address, routes: to }) => {
    const state = links.find(({ ifname }) => ifname === link);
    if (state === undefined) return [];
    const isUp = state.flags?.includes('UP') ?? false;
    const has = (state.addr_info ?? []).map(({ local, prefixlen }) => `${local}/${prefixlen}`);
    const missing = to.filter((dst) => !routes.some((one) => one.dst === dst && one.dev === link));
    return [
      ...(master === undefined || state.master === master
        ? []
        : [`link set ${link} master ${master}`]),
      ...(address === undefined || has.includes(address)
        ? []
        : [`addr replace ${address} dev ${link}`]),
      ...(isUp ? [] : [`link set ${link} up`]),
      ...missing.map((dst) => `route replace ${dst} dev ${link} scope host`),
    ];
  });
  return [...new Set(lines)];
}

/** What the readers of the ConfigMaps share: their result, and checks that warn. Pure. */

import { type DnsRecord, isDnsName, isInDomain, normalizeName } from './records.ts';
import type { Upstream } from './unbound-config.ts';
import { parseUpstream } from './upstreams.ts';

/**
 * The ConfigMaps in kube-system that configure DNS. If two configure the same zone, the later one
 * in this list wins.
 */
export const CONFIG_MAPS = ['kube-dns', 'coredns', 'coredns-custom'] as const;
export type ConfigMapName = (typeof CONFIG_MAPS)[number];
export type ConfigData = Readonly<Record<string, string>>;

export type ConfigWarning = {
  readonly configMap: ConfigMapName;
  /** `ignored`: the setting has no effect. `differs`: its effect is not the same as in CoreDNS. */
  readonly kind: 'ignored' | 'differs';
  readonly message: string;
};

export type CustomConfig = {
  readonly forwards: Map<string, (Upstream | 'host')[]>;
  /** The zones whose servers are asked in their order. */
  readonly sequentialZones: Set<string>;
  records: DnsRecord[];
  /** The longest time for which an outside answer is cached. */
  cacheSeconds: number;
  /** The TTL of the cluster's records and of negative answers. */
  ttlSeconds: number;
  readonly warnings: ConfigWarning[];
};

/** A place in a ConfigMap. */
export type Context = {
  readonly config: CustomConfig;
  readonly domain: string;
  readonly configMap: ConfigMapName;
  readonly data: ConfigData;
  /** Begins each warning, like `Corefile line 3`. */
  readonly place?: string;
};

/** Reports a part that has no effect. */
export const ignore = (context: Context, message: string): void =>
  warn(context, 'ignored', message);

/** Reports a part that applies, but not as it would in CoreDNS. */
export const differ = (context: Context, message: string): void =>
  warn(context, 'differs', message);

/**
 * Forwards a zone to `servers`. If all of them are unusable, the zone is kept and answers SERVFAIL,
 * because its names must not be sent to other servers.
 */
export function addForward(context: Context, zoneText: string, servers: unknown): void {
  const zone = zoneText === '.' ? '.' : outsideName(context, zoneText);
  if (zone === undefined) return;
  if (!Array.isArray(servers) || servers.length === 0) {
    ignore(context, `expected a list of servers for "${zone}"`);
    return;
  }
  const upstreams = servers.flatMap((server: unknown): (Upstream | 'host')[] => {
    if (server === '/etc/resolv.conf') return ['host'];
    const upstream = typeof server === 'string' && parseUpstream(server.replace(/^dns:\/\//, ''));
    if (upstream) return [upstream];
    const shown = typeof server === 'string' ? `"${server}"` : 'a server';
    ignore(context, `${shown} is not an IP address with an optional port`);
    return [];
  });
  context.config.forwards.set(zone, upstreams);
}

/** The normal form of a name outside the cluster domain; otherwise undefined, with a warning. */
export function outsideName(context: Context, text: string): string | undefined {
  const name = normalizeName(text);
  if (isDnsName(name) && !isInDomain(name, context.domain)) return name;
  ignore(context, `"${text}" is not a domain name outside ${context.domain}`);
  return undefined;
}

function warn({ config, configMap, place }: Context, kind: ConfigWarning['kind'], text: string) {
  config.warnings.push({ configMap, kind, message: place ? `${place}: ${text}` : text });
}

/** The text of unbound.conf(5), and the names of the resolver's files. Pure. */

import { familyOf, hostCidr } from '../../../src/lib/ip.ts';
import { CLUSTERSET_DOMAIN } from '../../../src/resources/networking/multicluster.ts';
import { RESOLVER_ADDRESSES, RESOLVER_PORT } from '../common/resolver-address.ts';

/**
 * The TTL of the cluster's records and negative answers, unless the Corefile sets another. CoreDNS
 * has the same default.
 */
export const TTL_SECONDS = 5;
export const CONFIG_FILE = 'unbound.conf';
export const ALIAS_FILE = 'aliases.zone';
export const RECORDS_SUFFIX = '.records';
/** Short, since it is appended to every alias. */
export const ALIAS_ZONE = 'a.';
/**
 * The Unbound view that answers for names while their records are being replaced (see
 * update-plan.ts). It is otherwise empty.
 */
export const STAGING_VIEW = 'staging';

export type Upstream = { readonly address: string; readonly port: number };

export type UnboundSettings = {
  readonly directory: string;
  readonly domain: string;
  /** All ranges of pod IPs, the primary family first. */
  readonly podCidrs: readonly string[];
  /** By zone; `.` is required. A zone without upstreams answers SERVFAIL. */
  readonly forwards: ReadonlyMap<string, readonly Upstream[]>;
  /** The names of the configured hosts and rewrites. */
  readonly customNames: readonly string[];
  readonly cacheSeconds: number;
  readonly ttlSeconds: number;
  /** True if no name of clusterset.local is forwarded. Default false. */
  readonly ownsClusterset?: boolean;
};

/**
 * Special-use domains, which Unbound answers itself. A configured name in one of them needs a
 * transparent local zone. Without that, Unbound does not even start if it has a record below
 * localhost.
 */
const SPECIAL_USE = /(^|\.)(localhost|invalid|onion|127\.in-addr\.arpa)$/;

const FIXED_OPTIONS = `
  username: unbound
  pidfile: ""
  use-syslog: no
  verbosity: 0
  # With one thread, each control command is atomic for clients.
  num-threads: 1
  module-config: "respip iterator"
  ip-freebind: yes
  so-reuseport: no
  hide-identity: yes
  hide-version: yes
  rrset-roundrobin: yes
  incoming-num-tcp: 128
  outgoing-range: 512
  num-queries-per-thread: 512
  msg-cache-size: 512k
  rrset-cache-size: 1m
  # Stale answers (RFC 8767) only when the upstreams are silent.
  serve-expired: yes
  serve-expired-ttl: 86400
  serve-expired-client-timeout: 1000
  serve-expired-reply-ttl: ${TTL_SECONDS}
  # Upstreams are recursive: a cache miss there is slow, and one that is back is needed at once.
  infra-cache-min-rtt: 500
  infra-host-ttl: 10
  infra-keep-probing: yes
  qname-minimisation: no
  do-not-query-localhost: no
  # Private names and addresses are the upstreams' to answer.
  unblock-lan-zones: yes
  local-zone: "test." nodefault
  local-zone: "home.arpa." nodefault
  local-zone: "." transparent
  access-control: 0.0.0.0/0 deny
  access-control: ::/0 deny`;

/** The resolver's addresses, one for each family of the cluster. */
export const resolverAddresses = (podCidrs: readonly string[]): string[] =>
  [...new Set(podCidrs.map(familyOf))].map((family) => RESOLVER_ADDRESSES[family]);

/** The whole configuration. Names and addresses in `settings` must have been validated. */
export function unboundConfig(settings: UnboundSettings): string {
  const { directory, domain, podCidrs, forwards, cacheSeconds, ttlSeconds } = settings;
  const addresses = resolverAddresses(podCidrs);
  const nameServer = `ns.dns.${domain}.`;
  const record = (name: string, data: string) => `  local-data: "${name} ${ttlSeconds} ${data}"`;
  const itself = addresses.slice(0, 1).map((address) => ({ address, port: RESOLVER_PORT }));
  const zones = [domain, ...(settings.ownsClusterset ? [CLUSTERSET_DOMAIN] : [])];
  return [
    `server:${FIXED_OPTIONS}`,
    ...[...podCidrs, ...addresses.map(hostCidr)].flatMap((cidr) => [
      `  access-control: ${cidr} allow_snoop`,
      `  access-control-view: ${cidr} ${STAGING_VIEW}`,
    ]),
    ...addresses.map((address) => `  interface: ${address}@${RESOLVER_PORT}`),
    `  chroot: "${directory}"`,
    `  directory: "${directory}"`,
    `  cache-max-ttl: ${cacheSeconds}`,
    `  cache-max-negative-ttl: ${cacheSeconds}`,
    ...[...new Set([...forwards.keys(), ...settings.customNames])]
      .filter((zone) => SPECIAL_USE.test(zone))
      .map((zone) => `  local-zone: "${zone}." transparent`),
    ...zones.flatMap((zone) => [
      `  local-zone: "${zone}." static`,
      record(`${zone}.`, `SOA ${nameServer} hostmaster.${domain}. 1 7200 1800 86400 ${ttlSeconds}`),
      record(`${zone}.`, `NS ${nameServer}`),
    ]),
    record(`dns-version.${domain}.`, 'TXT 1.1.0'),
    ...addresses.map((ip) => record(nameServer, `${familyOf(ip) === 'IPv4' ? 'A' : 'AAAA'} ${ip}`)),
    `  include: "${directory}/*${RECORDS_SUFFIX}"`,
    `view:\n  name: ${STAGING_VIEW}\n  view-first: yes`,
    `rpz:\n  name: ${ALIAS_ZONE}\n  zonefile: ${ALIAS_FILE}`,
    controlConfig(directory),
    '# The target of a CNAME is not looked up in local data, so the resolver asks itself.',
    ...zones.map((zone) => `${forwardZone(zone, itself)}\n  forward-no-cache: yes`),
    ...[...forwards].map(([zone, upstreams]) => forwardZone(zone, upstreams)),
    '',
  ].join('\n');
}

/** The part that unbound-control needs. */
export function controlConfig(directory: string): string {
  return `remote-control:\n  control-enable: yes\n  control-interface: "${directory}/control"\n`;
}

function forwardZone(zone: string, upstreams: readonly Upstream[]): string {
  const servers = upstreams.map(({ address, port }) => `\n  forward-addr: ${address}@${port}`);
  return `forward-zone:\n  name: "${zone}"${servers.join('')}`;
}

/** A pod's hostname, /etc/hosts and /etc/resolv.conf. Pure. */

import { SkeinError } from '../../../../src/lib/errors.ts';
import { isOneLine } from '../../../../src/lib/one-line.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { ClusterDns } from '../common/settings.ts';

const HEADER = '# Kubernetes-managed hosts file.\n';
const SEARCH_MAX = 32;
const SEARCH_CHARACTERS_MAX = 2048;
const NAMESERVERS_MAX = 3;

export const CLUSTER_DOMAIN = 'cluster.local';
/** The longest label of a DNS name. */
const LABEL_MAX = 63;
/** The kernel's HOST_NAME_MAX. */
const KERNEL_NAME_MAX = 64;

/** /etc/hosts of a pod with its own network. */
export function hostsFile(pod: Pod, ips: readonly string[], domain: string): string {
  const name = hostnameOf(pod);
  const podDomain = domainOf(pod, domain);
  const full = podDomain && `${name}.${podDomain}`;
  const own = ips.map((ip) => `${ip}\t${full ? `${full}\t` : ''}${name}\n`).join('');
  const local =
    '127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n' +
    'fe00::0\tip6-localnet\nfe00::0\tip6-mcastprefix\nfe00::1\tip6-allnodes\nfe00::2\tip6-allrouters\n';
  return HEADER + local + own + aliases(pod);
}

/** /etc/hosts of a pod on the host's network: the node's, and the pod's aliases. */
export function hostNetworkHostsFile(pod: Pod, nodeHosts: string): string {
  return `# Kubernetes-managed hosts file (host network).\n${nodeHosts}${aliases(pod)}`;
}

export type ResolvConf = {
  readonly text: string;
  /** DNSConfigForming messages for entries that were dropped. */
  readonly omissions: readonly string[];
};

/** /etc/resolv.conf by the pod's dnsPolicy and dnsConfig; `nodeText` is the node's own. */
export function resolvConf(
  pod: Pod,
  nodeText: string,
  cluster: ClusterDns | undefined,
): ResolvConf {
  const base = baseConfig(pod, nodeText, cluster);
  const { dnsConfig } = pod.spec;
  const requested = podDnsConfig(dnsConfig);
  const servers = unique([...base.servers, ...requested.servers]);
  const searches = unique([...base.searches, ...requested.searches]);
  const options = new Map(base.options.map((text) => [text.split(':')[0] ?? text, text]));
  for (const text of requested.options) options.set(text.split(':')[0] ?? text, text);
  const appliedServers = servers.slice(0, NAMESERVERS_MAX);
  const appliedSearches = searches.slice(0, SEARCH_MAX);
  while (appliedSearches.join(' ').length > SEARCH_CHARACTERS_MAX) appliedSearches.pop();
  const lines = [
    ...appliedServers.map((server) => `nameserver ${server}`),
    ...(appliedSearches.length > 0 ? [`search ${appliedSearches.join(' ')}`] : []),
    ...(options.size > 0 ? [`options ${[...options.values()].join(' ')}`] : []),
  ];
  const omissions: string[] = [];
  if (requested.invalid.length > 0) {
    const fields = requested.invalid.join(', ');
    omissions.push(`Values with line ends have been omitted, as each must be one line: ${fields}`);
  }
  if (appliedSearches.length < searches.length) {
    const applied = appliedSearches.join(' ');
    omissions.push(
      `Search Line limits were exceeded, some search paths have been omitted, the applied search line is: ${applied}`,
    );
  }
  if (appliedServers.length < servers.length) {
    const applied = appliedServers.join(' ');
    omissions.push(
      `Nameserver limits were exceeded, some nameservers have been omitted, the applied nameserver line is: ${applied}`,
    );
  }
  return { text: `${lines.join('\n')}\n`, omissions };
}

/** The pod's dnsConfig, without values that contain a line break. */
function podDnsConfig(
  dnsConfig: Pod['spec']['dnsConfig'] = {},
): Config & { readonly invalid: readonly string[] } {
  const invalid: string[] = [];
  const lines = (field: string, values: readonly string[]) =>
    values.filter((value, index) => {
      if (!isOneLine(value)) invalid.push(`spec.dnsConfig.${field}[${index}]`);
      return isOneLine(value);
    });
  const { nameservers = [], searches = [], options = [] } = dnsConfig;
  const texts = options.map(({ name = '', value }) => (value ? `${name}:${value}` : name));
  return {
    servers: lines('nameservers', nameservers),
    searches: lines('searches', searches),
    options: lines('options', texts),
    invalid,
  };
}

/** True if the pod's dnsPolicy asks for the cluster's DNS. */
export function wantsClusterDns({ spec }: Pod): boolean {
  const policy = spec.dnsPolicy ?? 'ClusterFirst';
  return policy === 'ClusterFirstWithHostNet' || (policy === 'ClusterFirst' && !spec.hostNetwork);
}

type Config = { servers: string[]; searches: string[]; options: string[] };

function baseConfig(pod: Pod, nodeText: string, cluster: ClusterDns | undefined): Config {
  if (pod.spec.dnsPolicy === 'None') return { servers: [], searches: [], options: [] };
  const node = parse(nodeText);
  // Without cluster DNS, fall back to the policy Default.
  if (!wantsClusterDns(pod) || cluster === undefined || cluster.servers.length === 0) return node;
  const { domain = CLUSTER_DOMAIN } = cluster;
  const namespace = pod.metadata.namespace ?? 'default';
  return {
    servers: [...cluster.servers],
    searches: [`${namespace}.svc.${domain}`, `svc.${domain}`, domain, ...node.searches],
    options: ['ndots:5'],
  };
}

function parse(text: string): Config {
  const config: Config = { servers: [], searches: [], options: [] };
  for (const line of text.split('\n')) {
    const [key, ...rest] = line.trim().split(/\s+/);
    if (key === 'nameserver') config.servers.push(...rest.slice(0, 1));
    if (key === 'search' || key === 'domain') {
      // systemd-resolved writes `search .`, which breaks lookups with musl.
      config.searches = rest.map((name) => name.replace(/\.$/, '')).filter((name) => name !== '');
    }
    if (key === 'options') config.options.push(...rest);
  }
  return config;
}

function aliases(pod: Pod): string {
  const list = (pod.spec.hostAliases ?? []).filter(({ ip, hostnames = [] }) =>
    [ip, ...hostnames].every(isOneLine),
  );
  if (list.length === 0) return '';
  const lines = list.map(({ ip, hostnames = [] }) => `${ip}\t${hostnames.join('\t')}\n`);
  return `\n# Entries added by HostAliases.\n${lines.join('')}`;
}

function unique(list: readonly string[]): string[] {
  return [...new Set(list)];
}

/** The pod's host name, without a domain. */
function hostnameOf({ metadata, spec }: Pod): string {
  if (spec.hostnameOverride) return spec.hostnameOverride;
  const name = spec.hostname || metadata.name;
  return name.slice(0, LABEL_MAX).replace(/[-.]+$/, '');
}

/** The DNS domain for spec.subdomain; '' if unset. */
function domainOf({ metadata, spec }: Pod, clusterDomain: string): string {
  if (!spec.subdomain || spec.hostnameOverride) return '';
  return `${spec.subdomain}.${metadata.namespace ?? 'default'}.svc.${clusterDomain}`;
}

/** The UTS hostname. Throws config-invalid if setHostnameAsFQDN makes it too long. */
export function utsHostnameOf(pod: Pod, clusterDomain: string): string {
  const name = hostnameOf(pod);
  const domain = domainOf(pod, clusterDomain);
  if (!pod.spec.setHostnameAsFQDN || domain === '') return name;
  const full = `${name}.${domain}`;
  if (full.length <= KERNEL_NAME_MAX) return full;
  throw new SkeinError(
    'config-invalid',
    `failed to construct FQDN from pod hostname and cluster domain, FQDN ${full} is too long (${KERNEL_NAME_MAX} characters is the max, ${full.length} characters requested)`,
  );
}

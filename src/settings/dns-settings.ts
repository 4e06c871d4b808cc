/** Settings for the DNS of pods, named as the kubelet's. */

import {
  atLeastOne,
  byDefault,
  expected,
  ipAddress,
  isNodeName,
  list,
  NODE_NAME_RULE,
  path,
  text,
} from './setting-readers.ts';

/** The limit of resolv.conf(5). */
const NAMESERVERS_MAX = 3;

function readClusterDns(value: unknown): 'node' | string[] {
  if (value === 'node') return value;
  try {
    return value === 'none' ? [] : atLeastOne(list(NAMESERVERS_MAX, ipAddress))(value);
  } catch {
    return expected(`node, none, or up to ${NAMESERVERS_MAX} IP addresses`);
  }
}

function readDomain(value: unknown): string {
  const domain = text(value).replace(/\.$/, '');
  return isNodeName(domain) ? domain : expected(`a domain of ${NODE_NAME_RULE}`);
}

/** By their YAML keys, as in SETTINGS. */
export const DNS_SETTINGS = {
  /** An empty list means the host's name servers. */
  clusterDns: {
    describe:
      'name servers of pods. node: the built-in resolver; IP addresses: a cluster DNS that you run; none: those of the host',
    ...byDefault('node'),
    read: readClusterDns,
  },
  clusterDomain: {
    describe: 'DNS domain of Services and pods. Set the same value on every node',
    ...byDefault('cluster.local'),
    read: readDomain,
  },
  resolvConf: {
    describe: 'file with the name servers and search domains for names outside the cluster',
    ...byDefault('/etc/resolv.conf'),
    read: path,
  },
} as const;

/** Settings of the cluster's names and node ports, the user's kubeconfig and the manifests folder. */

import { isIP } from 'node:net';
import { cidrContains, parsePort } from '../lib/ip.ts';
import {
  byDefault,
  expected,
  ipAddress,
  isNodeName,
  list,
  NODE_NAME_RULE,
  path,
  reachableAddresses,
  text,
  trueOrFalse,
} from './setting-readers.ts';

const NAMES_MAX = 64;
const DNS_CHARACTERS_MAX = 253;

const optional =
  <T>(read: (value: unknown) => T) =>
  (value: unknown): T | undefined =>
    value === undefined ? undefined : read(value);

function subjectName(value: unknown): string {
  if (isIP(text(value)) !== 0) return ipAddress(value);
  const name = text(value).toLowerCase().replace(/\.$/, '');
  const labels = name.replace(/^\*\./, '').split('.');
  const isName = name.length <= DNS_CHARACTERS_MAX && labels.every(isNodeName);
  return isName && !/^[\d.]+$/.test(name)
    ? name
    : expected('DNS names or IP addresses, without scheme or port');
}

function movingAddress(value: unknown): string {
  if (value === 'none') return '';
  const [address] = reachableAddresses([value]);
  const isLoopback = cidrContains('127.0.0.0/8', address) || address === '::1';
  return isLoopback ? expected('an unused address of the local network') : address;
}

function portRange(value: unknown): { readonly first: number; readonly last: number } {
  const [, low = '', sign, high = ''] = /^(\d+)([-+])(\d+)$/.exec(text(value)) ?? [];
  const first = parsePort(low);
  const last = parsePort(sign === '+' ? String(Number(low) + Number(high)) : high);
  return first && last && first <= last ? { first, last } : expected('ports like 30000-32767');
}

/**
 * The first four settings apply to the whole cluster. Undefined leaves the cluster's value as it
 * is.
 */
export const SITE_SETTINGS = {
  clusterName: {
    describe:
      'name of the cluster and of its kubeconfig context; setting it on one node sets it for all',
    shownDefault: "the cluster's present name; skein in a new cluster",
    fallback: () => undefined,
    read: optional((value) => (isNodeName(text(value)) ? text(value) : expected(NODE_NAME_RULE))),
  },
  tlsSan: {
    describe:
      "further DNS names and addresses in the API's certificates, separated by commas, or none; setting it on one node sets it for all",
    shownDefault: "the cluster's present value; none in a new cluster",
    fallback: () => undefined,
    read: optional((value) => (value === 'none' ? [] : list(NAMES_MAX, subjectName)(value))),
  },
  /** The empty string means that there is no virtual IP. */
  apiAddress: {
    describe:
      'virtual IP of the API, or none: an unused address of the local network that moves to a healthy node and is written to kubeconfigs. Needs keepalived; setting it on one node sets it for all',
    shownDefault: "the cluster's present value; none in a new cluster",
    fallback: () => undefined,
    read: optional(movingAddress),
  },
  serviceNodePortRange: {
    describe:
      'ports from which Services get their node ports; Services keep those that they have. Setting it on one node sets it for all',
    shownDefault: "the cluster's present value; 30000-32767 in a new cluster",
    fallback: () => undefined,
    read: optional(portRange),
  },
  listRemovedVersions: {
    describe:
      'list the API versions that Kubernetes has removed, such as extensions/v1beta1, to every client and not only to kubectl and Helm; they are served either way. Setting it on one node sets it for all',
    shownDefault:
      "the cluster's present value; false in a new cluster, true in one from 0.5.0 or earlier",
    fallback: () => undefined,
    read: optional(trueOrFalse),
  },
  writeKubeconfig: {
    describe:
      "add an administrator's context to ~/.kube/config of the user who starts the node; a service without HOME never does",
    ...byDefault(true),
    read: trueOrFalse,
  },
  helmController: {
    describe: 'install the charts that HelmChart objects name, while this node leads',
    ...byDefault(true),
    read: trueOrFalse,
  },
  chartsDir: {
    describe: 'folder of chart archives that HelmCharts can install without a network',
    ...byDefault('/etc/skein/charts'),
    read: path,
  },
  manifestsDir: {
    describe: 'folder of YAML and JSON manifests that are applied to the cluster and kept applied',
    ...byDefault('/etc/skein/manifests'),
    read: path,
  },
} as const;

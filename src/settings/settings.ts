/**
 * The settings of a node: meaning, valid values and default of each. A reader converts a text or
 * YAML value to the setting's value, or throws an Error with the expected format.
 */

import { hostname } from 'node:os';
import { ADMISSION_PLUGINS } from '../api/admission/plugin-names.ts';
import type { LogLevel } from '../lib/logger.ts';
import { didYouMean } from '../lib/near-miss.ts';
import { scaledToMemory } from '../lib/usable-memory.ts';
import { ACCESS_SETTINGS } from './access-settings.ts';
import { AUDIT_SETTINGS } from './audit-settings.ts';
import { CERTIFICATE_SETTINGS } from './certificate-settings.ts';
import { cidrList } from './cluster-cidrs.ts';
import { defaultAdvertiseAddress } from './default-address.ts';
import { DNS_SETTINGS } from './dns-settings.ts';
import { IMAGE_SETTINGS } from './image-settings.ts';
import { INGRESS_SETTINGS } from './ingress-settings.ts';
import { KUBELET_SETTINGS } from './kubelet-settings.ts';
import { LOAD_BALANCER_SETTINGS } from './load-balancer-settings.ts';
import { NODE_SETTINGS } from './node-settings.ts';
import { PLUGIN_SETTINGS } from './plugin-settings.ts';
import { PROXY_SETTINGS } from './proxy-settings.ts';
import { RESOURCE_SETTINGS } from './resource-settings.ts';
import { RUNTIME_SETTINGS } from './runtime-settings.ts';
import {
  atLeastOne,
  byDefault,
  type ConfigOf,
  expected,
  ipAddress,
  isNodeName,
  list,
  NODE_NAME_RULE,
  oneOf,
  orEmpty,
  path,
  reachableAddresses,
  readPeerAddress,
  text,
  trueOrFalse,
  whole,
} from './setting-readers.ts';
import { SITE_SETTINGS } from './site-settings.ts';
import { SNAPSHOT_SETTINGS } from './snapshot-settings.ts';

export type NodeConfig = ConfigOf<typeof SETTINGS>;

export type SettingKey = keyof NodeConfig;

export type Setting = {
  readonly describe: string;
  /** The default as shown in the help; the actual default comes from `fallback`. */
  readonly shownDefault: string;
  readonly fallback: () => unknown;
  /** Another name for the flag and for the file's key, without leading dashes. Default: none. */
  readonly alias?: string;
  /**
   * If true, the lists of repeated flags, or of several keys in the file, are joined. Default
   * false.
   */
  readonly isRepeatable?: boolean;
  /** Joins the values of a repeated flag. Default: a comma. */
  readonly separator?: string;
  /** True if the value may hold a password, so that no message quotes it. Default false. */
  readonly isSecret?: boolean;
  readonly read: (value: unknown) => unknown;
};

const PEERS_MAX = 16;
const CNI_DIRS_MAX = 16;

const nodeName = (value: unknown): string =>
  isNodeName(text(value)) ? text(value) : expected(NODE_NAME_RULE);
const admissionPlugin = (value: unknown): string => {
  const name = text(value);
  if (ADMISSION_PLUGINS.includes(name)) return name;
  const unknown = `Skein has no plugin ${name}${didYouMean(name, ADMISSION_PLUGINS)}`;
  return expected(`one of ${ADMISSION_PLUGINS.join(', ')}; ${unknown}`);
};
const votersMax = (value: unknown): number => {
  const number = whole(1, 5)(value);
  return number % 2 === 1 ? number : expected('1, 3 or 5: an even number of voters gains nothing');
};

const zone = (value: unknown): string =>
  value === '' || /^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$/.test(text(value))
    ? String(value)
    : expected('a value of a label: up to 63 letters, digits, "-", "_" and "."');

/** Every setting by its YAML key; the flag is the key in kebab-case, the variable SKEIN_ and upper case. */
export const SETTINGS = {
  dataDir: {
    describe: "directory for this node's identity, Raft log, snapshots and volumes",
    ...byDefault('/var/lib/skein'),
    read: path,
  },
  nodeName: {
    describe: 'name of this node; fixed when it joins',
    shownDefault: 'the host name when it joins',
    fallback: () => hostname().toLowerCase(),
    read: nodeName,
  },
  advertiseAddress: {
    describe:
      'address at which other nodes and clients reach this node, or an IPv4 and an IPv6 address separated by a comma; may be changed later',
    shownDefault: "the address of the default route's interface",
    fallback: defaultAdvertiseAddress,
    read: reachableAddresses,
  },
  /** Undefined: every address of the families in use. */
  bindAddress: {
    describe: 'address to listen on',
    shownDefault: '0.0.0.0, or :: (both families) on a node that uses IPv6',
    fallback: () => undefined,
    read: (value) => (value === undefined ? undefined : ipAddress(value)),
  },
  apiPort: {
    describe: 'TCP port of the Kubernetes API',
    ...byDefault(6443),
    read: whole(1, 65_535),
  },
  meshPort: {
    describe: 'TCP port for the encrypted connections between Skein nodes (the mesh)',
    ...byDefault(7946),
    read: whole(1, 65_535),
  },
  fleetPort: {
    describe: 'TCP port at which the sites of a fleet connect; closed unless this cluster is a hub',
    ...byDefault(7945),
    read: whole(1, 65_535),
  },
  httpsPort: {
    describe:
      'only for a witness: TCP port at which it also accepts replicas by HTTPS, as those behind a proxy need; they must reach it as port 443. Several sites may share it; 0 for none',
    ...byDefault(0),
    read: whole(0, 65_535),
  },
  /** The addresses are converted to multiaddrs. */
  peers: {
    describe:
      'further addresses at which to look for members, separated by commas; one that answers is enough. Needed when all nodes changed their addresses at once and share no local network',
    ...byDefault([]),
    read: list(PEERS_MAX, readPeerAddress),
  },
  localDiscovery: {
    describe:
      'fallback: look for the other members by multicast (UDP port 7946) when a majority, or for a worker every replica, has been unreachable for some seconds; off: never',
    ...byDefault('fallback'),
    read: oneOf('fallback', 'off'),
  },
  ...RUNTIME_SETTINGS,
  cniBinDirs: {
    describe: 'directories of CNI plugins, separated by commas',
    ...byDefault(['/opt/cni/bin', '/usr/lib/cni', '/usr/libexec/cni', '/usr/lib/skein/bin']),
    read: atLeastOne(list(CNI_DIRS_MAX, path)),
  },
  cniConfDir: {
    describe:
      'directory of CNI configurations; the node writes the built-in pod network there, and another network found there replaces it',
    ...byDefault('/etc/cni/net.d'),
    read: path,
  },
  /** Comma-separated text, like `serviceCidr`. `cidrsOf` returns both as lists. */
  clusterCidr: {
    describe:
      'address range of pods: IPv4, IPv6, or both separated by a comma, the primary first; fixed when the cluster is created',
    shownDefault: '10.244.0.0/16; for IPv6 fd00:10:244::/56',
    fallback: () => '10.244.0.0/16',
    read: cidrList('clusterCidr'),
  },
  serviceCidr: {
    describe:
      'address range of Services, in the families of --cluster-cidr; fixed when the cluster is created',
    shownDefault: '10.96.0.0/16; for IPv6 fd00:10:96::/112',
    fallback: () => '10.96.0.0/16',
    read: cidrList('serviceCidr'),
  },
  secretsEncryption: {
    describe:
      'encrypt Secrets in the Raft log, snapshots and backups; read when the cluster is created, changed later with `skein secrets`',
    ...byDefault(true),
    read: trueOrFalse,
  },
  podNetwork: {
    describe:
      'vxlan: always tunnel pod traffic between nodes; auto: route it directly to nodes on the same link',
    ...byDefault('vxlan'),
    read: oneOf('vxlan', 'auto'),
  },
  serviceProxy: {
    describe:
      'off: leave Services to another proxy, such as Cilium or kube-proxy; host ports and masquerading stay',
    ...byDefault('on'),
    read: oneOf('on', 'off'),
  },
  networkPolicy: {
    describe: 'enforce NetworkPolicies; set it to false if a CNI plugin enforces them',
    ...byDefault(true),
    read: trueOrFalse,
  },
  podNetworkEncryption: {
    describe:
      'required: pod traffic between nodes goes through WireGuard or is dropped; preferred: also exchange plaintext with nodes that have it off, to switch a running cluster',
    ...byDefault('off'),
    read: oneOf('off', 'preferred', 'required'),
  },
  podNetworkKeyHours: {
    describe: 'hours after which the WireGuard keys of all nodes are rotated',
    ...byDefault(168),
    read: whole(1, 87_600),
  },
  defaultTolerationSeconds: {
    describe:
      'seconds for which a pod without tolerations of its own stays on a node that is not ready or unreachable',
    ...byDefault(300),
    read: whole(0, 86_400),
  },
  standIns: {
    describe:
      'on: a Deployment starts further pods at once for those on a lost node, and its replicas spread out again when the node is back; off: its pods wait for their toleration, and stay where they are. Set the same value on every node',
    ...byDefault('on'),
    read: oneOf('on', 'off'),
  },
  terminatedPodGcThreshold: {
    describe:
      'number of finished pods that the cluster keeps; beyond it, evicted pods are deleted first, then the oldest. 0 keeps all. Set the same value on every node',
    ...byDefault(12_500),
    read: whole(0, 2_147_483_647),
  },
  cloudVolumes: {
    describe:
      "local: claims of a StorageClass with a cloud provisioner (kubernetes.io/aws-ebs, ebs.csi.aws.com, ...) get a volume on a node's disk; off: they wait for that provisioner. Set the same value on every node",
    ...byDefault('off'),
    read: oneOf('local', 'off'),
  },
  enableAdmissionPlugins: {
    describe: `admission plugins to turn on besides the default ones, separated by commas: ${ADMISSION_PLUGINS.join(', ')}`,
    ...byDefault([]),
    read: list(ADMISSION_PLUGINS.length, admissionPlugin),
  },
  disableAdmissionPlugins: {
    describe: 'default admission plugins to turn off, separated by commas',
    ...byDefault([]),
    read: list(ADMISSION_PLUGINS.length, admissionPlugin),
  },
  votersMax: {
    describe:
      'maximum number of nodes that vote in Raft (1, 3 or 5); the others replicate the data without a vote',
    ...byDefault(5),
    read: votersMax,
  },
  replicasMax: {
    describe:
      "number of nodes that hold the whole store and the cluster's keys; further nodes join as workers, and one is promoted when a replica is lost. Up to three more are promoted to spread the voters over zones. Set the same value on all nodes. Lowering it makes no replica a worker",
    ...byDefault(9),
    read: whole(1, 100),
  },
  reads: {
    describe:
      'quorum: the leader confirms each read with a majority; lease: it answers at once while it holds a lease, and a failed leader is replaced up to 300 ms later. Do not use lease on machines that can be paused together with their clocks',
    ...byDefault('quorum'),
    read: oneOf('quorum', 'lease'),
  },
  link: {
    describe:
      'metered: this node pays for its traffic, and is probed less often: a power loss or a cut link is noticed after 21 s instead of 2.5 s. The node becomes a voter (counts for the quorum) only if the cluster has fewer than three nodes that are not metered, and saves no traffic while it is a voter',
    ...byDefault('normal'),
    read: oneOf('normal', 'metered'),
  },
  /** Empty means the zone in the Node's label. */
  zone: {
    describe:
      "rack, room or site of this node; voters are spread over zones. Stored as the Node's label topology.kubernetes.io/zone",
    shownDefault: 'the value of that label, if any',
    fallback: () => '',
    read: zone,
  },
  historyMinutes: {
    describe: 'minutes for which past changes are kept, so that watches can resume',
    ...byDefault(10),
    read: whole(1, 1440),
  },
  historyMib: {
    describe: 'maximum memory for past changes, in MiB; the oldest are dropped first',
    shownDefault: '64; with under 4 GiB of memory, a 64th of it',
    fallback: () => scaledToMemory(64),
    read: whole(1, 4096),
  },
  /** Undefined: the quota follows the memory of the smallest replica. */
  storeQuotaMib: {
    describe:
      'maximum size of all objects of the cluster, in MiB; above it new objects are refused until some are deleted. Set the same value on every node',
    shownDefault: 'what the replica with the least memory can hold, at most 2048',
    fallback: () => undefined,
    read: (value) => (value === undefined ? undefined : whole(16, 65_536)(value)),
  },
  diskReserveMib: {
    describe:
      'free disk space, in MiB, below which this node refuses new objects, avoids being the leader and keeps no logs of removed containers; 0: no limit',
    ...byDefault(128),
    read: whole(0, 1_048_576),
  },
  containerLogMaxMib: {
    describe: "size, in MiB, at which a container's log is rotated",
    ...byDefault(10),
    read: whole(1, 10_240),
  },
  containerLogMaxFiles: {
    describe: 'number of log files that are kept for each container',
    ...byDefault(5),
    read: whole(2, 100),
  },
  keptLogsMib: {
    describe:
      'most disk space, in MiB, for the compressed logs of removed containers, which `skein logs` searches; 0: keep none',
    ...byDefault(256),
    read: whole(0, 65_536),
  },
  keptLogsHours: {
    describe: "how long after a container's end its log is kept, in hours; 0: keep none",
    ...byDefault(168),
    read: whole(0, 87_600),
  },
  /** Empty: `manifests` in the data directory. */
  podManifestPath: {
    describe: 'directory or file of static pods, which this node runs with or without a cluster',
    shownDefault: 'manifests in the data directory',
    fallback: () => '',
    read: orEmpty(path),
  },
  maxContainerRestartPeriodSeconds: {
    describe:
      'longest CrashLoopBackOff delay, in seconds; the first delay is 10 s, or this value if it is less',
    ...byDefault(300),
    read: whole(1, 300),
  },
  warmUp: {
    describe: 'has no effect; accepted because release 0.3.0 had it',
    ...byDefault(false),
    read: trueOrFalse,
  },
  logLevel: {
    describe: 'lowest level of the messages that are logged',
    ...byDefault('info'),
    read: oneOf<LogLevel>('debug', 'info', 'warn', 'error'),
  },
  ...SITE_SETTINGS,
  ...CERTIFICATE_SETTINGS,
  ...SNAPSHOT_SETTINGS,
  ...RESOURCE_SETTINGS,
  ...NODE_SETTINGS,
  ...KUBELET_SETTINGS,
  ...LOAD_BALANCER_SETTINGS,
  ...INGRESS_SETTINGS,
  ...PLUGIN_SETTINGS,
  ...DNS_SETTINGS,
  ...IMAGE_SETTINGS,
  ...PROXY_SETTINGS,
  ...ACCESS_SETTINGS,
  ...AUDIT_SETTINGS,
} as const satisfies Record<string, Setting>;

export const SETTING_KEYS = Object.keys(SETTINGS) as SettingKey[];

/** The declaration of a setting, with the fields that only some have. */
export const definitionOf = (key: SettingKey): Setting => SETTINGS[key];

/** `--data-dir` for dataDir. */
export const flagOf = (key: SettingKey): string =>
  `--${key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;

/** `SKEIN_DATA_DIR` for dataDir. */
export const variableOf = (key: SettingKey): string =>
  `SKEIN_${key.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`;

/**
 * Translates the keys of k3s's config.yaml. A key either sets the equivalent Skein settings, or
 * gets a message that says what replaces it. A key is refused if ignoring it would leave the node
 * less protected than the file says, or put it into another cluster. Messages never quote a value
 * that may be a secret. Pure.
 */

import { isIP } from 'node:net';
import { DEFAULT_ISSUER } from '../api/auth/default-issuer.ts';
import { messageOf } from '../lib/errors.ts';
import { cidrContains } from '../lib/ip.ts';
import { didYouMean } from '../lib/near-miss.ts';
import { booleanOf } from '../lib/read-yaml.ts';
import { expected, text, trueOrFalse } from './setting-readers.ts';
import { definitionOf, flagOf, SETTING_KEYS, type SettingKey } from './settings.ts';
import { intervalOfCron } from './snapshot-settings.ts';

/** `part` names an item of the key's list, such as `traefik` of `disable`. */
export type Meaning = { readonly part?: string } & (
  | {
      readonly kind: 'setting';
      readonly key: SettingKey;
      readonly value: unknown;
      /**
       * True for an entry that release 0.4.0 only warned about. Such an entry must not keep a node
       * from starting now. Default false.
       */
      readonly isDroppable?: boolean;
    }
  | { readonly kind: 'unused' | 'refused'; readonly instead: string }
  /** One invalid entry of a list. The other entries of the list still apply. */
  | { readonly kind: 'skipped'; readonly entry: string; readonly instead: string }
  /** A KubeletConfiguration, whose fields have meanings of their own. */
  | { readonly kind: 'kubelet-file'; readonly path: string }
);

type Values = Readonly<Record<string, unknown>>;
/** Returns an empty list if Skein already does what the key asks for. */
type Translation = (value: unknown) => Meaning[];

const setting = (key: SettingKey, value: unknown): Meaning => ({ kind: 'setting', key, value });
const unused = (instead: string): Meaning => ({ kind: 'unused', instead });
const refused = (instead: string): Meaning => ({ kind: 'refused', instead });
const renamed = (key: SettingKey) => (value: unknown) => [setting(key, value)];
const ifTrue = (meaning: Meaning) => (value: unknown) => (trueOrFalse(value) ? [meaning] : []);

/**
 * Translates a key for which release 0.4.0 accepted any value. An invalid value therefore only
 * causes a warning.
 */
const ifValid = (key: SettingKey) => (value: unknown) => {
  const { read, isRepeatable, separator = ',' } = definitionOf(key);
  const values = isRepeatable
    ? [value].flat().flatMap((one) => String(one).split(separator))
    : [value];
  return values.map((one): Meaning => {
    try {
      read(one);
      return { kind: 'setting', key, value: one, isDroppable: true };
    } catch (error) {
      if (isRepeatable) return { kind: 'skipped', entry: String(one), instead: messageOf(error) };
      return unused(`${messageOf(error)}, got ${JSON.stringify(one)}`);
    }
  });
};

const K3S_SERVICE_CIDR = '10.43.0.0/16';
const NO_SUCH_SETTING = 'Skein has no such setting';
const NO_COUNTERPART = unused(NO_SUCH_SETTING);
/** In k3s, a key that ends in `+` appends its items to the list of the same key without the `+`. */
const APPENDING_KEY = /^(node-label|node-taint|tls-san|disable|kube.*-arg)\+$/;
const JOIN = 'run "skein token create" on a member, and "skein join <token>" on this machine';
const KUBECONFIG = unused(
  'skein up adds a context to ~/.kube/config, and skein kubeconfig prints one for others',
);

const COMPONENTS: Readonly<Record<string, Meaning>> = {
  traefik: setting('ingress', 'off'),
  servicelb: setting('loadBalancer', 'off'),
  coredns: unused("clusterDns, with your own DNS's address, turns the node's resolver off"),
  'local-storage': unused('local volumes are built in; make your own StorageClass the default'),
  'metrics-server': unused('metrics are built in; a metrics-server that you install takes over'),
};

const BACKENDS: Readonly<Record<string, Meaning>> = {
  vxlan: setting('podNetwork', 'vxlan'),
  'host-gw': setting('podNetwork', 'auto'),
  'wireguard-native': setting('podNetworkEncryption', 'required'),
  wireguard: setting('podNetworkEncryption', 'required'),
  ipsec: refused('set podNetworkEncryption: required, which uses WireGuard'),
  none: unused('a CNI configuration in /etc/cni/net.d replaces the built-in pod network'),
};

const KUBELET_FLAGS: Readonly<Record<string, Translation>> = {
  ...sameFlags(
    /^(eviction|cluster-d|(kube|system)-reserved|resolv-conf|cgroup-root|pod-manifest-path|container-log-max-files|image-maximum)/,
  ),
  'container-log-max-size': (value) => [
    setting('containerLogMaxMib', /^(\d+)Mi$/.exec(text(value))?.[1] ?? expected('a size in Mi')),
  ],
  config: (path) => [{ kind: 'kubelet-file', path: String(path) }],
  'image-gc-high-threshold': renamed('imageGcHighThresholdPercent'),
  'image-gc-low-threshold': renamed('imageGcLowThresholdPercent'),
  'allowed-unsafe-sysctls': ifValid('allowedUnsafeSysctls'),
  'cloud-provider': ifValid('cloudProvider'),
  'max-pods': ifValid('maxPods'),
  'node-labels': ifValid('nodeLabel'),
  'provider-id': ifValid('providerId'),
  'node-ip': renamed('advertiseAddress'),
  'pod-max-pids': (value) => [setting('podPidsLimit', value === '-1' ? '0' : value)],
  port: renamed('kubeletPort'),
  'register-with-taints': renamed('nodeTaint'),
  'root-dir': renamed('kubeletDir'),
};

/**
 * Ignores a `requestheader-` flag with a warning. k3s configurations set these flags for API
 * aggregation. Applying them here would let the holder of that CA act as any user.
 */
const ofProxy = (flag: string) => () => [
  unused(`aggregation needs none; for a proxy that logs users in, write the key ${flag}`),
];

const API_SERVER_FLAGS: Readonly<Record<string, Translation>> = {
  ...sameFlags(
    /^(audit-|oidc-|authentication-|authorization-|admission-control-|anonymous-auth|token-auth-file|max-requests|\w+-admission-plugins)/,
  ),
  ...Object.fromEntries(
    Object.keys(sameFlags(/^requestheader-/)).map((flag) => [flag, ofProxy(flag)]),
  ),
  ...sameFlags(/^tls-(cert|private-key)-file$/),
  'default-not-ready-toleration-seconds': renamed('defaultTolerationSeconds'),
  'default-unreachable-toleration-seconds': renamed('defaultTolerationSeconds'),
  'service-account-issuer': ifValid('serviceAccountIssuer'),
  'service-node-port-range': ifValid('serviceNodePortRange'),
  'encryption-provider-config': () => [unused('Secrets are encrypted at rest by default')],
};
/** Flags of the API server that control authentication and authorization. */
const ACCESS_FLAG = /^(authentication-|authorization-|oidc-|client-ca-|tls-)/;

const CONTROLLER_FLAGS: Readonly<Record<string, Translation>> = {
  // In Kubernetes, a negative threshold means the same as 0.
  'terminated-pod-gc-threshold': (value) =>
    ifValid('terminatedPodGcThreshold')(Number(value) < 0 ? '0' : value),
};

const TRANSLATIONS: Readonly<Record<string, Translation>> = {
  'cluster-init': () => [],
  'cluster-reset': ifTrue(refused('run skein recover, or skein restore')),
  'container-runtime-endpoint': ifValid('containerRuntimeEndpoint'),
  debug: ifTrue(setting('logLevel', 'debug')),
  disable: (value) =>
    itemsOf(value)
      .flatMap((item) => item.split(/\s*,\s*/))
      .map((part) => ({ part, ...(own(COMPONENTS, part) ?? unused('Skein does not install it')) })),
  'disable-agent': ifTrue(refused('every node can run pods; use kubectl cordon or kubectl taint')),
  'disable-cloud-controller': () => [],
  'disable-default-registry-endpoint': ifTrue(
    refused("a pull asks the image's own registry after its mirrors; block it in the firewall"),
  ),
  'disable-helm-controller': (value) => [setting('helmController', !trueOrFalse(value))],
  'disable-kube-proxy': ifTrue(unused('set serviceProxy: off if another proxy routes Services')),
  'disable-network-policy': (value) => [setting('networkPolicy', !trueOrFalse(value))],
  docker: () => [],
  'embedded-registry': (value) => [setting('peerImages', value)],
  'etcd-disable-snapshots': (value) => [setting('snapshots', !trueOrFalse(value))],
  'etcd-snapshot-dir': renamed('snapshotDir'),
  'etcd-snapshot-retention': (value) => [
    String(value) === '0'
      ? unused('set snapshotRetention to at least 1')
      : setting('snapshotRetention', value),
  ],
  'etcd-snapshot-schedule-cron': (value) => {
    const interval = intervalOfCron(text(value));
    return [interval ? setting('snapshotInterval', interval) : unused('set snapshotInterval')];
  },
  'flannel-backend': (value) => [
    own(BACKENDS, text(value)) ?? expected(`one of ${Object.keys(BACKENDS).join(', ')}`),
  ],
  'https-listen-port': renamed('apiPort'),
  'kube-apiserver-arg': (list) =>
    withDefaultIssuer(
      flags(API_SERVER_FLAGS, (name) =>
        ACCESS_FLAG.test(name) ? refused('see the access settings in skein up --help') : undefined,
      )(list),
    ),
  // Release 0.5.0 only warned about this key, so no item may keep a node from starting.
  'kube-controller-manager-arg': (list) =>
    flags(CONTROLLER_FLAGS)([list].flat().map(String).filter(Boolean)),
  'kubelet-arg': flags(KUBELET_FLAGS),
  'node-ip': renamed('advertiseAddress'),
  'node-label': ifValid('nodeLabel'),
  'service-node-port-range': ifValid('serviceNodePortRange'),
  rootless: ifTrue(refused('a node runs as root')),
};

/** Keys that get the same warning or refusal for any value but false. The first match counts. */
const ANSWERS: readonly (readonly [keys: RegExp, meaning: Meaning])[] = [
  [/^server$/, refused(JOIN)],
  [/^(agent-)?token(-file)?$/, unused(`to join a cluster, ${JOIN}`)],
  [/^write-kubeconfig-(mode|group)$/, KUBECONFIG],
  [
    /^(node-(external-ip|(in|ex)ternal-dns)|flannel-(iface|external-ip))$/,
    unused("advertiseAddress is the node's address; tlsSan adds others to the API's certificate"),
  ],
  [/^vpn-auth(-file)?$/, refused('start the VPN first, and set advertiseAddress to its address')],
  [/^datastore-/, refused('the nodes store the cluster themselves, and read no other database')],
  [
    /^cluster-reset-restore-path$/,
    refused('run skein restore, with a file of skein backup create'),
  ],
  [/^etcd-s3/, unused('a BackupSchedule writes to S3; see skein backup --help')],
  [/^default-local-storage-path$/, unused('local volumes are in volumes/ below dataDir')],
  [/^(log|v|vmodule|alsologtostderr)$/, unused('the log goes to the journal; see logLevel')],
  [/^image-credential-provider-/, unused('registryConfig may name credential helpers')],
  [
    /^(image-service-endpoint|snapshotter|default-runtime|selinux)$/,
    unused(
      'the runtime has its own settings: /etc/docker/daemon.json, or /etc/containerd/config.toml',
    ),
  ],
  [/^(pause-image|system-default-registry)$/, unused('Skein pulls no image of its own')],
  [
    /^disable-(apiserver|controller-manager|etcd|scheduler)$/,
    unused('every replica runs the whole control plane, and a worker none of it'),
  ],
  [/^(etcd-|flannel-|helm-(?!controller$)|kube-.*-arg$|supervisor-)/, NO_COUNTERPART],
  [
    /^(advertise-port|egress-selector-mode|enable-pprof|lb-server-port|nonroot-devices|prefer-bundled-bin|protect-kernel-defaults|secrets-encryption-provider|servicelb-namespace|tls-san-security|with-node-id)$/,
    NO_COUNTERPART,
  ],
];

/**
 * Returns the meanings of `key` in a file with `values`. Returns undefined if the key is not a k3s
 * key, or means the same as our setting of that name. For a malformed value, throws an Error with
 * the expected format.
 */
export function k3sMeanings(key: string, values: Values): Meaning[] | undefined {
  const value = values[key];
  // These two keys are also the names of our own settings, so the value decides which is meant.
  if (key === 'write-kubeconfig' && /[/.]/.test(String(value))) return [KUBECONFIG];
  if (key === 'cluster-dns' && isPackagedDns(values)) {
    return [unused("pods ask the node's resolver; for a DNS that you run, write clusterDns")];
  }
  const translation = own(TRANSLATIONS, key);
  if (translation) return translation(value);
  const answer = ANSWERS.find(([keys]) => keys.test(key))?.[1];
  return answer && (booleanOf(value) === false ? [] : [answer]);
}

/** The meanings of one flag of the kubelet; an invalid value is only warned of. */
export function kubeletMeanings(flag: string, value: string): Meaning[] {
  try {
    const meanings = own(KUBELET_FLAGS, flag)?.(value) ?? [NO_COUNTERPART];
    return meanings.flatMap((one) => (one.kind === 'setting' ? ifValid(one.key)(one.value) : one));
  } catch (error) {
    return [unused(messageOf(error))];
  }
}

/** Returns `values` with the items of keys like `node-label+` appended to those of `node-label`. */
export function withListsAppended(values: Values): Values {
  const merged = new Map(Object.entries(values));
  for (const [key, more] of Object.entries(values)) {
    if (!APPENDING_KEY.test(key)) continue;
    const plain = key.slice(0, -1);
    const items = [values[plain] ?? [], more ?? []]
      // Split a string at commas, except in `*-arg` lists, where a flag's value may contain commas.
      .flatMap((one) =>
        typeof one === 'string' && !plain.endsWith('-arg') ? one.split(/\s*,\s*/) : one,
      );
    merged.set(plain, more === null && items.length === 0 ? null : items);
    merged.delete(key);
  }
  return Object.fromEntries(merged);
}

/** True for a key that only k3s has. */
export const isK3sKey = (key: string): boolean =>
  Object.hasOwn(TRANSLATIONS, key) || ANSWERS.some(([keys]) => keys.test(key));

/**
 * True if `cluster-dns` is the address of the CoreDNS that k3s installs. Applied here, that address
 * would turn the node's resolver off.
 */
function isPackagedDns(values: Values): boolean {
  const [address = ''] = String(values['cluster-dns']).split(',');
  const cidrs = String(values['service-cidr'] ?? K3S_SERVICE_CIDR).split(/\s*,\s*/);
  const isService = isIP(address) !== 0 && cidrs.some((cidr) => cidrContains(cidr, address));
  return isService && !String(values['disable']).includes('coredns');
}

/**
 * Translates a list of `name=value`, as k3s passes it to a component. An unknown flag gets a
 * warning, unless `refusalOf` has an answer for it.
 */
function flags(
  known: Readonly<Record<string, Translation>>,
  refusalOf?: (name: string) => Meaning | undefined,
): Translation {
  const otherwise = (name: string) =>
    refusalOf?.(name) ?? unused(NO_SUCH_SETTING + didYouMean(name, Object.keys(known)));
  return (list) =>
    itemsOf(list).flatMap((item) => {
      const [, part = '', value = 'true'] = /^-*([^=]*)(?:=(.*))?$/s.exec(item) ?? [];
      const meanings = own(known, part)?.(value) ?? [otherwise(part)];
      return meanings.map((meaning) => ({ part, ...meaning }));
    });
}

/**
 * Release 0.5.0 only warned about `service-account-issuer`, and signed tokens as the default
 * issuer. So that these tokens stay valid, the default issuer is added after the listed ones.
 */
function withDefaultIssuer(meanings: Meaning[]): Meaning[] {
  const issuers = meanings
    .filter((one) => one.kind === 'setting')
    .filter(({ key }) => key === 'serviceAccountIssuer');
  const [first] = issuers;
  if (first === undefined || issuers.some(({ value }) => value === DEFAULT_ISSUER)) return meanings;
  return [...meanings, { ...first, value: DEFAULT_ISSUER }];
}

/** Translations for the flags that match `names`, which Kubernetes and Skein both have. */
function sameFlags(names: RegExp): Record<string, Translation> {
  const all = SETTING_KEYS.map((key) => [flagOf(key).slice(2), renamed(key)] as const);
  return Object.fromEntries(all.filter(([name]) => names.test(name)));
}

function itemsOf(value: unknown): string[] {
  return [value].flat().map(text);
}

function own<T>(table: Readonly<Record<string, T>>, key: string): T | undefined {
  return Object.hasOwn(table, key) ? table[key] : undefined;
}

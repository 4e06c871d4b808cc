/** Components and settings of the API server, for verbs and admission. */

import type { ClusterAddresses } from '../../contracts/cluster-addresses.ts';
import type { Journal } from '../../contracts/journal.ts';
import type { Clock } from '../../lib/clock.ts';
import { isoSeconds } from '../../lib/iso-seconds.ts';
import type { KeyedMutex } from '../../lib/keyed-mutex.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Registry } from '../../lib/metrics.ts';
import type { Random } from '../../lib/random.ts';
import type { KubeObject, ResourceKind } from '../../resources/types.ts';
import type { Store } from '../../store/types.ts';
import type { Permissions } from '../auth/authorization-modes.ts';
import type { RequestContext, Target, TokenIssuer } from '../types.ts';
import type { EndpointComponents } from './pick-endpoint.ts';

export type VerbsComponents = {
  readonly store: Store;
  readonly kinds: readonly ResourceKind[];
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Absent: calls of webhooks are not measured. */
  readonly metrics?: Registry;
  readonly isUnreachable?: EndpointComponents['isUnreachable'];
  /** Absent: a full store refuses a pod that replaces a lost one, like any other pod. */
  readonly lostPods?: { isReplacement(pod: KubeObject): boolean };
  /** Absent: evictions are not recorded. */
  readonly journal?: Pick<Journal, 'record'>;
  /** Absent: serviceaccounts/token returns an error. */
  readonly tokens?: TokenIssuer;
  /** For the RBAC escalation check. Absent: everybody may grant everything. */
  readonly permissions?: Permissions;
};

/** Exemptions from the Pod Security Standards. */
export type PodSecurityExemptions = {
  readonly namespaces?: readonly string[];
  readonly usernames?: readonly string[];
  readonly runtimeClasses?: readonly string[];
};

/** A level of the Pod Security Standards, as defined in Kubernetes 1.<version>. */
export type PodSecurityStandard = {
  readonly level: 'privileged' | 'baseline' | 'restricted';
  readonly version: number | 'latest';
};

export type VerbsOptions = {
  /** The ranges of cluster IPs, the primary family first. Default 10.96.0.0/16. */
  readonly serviceCidrs?: readonly string[];
  /** Default 30000 to 32767. */
  readonly nodePorts?: { readonly first: number; readonly last: number };
  /**
   * Addresses and ports of nodes and the cluster, which Services and pods cannot use. Default none.
   */
  readonly clusterAddresses?: () => ClusterAddresses;
  /** Why the cluster's feature level allows no PodRange. Default: it allows them. */
  readonly whyNoPodRanges?: () => string | undefined;
  /** The cluster's feature level. Default: every level is reached. */
  readonly featureLevel?: () => number;
  /**
   * This cluster's id. A ReplicatedVolume whose status carries a different id, as after a restore,
   * is in doubt: an operator has to choose one of its copies. Default: no volume is in doubt.
   */
  readonly clusterId?: string;
  /** True for the name of an untrusted worker. Default: there are none. */
  readonly isUntrusted?: (node: string) => boolean;
  /**
   * Default `tolerationSeconds` of a pod for nodes that are not ready or unreachable. Default 300.
   */
  readonly evictionTolerationSeconds?: number;
  /**
   * Add the projected volume with service account token, cluster CA and namespace to pods, as
   * upstream does. Default false.
   */
  readonly mountServiceAccountTokens?: boolean;
  /** Admission plugins enabled besides the defaults, by upstream's names. Default none. */
  readonly enableAdmissionPlugins?: readonly string[];
  /** Default admission plugins to disable. Default none. */
  readonly disableAdmissionPlugins?: readonly string[];
  /** Exemptions from the Pod Security Standards, whatever the namespace's labels. Default none. */
  readonly podSecurityExemptions?: PodSecurityExemptions;
  /** The standards of a namespace without labels. Default: privileged. */
  readonly podSecurityDefaults?: Partial<Record<'enforce' | 'audit' | 'warn', PodSecurityStandard>>;
  /**
   * For PodNodeSelector: the labels that pods may select, by namespace, and
   * `clusterDefaultNodeSelector`. Default none.
   */
  readonly podNodeSelectors?: ReadonlyMap<string, string>;
  /** Timeout of a write. Default 10 s. */
  readonly writeDeadlineMs?: number;
};

/** Options with the defaults filled in. */
export type VerbsSettings = Required<VerbsOptions>;

/** The range from which Services get their node ports. */
export const NODE_PORTS = { first: 30_000, last: 32_767 } as const;

const NO_ADDRESSES: ClusterAddresses = { nodes: [], ranges: [] };

/** More than any client receives. Thousands of fields may each cause a warning. */
const WARNINGS_MAX = 1_000;

export function settingsOf(options: VerbsOptions): VerbsSettings {
  return {
    serviceCidrs: options.serviceCidrs ?? ['10.96.0.0/16'],
    clusterAddresses: options.clusterAddresses ?? (() => NO_ADDRESSES),
    whyNoPodRanges: options.whyNoPodRanges ?? (() => undefined),
    featureLevel: options.featureLevel ?? (() => Number.POSITIVE_INFINITY),
    clusterId: options.clusterId ?? '',
    isUntrusted: options.isUntrusted ?? (() => false),
    nodePorts: options.nodePorts ?? NODE_PORTS,
    evictionTolerationSeconds: options.evictionTolerationSeconds ?? 300,
    mountServiceAccountTokens: options.mountServiceAccountTokens ?? false,
    enableAdmissionPlugins: options.enableAdmissionPlugins ?? [],
    disableAdmissionPlugins: options.disableAdmissionPlugins ?? [],
    podSecurityExemptions: options.podSecurityExemptions ?? {},
    podSecurityDefaults: options.podSecurityDefaults ?? {},
    podNodeSelectors: options.podNodeSelectors ?? new Map(),
    writeDeadlineMs: options.writeDeadlineMs ?? 10_000,
  };
}

type KindReference = {
  readonly apiVersion?: string | undefined;
  readonly kind?: string | undefined;
};

/** Shared by all requests of one process. */
export type ApiContext = VerbsComponents & {
  readonly settings: VerbsSettings;
  /** Serializes writes that are charged to the quotas of one namespace. */
  readonly quotaMutex: KeyedMutex;
  /** Serializes the changes of one object that have lost a race. */
  readonly retryMutex: KeyedMutex;
  /** A built-in kind: `Pod`. */
  kindNamed(name: string): ResourceKind | undefined;
  /** A built-in or custom kind as objects refer to it, if that version of it is served. */
  servingOf(reference: KindReference): Pick<Target, 'kind' | 'served'> | undefined;
  /** The served versions and the storage version of a definition's resource. */
  customVersions(definition: string): readonly ResourceKind[];
};

/** One call of a verb: the server's components, the caller's context, and the resource. */
export type ApiRequest<Context extends ApiContext = ApiContext> = {
  readonly verbs: Context;
  readonly context: RequestContext;
  readonly target: Target;
};

/** Caches the most recently formatted second: thousands of objects may be created within it. */
let lastSecond = { seconds: Number.NaN, text: '' };

/** The current time in the format of object metadata. */
export function nowIso(clock: Clock): string {
  const seconds = Math.floor(clock.nowMs() / 1_000);
  if (seconds !== lastSecond.seconds) {
    lastSecond = { seconds, text: isoSeconds(seconds * 1_000) };
  }
  return lastSecond.text;
}

/**
 * Adds a warning unless it is in the list already. A write that is retried after a race would
 * otherwise repeat its warnings.
 */
export function warnOnce({ warnings }: Pick<RequestContext, 'warnings'>, text: string): void {
  if (warnings.length < WARNINGS_MAX && !warnings.includes(text)) warnings.push(text);
}

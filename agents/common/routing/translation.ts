/** The input and output of the translators of Ingresses and of the Gateway API. */

import type { KindMap, KindName, ObjectKey } from '../../../src/client/types.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { Socket } from './model.ts';

/**
 * Reads objects, which are shared and must not be modified. A custom kind is named by its
 * CustomResourceDefinition, which need not exist.
 */
export interface RoutingView {
  get<K extends KindName>(kind: K, key: ObjectKey): KindMap[K] | undefined;
  /**
   * Every object of the kind, parsed one by one. A change to any of them triggers a new
   * translation.
   */
  list<K extends KindName>(kind: K): Iterable<KindMap[K]>;
}

/**
 * A LoadBalancer Service through which clients reach sockets. Its ports are those of the sockets.
 */
export type IngressService = {
  readonly namespace: string;
  readonly name: string;
  /** The Gateway of an ingress Service that is not shared. */
  readonly owner?: KubeObject;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  /** Only nodes with these labels take connections. Default: all. */
  readonly nodeSelector?: Readonly<Record<string, string>>;
  /** CIDRs of load balancers in front, whose connections begin with a PROXY header. */
  readonly proxyProtocolFrom?: readonly string[];
  /** CIDRs of proxies in front, whose X-Forwarded-* headers are believed. */
  readonly forwardedHeadersFrom?: readonly string[];
  /** The backends of Ingresses get headers with `_` or `.` in their names. Default false. */
  readonly keepsUnderscores?: boolean;
};

/** The status that an object should have. Conditions lack `lastTransitionTime`. */
export type StatusUpdate = {
  readonly kind: KindName;
  readonly object: KubeObject;
  /** The whole status, including the entries of other controllers. */
  readonly status: object;
};

/** Becomes a Warning event. */
export type Warning = {
  readonly object: KubeObject;
  readonly reason: string;
  readonly message: string;
};

export type Translation = {
  readonly ingressServices: readonly IngressService[];
  /** Unique by ingress Service, port and transport. */
  readonly sockets: readonly Socket[];
  readonly statuses: readonly StatusUpdate[];
  readonly warnings: readonly Warning[];
};

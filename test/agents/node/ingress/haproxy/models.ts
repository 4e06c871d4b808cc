/** Short forms of the routing model. The Service port `n` has one endpoint: 127.0.0.1 at port `n`. */

import type {
  Backend,
  PathMatch,
  Rule,
  ServerName,
  Target,
  VirtualHost,
} from '../../../../../agents/common/routing/model.ts';
import type { Listener, ProxyState } from '../../../../../agents/node/ingress/proxy-state.ts';

export const LOOPBACK = '127.0.0.1';
const ingressService = 'kube-system/skein-ingress';

export const backendAt = (port: number, more: Partial<Backend> = {}): Backend => ({
  namespace: 'shop',
  service: 'web',
  port,
  ...more,
});

export const targetAt = (port: number, more: Partial<Backend> = {}): Target => ({
  weight: 1,
  backend: backendAt(port, more),
});

/** A rule that forwards; a text is a prefix. */
export const ruleTo = (target: Target, path: string | PathMatch = '/'): Rule => ({
  source: 'Ingress/shop/web',
  path: typeof path === 'string' ? { type: 'prefix', value: path } : path,
  conditions: [],
  filters: [],
  action: { type: 'forward', targets: [target] },
});

export const hostTo = (name: string, target: Target): VirtualHost => ({
  name,
  rules: [ruleTo(target)],
});

/** For clients at port 80. */
export const httpAt = (port: number, hosts: readonly VirtualHost[]): Listener => ({
  port,
  socket: { ingressService, port: 80, protocol: 'HTTP', hosts },
});

/** For clients at port 443. */
export const tlsAt = (
  port: number,
  serverNames: readonly ServerName[],
  hosts: readonly VirtualHost[],
): Listener => ({
  port,
  socket: { ingressService, port: 443, protocol: 'TLS', serverNames, hosts },
});

/** For clients at port 5432. */
export const tcpAt = (port: number, targets: readonly Target[]): Listener => ({
  port,
  socket: { ingressService, port: 5432, protocol: 'TCP', targets },
});

export const stateOf = (
  listeners: readonly Listener[],
  more: Partial<ProxyState> = {},
): ProxyState => ({
  addresses: [LOOPBACK],
  listeners,
  endpointsOf: ({ port }) => [{ ip: LOOPBACK, port }],
  ...more,
});

/**
 * The form of a conformance case, and builders of its objects. Many cases are applied at once, so
 * `@` in any text stands for the case's name in lower case.
 */

import type { Call } from '../clients.ts';

export type Manifest = {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly namespace?: string; readonly name: string };
  readonly spec?: object;
  /** Lines of `factsOf`. Every condition that is not listed here must be healthy. */
  readonly facts?: readonly string[];
};

/**
 * The backend that answers, the status of an answer without one, `grpc <code>`, or `closed` for any
 * failure. A TLS handshake alone is `accepted`, or `rejected` by an end of the connection.
 */
export type Outcome = string | number;
export type Expected = {
  readonly outcome?: Outcome;
  /** Of many calls. An outcome that is not listed must not occur. */
  readonly shares?: Readonly<Record<Outcome, number>>;
  /** The number of calls for `shares` and `mirrored` below 1. Default 500, as upstream. */
  readonly samples?: number;
  /** By backend: the share of many requests of which it gets a copy. */
  readonly mirrored?: Readonly<Record<string, number>>;
  /** As the backend saw them. Default: the URL, the method and the headers arrive as sent. */
  readonly echo?: Readonly<
    Partial<Record<'url' | 'method' | 'host' | 'version' | 'serverName' | 'client', string>>
  >;
  /** Headers, repeated ones joined by commas; null for one that must be absent. */
  readonly request?: Readonly<Record<string, string | null>>;
  readonly response?: Readonly<Record<string, string | null>>;
  /** The common name of the certificate that the client sees. */
  readonly certificate?: string;
};

/**
 * A call of `url`: a path at port 80, or a URL of http, https, ws, tls, tcp, udp or handshake. It
 * goes to the Gateway `at`, default `@`. `GATEWAY` in any text stands for that one's address.
 */
export type Probe = readonly [
  url: string,
  expected: Outcome | Expected,
  call?: Call & { readonly at?: string },
];

export type Round = {
  readonly objects?: readonly Manifest[];
  readonly removed?: readonly Manifest[];
  readonly probes?: readonly Probe[];
};
/** By upstream's name: one round, or several that each change the objects of the one before. */
export type Cases = Readonly<Record<string, Round | readonly Round[]>>;

export const GROUP = 'gateway.networking.k8s.io';
/** Has the backends a, b and c, the Secret `wild` and the ConfigMap `ca`. */
export const HOME = 'gateway';
/** Has the backend d, the Secret `wild` and the label `team: other`. */
export const OTHER = 'gateway-other';
/** Has the Secret `wild`. */
export const THIRD = 'gateway-third';
export const OF_TEAM = { from: 'Selector', selector: { matchLabels: { team: 'other' } } };
export const FROM_ALL = { allowedRoutes: { namespaces: { from: 'All' } } };

/** An object of the Gateway API; `name` may be `namespace/name`. */
export function manifest(kind: string, name: string, spec: object): Manifest {
  const [own = '', namespace = HOME] = name.split('/').reverse();
  const version = kind === 'ReferenceGrant' ? 'v1beta1' : 'v1';
  const metadata = kind === 'GatewayClass' ? { name } : { namespace, name: own };
  return { apiVersion: `${GROUP}/${version}`, kind, metadata, spec };
}

export const showing = (object: Manifest, ...facts: string[]): Manifest => ({ ...object, facts });

export function gateway(name: string, listeners: readonly object[], spec: object = {}): Manifest {
  return manifest('Gateway', name, { gatewayClassName: 'skein', listeners, ...spec });
}

const listenerOf =
  (protocol: string, port: number, defaults: object = {}) =>
  (name: string, fields: object = {}) => ({ name, protocol, port, ...defaults, ...fields });
export const secretRef = (ref: object) => ({ tls: { mode: 'Terminate', certificateRefs: [ref] } });
export const http = listenerOf('HTTP', 80);
export const https = listenerOf('HTTPS', 443, secretRef({ name: 'wild' }));
export const terminate = listenerOf('TLS', 443, secretRef({ name: 'wild' }));
export const passthrough = listenerOf('TLS', 443, { tls: { mode: 'Passthrough' } });
export const tcp = listenerOf('TCP', 9000);
export const udp = listenerOf('UDP', 9000);
export const taking = (...kinds: string[]) => ({
  allowedRoutes: { kinds: kinds.map((kind) => ({ kind })) },
});

/** `spec` of a route of the Gateway `@`, with further fields of the reference. */
export const on = (ref: object = {}, ...hostnames: string[]) => ({
  parentRefs: [{ name: '@', ...ref }],
  ...(hostnames.length > 0 && { hostnames }),
});

/** Default: a route of the Gateway `@`, without hostnames. */
export const routeOf =
  (kind: string) =>
  (name: string, rules: readonly object[], spec: object = on()): Manifest =>
    manifest(kind, name, { ...spec, rules });
export const httpRoute = routeOf('HTTPRoute');
export const grpcRoute = routeOf('GRPCRoute');
export const tlsRoute = routeOf('TLSRoute');

/** The Gateway `@` with one HTTP listener, and these routes of it. */
export const served = (...routes: readonly Manifest[]): Manifest[] => [
  showing(gateway('@', [http('http')]), `http: ${routes.length} routes`),
  ...routes,
];

/** A rule's backend, at port 80 unless `ref` says otherwise. */
export const to = (name: string, ref: object = {}) => ({
  backendRefs: [{ name, port: 80, ...ref }],
});
export const prefix = (value: string) => ({ path: { type: 'PathPrefix', value } });
export const exact = (value: string) => ({ path: { type: 'Exact', value } });
/** The path of a redirect or rewrite. */
export const newPrefix = (value: string) => ({
  path: { type: 'ReplacePrefixMatch', replacePrefixMatch: value },
});
export const newPath = (value: string) => ({
  path: { type: 'ReplaceFullPath', replaceFullPath: value },
});
export const pairs = (fields: Readonly<Record<string, string>>) =>
  Object.entries(fields).map(([name, value]) => ({ name, value }));
/** A rule that sends any of these matches to a backend. */
export const when = (backend: string, ...matches: object[]) => ({ matches, ...to(backend) });
export const weighted = (port: number, weights: Readonly<Record<string, number>>) => ({
  backendRefs: Object.entries(weights).map(([name, weight]) => ({ name, port, weight })),
});

/** Lets objects of a kind in HOME refer to the Service or Secret `target`. */
export function grant(name: string, kind: string, target: object, from: object = {}): Manifest {
  return manifest('ReferenceGrant', name, {
    from: [{ group: GROUP, kind, namespace: HOME, ...from }],
    to: [{ group: '', ...target }],
  });
}

/** Grants that each fail in one field to let a `kind` of HOME refer to `target` in OTHER. */
export function nearGrants(kind: string, target: { kind: string; name: string }): Manifest[] {
  const otherKind = target.kind === 'Secret' ? 'Service' : 'Secret';
  return [
    grant('@-place', kind, target),
    grant(`${THIRD}/@-place`, kind, target),
    grant(`${OTHER}/@-from-group`, kind, target, { group: 'example.com' }),
    grant(`${OTHER}/@-from-kind`, kind === 'Gateway' ? 'HTTPRoute' : 'Gateway', target),
    grant(`${OTHER}/@-from-namespace`, kind, target, { namespace: THIRD }),
    grant(`${OTHER}/@-to-group`, kind, { ...target, group: 'example.com' }),
    grant(`${OTHER}/@-to-kind`, kind, { ...target, kind: otherKind }),
    grant(`${OTHER}/@-to-name`, kind, { ...target, name: 'another' }),
  ];
}

/** The facts of a listener, and of its Gateway, when that is the only one and cannot serve. */
export const onlyListenerUnresolved = (listener: string, reason: string): string[] => [
  'Programmed=False Invalid',
  `${listener}: Programmed=False Invalid`,
  `${listener}: ResolvedRefs=False ${reason}`,
];

/** Reads one listener of a Gateway or ListenerSet: its protocol, certificates and allowed routes. */

import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { matchesLabelSelector } from '../../../../src/resources/common/labels.ts';
import type { LabelSelector } from '../../kinds.ts';
import type { Certificate, ClientTrust, HostPattern } from '../model.ts';
import { certificateOf } from '../references.ts';
import { fieldOf, Problem } from './conditions.ts';
import { HostTable, hostname, patternOf } from './hostnames.ts';
import { GATEWAY_GROUP } from './kinds.ts';
import type { Objects, Referrer } from './objects.ts';
import type { Route, RouteKind } from './route.ts';
import {
  listOf,
  oneOf,
  portNumber,
  REFERENCE,
  type Reference,
  read,
  type Shaped,
  struct,
  text,
  textMap,
  unsupported,
} from './shapes.ts';

export type Mode = keyof typeof MODES;

/** Its mutable fields are filled in by placement and attachment. */
export type Listener = {
  readonly name: string;
  readonly port: number;
  readonly pattern: HostPattern;
  /** Absent if the listener cannot be read, or has an unknown protocol. */
  readonly mode?: Mode;
  readonly certificates: readonly Certificate[];
  /** Set for a listener that terminates TLS, whether or not the Secrets exist. */
  readonly certificateRefs?: readonly Reference[];
  /**
   * This field and `clientTrust` come from the Gateway's `spec.tls`. If this field is a Problem,
   * all backends that use TLS are invalid.
   */
  readonly backendCertificate?: Certificate | Problem;
  readonly clientTrust?: ClientTrust;
  readonly kinds: readonly RouteKind[];
  readonly admits: (namespace: string) => boolean;
  /** Makes ResolvedRefs false. */
  readonly unresolved?: Problem | undefined;
  /** Makes Accepted false. */
  refused?: Problem | undefined;
  attachedRoutes: number;
  readonly table: HostTable<Route>;
};

/** For each mode: the protocol of its socket, and the kinds of routes that it can take. */
export const MODES = {
  http: { socket: 'HTTP', kinds: ['HTTPRoute', 'GRPCRoute'] },
  https: { socket: 'TLS', kinds: ['HTTPRoute', 'GRPCRoute'] },
  terminate: { socket: 'TLS', kinds: ['TLSRoute'] },
  passthrough: { socket: 'TLS', kinds: ['TLSRoute'] },
  tcp: { socket: 'TCP', kinds: ['TCPRoute'] },
  udp: { socket: 'UDP', kinds: ['UDPRoute'] },
} as const;

const EXPRESSION = struct(
  { key: text, operator: oneOf('In', 'NotIn', 'Exists', 'DoesNotExist') },
  { values: listOf(text, 1024) },
);
/** `allowedRoutes.namespaces` and `allowedListeners.namespaces`. */
export const NAMESPACES = struct(
  {},
  {
    from: oneOf('All', 'Selector', 'Same', 'None'),
    selector: struct({}, { matchLabels: textMap, matchExpressions: listOf(EXPRESSION, 64) }),
  },
);
const LISTENER = struct(
  { name: text, port: portNumber, protocol: text },
  {
    hostname,
    tls: struct(
      {},
      {
        mode: oneOf('Terminate', 'Passthrough'),
        certificateRefs: listOf(REFERENCE, 64),
        options: struct({}, {}),
      },
    ),
    allowedRoutes: struct(
      {},
      { namespaces: NAMESPACES, kinds: listOf(struct({ kind: text }, { group: text }), 8) },
    ),
  },
);
export type ListenerSpec = Shaped<typeof LISTENER>;

/** The listener at `field` of its owner. */
export function* readListener(
  objects: Objects,
  stored: unknown,
  { owner, field }: { readonly owner: Referrer; readonly field: string },
): Steps<Listener> {
  const spec = read(LISTENER, stored, field);
  if (spec instanceof Problem) return unreadable(stored, spec);
  const mode = modeOf(spec, field);
  if (mode instanceof Problem) return unreadable(stored, mode);
  const { kinds, problem } = kindsOf(spec, mode);
  const certificates = terminates(mode) ? yield* readCertificates(objects, spec, owner) : [];
  const namespaces = { from: 'Same', ...spec.allowedRoutes?.namespaces } as const;
  return {
    name: spec.name,
    port: spec.port,
    pattern: mode === 'tcp' || mode === 'udp' ? '' : patternOf(spec.hostname),
    mode,
    certificates: certificates instanceof Problem ? [] : certificates,
    certificateRefs: (terminates(mode) && spec.tls?.certificateRefs) || [],
    kinds,
    admits: namespaceFilter(objects, namespaces, owner.namespace),
    unresolved: certificates instanceof Problem ? certificates : problem,
    attachedRoutes: 0,
    table: new HostTable(),
  };
}

/** True for the modes that need a certificate. */
const terminates = (mode: Mode | undefined): boolean => mode === 'https' || mode === 'terminate';

/** Why the listener takes no connections; undefined if it does. */
export function whyInvalid(listener: Listener): Problem | undefined {
  const { refused, mode, certificates, kinds, unresolved } = listener;
  const isUsable = kinds.length > 0 && (!terminates(mode) || certificates.length > 0);
  return refused ?? (isUsable ? undefined : unresolved);
}

/**
 * Returns a test of whether a namespace is allowed by `from` and `selector`, as set by an object in
 * the namespace `own`. Without `from`, no namespace is allowed.
 */
export function namespaceFilter(
  { view }: Objects,
  { from, selector }: Shaped<typeof NAMESPACES>,
  own: string,
): (namespace: string) => boolean {
  if (from !== 'Selector') return (name) => from === 'All' || (from === 'Same' && name === own);
  return (name) =>
    matchesLabelSelector(
      selector as LabelSelector | undefined,
      view.get('Namespace', { name })?.metadata.labels,
    );
}

function unreadable(stored: unknown, refused: Problem): Listener {
  const [name, port] = [fieldOf(stored, 'name'), fieldOf(stored, 'port')];
  return {
    name: typeof name === 'string' ? name : '',
    port: typeof port === 'number' ? port : 0,
    pattern: '',
    certificates: [],
    kinds: [],
    admits: () => false,
    refused,
    attachedRoutes: 0,
    table: new HostTable(),
  };
}

function modeOf({ protocol, tls }: ListenerSpec, field: string): Mode | Problem {
  const isPassthrough = tls?.mode === 'Passthrough';
  switch (protocol) {
    case 'TLS':
      return isPassthrough ? 'passthrough' : 'terminate';
    case 'HTTPS':
      return isPassthrough ? unsupported(`${field}.tls.mode must be Terminate.`) : 'https';
    case 'HTTP':
    case 'TCP':
    case 'UDP':
      if (tls === undefined) return protocol.toLowerCase() as Lowercase<typeof protocol>;
      return unsupported(`${field}.tls needs the protocol HTTPS or TLS.`);
    default:
      return new Problem(
        'UnsupportedProtocol',
        `${field}.protocol must be HTTP, HTTPS, TLS, TCP or UDP.`,
      );
  }
}

function kindsOf(
  spec: ListenerSpec,
  mode: Mode,
): { kinds: readonly RouteKind[]; problem?: Problem } {
  const possible: readonly RouteKind[] = MODES[mode].kinds;
  const asked = (spec.allowedRoutes?.kinds ?? []).map(({ group = GATEWAY_GROUP, kind }) =>
    group === GATEWAY_GROUP ? possible.find((one) => one === kind) : undefined,
  );
  if (asked.length === 0) return { kinds: possible };
  const kinds = possible.filter((kind) => asked.includes(kind));
  if (!asked.includes(undefined)) return { kinds };
  const message = `allowedRoutes.kinds of a ${spec.protocol} listener may name only ${possible.join(' and ')}.`;
  return { kinds, problem: new Problem('InvalidRouteKinds', message) };
}

/**
 * Reads a listener's certificates. One invalid certificate fails them all, since its clients would
 * otherwise be shown a certificate for another name.
 */
function* readCertificates(
  objects: Objects,
  { tls }: ListenerSpec,
  owner: Referrer,
): Steps<Certificate[] | Problem> {
  const place = { owner, field: 'tls.certificateRefs', reason: 'InvalidCertificateRef' };
  const certificates: Certificate[] = [];
  for (const ref of tls?.certificateRefs ?? []) {
    const found = readCertificate(objects, ref, place);
    if (found instanceof Problem) return found;
    certificates.push(found);
    yield;
  }
  return certificates.length > 0
    ? certificates
    : new Problem(place.reason, `${place.field} must name a Secret.`);
}

/** The certificate that a reference at `field` names. A problem has `reason`, or is RefNotPermitted. */
export function readCertificate(
  objects: Objects,
  ref: Reference,
  {
    owner,
    field,
    reason,
  }: { readonly owner: Referrer; readonly field: string; readonly reason: string },
): Certificate | Problem {
  const { group, kind = 'Secret', namespace = owner.namespace, name } = ref;
  if (group || kind !== 'Secret') return new Problem(reason, `${field} may name only Secrets.`);
  const forbidden = objects.whyNotPermitted(owner, { kind, namespace, name });
  if (forbidden !== undefined) return forbidden;
  const secret = objects.view.get('Secret', { namespace, name });
  const found = secret === undefined ? { problem: 'does not exist' } : certificateOf(secret);
  return 'problem' in found
    ? new Problem(reason, `Secret ${namespace}/${name} ${found.problem}.`)
    : found;
}

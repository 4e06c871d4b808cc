/** The hostnames of Gateways and of the routes that they have accepted, whatever their class. */

import { isConditionTrue } from '../../../../src/resources/common/conditions.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import type { ParentRef } from '../../../common/routing/gateway/attachment.ts';
import { GATEWAY_GROUP, GATEWAY_KINDS } from '../../../common/routing/gateway/kinds.ts';
import type { ListenerSpec } from '../../../common/routing/gateway/listeners.ts';
import { listOf } from './annotations.ts';
import { type Host, hostnameSources, type Report, type SourceView } from './source.ts';

type Conditions = { type: string; status: string }[];

/** Also a ListenerSet, which has a `parentRef` instead of addresses. */
type Gateway = KubeObject & {
  spec?: { listeners?: ListenerSpec[]; parentRef?: ParentRef };
  status?: { addresses?: { type?: string; value: string }[]; conditions?: Conditions };
};

type Route = KubeObject & {
  spec?: { hostnames?: string[]; parentRefs?: ParentRef[] };
  status?: {
    parents?: { parentRef: ParentRef; conditions?: Conditions }[];
  };
};

/** The kinds of routes, with the protocols of their listeners. */
export const ROUTE_PROTOCOLS: Readonly<Record<string, readonly string[]>> = {
  HTTPRoute: ['HTTP', 'HTTPS'],
  GRPCRoute: ['HTTP', 'HTTPS'],
  TLSRoute: ['TLS'],
  TCPRoute: ['TCP', 'TLS'],
  UDPRoute: ['UDP'],
};

/** The hostnames of the listeners of a Gateway or ListenerSet, and of its annotation. */
export function gatewayHosts(object: KubeObject, view: SourceView, report: Report): Host[] {
  const gateway = object as Gateway;
  const { usesSpec, annotated } = hostnameSources(gateway, 'gateway-hostname-source', report);
  const listeners = usesSpec ? (gateway.spec?.listeners ?? []) : [];
  const targets = targetsOf(gateway, view);
  const names = [...listeners.flatMap(({ hostname }) => hostname ?? []), ...annotated];
  return names.map((name) => ({ name, targets }));
}

/** The route's hostnames, narrowed to those of its listeners. */
export function* routeHosts(object: KubeObject, view: SourceView, report: Report): Iterable<Host> {
  const route = object as Route;
  const { usesSpec, annotated } = hostnameSources(route, 'gateway-hostname-source', report);
  const defined = usesSpec ? (route.spec?.hostnames ?? []) : [];
  const names = usesSpec && defined.length === 0 ? ['', ...annotated] : [...defined, ...annotated];
  const protocols = ROUTE_PROTOCOLS[route.kind ?? ''] ?? [];
  // A host without targets creates no records, but keeps the existing records while a Gateway is
  // being replaced.
  for (const name of names) if (name !== '') yield { name, targets: [] };
  for (const ref of acceptedParents(route)) {
    const kind = ref.kind === 'Gateway' ? GATEWAY_KINDS.Gateway : GATEWAY_KINDS.ListenerSet;
    const gateway = view.get(kind, ref) as Gateway | undefined;
    if (gateway === undefined) continue;
    const targets = listOf(route, 'target') ?? targetsOf(gateway, view);
    const listeners = (gateway.spec?.listeners ?? []).filter(
      ({ name, port, protocol }) =>
        (ref.sectionName ?? name) === name &&
        (ref.port ?? port) === port &&
        protocols.includes(protocol),
    );
    for (const pattern of new Set(
      listeners.map(({ hostname = '' }) => (usesSpec ? hostname : '')),
    )) {
      for (const name of names.map((one) => narrow(one, pattern)))
        if (name) yield { name, targets };
    }
  }
}

/**
 * The ids (`<kind>/<namespace>/<name>`) of the object itself if it is a Gateway or ListenerSet, and
 * of the parents that have accepted it.
 */
export function gatewaysOf(object: KubeObject): string[] {
  const { kind = '', metadata, spec } = object as Gateway;
  const idOf = (ref: ParentRef) =>
    `${ref.kind ?? 'Gateway'}/${ref.namespace ?? metadata.namespace}/${ref.name}`;
  if (kind in ROUTE_PROTOCOLS) return acceptedParents(object as Route).map(idOf);
  if (kind !== 'Gateway' && kind !== 'ListenerSet') return [];
  const parent = isConditionTrue(object as Gateway, 'Accepted') ? spec?.parentRef : undefined;
  return [{ kind, name: metadata.name }, ...(parent ? [parent] : [])].map(idOf);
}

/** The parents that the spec still names, and whose controller has accepted the route. */
function acceptedParents({ metadata, spec, status }: Route): ParentRef[] {
  const complete = (ref: ParentRef): ParentRef => ({
    group: GATEWAY_GROUP,
    kind: 'Gateway',
    namespace: metadata.namespace ?? '',
    ...ref,
  });
  const idOf = ({ group, kind, namespace, name, sectionName, port }: ParentRef) =>
    [group, kind, namespace, name, sectionName, port].join('/');
  const accepted = (status?.parents ?? [])
    .filter((parent) => isConditionTrue({ status: parent }, 'Accepted'))
    .map(({ parentRef }) => idOf(complete(parentRef)));
  return (spec?.parentRefs ?? [])
    .map(complete)
    .filter(
      (ref) => ref.group === GATEWAY_GROUP && ['Gateway', 'ListenerSet'].includes(ref.kind ?? ''),
    )
    .filter((ref) => accepted.includes(idOf(ref)));
}

/** The more specific of two hostnames, if one covers the other. The empty name covers all. */
function narrow(a: string, b: string): string | undefined {
  const covers = (wide: string, name: string) =>
    wide === '' || wide === name || (wide.startsWith('*.') && name.endsWith(wide.slice(1)));
  if (covers(b, a)) return a;
  return covers(a, b) ? b : undefined;
}

function targetsOf(gateway: Gateway, view: SourceView): string[] {
  if (gateway.kind === 'ListenerSet') {
    const { namespace = gateway.metadata.namespace, name = '' } = gateway.spec?.parentRef ?? {};
    const parent = view.get(GATEWAY_KINDS.Gateway, { namespace, name });
    if (parent === undefined || !isConditionTrue(gateway, 'Accepted')) return [];
    return listOf(gateway, 'target') ?? targetsOf(parent as Gateway, view);
  }
  const addresses = gateway.status?.addresses ?? [];
  const ofType = (wanted: string) =>
    addresses.filter(({ type = 'IPAddress' }) => type === wanted).map(({ value }) => value);
  const ips = ofType('IPAddress');
  return listOf(gateway, 'target') ?? (ips.length > 0 ? ips : ofType('Hostname'));
}

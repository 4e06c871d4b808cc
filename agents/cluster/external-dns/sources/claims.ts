/** Collects the names that objects claim, with checked targets. Pure. */

import { isIP } from 'node:net';
import type { KindName } from '../../../../src/client/types.ts';
import { appendTo } from '../../../../src/lib/append-to.ts';
import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { canonicalIp } from '../../../../src/lib/ip.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import type { Ingress, Service } from '../../../common/kinds.ts';
import { readConsent } from '../../../common/routing/gateway/grants.ts';
import { GATEWAY_KINDS } from '../../../common/routing/gateway/kinds.ts';
import { Ledger } from '../../../common/routing/ownership/ledger.ts';
import { holdsFact, hostName } from '../../../common/routing/ownership/names.ts';
import type { RoutingView } from '../../../common/routing/translation.ts';
import { isDomainName, isHostname, isWithin, normalName } from '../../common/rfc2136/names.ts';
import type { RecordType } from '../registry.ts';
import {
  annotationOf,
  isExcluded,
  listOf,
  parseTtl,
  unsupportedAnnotations,
} from './annotations.ts';
import { gatewayHosts, gatewaysOf, ROUTE_PROTOCOLS, routeHosts } from './gateway-hosts.ts';
import { serviceHosts } from './service-hosts.ts';
import {
  balancerTargets,
  type Host,
  hostnameSources,
  type Report,
  type SourceView,
} from './source.ts';

export type Claim = {
  readonly name: string;
  readonly object: KubeObject;
  /** `ingress/<namespace>/<name>`, as in owner records. */
  readonly resource: string;
  /** The sorted values of each record type. Empty if the object currently has no usable target. */
  readonly records: Readonly<Partial<Record<RecordType, readonly string[]>>>;
  readonly ttl: number | undefined;
  /** Whether the object's namespace owns the name as a host of Ingresses and Gateways. */
  readonly holdsHost: boolean;
  /**
   * The Gateways and ListenerSets that the object is or is attached to. Objects that have one in
   * common may share a name without further consent.
   */
  readonly gateways: readonly string[];
  readonly consentsTo: (user: KubeObject) => boolean;
};

/** Becomes a Warning event. */
export type Problem = { readonly object: KubeObject; readonly message: string };

export type Claims = {
  /** By zone, then by name. */
  readonly zones: ReadonlyMap<string, ReadonlyMap<string, readonly Claim[]>>;
  readonly problems: readonly Problem[];
};

type Source = {
  readonly kind: KindName;
  hosts(object: KubeObject, view: SourceView, report: Report): Iterable<Host>;
};

/** By the first part of `Claim.resource`. */
export const SOURCES: ReadonlyMap<string, Source> = new Map<string, Source>([
  ['ingress', { kind: 'Ingress', hosts: (one, _, report) => ingressHosts(one as Ingress, report) }],
  ['service', { kind: 'Service', hosts: (one, ...rest) => serviceHosts(one as Service, ...rest) }],
  ['gateway', { kind: GATEWAY_KINDS.Gateway, hosts: gatewayHosts }],
  ['listenerset', { kind: GATEWAY_KINDS.ListenerSet, hosts: gatewayHosts }],
  ...Object.entries(GATEWAY_KINDS)
    .filter(([name]) => name in ROUTE_PROTOCOLS)
    .map(([name, kind]) => [name.toLowerCase(), { kind, hosts: routeHosts }] as const),
]);

/**
 * The most targets per record type. This is BIND's default limit, and the change of one name must
 * also fit one DNS message.
 */
const TARGETS_MAX = 100;
const NAMES_PER_OBJECT_MAX = 1_000;
const PROBLEMS_PER_OBJECT_MAX = 5;

/** The claims of all objects within `zones`, which are sorted with the longest first. */
export function* collectClaims(view: SourceView, zones: readonly string[]): Steps<Claims> {
  const claims = new Map(zones.map((zone) => [zone, new Map<string, Claim[]>()]));
  const problems: Problem[] = [];
  const { consent } = yield* readConsent(view as RoutingView);
  const ledger = yield* Ledger.read(view as RoutingView);
  for (const [prefix, source] of SOURCES) {
    for (const object of view.list(source.kind)) {
      yield;
      if (isExcluded(object)) continue;
      const messages = new Set<string>();
      const report: Report = (message) => void messages.add(message);
      const names = yield* mergeHosts(source.hosts(object, view, report), report);
      const resource = `${prefix}/${object.metadata.namespace}/${object.metadata.name}`;
      const ttl = ttlOf(object, report);
      const gateways = gatewaysOf(object);
      const consentsTo = (user: KubeObject) => consent.isGiven(user, object);
      let isConcerned = names.size === 0;
      for (const [name, targets] of names) {
        const zone = claims.get(zones.find((one) => isWithin(name, one)) ?? '');
        if (zone === undefined) continue;
        isConcerned = true;
        const records = recordsOf(name, targets, report);
        const holdsHost = ledger.had(object.metadata.namespace ?? '', holdsFact(hostName(name)));
        const claim = { name, object, resource, records, ttl, holdsHost, gateways, consentsTo };
        appendTo(zone, name, claim);
        yield;
      }
      // Report no problems for an object whose names all lie in other zones. It may be meant for
      // another controller, which supports other annotations.
      if (!isConcerned) continue;
      for (const key of unsupportedAnnotations(object))
        report(`The annotation ${key} has no effect on the records that Skein writes`);
      for (const message of [...messages].slice(0, PROBLEMS_PER_OBJECT_MAX))
        problems.push({ object, message });
    }
  }
  return { zones: claims, problems };
}

function ingressHosts(ingress: Ingress, report: Report): Host[] {
  const { usesSpec, annotated } = hostnameSources(ingress, 'ingress-hostname-source', report);
  const { rules = [], tls = [] } = usesSpec ? (ingress.spec ?? {}) : {};
  const targets =
    listOf(ingress, 'target') ?? balancerTargets(ingress.status?.loadBalancer?.ingress);
  const defined = [
    ...rules.flatMap(({ host }) => host || []),
    ...tls.flatMap(({ hosts }) => hosts ?? []),
  ];
  return [...defined, ...annotated].map((name) => ({ name, targets }));
}

/** The valid names of one object, each with all its targets. */
function* mergeHosts(hosts: Iterable<Host>, report: Report): Steps<Map<string, Set<string>>> {
  const names = new Map<string, Set<string>>();
  for (const host of hosts) {
    yield;
    const name = normalName(host.name);
    if (!isDomainName(name) || !isHostname(name.replace(/^\*\./, ''))) {
      report(`The hostname ${quote(host.name)} is invalid: use letters, digits, "-" and dots`);
    } else if (names.size >= NAMES_PER_OBJECT_MAX && !names.has(name)) {
      report(`Only the first ${NAMES_PER_OBJECT_MAX} hostnames are published: split the object`);
      break;
    } else {
      const targets = names.get(name) ?? new Set();
      names.set(name, targets);
      for (const target of host.targets) targets.add(target);
    }
  }
  return names;
}

function recordsOf(name: string, targets: Iterable<string>, report: Report): Claim['records'] {
  const found = { A: new Set<string>(), AAAA: new Set<string>(), CNAME: new Set<string>() };
  for (const target of targets) {
    const family = isIP(target);
    if (family !== 0) found[family === 4 ? 'A' : 'AAAA'].add(canonicalIp(target));
    else if (isHostname(normalName(target)) && normalName(target) !== name)
      found.CNAME.add(normalName(target));
    else report(`The target ${quote(target)} is invalid: use an IP address or another hostname`);
  }
  const hasAddresses = found.A.size + found.AAAA.size > 0;
  if (found.CNAME.size > (hasAddresses ? 0 : 1))
    report(`${name} gets only some of its targets: use either addresses or one hostname`);
  if (Math.max(found.A.size, found.AAAA.size) > TARGETS_MAX)
    report(`${name} gets only ${TARGETS_MAX} addresses of each family`);
  const limits = { A: TARGETS_MAX, AAAA: TARGETS_MAX, CNAME: hasAddresses ? 0 : 1 };
  const records = Object.entries(limits).map(
    ([type, limit]) => [type, [...found[type as RecordType]].sort().slice(0, limit)] as const,
  );
  return Object.fromEntries(records.filter(([, values]) => values.length > 0));
}

/** A TTL of 0 means the default. */
function ttlOf(object: KubeObject, report: Report): number | undefined {
  const ttl = parseTtl(annotationOf(object, 'ttl') ?? '0');
  if (ttl === undefined)
    report('The annotation ttl is ignored: use seconds or a duration such as 5m');
  return ttl || undefined;
}

function quote(text: string): string {
  return JSON.stringify(text.slice(0, 80));
}

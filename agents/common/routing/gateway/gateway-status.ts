/** The statuses of a Gateway and its ListenerSets. Addresses come from their ingress Services. */

import { formatKey } from '../../../../src/client/keys.ts';
import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { balancerCondition, portKey } from '../../load-balancers.ts';
import { coveringPatterns } from '../precedence.ts';
import type { IngressService } from '../translation.ts';
import {
  fieldOf,
  holds,
  itemsOf,
  mergeConditions,
  Problem,
  raised,
  type StatusCondition,
} from './conditions.ts';
import { type Gateway, type Parent, parentsOf, wantedAddresses } from './gateways.ts';
import { GATEWAY_GROUP } from './kinds.ts';
import { type Listener, whyInvalid } from './listeners.ts';
import type { Objects } from './objects.ts';
import { isForeign } from './placement.ts';

type Address = { readonly type: 'IPAddress' | 'Hostname'; readonly value: string };
/** The addresses at which a valid listener answers, or why there are none yet. */
type Reach = readonly Address[] | Problem;
type PortOf = Parameters<typeof portKey>[0];
type Facts = {
  readonly reaches: ReadonlyMap<Listener, Reach>;
  readonly overlapping: ReadonlySet<Listener>;
};

/** The limit on `status.addresses` in the Gateway's CustomResourceDefinition. */
const ADDRESSES_MAX = 16;
const CONFLICTS = ['HostnameConflict', 'ProtocolConflict'];
const OVERLAP = new Problem(
  'OverlappingHostnames',
  'Another HTTPS listener of this port matches some of the same names. Clients may reuse a connection across them.',
);

/** Sets the statuses, after placement and attachment. */
export function* setGatewayStatuses(objects: Objects, gateway: Gateway): Steps<void> {
  const listeners = parentsOf(gateway).flatMap((parent) => parent.listeners);
  const { ingressService } = gateway;
  const reaches = new Map<Listener, Reach>();
  const byPort = new Map<string, Reach>();
  for (const listener of listeners) {
    if (ingressService === undefined || whyInvalid(listener)) continue;
    const port = { port: listener.port, protocol: listener.mode === 'udp' ? 'UDP' : 'TCP' };
    const reach =
      byPort.get(portKey(port)) ?? reachOf(objects, port, { ...gateway, ingressService });
    byPort.set(portKey(port), reach);
    reaches.set(listener, reach);
    yield;
  }
  const facts = { reaches, overlapping: findOverlaps([...reaches.keys()]) };
  for (const set of gateway.sets) {
    objects.setStatus(set.kind, set.object, statusOf(set, facts));
    yield;
  }
  const addresses = commonAddresses([...byPort.values()]);
  const attachedListenerSets = gateway.sets.filter((set) => !whyNotAccepted(set)).length;
  objects.setStatus(gateway.kind, gateway.object, {
    ...statusOf(gateway, facts, tlsConditions(gateway)),
    ...(addresses.length > 0 && { addresses }),
    ...((gateway.spec.allowedListeners || gateway.sets.length > 0) && { attachedListenerSets }),
  });
}

function reachOf(
  objects: Objects,
  { port, protocol }: PortOf,
  gateway: Gateway & { readonly ingressService: IngressService },
): Reach {
  const { ingressService } = gateway;
  const subject = `Service ${formatKey(ingressService)}`;
  if (isForeign(objects, ingressService))
    return new Problem('NoResources', `${subject} exists and is not this Gateway's. Delete it.`);
  const service = objects.view.get('Service', ingressService);
  const isOwnPort = (one: PortOf) => portKey(one) === portKey({ port, protocol });
  if (!service?.spec.ports?.some(isOwnPort))
    return new Problem('Pending', `${subject} does not have port ${port} yet.`);
  const addresses = (service.status?.loadBalancer?.ingress ?? [])
    .filter(({ ports }) => ports?.some(isOwnPort) ?? true)
    .map(({ ip, hostname = '' }): Address => {
      return ip ? { type: 'IPAddress', value: ip } : { type: 'Hostname', value: hostname };
    });
  const missing = wantedAddresses(gateway).find((ip) => !addresses.some((a) => a.value === ip));
  if (addresses.length > 0 && missing === undefined) return addresses;
  const why = balancerCondition(service)?.message ?? 'It waits for a load balancer.';
  return missing === undefined
    ? new Problem('AddressNotAssigned', `${subject} has no address for port ${port}. ${why}`)
    : new Problem('AddressNotUsable', `${subject} does not have the address ${missing}. ${why}`);
}

/** The addresses at which all ports answer; if there are none, those at which some do. */
function commonAddresses(reaches: readonly Reach[]): Address[] {
  const lists = reaches.flatMap((reach) => (reach instanceof Problem ? [] : [reach]));
  const all = [...Map.groupBy(lists.flat(), ({ value }) => value).values()];
  const common = all.filter((copies) => copies.length === lists.length);
  const chosen = common.length > 0 ? common : all;
  return chosen.flatMap((copies) => copies.slice(0, 1)).slice(0, ADDRESSES_MAX);
}

function findOverlaps(listeners: readonly Listener[]): Set<Listener> {
  const https = listeners.filter(({ mode }) => mode === 'https');
  const byName = new Map(https.map((one) => [`${one.port} ${one.pattern}`, one]));
  const overlapping = new Set<Listener>();
  for (const listener of https) {
    for (const pattern of coveringPatterns(listener.pattern).slice(1)) {
      const wider = byName.get(`${listener.port} ${pattern}`);
      if (wider !== undefined) overlapping.add(listener).add(wider);
    }
  }
  return overlapping;
}

/**
 * Returns the listeners that count against the parent's Accepted condition. A missing certificate
 * does not count for a Gateway, which stays accepted so that cert-manager can issue the
 * certificate.
 */
function faultyListeners({ kind, listeners }: Parent): readonly Listener[] {
  return listeners.filter((one) => (kind === 'Gateway' ? one.refused : whyInvalid(one)));
}

function whyNotAccepted(parent: Parent): Problem | undefined {
  const faulty = faultyListeners(parent);
  return parent.refused ?? (faulty.length < parent.listeners.length ? undefined : notValid(faulty));
}

function notValid(listeners: readonly Listener[]): Problem {
  const messages = listeners.map((one) => `Listener ${one.name}: ${whyInvalid(one)?.message}`);
  return new Problem('ListenersNotValid', messages.join(' ') || 'spec.listeners is empty.');
}

/**
 * Returns the conditions for `spec.tls`. A Gateway has a ResolvedRefs condition only if it refers
 * to a client certificate for backends.
 */
function tlsConditions({ tls, listeners }: Gateway): StatusCondition[] {
  const { backendCertificate, insecurity } = tls;
  const ofListener = listeners.find(({ unresolved }) => unresolved)?.unresolved;
  const unresolved =
    backendCertificate instanceof Problem
      ? backendCertificate
      : ofListener?.as('ListenersNotResolved');
  return [
    ...(backendCertificate === undefined ? [] : [holds('ResolvedRefs', unresolved)]),
    ...raised('InsecureFrontendValidationMode', insecurity),
  ];
}

function statusOf(parent: Parent, facts: Facts, more: readonly StatusCondition[] = []): object {
  const { object, listeners } = parent;
  const refused = whyNotAccepted(parent);
  const faulty = faultyListeners(parent);
  const [acceptedInPart] =
    !refused && faulty.length > 0 ? raised('Accepted', notValid(faulty)) : [];
  const before = itemsOf(object.status, 'listeners');
  return {
    conditions: mergeConditions(object, object.status, [
      acceptedInPart ?? holds('Accepted', refused),
      holds('Programmed', whyNotProgrammed(parent, facts)),
      ...more,
    ]),
    listeners: listeners.map((listener) => ({
      name: listener.name,
      supportedKinds: listener.kinds.map((kind) => ({ group: GATEWAY_GROUP, kind })),
      attachedRoutes: listener.attachedRoutes,
      conditions: mergeConditions(
        object,
        before.find((one) => fieldOf(one, 'name') === listener.name),
        listenerConditions(listener, facts),
      ),
    })),
  };
}

function whyNotProgrammed(parent: Parent, { reaches }: Facts): Problem | undefined {
  const own = parent.listeners.flatMap((listener) => {
    const reach = reaches.get(listener);
    return reach === undefined ? [] : [reach];
  });
  const pending = own.find((reach) => reach instanceof Problem);
  const invalid = own.length > 0 ? undefined : (parent.refused ?? notValid(parent.listeners));
  if (parent.kind === 'Gateway') return invalid?.as('Invalid') ?? pending;
  return invalid ?? pending?.as('ParentNotProgrammed');
}

function listenerConditions(listener: Listener, facts: Facts): StatusCondition[] {
  const { refused, unresolved } = listener;
  const conflict = refused && CONFLICTS.includes(refused.reason) ? refused : undefined;
  const reach = facts.reaches.get(listener);
  const pending = reach instanceof Problem ? reach.as('Pending') : undefined;
  const invalid =
    reach === undefined
      ? new Problem('Invalid', whyInvalid(listener)?.message ?? 'The Gateway is not accepted.')
      : undefined;
  const [conflicted] = raised('Conflicted', conflict);
  return [
    holds('Accepted', refused),
    holds('Programmed', conflict ?? invalid ?? pending),
    holds('ResolvedRefs', unresolved),
    conflicted ?? { type: 'Conflicted', status: 'False', reason: 'NoConflicts', message: '' },
    ...raised('OverlappingTLSConfig', facts.overlapping.has(listener) ? OVERLAP : undefined),
  ];
}

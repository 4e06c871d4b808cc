/** Gives each listener a port of an ingress Service, and resolves conflicts between listeners. */

import { createHash } from 'node:crypto';
import { formatKey } from '../../../../src/client/keys.ts';
import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { labelValueProblems } from '../../../../src/resources/common/names-validation.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import {
  ADDRESSES_ANNOTATION,
  type AddressPool,
  POOL_ANNOTATION,
  POOL_KIND,
} from '../../address-pools.ts';
import { SHARED_INGRESS_SERVICE } from '../ingress-services.ts';
import type { HostPattern, Socket } from '../model.ts';
import type { IngressService } from '../translation.ts';
import { Problem } from './conditions.ts';
import { type Gateway, isSharing, type Parent, parentsOf, wantedAddresses } from './gateways.ts';
import { GATEWAY_GROUP } from './kinds.ts';
import { type Listener, MODES } from './listeners.ts';
import type { Objects } from './objects.ts';
import {
  INGRESS_PORTS,
  listenerConflict,
  POOL_REMEDY,
  recordPorts,
  refuseBeyondQuota,
  refuseRecordedPorts,
  takenAtSharedPort,
} from './shared-ports.ts';
import { refuseForeignListeners } from './uses.ts';

/** A port of an ingress Service, with the listeners that hold it. */
export type Port = {
  readonly ingressService: IngressService;
  readonly port: number;
  readonly protocol: Socket['protocol'];
  /** True if Ingresses may use it too. */
  readonly hasIngresses: boolean;
  readonly listeners: Map<HostPattern, Listener>;
  readonly gateways: Map<Listener, KubeObject>;
};

type Site = {
  readonly ports: Map<string, Port>;
  readonly ingressService: IngressService;
  readonly gateway: KubeObject;
  /** The Gateway's ports so far. */
  readonly used: Set<Port>;
};

/**
 * The limit includes the Gateway's ListenerSets. The proxies have a limited range of ports, which
 * all Gateways share.
 */
const PORTS_PER_GATEWAY_MAX = 64;

/** Sets the `ingressService` of each Gateway that is not refused. */
export function chooseIngressServices({ view }: Objects, gateways: readonly Gateway[]): void {
  const pools = [...view.list(POOL_KIND)];
  for (const gateway of gateways.filter(({ refused }) => !refused))
    gateway.ingressService = hasOwnAddress(gateway, pools)
      ? ownIngressService(gateway)
      : SHARED_INGRESS_SERVICE;
}

/** Sets `refused` of listeners that lose: to another namespace, to a quota, or to an older Gateway. */
export function* placeListeners(objects: Objects, gateways: readonly Gateway[]): Steps<Port[]> {
  const sharing = gateways.filter(isSharing);
  yield* refuseForeignListeners(objects.owners, sharing);
  yield* refuseRecordedPorts(objects, sharing);
  yield* refuseBeyondQuota(objects, sharing);
  const ports = new Map<string, Port>();
  for (const gateway of gateways) {
    const { ingressService } = gateway;
    if (ingressService === undefined) continue;
    const site = { ports, ingressService, gateway: gateway.object, used: new Set<Port>() };
    for (const parent of parentsOf(gateway)) {
      refuseIndistinct(contendersOf(parent, site));
      for (const listener of parent.listeners)
        listener.refused ??= whyTaken(listener, site) ?? place(listener, site);
      yield;
    }
    const { labels, annotations } = gateway.spec.infrastructure ?? {};
    if (isSharing(gateway) && Object.keys({ ...labels, ...annotations }).length > 0) {
      const message = `spec.infrastructure has no effect: the Gateway shares the Service ${formatKey(ingressService)}. ${POOL_REMEDY}`;
      objects.warn(gateway.object, new Problem('SharedService', message));
    }
  }
  recordPorts(objects, sharing);
  return [...ports.values()].filter(({ ingressService }) => !isForeign(objects, ingressService));
}

/** True if a Service has the name of a Gateway's ingress Service, and is not the Gateway's. */
export function isForeign({ view }: Objects, { namespace, name, owner }: IngressService): boolean {
  const service = owner && view.get('Service', { namespace, name });
  if (service === undefined) return false;
  return !service.metadata.ownerReferences?.some(({ uid }) => uid === owner?.metadata.uid);
}

function hasOwnAddress({ object, spec }: Gateway, pools: readonly AddressPool[]): boolean {
  const annotations = spec.infrastructure?.annotations ?? {};
  if (spec.addresses?.length || annotations[POOL_ANNOTATION] || annotations[ADDRESSES_ANNOTATION])
    return true;
  const { namespace = '' } = object.metadata;
  return pools.some(
    (pool) =>
      pool.spec?.autoAssign !== false && (pool.spec?.namespaces?.includes(namespace) ?? true),
  );
}

function ownIngressService(gateway: Gateway): IngressService {
  const { object: owner, spec } = gateway;
  const { namespace = '', name: gatewayName } = owner.metadata;
  // A Gateway's name may be longer than a Service's, hold dots and begin with a digit.
  const digest = createHash('sha256').update(gatewayName).digest('hex').slice(0, 10);
  const name = `gateway-${gatewayName.replaceAll('.', '-').slice(0, 44)}-${digest}`;
  const label = labelValueProblems(gatewayName).length === 0 ? gatewayName : name;
  const addresses = wantedAddresses(gateway).join(',');
  return {
    namespace,
    name,
    owner,
    labels: { ...spec.infrastructure?.labels, [`${GATEWAY_GROUP}/gateway-name`]: label },
    annotations: {
      ...spec.infrastructure?.annotations,
      ...(addresses !== '' && { [ADDRESSES_ANNOTATION]: addresses }),
    },
  };
}

/**
 * Returns the listeners of one parent that can conflict with each other. For a Gateway these are
 * all its listeners. A ListenerSet ranks below the listeners that are already placed. Its listeners
 * that lose to those are left out, so that they do not make a sibling fail too.
 */
function contendersOf({ kind, listeners }: Parent, site: Site): readonly Listener[] {
  return kind === 'Gateway' ? listeners : listeners.filter((one) => !whyTaken(one, site));
}

/**
 * Refuses all listeners of one object that conflict with each other. They have the same age, so
 * none of them wins.
 */
function refuseIndistinct(listeners: readonly Listener[]): void {
  const readable = listeners.flatMap((listener) =>
    listener.mode ? [{ listener, protocol: MODES[listener.mode].socket }] : [],
  );
  for (const { listener, protocol } of readable) {
    for (const other of readable) {
      const { name, port, pattern } = other.listener;
      if (other.listener === listener || port !== listener.port) continue;
      if ((protocol === 'UDP') !== (other.protocol === 'UDP')) continue;
      if (protocol !== other.protocol || pattern === listener.pattern)
        listener.refused ??= listenerConflict(
          `Listener ${name}`,
          port,
          protocol === other.protocol,
        );
    }
  }
}

/** Why Ingresses or older listeners leave no room for this one. */
function whyTaken(listener: Listener, site: Site): Problem | undefined {
  const { mode, port, pattern } = listener;
  if (mode === undefined) return undefined;
  const protocol = MODES[mode].socket;
  const { held } = portFor(port, protocol, site);
  if (held.hasIngresses && held.protocol !== protocol) {
    const message = `Port ${port} of the nodes is shared with Ingresses, and takes only ${held.protocol === 'TLS' ? 'HTTPS and TLS' : held.protocol}. ${POOL_REMEDY}`;
    return new Problem('PortUnavailable', message);
  }
  if (held.protocol === protocol && !held.listeners.has(pattern)) return undefined;
  const isSameProtocol = held.protocol === protocol;
  return site.ingressService === SHARED_INGRESS_SERVICE
    ? takenAtSharedPort(port, isSameProtocol)
    : listenerConflict('An older listener', port, isSameProtocol);
}

/**
 * Returns the ingress Service's port as listeners hold it. If no listener holds it yet, returns a
 * new, empty Port for this protocol.
 */
function portFor(
  port: number,
  protocol: Socket['protocol'],
  { ports, ingressService }: Site,
): { readonly key: string; readonly held: Port } {
  const isShared = ingressService === SHARED_INGRESS_SERVICE;
  const reserved = isShared && protocol !== 'UDP' ? INGRESS_PORTS.get(port) : undefined;
  const key = `${formatKey(ingressService)} ${port} ${protocol === 'UDP' ? 'UDP' : 'TCP'}`;
  const held: Port = ports.get(key) ?? {
    ingressService,
    port,
    protocol: reserved ?? protocol,
    hasIngresses: reserved !== undefined,
    listeners: new Map(),
    gateways: new Map(),
  };
  return { key, held };
}

/** Gives its port to a listener that is in no conflict. */
function place(listener: Listener, site: Site): Problem | undefined {
  const { mode, port, pattern } = listener;
  if (mode === undefined) return undefined;
  const { ports, used } = site;
  const { key, held } = portFor(port, MODES[mode].socket, site);
  if (!used.has(held) && used.size >= PORTS_PER_GATEWAY_MAX) {
    const message = `A Gateway has at most ${PORTS_PER_GATEWAY_MAX} ports. Use one that it has.`;
    return new Problem('PortUnavailable', message);
  }
  ports.set(key, held);
  used.add(held);
  held.listeners.set(pattern, listener);
  held.gateways.set(listener, site.gateway);
  return undefined;
}

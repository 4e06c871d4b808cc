/** Groups a translation by ingress Service. Pure. */

import { formatKey } from '../../../src/client/keys.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { ConfigMap } from '../../common/kinds.ts';
import { GATEWAY_KINDS } from '../../common/routing/gateway/kinds.ts';
import { SHARED_INGRESS_SERVICE } from '../../common/routing/ingress-services.ts';
import type { Socket, Target } from '../../common/routing/model.ts';
import { proxyPortOf } from '../../common/routing/proxy-ports.ts';
import type { IngressService, Translation } from '../../common/routing/translation.ts';

export type PlannedPort = { readonly port: number } & (
  | { readonly protocol: 'TCP'; readonly proxyPort: number }
  | { readonly protocol: 'UDP'; readonly targets: readonly Target[] }
);

/** An Ingress or Gateway, with the numbers of the ingress Service's ports that it needs. */
export type User = { readonly object: KubeObject; readonly ports: readonly number[] };

export type Plan = {
  readonly ingressService: IngressService;
  readonly ports: readonly PlannedPort[];
  /** TCP ports that have no proxy port. */
  readonly unallocated: readonly number[];
  readonly users: readonly User[];
};

type Gateway = KubeObject & { readonly spec?: { readonly listeners?: { port: number }[] } };

export const SHARED_KEY = formatKey(SHARED_INGRESS_SERVICE);
const INGRESS_PORTS = [80, 443];

/** The name of the port in the Service and its EndpointSlices: `tcp-80`. */
export const portNameOf = ({ protocol, port }: PlannedPort): string =>
  `${protocol.toLowerCase()}-${port}`;

/** The plans of the ingress Services that have sockets, by their keys. */
export function planIngressServices(
  translation: Translation,
  record: Pick<ConfigMap, 'data'> | undefined,
): ReadonlyMap<string, Plan> {
  const socketsOf = Map.groupBy(translation.sockets, ({ ingressService }) => ingressService);
  const plans = new Map<string, Plan>();
  for (const ingressService of translation.ingressServices) {
    const key = formatKey(ingressService);
    const sockets = (socketsOf.get(key) ?? []).toSorted((a, b) => rankOf(a) - rankOf(b));
    if (sockets.length === 0) continue;
    const ports: PlannedPort[] = [];
    const unallocated: number[] = [];
    for (const socket of sockets) {
      const { port } = socket;
      const proxyPort = proxyPortOf(record, socket);
      if (socket.protocol === 'UDP') ports.push({ port, protocol: 'UDP', targets: socket.targets });
      else if (proxyPort === undefined) unallocated.push(port);
      else ports.push({ port, protocol: 'TCP', proxyPort });
    }
    const users =
      ingressService.owner === undefined
        ? sharingUsers(translation)
        : [{ object: ingressService.owner, ports: sockets.map(({ port }) => port) }];
    plans.set(key, { ingressService, ports, unallocated, users });
  }
  return plans;
}

/** The keys of the Services to which the kernel routes a plan's UDP ports. */
export function udpBackendsOf({ ports }: Plan): string[] {
  return ports
    .flatMap((port) => (port.protocol === 'UDP' ? port.targets : []))
    .flatMap(({ backend }) => (backend ? [`${backend.namespace}/${backend.service}`] : []));
}

/**
 * The sort order of ports. Nodes do not route the last ports of a Service that is too large, so the
 * Ingress ports come first and UDP ports last.
 */
function rankOf({ protocol, port }: Socket): number {
  const tier = protocol === 'UDP' ? 2 : Number(!INGRESS_PORTS.includes(port));
  return tier * 2 ** 16 + port;
}

function sharingUsers({ ingressServices, statuses }: Translation): User[] {
  const owners = new Set(ingressServices.map(({ owner }) => owner?.metadata.uid));
  return statuses.flatMap(({ kind, object }): User[] => {
    if (kind === 'Ingress') return [{ object, ports: INGRESS_PORTS }];
    if (kind !== GATEWAY_KINDS.Gateway || owners.has(object.metadata.uid)) return [];
    const listeners = (object as Gateway).spec?.listeners ?? [];
    return [{ object, ports: listeners.map(({ port }) => port) }];
  });
}

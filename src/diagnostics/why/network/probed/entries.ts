/** Tries the hop from a client to the address and port at which it enters the cluster. */

import {
  addBalancerIndexes,
  portKey,
  slicesOf,
} from '../../../../../agents/common/load-balancers.ts';
import { PROXY_PORTS } from '../../../../../agents/common/routing/ingress-services.ts';
import { portIn } from '../../../../../agents/node/common/endpoints.ts';
import { sourceRangesOf } from '../../../../../agents/node/proxy/service-model.ts';
import { keyOf } from '../../../../client/keys.ts';
import type { Client } from '../../../../client/types.ts';
import { endsStep, type Steps } from '../../../../lib/event-loop/time-budget.ts';
import { cidrContains, familyOf, joinHostPort } from '../../../../lib/ip.ts';
import type { Service, ServicePort } from '../../../../resources/generated/kinds.ts';
import { isFailure } from '../../../traffic/observations.ts';
import type { Finding } from '../../common/diagnosis.ts';
import type { World } from '../../common/explainer.ts';
import { lookUp, oncePerWorld } from '../../common/lookups.ts';
import { refTo } from '../../common/refs.ts';
import type { Location } from './addresses.ts';
import {
  admits,
  FAILURES,
  nameOf,
  notProbed,
  openFirewall,
  type PodPort,
  pending,
  reached,
  silent,
  tunnelOf,
} from './hops.ts';
import { ownsAddress } from './pods.ts';

export type Entry = Location & {
  readonly service: Service;
  readonly servicePort: ServicePort;
  /** The Service's port, or its node port. */
  readonly port: number;
  /** Where the node sends the connection. */
  readonly behind: 'proxy' | readonly PodPort[];
};

const checkedPorts = oncePerWorld(() => new Map<string, boolean>());

/** The findings of one entry, the one that names a cause most exactly first. */
export function* tryEntry(entry: Entry, world: World): Steps<Finding[]> {
  const key = `${keyOf(entry.service)} ${portKey(entry.servicePort)} ${familyOf(entry.address)}`;
  const known = checkedPorts(world);
  if (!known.has(key)) known.set(key, yield* hasOwnEndpoints(entry, world));
  if (!known.get(key)) return [notProbed(`${placeOf(entry)} has endpoints that cannot be probed`)];
  return [
    ...tryOnHolder(entry, world),
    yield* tryFromNeighbour(entry, world),
    ...findRivals(entry, world),
  ];
}

function findRivals({ address, rivals }: Entry, world: World): Finding[] {
  if (rivals === undefined) return [];
  const cause = `${rivals.map((node) => nameOf(world, node)).join(' and ')} announce ${address} at once, so connections may break`;
  const remedies = [{ text: 'Admit VRRP (IP protocol 112) between these nodes' }];
  return [{ severity: 'warning', reason: 'AddressAnnouncedTwice', cause, remedies }];
}

const placeOf = ({ address, port }: Entry): string => joinHostPort(address, port);
const isProxyPort = (port: unknown): port is number =>
  typeof port === 'number' && port >= PROXY_PORTS.first && port <= PROXY_PORTS.last;

/**
 * True if all endpoints of the port are verified pods or proxies. The node that holds the entry
 * forwards a probe to any endpoint, and users can write endpoints that point anywhere.
 */
function* hasOwnEndpoints(
  { service, servicePort, address, behind }: Entry,
  world: World,
): Steps<boolean> {
  addBalancerIndexes(world.client as Client);
  for (const slice of slicesOf(world.client as Client, service)) {
    const port = portIn(slice, { family: familyOf(address), servicePort });
    for (const { addresses, nodeName = '', targetRef } of (port && slice.endpoints) || []) {
      const [ip = ''] = addresses;
      if (endsStep()) yield;
      if (behind === 'proxy') {
        if (ip !== tunnelOf(world, nodeName, ip) || !isProxyPort(port)) return false;
        continue;
      }
      const key = { namespace: service.metadata.namespace, name: targetRef?.name ?? '' };
      const pod = lookUp(world, 'Pod', key);
      if (typeof pod === 'string' || !(yield* ownsAddress(pod, ip, world))) return false;
    }
  }
  return behind === 'proxy' || behind.length > 0;
}

/**
 * Checks an entry on the node that holds it, including that node's firewall rules. Firewalls
 * usually trust the other nodes, so a probe from a node can pass where no client does.
 */
function tryOnHolder(entry: Entry, world: World): Finding[] {
  const { holder, behind, servicePort } = entry;
  if (holder === undefined && entry.silentNode !== undefined)
    return [silent(world, entry.silentNode)];
  if (holder === undefined)
    return [pending(`none of the nodes that answer has the address ${entry.address}`)];
  const { targetPort } = servicePort;
  const tunnel = tunnelOf(world, holder, entry.address);
  const proxy =
    tunnel && isProxyPort(targetPort) ? { address: tunnel, port: targetPort } : undefined;
  const local = behind === 'proxy' ? undefined : behind.find(({ node }) => node === holder);
  const target = behind === 'proxy' ? undefined : (local ?? behind[0]);
  const next = behind === 'proxy' ? proxy : target;
  const name = nameOf(world, holder);
  if (next === undefined) return [pending(`${name} has no proxy behind ${placeOf(entry)}`)];
  const hop = { from: holder, to: holder, address: next.address, port: next.port };
  const inner = joinHostPort(next.address, next.port);
  const isLocal = behind === 'proxy' || local?.pod.spec.hostNetwork;
  const firewall = world.traffic.outcomeOf({ ...hop, kind: isLocal ? 'input' : 'forward' });
  const listener = behind === 'proxy' ? world.traffic.outcomeOf({ ...hop, kind: 'port' }) : 'open';
  const fault = { severity: 'error', culprit: refTo('Node', undefined, holder) } as const;
  if (isFailure(firewall)) {
    const cause = `the firewall of ${name} admits no client to ${placeOf(entry)}, which it sees as ${inner}`;
    // `skein doctor` knows nothing of the ports of hostNetwork pods.
    const remedy = target?.pod.spec.hostNetwork
      ? {
          text: `Admit ${isLocal ? 'incoming' : 'forwarded'} TCP connections to ${inner} in the firewall of ${name}`,
        }
      : openFirewall(world, holder);
    return [{ ...fault, reason: 'BlockedByFirewall', cause, remedies: [remedy] }];
  }
  if (isFailure(listener)) {
    const cause = `a connection to the proxy of ${name} at ${inner} ${FAILURES[listener]}`;
    const remedies = [
      { text: `On ${name}, read the health check "ingress"`, command: 'skein status' },
    ];
    return [{ ...fault, reason: 'ProxyNotAnswering', cause, remedies }];
  }
  if (firewall === undefined || listener === undefined) return [silent(world, holder)];
  return [reached(`no firewall rule of ${name} closes ${placeOf(entry)} to all clients`)];
}

function* tryFromNeighbour(entry: Entry, world: World): Steps<Finding> {
  const { address, port, holder, neighbours, service, servicePort } = entry;
  const place = placeOf(entry);
  const isAlone = neighbours.length === 0;
  if (isAlone && entry.silentNode !== undefined) return silent(world, entry.silentNode);
  if (isAlone && holder === undefined) return notProbed(`no node is in the network of ${address}`);
  if (world.traffic.nodes.get(holder ?? '')?.role === 'untrusted-worker')
    return notProbed(`${place} is on an untrusted worker, of which only the firewall is checked`);
  const clients = isAlone ? [{ node: holder ?? '', source: address }] : neighbours;
  const ranges = port === servicePort.port ? sourceRangesOf(service, familyOf(address)) : [];
  const client = clients.find(
    ({ source }) => ranges.length === 0 || ranges.some((cidr) => cidrContains(cidr, source)),
  );
  if (client === undefined)
    return notProbed(`the loadBalancerSourceRanges admit no node to ${place}`);
  const { node: from, source } = client;
  const to = holder ?? from;
  const isMasqueraded = service.spec.externalTrafficPolicy !== 'Local';
  for (const pod of entry.behind === 'proxy' ? [] : entry.behind) {
    const seenAs = (isMasqueraded && pod.node !== to && tunnelOf(world, to, pod.address)) || source;
    if (!(yield* admits(world, pod, { node: to, client: seenAs })))
      return notProbed(`NetworkPolicies admit no node through ${place}`);
  }
  if (isAlone)
    return reached(
      `${place} was tried only on ${nameOf(world, to)}: no other node is known in its network`,
    );
  const outcome = world.traffic.outcomeOf({ kind: 'entry', from, to, address, port });
  if (outcome === undefined) return silent(world, from);
  if (outcome === 'open') return reached(`${nameOf(world, from)} reaches ${place}`);
  const failure = `a connection from ${nameOf(world, from)} to ${place} ${FAILURES[outcome]}`;
  if (holder === undefined) {
    const command = 'kubectl get events -A --field-selector reason=AnnouncementFailed';
    const remedies = [{ text: 'See whether keepalived is installed and runs', command }];
    const cause = `${failure}: no node is known to announce that address`;
    return { severity: 'error', reason: 'AddressNotAnnounced', cause, remedies };
  }
  return {
    severity: 'error',
    reason: 'EntryUnreachable',
    cause: `${failure}, although ${nameOf(world, holder)} has that address`,
    remedies: [
      openFirewall(world, holder),
      {
        text: `Check that the network admits TCP port ${port}, and that no other machine has ${address}`,
      },
    ],
    culprit: refTo('Node', undefined, holder),
  };
}

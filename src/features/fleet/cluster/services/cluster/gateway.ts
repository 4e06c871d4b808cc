/** Listens at the leader's tunnel address for the connections that leave the cluster. */

import { BlockList, isIP, isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import type { EndpointSlice, Node, Pod } from '../../../../../../agents/common/kinds.ts';
import { addressesOfNode } from '../../../../../../agents/common/node-addresses.ts';
import { parseKey } from '../../../../../client/keys.ts';
import { messageOf, SkeinError } from '../../../../../lib/errors.ts';
import { cidrAddress, hostCidr, parseCidr } from '../../../../../lib/ip.ts';
import {
  IMPORT_GATEWAY_PORTS,
  IMPORT_LABEL,
} from '../../../../../resources/networking/multicluster.ts';
import { SERVICE_IMPORTS } from '../../../kinds/multicluster.ts';
import { portId } from '../../../kinds/services.ts';
import { type Acceptor, type Flow, FlowLimits, Splicer, shareOf } from '../flows/flow.ts';
import { hashOf, type Target } from '../flows/protocol.ts';
import { TCP } from '../flows/tcp.ts';
import { UDP } from '../flows/udp.ts';
import { importOfDerived } from './decide-import.ts';
import { addressesOf } from './local-service.ts';
import type { FleetSide } from './objects.ts';

type Listener = { readonly port: number; close(): void };

const BY_PORT = 'fleet-gateway-port';
const BY_ADDRESS = 'fleet-client-address';
const UDP_RETRY_MS = 1000;
const PORT_COUNT = IMPORT_GATEWAY_PORTS.last - IMPORT_GATEWAY_PORTS.first + 1;
/** The limit of ports per namespace. Without it, one headless Service could take all ports. */
const NAMESPACE_PORTS_MAX = PORT_COUNT / 2;

/** The ranges from which a node and its pods connect. */
export function sourcesOf(node: Node): string[] {
  const own = addressesOfNode(node).filter((address) => isIP(address));
  return [...(node.spec?.podCIDRs ?? []), ...own.map(hostCidr)];
}

export class Gateway {
  readonly #context: ControllerContext;
  readonly #side: FleetSide;
  readonly #splicer: Splicer;
  readonly #limits = new FlowLimits();
  /** The listeners by the key of the import, and then by the `#idOf` of their target. */
  readonly #listeners = new Map<string, Map<string, Listener>>();
  readonly #usedPorts = new Set<number>();
  #nextOffset: number;
  #sources: BlockList | undefined;

  constructor(context: ControllerContext, side: FleetSide) {
    this.#context = context;
    this.#side = side;
    this.#splicer = new Splicer(context);
    this.#nextOffset = context.random.int(0, PORT_COUNT - 1);
    context.client.informer('EndpointSlice').addIndex(BY_PORT, gatewayPorts, [IMPORT_LABEL]);
    context.signal.addEventListener('abort', () => {
      for (const service of this.#listeners.keys()) this.closeOthers(service, []);
    });
  }

  /** The first address of each podCIDR of this node. */
  get addresses(): string[] {
    const node = this.#context.client.informer('Node').get({ name: this.#side.nodeName });
    return node?.spec?.podCIDRs?.map(cidrAddress) ?? [];
  }

  /** Call after a change of a node's `sourcesOf`. */
  forgetSources(): void {
    this.#sources = undefined;
  }

  /** Returns the gateway's port for the target, or undefined if `open` has not given it one. */
  portOf(target: Target): number | undefined {
    return this.#listeners.get(target.service)?.get(this.#idOf(target))?.port;
  }

  /** Gives the target a port, unless it has one. Rejects if it cannot. */
  async open(target: Target): Promise<void> {
    if (this.portOf(target) !== undefined) return;
    if (this.addresses.length === 0)
      throw new SkeinError('network-failed', 'the node has no podCIDR');
    if (this.#countPorts(parseKey(target.service).namespace) >= NAMESPACE_PORTS_MAX)
      throw new SkeinError(
        'overloaded',
        `this namespace uses ${NAMESPACE_PORTS_MAX} of its ports; export fewer`,
      );
    const slices = this.#context.client.informer('EndpointSlice');
    for (let tried = 0; tried < PORT_COUNT; tried++) {
      const port = IMPORT_GATEWAY_PORTS.first + (this.#nextOffset++ % PORT_COUNT);
      // Skip ports that a stored EndpointSlice names. A slice written by an earlier leader may
      // still send the clients of another import to that port.
      if (this.#usedPorts.has(port) || slices.byIndex(BY_PORT, `${port}`).length > 0) continue;
      try {
        return await this.#listen(target, port);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
      }
    }
    throw new SkeinError('overloaded', `all its ${PORT_COUNT} ports are in use; import fewer`);
  }

  /** Closes the ports of an import except those of `kept`. Their TCP connections go on. */
  closeOthers(service: string, kept: readonly Target[]): void {
    const ids = new Set(kept.map((target) => this.#idOf(target)));
    const listeners = this.#listeners.get(service) ?? new Map<string, Listener>();
    for (const [id, listener] of listeners) {
      if (!ids.has(id) && listeners.delete(id)) listener.close();
    }
    if (listeners.size === 0) this.#listeners.delete(service);
  }

  #countPorts(namespace = ''): number {
    return this.#listeners
      .entries()
      .reduce(
        (sum, [service, { size }]) => sum + (service.startsWith(`${namespace}/`) ? size : 0),
        0,
      );
  }

  /**
   * Identifies a listener. The id includes the node's addresses, so that a node that gains an IP
   * family opens new listeners.
   */
  #idOf(target: Target): string {
    return [portId(target), target.host?.cluster, target.host?.hostname, ...this.addresses].join();
  }

  async #listen(target: Target, port: number): Promise<void> {
    const { clock, signal } = this.#context;
    const id = this.#idOf(target);
    const acceptor: Acceptor = {
      clock,
      admits: (client) => this.#admits(client),
      accept: (flow, client) => void this.#carry(target, flow, client),
    };
    const stops: (() => void)[] = [];
    const close = (): void => {
      for (const stop of stops) stop();
      this.#usedPorts.delete(port);
    };
    this.#usedPorts.add(port);
    try {
      const sockets = target.protocol === 'TCP' ? TCP : UDP;
      for (const address of this.addresses)
        stops.push(await sockets.listen({ address, port }, acceptor));
      signal.throwIfAborted();
    } catch (error) {
      close();
      throw error;
    }
    const listeners = this.#listeners.get(target.service) ?? new Map<string, Listener>();
    this.#listeners.set(target.service, listeners.set(id, { port, close }));
  }

  async #carry(target: Target, near: Flow, address: string): Promise<void> {
    const { client, events } = this.#context;
    const { cluster, flowsMax, connect } = this.#side;
    const key = parseKey(target.service);
    const imported = client.informer(SERVICE_IMPORTS.name).get(key);
    const isSticky = imported?.spec?.sessionAffinity === 'ClientIP';
    const request = { ...target, ...(isSticky && { affinity: hashOf(`${cluster} ${address}`) }) };
    try {
      const limits = {
        'from this cluster': flowsMax,
        [`to the namespace ${key.namespace}`]: shareOf(flowsMax, 'toNamespace'),
        [`from ${await this.#ownerOf(address)}`]: shareOf(flowsMax, 'fromNamespace'),
      };
      await this.#splicer.splice(near, await this.#limits.within(limits, () => connect(request)));
    } catch (error) {
      // Keep a refused UDP flow for a moment, or each datagram would cause a request to the hub.
      if (target.protocol === 'TCP') near.abort();
      else this.#context.clock.after(UDP_RETRY_MS, () => near.abort());
      const message = `A connection to the port ${portId(target)} was refused: ${messageOf(error)}.`;
      if (imported) events.event(imported, 'Warning', 'ConnectionRefused', message);
    }
  }

  /**
   * Names whose connection limit a client address counts against: that of its pod's namespace.
   * Nodes, and pods whose status does not have the address yet, share one limit.
   */
  async #ownerOf(address: string): Promise<string> {
    const pods = this.#context.client.informer('Pod');
    // The index is added on first use, so that a cluster without such connections has none.
    pods.addIndex(BY_ADDRESS, ownAddressesOf, ['podIPs']);
    await pods.whenIndexed(this.#context.signal);
    const [pod] = pods.byIndex(BY_ADDRESS, address);
    return pod ? `the namespace ${pod.metadata.namespace}` : 'the nodes';
  }

  /**
   * True if the client is a node or a pod of this cluster. The check is needed because Linux
   * accepts packets for the tunnel address on every interface, including the local network.
   */
  #admits(client: string): boolean {
    this.#sources ??= this.#readSources();
    return this.#sources.check(client, typeOf(client));
  }

  #readSources(): BlockList {
    const sources = new BlockList();
    const ofNodes = this.#context.client.informer('Node').list().flatMap(sourcesOf);
    for (const { address, bits } of ofNodes.flatMap((cidr) => parseCidr(cidr) ?? []))
      sources.addSubnet(address, bits, typeOf(address));
    // A client in this host's network namespace may be masqueraded to any address of the host.
    for (const { address } of Object.values(networkInterfaces()).flatMap((link) => link ?? []))
      sources.addAddress(address, typeOf(address));
    return sources;
  }
}

const ownAddressesOf = (pod: Pod): string[] => (pod.spec.hostNetwork ? [] : addressesOf(pod));
const typeOf = (address: string) => (isIPv4(address) ? 'ipv4' : 'ipv6');

/**
 * Returns the ports of a derived slice that points to a gateway. Returns none for a copy of local
 * endpoints, which is recognized by its `targetRef`.
 */
function gatewayPorts(slice: EndpointSlice): string[] {
  if (importOfDerived(slice).length === 0 || slice.endpoints?.[0]?.targetRef) return [];
  return slice.ports?.map(({ port }) => `${port}`) ?? [];
}

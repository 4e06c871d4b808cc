/**
 * The network agent: reconciles routes and tunnel devices with the Nodes, and provides the CNI
 * configuration once this node has a podCIDR.
 */

import type { Client, Informer } from '../../../src/client/types.ts';
import { sleep } from '../../../src/lib/async.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { messageOf, SkeinError } from '../../../src/lib/errors.ts';
import { familyOf, type IpFamily, ofFamily } from '../../../src/lib/ip.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import { type CniConfig, defaultConfig, readConfig } from './cni.ts';
import {
  type Encryption,
  KEYS_ANNOTATION,
  type NetworkView,
  ROTATE_ANNOTATION,
} from './encryption.ts';
import {
  applyNetwork,
  DEVICE_PREFIX,
  linkCidrsOf,
  ROUTE_PROTOCOL,
  readInterfaces,
  uplinkOf,
} from './links.ts';
import {
  type NodeNetwork,
  nodeNetwork,
  type PodNetworkMode,
  planNetwork,
  vxlanMtu,
} from './plan.ts';
import { applyServiceRoutes } from './service-routes.ts';
import { enableForwarding } from './sysctls.ts';

/** Our routes, our device, our settings, or a link that may have had routes of ours. */
const OURS_LOST = new RegExp(
  `proto ${ROUTE_PROTOCOL}|${DEVICE_PREFIX}|state DOWN|forwarding|rp_filter`,
);

/** The kernel turns IPv6 off on a link with a smaller MTU (RFC 8200). */
const IPV6_MTU_MIN = 1280;
const ETHERNET_MTU = 1500;

export type NetworkDeps = {
  readonly client: Client;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called by `start`. Default: no encryption. */
  readonly openEncryption?: () => Promise<Encryption | undefined>;
};

export type NetworkOptions = {
  readonly nodeName: string;
  /** One per family; tunnels start at the first. */
  readonly nodeAddresses: readonly string[];
  /** One per family, primary first. podCIDRs of another family are ignored. */
  readonly clusterCidrs: readonly string[];
  readonly serviceCidrs: readonly string[];
  readonly mode: PodNetworkMode;
  /** Administrator's CNI configurations. Default /etc/cni/net.d. */
  readonly confDir: string;
  readonly stateDir: string;
  /** Wait before failed changes are tried again, and between repairs of a healthy network. Default 1 s and 60 s. */
  readonly retryMs?: number;
  readonly repairMs?: number;
};

export interface NetworkAgent {
  start(): Promise<void>;
  stop(): void;
  /** Reconciles at once. */
  requeue(): void;
  /**
   * Reconciles at once if `lines` of `ip monitor` concern our routes or device, or are empty
   * (anything may be lost).
   */
  linksLost(lines: readonly string[]): void;
  /** The current configuration. Rejects with network-failed, retryable, while there is none. */
  cniConfig(): Promise<CniConfig>;
}

/** The network agent of this node. */
export function createNetworkAgent(deps: NetworkDeps, options: NetworkOptions): NetworkAgent {
  return new NodeRoutes(deps, options);
}

class NodeRoutes implements NetworkAgent {
  readonly #deps: NetworkDeps;
  readonly #options: NetworkOptions;
  readonly #families: readonly IpFamily[];
  readonly #nodes: Informer<Node>;
  readonly #stop = new AbortController();
  /** Aborted by a change since the last reconcile began. */
  #unchanged = new AbortController();
  #encryption: Encryption | undefined;
  /** The MTU for new pods; undefined until they may send. */
  #mtu: number | undefined;

  constructor(deps: NetworkDeps, options: NetworkOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#families = options.clusterCidrs.map(familyOf);
    this.#nodes = deps.client.informer('Node');
  }

  async start(): Promise<void> {
    const { signal } = this.#stop;
    await enableForwarding(this.#families);
    this.#encryption = await this.#deps.openEncryption?.();
    const unsubscribe = this.#nodes.subscribe((event) => {
      const isSame =
        event.type === 'modified' && this.#inputOf(event.object) === this.#inputOf(event.previous);
      if (!isSame) this.requeue();
    });
    signal.addEventListener('abort', unsubscribe, { once: true });
    // Rejects when the agent stops.
    this.#nodes.whenSynced(signal).then(
      () => this.requeue(),
      () => {},
    );
    void this.#loop();
  }

  stop(): void {
    this.#stop.abort();
    this.requeue();
  }

  requeue(): void {
    this.#unchanged.abort();
  }

  linksLost(lines: readonly string[]): void {
    if (lines.length === 0 || lines.some((line) => OURS_LOST.test(line))) this.requeue();
  }

  async cniConfig(): Promise<CniConfig> {
    const given = await readConfig(this.#options.confDir);
    if (given && !this.#encryption) return given;
    const self = this.#self();
    if (self.podCidrs.length === 0) {
      const text = `node ${self.name} has no pod subnet yet`;
      throw new SkeinError('network-failed', text, { retryable: true });
    }
    const mtu = this.#mtu ?? (await this.#prepareForPods(await this.#observe(self)));
    if (mtu < IPV6_MTU_MIN && ofFamily(self.podCidrs, 'IPv6')) {
      const text = `the tunnel leaves pods an MTU of ${mtu}, and IPv6 needs ${IPV6_MTU_MIN}: raise the MTU of the node's link`;
      throw new SkeinError('network-failed', text);
    }
    return given ?? defaultConfig(self.podCidrs, mtu, this.#options.stateDir);
  }

  async #loop(): Promise<void> {
    const { clock, log } = this.#deps;
    const { retryMs = 1000, repairMs = 60_000 } = this.#options;
    while (!this.#stop.signal.aborted) {
      this.#unchanged = new AbortController();
      let waitMs = repairMs;
      try {
        await this.#reconcile();
      } catch (error) {
        log.warn({ error: messageOf(error) }, 'pod routes could not be set up; trying again');
        waitMs = retryMs;
      }
      await sleep(waitMs, clock, this.#unchanged.signal).catch(() => {});
    }
  }

  async #reconcile(): Promise<void> {
    await enableForwarding(this.#families);
    const self = this.#self();
    if (self.podCidrs.length === 0) return;
    const view = await this.#observe(self);
    await this.#prepareForPods(view);
    const { nodes, interfaces, uplinkMtu, synced } = view;
    const { mode } = this.#options;
    const plan = planNetwork(self, nodes, { mode, linkCidrs: linkCidrsOf(interfaces), uplinkMtu });
    try {
      if (this.#encryption) await this.#encryption.apply(view, plan);
      // Keep the previous process's routes until the informer has synced.
      else await applyNetwork(plan, interfaces, { keepUnknown: !synced });
    } finally {
      await applyServiceRoutes(this.#options.serviceCidrs);
    }
  }

  /** Blocks plaintext, if required, before a pod's first packet. Returns the MTU for pods. */
  async #prepareForPods(view: NetworkView): Promise<number> {
    await this.#encryption?.guard(view);
    this.#mtu = this.#encryption?.mtu(view) ?? vxlanMtu(view.self, view.uplinkMtu);
    return this.#mtu;
  }

  #self(): NodeNetwork {
    const { nodeName: name, nodeAddresses: addresses } = this.#options;
    const node = this.#nodes.get({ name });
    return { name, addresses, podCidrs: node ? nodeNetwork(node, this.#families).podCidrs : [] };
  }

  async #observe(self: NodeNetwork): Promise<NetworkView> {
    const interfaces = await readInterfaces();
    const uplinkMtu = uplinkOf(interfaces, self.addresses[0] ?? '')?.mtu ?? ETHERNET_MTU;
    const nodes = this.#nodes.list().map((node) => nodeNetwork(node, this.#families));
    return { self, nodes, synced: this.#nodes.synced, interfaces, uplinkMtu };
  }

  /** The fields that a reconcile reads: Nodes report their status often. */
  #inputOf(node: Node): string {
    const { annotations = {} } = node.metadata;
    const keys = [annotations[KEYS_ANNOTATION], annotations[ROTATE_ANNOTATION]];
    return JSON.stringify([nodeNetwork(node, this.#families), keys]);
  }
}

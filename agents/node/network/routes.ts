/**
 * Reconciles routes and tunnel devices with the Nodes, and provides the CNI configuration once this
 * node has a podCIDR.
 */

import type { Informer } from '../../../src/client/types.ts';
import { serviceRangesOf } from '../../../src/contracts/cluster-addresses.ts';
import type { PodPath } from '../../../src/contracts/pod-paths.ts';
import { messageOf, SkeinError } from '../../../src/lib/errors.ts';
import { familyOf, type IpFamily, ofFamily } from '../../../src/lib/ip.ts';
import { Pacer } from '../../../src/lib/pacer.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import { isWorker } from '../../common/node-role.ts';
import { currentPodCidrs, followPodRanges } from '../../common/pod-ranges.ts';
import { isUndialable } from '../../common/undialable.ts';
import { type Members, restAfterNodesMs } from '../common/members.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { type SyncQueue, syncQueue } from '../common/sync-queue.ts';
import { type CniConfig, defaultConfig, isBuiltIn, withCurrentBuiltIn } from './cni.ts';
import { hasOwnCni, readConfig, withdrawBuiltInFile, writeBuiltInFile } from './cni-directory.ts';
import {
  type Encryption,
  type EncryptionMode,
  KEYS_ANNOTATION,
  type NetworkView,
  ROTATE_ANNOTATION,
} from './encryption.ts';
import { FALLBACK_METRIC, isWithinPodRanges, routedByOthers } from './foreign-routes.ts';
import { LOSS_BATCH_MS } from './link-monitor.ts';
import {
  applyNetwork,
  DEVICE_PREFIX,
  findUplink,
  linkCidrsOf,
  ROUTE_PROTOCOL,
  readForeignRoutes,
  readInterfaces,
} from './links.ts';
import {
  IPV6_MTU_MIN,
  type NetworkPlan,
  type NodeNetwork,
  nodeNetwork,
  type PodNetworkMode,
  planNetwork,
  vxlanMtu,
} from './plan.ts';
import { describePaths } from './pod-paths.ts';
import { applyServiceRoutes } from './service-routes.ts';
import { enableForwarding } from './sysctls.ts';

/**
 * Matches the lines of `ip monitor` about our routes, devices or sysctls, or about a link going
 * down, which may have had routes of ours.
 */
const OURS_LOST = new RegExp(
  `proto ${ROUTE_PROTOCOL}|${DEVICE_PREFIX}|state DOWN|forwarding|rp_filter`,
);

/** The wait after a failure, and between repairs of a healthy network. */
const RETRY = { initialMs: 1000, maxMs: 1000 };
const REPAIR_MS = 60_000;

export type RoutesOptions = {
  /** One per family; tunnels start at the first. */
  readonly nodeAddresses: readonly string[];
  /** One per family, primary first. podCIDRs of another family are ignored. */
  readonly clusterCidrs: readonly string[];
  readonly serviceCidrs: readonly string[];
  readonly mode: PodNetworkMode;
  readonly encryption: EncryptionMode;
  /** The CNI directory: the built-in network's file, and those of other programs. */
  readonly confDir: string;
  readonly stateDir: string;
};

export type RoutesDeps = NodeAgentContext & {
  readonly members: Pick<Members, 'addresses' | 'links' | 'followLinks'>;
  /** Undefined if this node has not needed WireGuard so far. */
  readonly encryption: Encryption | undefined;
  readonly loadEncryption: () => Promise<Encryption>;
  /** Records a Warning event of this Node. */
  readonly warn: (reason: string, message: string) => void;
};

/** Reconciles until the agent ends. */
export class NodeRoutes {
  readonly #agent: RoutesDeps;
  readonly #nodeName: string;
  readonly #options: RoutesOptions;
  readonly #families: readonly IpFamily[];
  readonly #nodes: Informer<Node>;
  readonly #podRanges: () => readonly string[];
  readonly #queue: SyncQueue;
  #encryption: Encryption | undefined;
  /** This node's address outside its NAT, as the mesh last reported it. */
  #outerAddress: string | undefined;
  /** The MTU for new pods; undefined until they may send. */
  #mtu: number | undefined;
  /** The Service ranges that have routes. */
  #serviceCidrs: readonly string[] = [];
  /** True if the last reconcile found a user's own network. */
  #hasOwnCni = false;
  /** The reasons of the warnings that this start has recorded. */
  readonly #warned = new Set<string>();

  constructor(agent: RoutesDeps, options: RoutesOptions) {
    this.#agent = agent;
    this.#nodeName = agent.nodeName;
    this.#options = options;
    this.#families = options.clusterCidrs.map(familyOf);
    this.#nodes = agent.client.informer('Node');
    this.#podRanges = () => currentPodCidrs(agent.client, options.clusterCidrs);
    this.#queue = syncQueue(agent, {
      name: 'pod-routes',
      backoff: RETRY,
      run: () => this.#reconcile().then(() => ({ kind: 'again', afterMs: REPAIR_MS })),
    });
    const restMs = () => restAfterNodesMs(this.#nodes.list().length);
    const ofOthers = new Pacer(agent.clock, restMs, () => this.requeue());
    const unsubscribe = this.#nodes.subscribe((event) => {
      const isSame =
        event.type === 'modified' && this.#inputOf(event.object) === this.#inputOf(event.previous);
      if (isSame) return;
      if (event.key.name === this.#nodeName) this.requeue();
      else ofOthers.request();
    });
    agent.defer(() => ofOthers.cancel());
    agent.defer(unsubscribe);
    if (agent.encryption) this.#adopt(agent.encryption);
    agent.background(this.#nodes.whenSynced(agent.signal).then(() => this.requeue()));
  }

  /** Reconciles at once. */
  requeue(): void {
    this.#queue.request();
  }

  /** Reconciles soon if this line of `ip monitor` concerns us, or anything may be lost. */
  linkLost(line: string | undefined): void {
    if (line === undefined || OURS_LOST.test(line)) this.#queue.request(LOSS_BATCH_MS);
  }

  /** Reconciles soon if this line of `ip monitor` is about a route of a user's own network. */
  routeSeen(line: string | undefined): void {
    if (!this.#hasOwnCni || line === undefined || line.includes(`proto ${ROUTE_PROTOCOL}`)) return;
    const [dst = ''] = line.replace(/^Deleted /, '').split(' ');
    if (isWithinPodRanges(dst, this.#podRanges())) this.#queue.request(LOSS_BATCH_MS);
  }

  /** The path to each other node. Sends nothing. */
  async paths(): Promise<readonly PodPath[]> {
    const view = await this.#observe(this.#self());
    return describePaths(view, this.#plan(view), this.#encryption?.paths() ?? []);
  }

  /** The current configuration. Rejects with network-failed, retryable, while there is none. */
  async cniConfig(): Promise<CniConfig> {
    const given = await readConfig(this.#options.confDir);
    const own = given && !isBuiltIn(given) ? given : undefined;
    if (own && !this.#encryption) return own;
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
    if (own) return own;
    // Multus may read the file during ADD, so the file must be current first.
    const current = await this.#publishBuiltIn(self, mtu);
    return withCurrentBuiltIn(given ?? current, current);
  }

  /** Writes the built-in configuration to its file, and returns it. Pods do not need the file. */
  async #publishBuiltIn({ podCidrs }: NodeNetwork, mtu: number): Promise<CniConfig> {
    const { confDir, stateDir } = this.#options;
    const current = defaultConfig(podCidrs, mtu, stateDir);
    await writeBuiltInFile(confDir, current).catch((error: unknown) => this.#fileFailed(error));
    return current;
  }

  #fileFailed(error: unknown): void {
    this.#warnOnce(
      'CNIConfigNotWritten',
      `the built-in pod network's file in ${this.#options.confDir}, which Multus and Istio need, cannot be updated (${messageOf(error)}); correct that, or set --cni-conf-dir to a writable directory`,
    );
  }

  #warnOnce(reason: string, message: string): void {
    if (this.#warned.has(reason)) return;
    this.#warned.add(reason);
    this.#agent.log.warn({}, message);
    this.#agent.warn(reason, message);
  }

  /**
   * Returns `view` without the nodes that a user's own network has routes to. With encryption on,
   * the user has asked for our tunnels, so all nodes stay.
   */
  async #withoutRoutedNodes(view: NetworkView): Promise<NetworkView> {
    const others = view.nodes.filter(({ name }) => name !== this.#nodeName);
    const routed = routedByOthers(others, await readForeignRoutes(), view.podRanges);
    const { encryption, confDir } = this.#options;
    if (encryption === 'off')
      return { ...view, nodes: view.nodes.filter(({ name }) => !routed.has(name)) };
    if (routed.size > 0) {
      this.#warnOnce(
        'PodRoutesOverridden',
        `--pod-network-encryption is ${encryption}, so WireGuard's routes override those of the network in ${confDir}; set it to off to leave pod traffic to that network`,
      );
    }
    return view;
  }

  async #reconcile(): Promise<void> {
    await enableForwarding(this.#families);
    const { confDir } = this.#options;
    const isOwn = await hasOwnCni(confDir);
    this.#hasOwnCni = isOwn;
    // An invalid file may be one that Multus is writing, and Multus needs our file.
    if (isOwn && (await readConfig(confDir).catch(() => undefined)))
      await withdrawBuiltInFile(confDir).catch((error: unknown) => this.#fileFailed(error));
    const self = this.#self();
    if (self.podCidrs.length === 0) return;
    const whole = await this.#observe(self);
    const view = isOwn ? await this.#withoutRoutedNodes(whole) : whole;
    if (!this.#encryption && view.undialable.size > 0) {
      this.#adopt(await this.#agent.loadEncryption());
    }
    const mtu = await this.#prepareForPods(view);
    if (!isOwn) await this.#publishBuiltIn(self, mtu);
    const { interfaces, synced } = view;
    const usual = this.#plan(view);
    const routes = usual.routes.map((route) => ({ ...route, metric: FALLBACK_METRIC }));
    const plan = isOwn ? { ...usual, routes } : usual;
    try {
      if (this.#encryption) await this.#encryption.apply(view, plan);
      // Keep the previous process's routes until the informer has synced.
      else await applyNetwork(plan, interfaces, { keepUnknown: !synced });
    } finally {
      await this.#routeServices();
    }
  }

  async #routeServices(): Promise<void> {
    const further = serviceRangesOf(this.#agent.members.addresses());
    const serviceCidrs = [...new Set([...this.#options.serviceCidrs, ...further])];
    await applyServiceRoutes(serviceCidrs, this.#serviceCidrs);
    this.#serviceCidrs = serviceCidrs;
  }

  #adopt(encryption: Encryption): void {
    const { client, members, defer } = this.#agent;
    this.#encryption = encryption;
    const readOuterAddress = (): void => {
      const outer = members.links().flatMap(({ behindNat, seenAs }) => (behindNat && seenAs) || []);
      if (outer.length === 0 || outer.includes(this.#outerAddress ?? '')) return;
      this.#outerAddress = outer[0];
      this.requeue();
    };
    readOuterAddress();
    defer(members.followLinks(readOuterAddress));
    defer(followPodRanges(client, () => this.requeue()));
    defer(() => encryption.stop());
  }

  #plan({ self, nodes, interfaces, uplink: { local, mtu } }: NetworkView): NetworkPlan {
    const { mode } = this.#options;
    const linkCidrs = linkCidrsOf(interfaces);
    return planNetwork(self, nodes, { mode, linkCidrs, local, uplinkMtu: mtu });
  }

  /** Blocks plaintext, if required, before a pod's first packet. Returns the MTU for pods. */
  async #prepareForPods(view: NetworkView): Promise<number> {
    await this.#encryption?.guard(view);
    this.#mtu = this.#encryption?.mtu(view) ?? vxlanMtu(view.self, view.uplink.mtu);
    return this.#mtu;
  }

  #self(): NodeNetwork {
    const [name, addresses] = [this.#nodeName, this.#options.nodeAddresses];
    const node = this.#nodes.get({ name });
    return { name, addresses, podCidrs: node ? nodeNetwork(node, this.#families).podCidrs : [] };
  }

  async #observe(self: NodeNetwork): Promise<NetworkView> {
    const interfaces = await readInterfaces();
    const uplink = await findUplink(interfaces, self.addresses[0] ?? '');
    const all = this.#nodes.list();
    const nodes = all.map((node) => nodeNetwork(node, this.#families));
    const undialable = new Set(all.filter(isUndialable).map(({ metadata }) => metadata.name));
    const [podRanges, synced, outerAddress] = [
      this.#podRanges(),
      this.#nodes.synced,
      this.#outerAddress,
    ];
    return { self, nodes, podRanges, synced, interfaces, uplink, undialable, outerAddress };
  }

  /**
   * The fields of a Node that a reconcile reads. Other changes are ignored, because Nodes report
   * their status often.
   */
  #inputOf(node: Node): string {
    const { annotations = {} } = node.metadata;
    const keys = [annotations[KEYS_ANNOTATION], annotations[ROTATE_ANNOTATION]];
    return JSON.stringify([
      nodeNetwork(node, this.#families),
      keys,
      isUndialable(node),
      isWorker(node),
    ]);
  }
}

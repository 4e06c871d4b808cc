/**
 * The network agent: reconciles routes and the VXLAN device with the Nodes, and provides the CNI
 * configuration once this node has a podCIDR.
 */

import { isIPv4 } from 'node:net';
import type { Client } from '../../../src/client/types.ts';
import { sleep } from '../../../src/lib/async.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { messageOf, SkeinError } from '../../../src/lib/errors.ts';
import { parseIpv4Range } from '../../../src/lib/ip.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import { type CniConfig, defaultConfig, readConfig } from './cni.ts';
import {
  applyNetwork,
  enableForwarding,
  podMtu,
  ROUTE_PROTOCOL,
  readInterfaces,
  VXLAN_DEVICE,
} from './links.ts';
import { type NodeNetwork, type PodNetworkMode, planNetwork } from './plan.ts';

/** Our routes, our device, our settings, or a link that may have had routes of ours. */
const OURS_LOST = new RegExp(
  `proto ${ROUTE_PROTOCOL}|${VXLAN_DEVICE}|state DOWN|forwarding|rp_filter`,
);

export type NetworkDeps = { readonly client: Client; readonly clock: Clock; readonly log: Logger };

export type NetworkOptions = {
  readonly nodeName: string;
  readonly nodeAddress: string;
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
  /**
   * Reconciles at once if `lines` of `ip monitor` concern our routes or device, or are empty
   * (anything may be lost).
   */
  linksLost(lines: readonly string[]): void;
  /** The current configuration. Rejects with network-failed, retryable, while there is none. */
  cniConfig(): Promise<CniConfig>;
}

/** A Node's InternalIP and podCIDR; undefined if either is missing or invalid. */
export function nodeNetwork(node: Node): NodeNetwork | undefined {
  const address = node.status?.addresses?.find(({ type }) => type === 'InternalIP')?.address;
  const podCidr = node.spec?.podCIDR;
  // Both end up in commands: a Node object may hold any text.
  if (!address || !isIPv4(address) || !podCidr || parseIpv4Range(podCidr) === undefined)
    return undefined;
  return { name: node.metadata.name, address, podCidr };
}

/** The network agent of this node. */
export function createNetworkAgent(deps: NetworkDeps, options: NetworkOptions): NetworkAgent {
  const { client, clock, log } = deps;
  const { nodeName, nodeAddress, mode, confDir, stateDir } = options;
  const { retryMs = 1000, repairMs = 60_000 } = options;
  const stop = new AbortController();
  const nodes = client.informer('Node');
  let wake = () => {};
  let changed = true;
  /** The MTU for new pods, as of the last reconcile. */
  let mtu: number | undefined;

  const reconcile = async (): Promise<void> => {
    await enableForwarding();
    const all = nodes.list().flatMap((node) => nodeNetwork(node) ?? []);
    const self = all.find(({ name }) => name === nodeName);
    if (!self) return;
    const interfaces = await readInterfaces();
    mtu = podMtu(interfaces, nodeAddress);
    const linkCidrs = interfaces
      .filter(({ ifname }) => ifname !== VXLAN_DEVICE)
      .flatMap(({ addr_info = [] }) => addr_info)
      .filter(({ prefixlen }) => prefixlen < 32)
      .map(({ local, prefixlen }) => `${local}/${prefixlen}`);
    // Keep the previous process's routes until the informer has synced.
    const keepUnknown = !nodes.synced;
    await applyNetwork(planNetwork(self, all, { mode, linkCidrs }), { nodeAddress, keepUnknown });
  };

  const loop = async (): Promise<void> => {
    while (!stop.signal.aborted) {
      changed = false;
      let waitMs = repairMs;
      try {
        await reconcile();
      } catch (error) {
        log.warn({ error: messageOf(error) }, 'pod routes could not be set up; trying again');
        waitMs = retryMs;
      }
      if (changed) continue;
      const waiting = new AbortController();
      wake = () => waiting.abort();
      await sleep(waitMs, clock, AbortSignal.any([waiting.signal, stop.signal])).catch(() => {});
    }
  };

  const requeue = (): void => {
    changed = true;
    wake();
  };
  const networkShape = (node: Node): string => JSON.stringify(nodeNetwork(node));
  return {
    async start() {
      await enableForwarding();
      const unsubscribe = nodes.subscribe((event) => {
        // Nodes report status often; only address and subnet matter here.
        const same =
          event.type === 'modified' && networkShape(event.object) === networkShape(event.previous);
        if (!same) requeue();
      });
      stop.signal.addEventListener('abort', unsubscribe, { once: true });
      nodes.whenSynced(stop.signal).then(requeue, () => {}); // Rejects when the agent stops.
      void loop();
    },
    stop: () => stop.abort(),
    linksLost(lines) {
      if (lines.length === 0 || lines.some((line) => OURS_LOST.test(line))) requeue();
    },
    async cniConfig() {
      const given = await readConfig(confDir);
      if (given) return given;
      const node = nodes.get({ name: nodeName });
      const podCidr = node?.spec?.podCIDR;
      if (!podCidr) {
        throw new SkeinError('network-failed', `node ${nodeName} has no pod subnet yet`, {
          retryable: true,
        });
      }
      mtu ??= podMtu(await readInterfaces(), nodeAddress);
      return defaultConfig(podCidr, mtu, stateDir);
    },
  };
}

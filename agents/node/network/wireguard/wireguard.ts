/** Reconciles WireGuard devices, routes, guard rules and the node's key record with the Nodes. */

import { rm } from 'node:fs/promises';
import type { Client } from '../../../../src/client/types.ts';
import type { PodPath } from '../../../../src/contracts/pod-paths.ts';
import { abortableWait } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf, SkeinError } from '../../../../src/lib/errors.ts';
import { formatRange, ofFamily, parseRange } from '../../../../src/lib/ip.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { Nftables } from '../../common/nftables/port.ts';
import type { RuleHealth } from '../../common/nftables/rule-health.ts';
import { deleteTableScript } from '../../common/nftables/script.ts';
import { TableSyncer } from '../../common/nftables/table-syncer.ts';
import {
  type Encryption,
  type EncryptionMode,
  KEYS_ANNOTATION,
  keyFileOf,
  type NetworkView,
  ROTATE_ANNOTATION,
} from '../encryption.ts';
import { applyNetwork, type Interface } from '../links.ts';
import {
  type NetworkPlan,
  type RoutePlan,
  remoteNodes,
  tunnelAddresses,
  underlayOf,
  vxlanMtu,
} from '../plan.ts';
import {
  accepts,
  decideKeys,
  deviceOf,
  isDue,
  laggingPeers,
  type Peer,
  planTunnels,
  type TunnelPlan,
} from './decide.ts';
import { WireguardDevice } from './device.ts';
import { GUARD_TABLE, guardRules, whyCutOff } from './guard.ts';
import { deriveKeyPair, type OwnKey, readKeys, writeSecretFile } from './keys.ts';
import { type Identities, KeyRecords } from './records.ts';

export type WireguardDeps = {
  /** May patch this node's Node. */
  readonly client: Pick<Client, 'informer' | 'patch'>;
  readonly identities: Identities;
  readonly nftables: Nftables;
  /** Learns whether the kernel takes the rules. Default: a refusal is only logged. */
  readonly ruleHealth?: RuleHealth;
  readonly clock: Clock;
  readonly log: Logger;
  /** Ends the wait for a write, which may lack a quorum. */
  readonly signal: AbortSignal;
  /** Records a warning event on the Node. */
  readonly warn: (reason: string, message: string) => void;
};

export type WireguardOptions = {
  readonly nodeName: string;
  /** With `off`, the devices and keys of an earlier process are withdrawn and removed. */
  readonly mode: EncryptionMode;
  readonly keyAgeMsMax: number;
  readonly stateDir: string;
};

/** Outer IP and UDP headers, and WireGuard's header and authentication tag. */
const OVERHEAD_BYTES = { IPv4: 60, IPv6: 80 } as const;
/** Joins and rotations pass through states that are reported only if they last this long. */
const WARN_AFTER_MS = 30_000;
const WARN_INTERVAL_MS = 600_000;

/** Loads the node's keys. Changes nothing in the kernel. */
export async function openWireguard(
  deps: WireguardDeps,
  options: WireguardOptions,
): Promise<Encryption> {
  const path = keyFileOf(options.stateDir);
  const keys = await readKeys(path);
  if (keys.length === 0) await writeSecretFile(path, '[]');
  return new Wireguard(deps, options, keys);
}

/** Removes devices, guard rules and keys. Idempotent. */
export async function removeWireguard(
  { nftables, clock }: Pick<WireguardDeps, 'nftables' | 'clock'>,
  stateDir: string,
): Promise<void> {
  for (const device of bothDevices(clock)) await device.remove();
  await nftables.run(deleteTableScript(GUARD_TABLE));
  await rm(keyFileOf(stateDir), { force: true });
}

class Wireguard implements Encryption {
  readonly #deps: WireguardDeps;
  readonly #options: WireguardOptions;
  readonly #records: KeyRecords;
  readonly #table: TableSyncer;
  readonly #devices: readonly WireguardDevice[];
  /** By reason: when a lasting problem is reported next. */
  readonly #warnAtMs = new Map<string, number>();
  #keys: readonly OwnKey[];
  #paths: readonly PodPath[] = [];
  #guarding: Promise<unknown> = Promise.resolve();
  /** `inherited` until this process changes the devices. */
  #phase: 'inherited' | 'managed' | 'removed' = 'inherited';

  constructor(deps: WireguardDeps, options: WireguardOptions, keys: readonly OwnKey[]) {
    this.#deps = deps;
    this.#options = options;
    this.#keys = keys;
    this.#records = new KeyRecords(deps.identities);
    this.#table = new TableSyncer(deps, GUARD_TABLE);
    this.#devices = bothDevices(deps.clock);
  }

  mtu({ self, uplink }: NetworkView): number {
    if (this.#options.mode === 'off') return vxlanMtu(self, uplink.mtu);
    return uplink.mtu - OVERHEAD_BYTES[underlayOf(self)];
  }

  paths(): readonly PodPath[] {
    return this.#paths;
  }

  async guard(view: NetworkView): Promise<void> {
    if (this.#phase === 'removed') return;
    const { mode } = this.#options;
    const cutOff = mode === 'required' && whyCutOff(view.self.addresses, view.podRanges);
    if (cutOff) throw new SkeinError('network-failed', cutOff);
    const applied = this.#guarding.then(async () => {
      await this.#table.verify();
      return this.#table.apply(new Map([['guard', guardRules(view, mode)]]));
    });
    this.#guarding = applied.catch(() => {});
    if (await applied) return;
    const text = `nftables refused table ${GUARD_TABLE.name}; the node's log has the cause`;
    throw new SkeinError('network-failed', text, { retryable: true });
  }

  async apply(view: NetworkView, plaintext: NetworkPlan): Promise<void> {
    try {
      if (this.#options.mode === 'off') await this.#withdraw(view, plaintext);
      else await this.#encrypt(view, plaintext);
      this.#report('WireGuardFailed', false);
    } catch (error) {
      if (!this.#deps.signal.aborted) this.#report('WireGuardFailed', messageOf(error), 0);
      throw error;
    }
  }

  async #encrypt(view: NetworkView, plaintext: NetworkPlan): Promise<void> {
    // Stale records would replace keys that work.
    const isRunning = this.#devices.some(({ name }) => linkOf(view, name));
    if (this.#phase === 'inherited' && isRunning && !view.synced) return;
    this.#phase = 'managed';
    const peers = await this.#peers(view);
    const failures: unknown[] = [];
    const failed = (error: unknown): void => void failures.push(error);
    // Each step runs whatever failed before it: a removed node must lose its access.
    if (view.synced) await this.#updateKeys(peers).catch(failed);
    const plan = planTunnels(this.#keys, peers);
    let { routes } = plan;
    for (const device of this.#devices) {
      await this.#configure(device, plan, view).catch((error: unknown) => {
        failed(error);
        if (!linkOf(view, device.name)) routes = routes.filter(({ dev }) => dev !== device.name);
      });
    }
    await applyRoutes(view, this.#withRoutes(view, plaintext, routes)).catch(failed);
    for (const device of this.#devices) {
      if (plan.devices.some(({ name }) => name === device.name)) {
        await device.removeStalePeers().catch(failed);
      } else if (linkOf(view, device.name)) await device.remove().catch(failed);
    }
    this.#paths = peers
      .filter(({ podCidrs }) => routes.some(({ dst }) => dst === podCidrs[0]))
      .map(({ name, address }) => ({ node: name, transport: 'wireguard', endpoint: address }));
    if (failures.length > 0) throw failures[0];
    if (!view.synced) return;
    this.#reportUnencrypted(view, routes);
    await this.#publish(await this.#records.encode(this.#options.nodeName, plan.record));
  }

  /** Stops sending, then withdraws the keys, and receives until every peer has noticed. */
  async #withdraw(view: NetworkView, plaintext: NetworkPlan): Promise<void> {
    await applyRoutes(view, plaintext);
    if (!view.synced) return;
    await this.#publish(undefined);
    if (this.#phase === 'removed') return;
    const peers = await this.#peers(view);
    if (peers.some(({ record }) => this.#keys.some((key) => accepts(record, key)))) return;
    await removeWireguard(this.#deps, this.#options.stateDir);
    this.#phase = 'removed';
  }

  async #peers({ self, nodes }: NetworkView): Promise<readonly Peer[]> {
    const records = await this.#records.read(this.#deps.client.informer('Node').list());
    return remoteNodes(self, nodes).flatMap(({ name, addresses, podCidrs }) => {
      const record = records.get(name);
      const address = ofFamily(addresses, underlayOf(self));
      return record && address ? [{ name, address, podCidrs, record }] : [];
    });
  }

  async #updateKeys(peers: readonly Peer[]): Promise<void> {
    const { clock, identities, log } = this.#deps;
    const policy = {
      nowMs: clock.nowMs(),
      keyAgeMsMax: this.#options.keyAgeMsMax,
      request: this.#annotation(ROTATE_ANNOTATION) ?? '',
      newKeyPair: () => deriveKeyPair(identities.secret),
    };
    const keys = decideKeys(this.#keys, peers, policy);
    const [newest, previous] = keys;
    const lagging =
      newest && (previous || isDue(newest, policy)) ? laggingPeers(newest, peers) : [];
    this.#report(
      'WireGuardRotationDelayed',
      lagging.length > 0 && `the key rotation waits for ${namesOf(lagging)}: start or remove them`,
    );
    const text = JSON.stringify(keys);
    if (text === JSON.stringify(this.#keys)) return;
    await writeSecretFile(keyFileOf(this.#options.stateDir), text);
    this.#keys = keys;
    log.info({ generations: keys.map(({ generation }) => generation) }, 'WireGuard keys changed');
  }

  async #configure(device: WireguardDevice, plan: TunnelPlan, view: NetworkView): Promise<void> {
    const wanted = plan.devices.find(({ name }) => name === device.name);
    if (!wanted) return;
    const routes = plan.routes.filter(({ dev }) => dev === device.name);
    const link = { mtu: this.mtu(view), addresses: tunnelAddresses(view.self), routes };
    await device.configure(wanted, link, linkOf(view, device.name));
  }

  #withRoutes(
    { podRanges }: NetworkView,
    plaintext: NetworkPlan,
    encrypted: readonly RoutePlan[],
  ): NetworkPlan {
    if (this.#options.mode === 'required') {
      // Without these, packets for a node that has no route would follow the default route.
      const closed = podRanges
        .flatMap((cidr) => parseRange(cidr) ?? [])
        .map((range): RoutePlan => ({ dst: formatRange(range), type: 'unreachable' }));
      return { routes: [...encrypted, ...closed] };
    }
    const moved = new Set(encrypted.map(({ dst }) => dst));
    const others = plaintext.routes.filter(({ dst }) => !moved.has(dst));
    return { ...plaintext, routes: [...encrypted, ...others] };
  }

  #annotation(key: string): string | undefined {
    const node = this.#deps.client.informer('Node').get({ name: this.#options.nodeName });
    return node?.metadata.annotations?.[key];
  }

  async #publish(text: string | undefined): Promise<void> {
    if (this.#annotation(KEYS_ANNOTATION) === text) return;
    const body = { metadata: { annotations: { [KEYS_ANNOTATION]: text ?? null } } };
    const { client, signal } = this.#deps;
    const key = { name: this.#options.nodeName };
    await abortableWait(client.patch('Node', key, { type: 'merge', body }), signal);
  }

  #reportUnencrypted({ self, nodes }: NetworkView, routes: readonly RoutePlan[]): void {
    const encrypted = new Set(routes.map(({ dst }) => dst));
    const others = remoteNodes(self, nodes).filter(
      ({ podCidrs: [cidr = ''] }) => !encrypted.has(cidr),
    );
    const result = this.#options.mode === 'required' ? 'is dropped' : 'is not encrypted';
    const text = `pod traffic with ${namesOf(others)} ${result}: no keys were exchanged; run them with --pod-network-encryption`;
    this.#report('WireGuardPeerMissing', others.length > 0 && text);
  }

  #report(reason: string, problem: string | false, afterMs: number = WARN_AFTER_MS): void {
    if (problem === false) {
      this.#warnAtMs.delete(reason);
      return;
    }
    const nowMs = this.#deps.clock.monotonicMs();
    const atMs = this.#warnAtMs.get(reason) ?? nowMs + afterMs;
    this.#warnAtMs.set(reason, nowMs < atMs ? atMs : nowMs + WARN_INTERVAL_MS);
    if (nowMs >= atMs) this.#deps.warn(reason, problem);
  }
}

const bothDevices = (clock: Clock): readonly WireguardDevice[] =>
  [0, 1].map((generation) => new WireguardDevice(deviceOf(generation), clock));

const linkOf = ({ interfaces }: NetworkView, name: string): Interface | undefined =>
  interfaces.find(({ ifname }) => ifname === name);

const applyRoutes = ({ interfaces, synced }: NetworkView, plan: NetworkPlan): Promise<void> =>
  applyNetwork(plan, interfaces, { keepUnknown: !synced });

const namesOf = (nodes: readonly { readonly name: string }[]): string =>
  nodes.map(({ name }) => name).join(', ');

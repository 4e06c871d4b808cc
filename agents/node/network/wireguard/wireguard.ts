/** Reconciles WireGuard devices, routes, guard rules and the node's key record with the Nodes. */

import { rm } from 'node:fs/promises';
import type { Client } from '../../../../src/client/types.ts';
import type { PodPath } from '../../../../src/contracts/pod-paths.ts';
import { type Clock, machineNowMs } from '../../../../src/lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../../../../src/lib/errors.ts';
import { formatRange, joinHostPort, ofFamily, parseRange } from '../../../../src/lib/ip.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { isWorker } from '../../../common/node-role.ts';
import type { Nftables } from '../../common/nftables/port.ts';
import type { RuleHealth } from '../../common/nftables/rule-health.ts';
import { deleteTableScript } from '../../common/nftables/script.ts';
import { TableSyncer } from '../../common/nftables/table-syncer.ts';
import {
  type Encryption,
  type EncryptionMode,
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
  OVERHEAD_BYTES,
  type Peer,
  planTunnels,
  portOf,
  type TunnelPlan,
} from './decide.ts';
import { WireguardDevice } from './device.ts';
import { GUARD_TABLE, guardRules, whyCutOff } from './guard.ts';
import { deriveKeyPair, type OwnKey, readKeys, writeSecretFile } from './keys.ts';
import { NatTraversal, type Situation, type TraversalDeps } from './nat/traversal.ts';
import { RecordPublisher } from './publisher.ts';
import { type Identities, KeyRecords } from './records.ts';

export type WireguardDeps = TraversalDeps & {
  /** May patch this node's Node. */
  readonly client: Pick<Client, 'informer' | 'patch'>;
  readonly identities: Identities;
  readonly nftables: Nftables;
  /** Learns whether the kernel takes the rules. Default: a refusal is only logged. */
  readonly ruleHealth?: RuleHealth;
  readonly log: Logger;
  /** Ends the wait for a write, which may lack a quorum. */
  readonly signal: AbortSignal;
  /** Records a warning event on the Node. */
  readonly warn: (reason: string, message: string) => void;
};

export type WireguardOptions = {
  readonly nodeName: string;
  /** With `off`, devices and keys exist only while some node cannot be dialled. */
  readonly mode: EncryptionMode;
  readonly keyAgeMsMax: number;
  readonly stateDir: string;
};

/**
 * A problem is reported only if it lasts this long, since joins and key rotations briefly pass
 * through states that look like problems.
 */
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
  readonly #publisher: RecordPublisher;
  readonly #table: TableSyncer;
  readonly #devices: readonly WireguardDevice[];
  /** By reason: when a lasting problem is reported next. */
  readonly #warnAtMs = new Map<string, number>();
  #keys: readonly OwnKey[];
  /**
   * As of the last `apply` that wanted tunnels: its view, and the peers that got routes over
   * WireGuard.
   */
  #routed: { readonly view: NetworkView; readonly peers: readonly Peer[] } | undefined;
  #nat: NatTraversal | undefined;
  #guarding: Promise<unknown> = Promise.resolve();
  /** `inherited` until this process changes the devices. */
  #phase: 'inherited' | 'managed' | 'removed' = 'inherited';

  constructor(deps: WireguardDeps, options: WireguardOptions, keys: readonly OwnKey[]) {
    this.#deps = deps;
    this.#options = options;
    this.#keys = keys;
    this.#records = new KeyRecords(deps.identities);
    this.#publisher = new RecordPublisher(deps, options.nodeName);
    this.#table = new TableSyncer(deps, GUARD_TABLE);
    this.#devices = bothDevices(deps.clock);
  }

  mtu(view: NetworkView): number {
    const { self, uplink } = view;
    if (!this.#isWanted(view)) return vxlanMtu(self, uplink.mtu);
    return uplink.mtu - OVERHEAD_BYTES[underlayOf(self)];
  }

  paths(): readonly PodPath[] {
    if (this.#routed === undefined) return [];
    const { view, peers } = this.#routed;
    const routed = new Map(peers.map((peer) => [peer.name, peer]));
    return remoteNodes(view.self, view.nodes).flatMap(({ name: node }): PodPath | [] => {
      const peer = routed.get(node);
      if (peer === undefined) {
        const reason = 'encryption is required, and no WireGuard keys were exchanged';
        return this.#options.mode === 'required' ? { node, transport: 'none', reason } : [];
      }
      const endpoint = joinHostPort(peer.address, portOf(this.#keys[0]?.generation ?? 0));
      return this.#nat?.describe(peer) ?? { node, transport: 'wireguard', endpoint };
    });
  }

  stop(): void {
    this.#nat?.stop();
    this.#nat = undefined;
  }

  async guard(view: NetworkView): Promise<void> {
    const { mode, stateDir } = this.#options;
    if (this.#phase === 'removed') {
      if (!this.#isWanted(view)) return;
      this.#phase = 'managed';
      await writeSecretFile(keyFileOf(stateDir), '[]');
    }
    const cutOff = mode === 'required' && whyCutOff(view.self.addresses, view.podRanges);
    if (cutOff) throw new SkeinError('network-failed', cutOff);
    const applied = this.#inTurn(async () => {
      await this.#table.verify();
      return this.#table.apply(new Map([['guard', guardRules(view, mode)]]));
    });
    // With encryption off, WireGuard is only needed for NAT, and another node's NAT must not keep
    // this node's pods from starting. The Node's condition still shows the refusal.
    if ((await applied) || mode === 'off') return;
    const text = `nftables refused table ${GUARD_TABLE.name}; the node's log has the cause`;
    throw new SkeinError('network-failed', text, { retryable: true });
  }

  async apply(view: NetworkView, plaintext: NetworkPlan): Promise<void> {
    if (view.undialable.size === 0) this.stop();
    try {
      if (this.#isWanted(view)) await this.#encrypt(view, plaintext);
      else await this.#withdraw(view, plaintext);
      this.#report('WireGuardFailed', false);
    } catch (error) {
      if (!this.#deps.signal.aborted) this.#report('WireGuardFailed', messageOf(error), 0);
      // With encryption off, nobody has asked for WireGuard on this node, so its program may be
      // missing for a long time. Do not retry at once; the periodic repair tries again.
      if (this.#options.mode !== 'off' || !hasCode(error, 'prerequisite-missing')) throw error;
    }
  }

  /** Changes of the table must not overlap. */
  #inTurn(change: () => Promise<boolean>): Promise<boolean> {
    const applied = this.#guarding.then(change);
    this.#guarding = applied.catch(() => {});
    return applied;
  }

  #isWanted({ undialable }: NetworkView): boolean {
    return this.#options.mode !== 'off' || undialable.size > 0;
  }

  async #encrypt(view: NetworkView, plaintext: NetworkPlan): Promise<void> {
    // Leave the previous process's devices alone until the informer has synced: stale records would
    // replace keys that work.
    const isRunning = this.#devices.some(({ name }) => linkOf(view, name));
    if (this.#phase === 'inherited' && isRunning && !view.synced) return;
    this.#phase = 'managed';
    const known = await this.#readRecords(view);
    const { peers } = known;
    const failures: unknown[] = [];
    const failed = (error: unknown): void => void failures.push(error);
    // Each step runs even if an earlier one has failed, because a removed node must lose its
    // access.
    if (view.synced) await this.#updateKeys(peers).catch(failed);
    await this.#traverse({ ...known, view, keys: this.#keys, mtu: this.mtu(view) }).catch(failed);
    const plan = planTunnels(this.#keys, peers, this.#nat);
    let { routes } = plan;
    const network = (): NetworkPlan => {
      const merged = this.#withRoutes(view, plaintext, routes);
      return this.#nat?.withTransit(merged) ?? merged;
    };
    const loops = new Map([['loops', this.#nat?.rulesFor(network())]]);
    await this.#inTurn(() => this.#table.apply(loops)).catch(failed);
    for (const device of this.#devices) {
      await this.#configure(device, { ...plan, ...network() }, view).catch((error: unknown) => {
        failed(error);
        if (!linkOf(view, device.name)) routes = routes.filter(({ dev }) => dev !== device.name);
      });
    }
    await applyRoutes(view, network()).catch(failed);
    for (const device of this.#devices) {
      if (plan.devices.some(({ name }) => name === device.name)) {
        await device.removeStalePeers().catch(failed);
      } else if (linkOf(view, device.name)) await device.remove().catch(failed);
    }
    const moved = new Set(routes.map(({ dst }) => dst));
    this.#routed = { view, peers: peers.filter(({ podCidrs: [cidr = ''] }) => moved.has(cidr)) };
    if (failures.length > 0) throw failures[0];
    if (!view.synced) return;
    this.#report('WireGuardPeerMissing', whyPeersMissing(view, moved, this.#options.mode));
    const natOnly = this.#options.mode === 'off' && ({ natOnly: true } as const);
    const record = { ...plan.record, ...natOnly, ...this.#nat?.record() };
    await this.#publisher.publish(await this.#records.encode(this.#options.nodeName, record));
  }

  async #traverse(situation: Situation): Promise<void> {
    if (situation.view.undialable.size === 0) return;
    const pathsChanged = (): void => {
      this.#publisher.stopWaiting();
      this.#deps.pathsChanged();
    };
    this.#nat ??= new NatTraversal({ ...this.#deps, pathsChanged }, situation);
    await this.#nat.update(situation);
  }

  /**
   * Turns WireGuard off without losing packets: it stops sending, then withdraws this node's keys,
   * and keeps receiving until no peer accepts them any more.
   */
  async #withdraw(view: NetworkView, plaintext: NetworkPlan): Promise<void> {
    this.#routed = undefined;
    await applyRoutes(view, plaintext);
    if (!view.synced) return;
    await this.#publisher.publish(undefined);
    if (this.#phase === 'removed') return;
    const { others } = await this.#readRecords(view);
    if (others.some(({ record }) => this.#keys.some((key) => accepts(record, key)))) return;
    await removeWireguard(this.#deps, this.#options.stateDir);
    this.#keys = [];
    this.#phase = 'removed';
  }

  async #readRecords({ self, nodes, undialable }: NetworkView) {
    const all = this.#deps.client.informer('Node').list();
    const records = await this.#records.read(all);
    const workers = new Set(all.filter(isWorker).map(({ metadata }) => metadata.name));
    const others = remoteNodes(self, nodes).flatMap(({ name, addresses, podCidrs }): Peer | [] => {
      const record = records.get(name);
      const address = ofFamily(addresses, underlayOf(self));
      const marks = { isUndialable: undialable.has(name), isWorker: workers.has(name) };
      return record && address ? { name, address, podCidrs, record, ...marks } : [];
    });
    const encrypts = this.#options.mode !== 'off';
    const peers = others.filter(
      ({ isUndialable, record }) =>
        isUndialable || undialable.has(self.name) || (encrypts && !record.natOnly),
    );
    return { others, peers, published: records.get(self.name) };
  }

  async #updateKeys(peers: readonly Peer[]): Promise<void> {
    const { clock, identities, log } = this.#deps;
    const policy = {
      // The kernel dates handshakes by the machine's clock.
      nowMs: machineNowMs(clock),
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
    const link = {
      mtu: this.mtu(view),
      addresses: tunnelAddresses(view.self),
      transitAddress: this.#nat?.address,
      routes,
    };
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

/** Names the nodes that should have a tunnel, and whose podCIDRs are not `moved` to one. */
function whyPeersMissing(
  { self, nodes, undialable }: NetworkView,
  moved: ReadonlySet<string>,
  mode: EncryptionMode,
): string | false {
  const missing = remoteNodes(self, nodes).filter(({ podCidrs: [cidr = ''] }) => !moved.has(cidr));
  const acrossNat = missing.filter(({ name }) => undialable.has(name) || undialable.has(self.name));
  if (acrossNat.length > 0) {
    return `pod traffic with ${namesOf(acrossNat)} cannot pass NAT: no WireGuard keys were exchanged; start or upgrade Skein there, and install wireguard-tools`;
  }
  if (mode === 'off' || missing.length === 0) return false;
  const result = mode === 'required' ? 'is dropped' : 'is not encrypted';
  return `pod traffic with ${namesOf(missing)} ${result}: no keys were exchanged; run them with --pod-network-encryption`;
}

/**
 * One WireGuard device: the kernel's, or else a TUN device of wireguard-go, run as a daemon. Both
 * are configured with `wg`. Only differences are written: setting a peer again can drop packets.
 */

import { sleep } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { hostCidr } from '../../../../src/lib/ip.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { findProgram } from '../../../../src/lib/linux/find-program.ts';
import { Daemon } from '../../common/daemon.ts';
import { addressesOn, addressLine } from '../host-side.ts';
import { deviceLines, hostLinks, type Interface, readInterfaces, routeLine } from '../links.ts';
import type { RoutePlan } from '../plan.ts';
import type { DevicePlan, PeerPlan } from './decide.ts';
import { writeSecretFile } from './keys.ts';

export type LinkPlan = {
  readonly mtu: number;
  readonly addresses: readonly string[];
  /** One more address, which only routes that name it use as a source. Default: none. */
  readonly transitAddress?: string | undefined;
  /**
   * These routes are only stored, for a restart of wireguard-go. The caller adds them to the
   * kernel.
   */
  readonly routes: readonly RoutePlan[];
};

type DeviceState = {
  readonly publicKey: string;
  readonly port: number;
  readonly peers: readonly PeerPlan[];
};

const UNCONFIGURED: DeviceState = { publicKey: '', port: 0, peers: [] };
/** AppArmor's profile of `wg` allows key files only in /etc/wireguard, and does not mediate pipes. */
export const KEY_PIPE = '/dev/stdin';
const KEEPALIVE_SECONDS = '25';
const START_DEADLINE_MS = 10_000;
const START_POLL_MS = 20;

/**
 * Runs wireguard-go ($1) for device $2 with CAP_NET_ADMIN alone. Peers, addresses and routes vanish
 * with the process, so each start restores them from the files `wg-set` and `ip-batch`.
 */
const DAEMON_SCRIPT = `
if [ -e ip-batch ]; then
  until wg show "$2" listen-port > /dev/null 2>&1; do kill -0 $$ || exit; sleep 0.02; done
  wg set "$2" $(cat wg-set) && ip -force -batch ip-batch
fi &
exec setpriv --no-new-privs --bounding-set=-all,+net_admin "$1" --foreground "$2"`;

export class WireguardDevice {
  readonly name: string;
  readonly #daemon: Daemon;
  readonly #keyFile: string;
  readonly #clock: Clock;
  #stalePeers: readonly string[] = [];

  constructor(name: string, clock: Clock) {
    this.name = name;
    this.#daemon = new Daemon(name);
    this.#keyFile = `${this.#daemon.directory}/private-key`;
    this.#clock = clock;
  }

  /**
   * Creates the device unless it is `present`, and adds or updates peers. Rejects with
   * prerequisite-missing, network-failed or command-failed.
   */
  async configure(plan: DevicePlan, link: LinkPlan, present: Interface | undefined): Promise<void> {
    const { name } = this;
    findProgram({ program: 'wg', package: 'wireguard-tools' });
    const state = present ? await this.#read() : await this.#create();
    const wanted = new Set(plan.peers.map(({ publicKey }) => publicKey));
    this.#stalePeers = state.peers.map((peer) => peer.publicKey).filter((key) => !wanted.has(key));
    const { directory } = this.#daemon;
    const restore = [...linkLines(name, link, undefined), ...link.routes.map(routeLine)];
    await writeSecretFile(this.#keyFile, plan.key.privateKey);
    const whole = changesOf(plan, UNCONFIGURED, this.#keyFile);
    await writeSecretFile(`${directory}/wg-set`, whole.join(' '));
    await writeSecretFile(`${directory}/ip-batch`, `${restore.join('\n')}\n`);
    // Bring the device up first: wireguard-go reports that a port is in use only while the device
    // is up.
    await hostLinks.change(linkLines(name, link, present));
    await this.#set(changesOf(plan, state, KEY_PIPE), plan.key.privateKey);
  }

  /** Removes the peers that the last plan lacked. */
  async removeStalePeers(): Promise<void> {
    const stale = this.#stalePeers;
    this.#stalePeers = [];
    await this.#set(stale.flatMap((key) => ['peer', key, 'remove']));
  }

  /** Removes the device with its routes, its daemon and its files. Idempotent. */
  async remove(): Promise<void> {
    await this.#daemon.stop();
    const isLeft = (await readInterfaces()).some(({ ifname }) => ifname === this.name);
    if (isLeft) await hostLinks.change([`link del ${this.name}`]);
  }

  async #create(): Promise<DeviceState> {
    try {
      await hostLinks.change([`link add ${this.name} type wireguard`]);
      return UNCONFIGURED;
    } catch {
      return this.#startDaemon();
    }
  }

  async #startDaemon(): Promise<DeviceState> {
    const program = findProgram({ program: 'wireguard-go', package: 'wireguard-go' });
    const args = ['-fc', DAEMON_SCRIPT, 'sh', program, this.name];
    await this.#daemon.ensure({ program: 'sh', args, package: 'dash' });
    const deadlineMs = this.#clock.monotonicMs() + START_DEADLINE_MS;
    while (this.#clock.monotonicMs() < deadlineMs) {
      await sleep(START_POLL_MS, this.#clock);
      const state = await this.#read().catch(() => undefined);
      if (state) return state;
    }
    const output = this.#daemon.lastOutput();
    throw new SkeinError('network-failed', `wireguard-go did not create ${this.name}: ${output}`);
  }

  async #read(): Promise<DeviceState> {
    const dump = await runCommand('wg', ['show', this.name, 'dump']);
    const [[, publicKey = '', port] = [], ...rows] = dump
      .trim()
      .split('\n')
      .map((line) => line.split('\t'));
    const peers = rows.map(([key = '', , endpoint = '', allowedIps = '', ...rest]) => ({
      publicKey: key,
      endpoint: endpoint === '(none)' ? undefined : endpoint,
      allowedIps: allowedIps.split(','),
      keepalive: rest.at(-1) !== 'off',
    }));
    return { publicKey, port: Number(port), peers };
  }

  async #set(args: readonly string[], input = ''): Promise<void> {
    if (args.length > 0) await runCommand('wg', ['set', this.name, ...args], { input });
  }
}

/** The arguments of `wg set` that add the plan to `state`. */
function changesOf(
  { key, port, peers }: DevicePlan,
  state: DeviceState,
  keyFile: string,
): readonly string[] {
  const present = new Map(state.peers.map((peer) => [peer.publicKey, peer]));
  return [
    ...(state.publicKey === key.publicKey ? [] : ['private-key', keyFile]),
    ...(state.port === port ? [] : ['listen-port', String(port)]),
    ...peers.flatMap((peer) => {
      const has = present.get(peer.publicKey);
      // A restarted node process knows no path yet. Keep the device's endpoint and its keep-alives,
      // which hold the existing path open.
      const wanted =
        peer.roams && has?.endpoint
          ? { ...peer, endpoint: has.endpoint, keepalive: peer.keepalive || has.keepalive }
          : peer;
      const before = has && settingsOf(has);
      const changed = Object.entries(settingsOf(wanted)).filter(
        ([name, value]) => before?.[name] !== value,
      );
      return changed.length === 0 ? [] : ['peer', peer.publicKey, ...changed.flat()];
    }),
  ];
}

function linkLines(name: string, link: LinkPlan, present: Interface | undefined): string[] {
  const transit = link.transitAddress && hostCidr(link.transitAddress);
  const isMissing = transit && !(present && addressesOn(present).includes(transit));
  // The transit address must not become the default source. IPv6 avoids it because it is deprecated
  // (`preferred_lft 0`), and IPv4 because it is not the device's first address.
  const lines = isMissing ? [`${addressLine(transit, name)} preferred_lft 0`] : [];
  return [...deviceLines(name, link, present), ...lines];
}

const settingsOf = (peer: PeerPlan): Readonly<Record<string, string>> => ({
  ...(peer.endpoint !== undefined && { endpoint: peer.endpoint }),
  'allowed-ips': peer.allowedIps.toSorted().join(','),
  'persistent-keepalive': peer.keepalive ? KEEPALIVE_SECONDS : 'off',
});

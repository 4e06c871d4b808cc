/** Makes the probes that a replica asks of this node. */

import { networkInterfaces } from 'node:os';
import { readFirewalls } from '../../../agents/node/common/firewall/read.ts';
import {
  type Firewall,
  type Packet,
  refuses,
} from '../../../agents/node/common/firewall/verdict.ts';
import { openNftables } from '../../../agents/node/common/nftables/libnftables.ts';
import { PROBE_MARK } from '../../contracts/cluster-addresses.ts';
import { sleep } from '../../lib/async.ts';
import { runYielding } from '../../lib/event-loop/time-budget.ts';
import { cidrAddress, familyOf, type IpFamily } from '../../lib/ip.ts';
import { type HalfOpen, sendSyn } from '../../lib/linux/half-open.ts';
import {
  type Host,
  type Outcome,
  PROBE_MS,
  PROBES_MAX,
  type Probe,
  type ProberComponents,
} from './protocol.ts';

/**
 * Connection attempts for one probe. With the kernel's retransmissions that makes at least ten
 * SYNs, so that a lossy link does not count as an outage.
 */
const ATTEMPTS = 5;
const POLL_MS = 50;
/**
 * How long a probe waits for a free slot while PROBES_MAX others run. The deadline of its request
 * allows for this wait.
 */
const TURN_WAIT_MS = 1000;
/**
 * Devices whose addresses are left out of a Host. `skein-lb` deliberately does not match: it is the
 * label of virtual addresses.
 */
const OWN_DEVICES = /^(lo$|skein\.|veth[0-9a-f]{7,8}$|docker)/;

export class Prober {
  readonly #components: ProberComponents;
  readonly #sendSyn: typeof sendSyn;
  #running = 0;

  constructor(components: ProberComponents, send = sendSyn) {
    this.#components = components;
    this.#sendSyn = send;
  }

  async host(): Promise<Host> {
    return { cidrs: ownCidrs(), generation: (await openNftables().generation?.()) ?? 0 };
  }

  /** Runs the probes concurrently. Takes PROBE_MS if a probed port accepts no connection. */
  probe(probes: readonly Probe[]): Promise<(Outcome | null)[]> {
    const firewalls: Partial<Record<IpFamily, Promise<Firewall[]>>> = {};
    const make = async ({ kind, address, port }: Probe): Promise<Outcome | null> => {
      if (kind === 'port' || kind === 'entry') {
        const outcome = await this.#connect(address, port);
        const isMoved =
          kind === 'entry' && outcome !== 'open' && ownCidrs().map(cidrAddress).includes(address);
        return isMoved ? null : outcome;
      }
      const family = familyOf(address);
      firewalls[family] ??= readFirewalls(openNftables(), family);
      const { nodes, ranges } = this.#components.clusterAddresses();
      const except = [...nodes.flatMap((one) => one.addresses), ...ranges.map((one) => one.cidr)];
      const packet: Packet =
        kind === 'resolver'
          ? { hook: 'input', protocol: 'udp', from: address, port }
          : { hook: kind, protocol: 'tcp', from: { except }, to: address, port };
      for (const firewall of await firewalls[family]) {
        const steps = refuses(firewall, { ...packet, isTranslated: true });
        if (await runYielding(steps, this.#components.clock)) return 'refused';
      }
      return 'open';
    };
    return Promise.all(
      probes.map(async (probe) => {
        for (let waitedMs = 0; this.#running >= PROBES_MAX; waitedMs += POLL_MS) {
          if (waitedMs >= TURN_WAIT_MS) return null;
          await sleep(POLL_MS, this.#components.clock);
        }
        this.#running++;
        const outcome = await make(probe).catch(() => null);
        this.#running--;
        return outcome;
      }),
    );
  }

  /** Counts polls, not time: a stall of this process must not use up the attempts. */
  async #connect(address: string, port: number): Promise<Outcome> {
    const polls = PROBE_MS / POLL_MS;
    const sent: HalfOpen[] = [];
    try {
      for (let poll = 0; poll < polls; poll++) {
        if (poll % (polls / ATTEMPTS) === 0) sent.push(this.#sendSyn(address, port, PROBE_MARK));
        await sleep(POLL_MS, this.#components.clock);
        if (sent.some((one) => one.answer() === 'open')) return 'open';
      }
      return sent.map((one) => one.answer()).findLast(Boolean) ?? 'timeout';
    } finally {
      for (const one of sent) one.close();
    }
  }
}

function ownCidrs(): string[] {
  return Object.entries(networkInterfaces())
    .flatMap(([device, addresses = []]) => (OWN_DEVICES.test(device) ? [] : addresses))
    .flatMap(({ cidr }) => (cidr === null || cidr.startsWith('fe80:') ? [] : cidr))
    .sort();
}

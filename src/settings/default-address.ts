/**
 * The address that a node announces: by default that of the interface with the default route,
 * watched for changes.
 */

import type { EventEmitter } from 'node:events';
import { readFileSync } from 'node:fs';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import type { Clock, Timer } from '../lib/clock.ts';
import { familyOf, formatIp, type IpFamily } from '../lib/ip.ts';

type Interfaces = Readonly<Record<string, readonly NetworkInterfaceInfo[] | undefined>>;

/**
 * Interfaces of container runtimes and the like, whose addresses are not reachable from outside.
 */
const INTERNAL = /^(docker|br-|veth|skein|cni|virbr|flannel)/;

/** The address of a machine without a network: other machines cannot reach it. */
export const NO_ADDRESS = { IPv4: '127.0.0.1', IPv6: '::1' } as const;

type AddressWatchComponents = {
  readonly clock: Clock;
  /** Emits `lost` when the kernel reports a deleted address, among other losses. */
  readonly links: Pick<EventEmitter, 'on' | 'off'>;
  /** Default: the machine's interfaces. */
  readonly interfaces?: () => Interfaces;
  /** Returns the address to announce now. Default: `defaultAddress`, as at the node's start. */
  readonly choose?: (family: IpFamily) => string;
};

/**
 * The interval between checks while the announced address is gone. A new address is adopted when
 * two checks in a row find it.
 */
const LOOK_MS = 3_000;
/**
 * The interval between checks while the address is present. These checks only matter if the
 * kernel's report of its loss was missed.
 */
const PRESENT_LOOK_MS = 60_000;
const AFTER_LOSS_MS = 1_000;

/** IFA_F_TEMPORARY, IFA_F_DADFAILED, IFA_F_DEPRECATED and IFA_F_TENTATIVE. */
const UNSTABLE_FLAGS = 0x01 | 0x08 | 0x20 | 0x40;

/** Returns the machine's address of `family` by the kernel's current routes, or NO_ADDRESS. */
export function defaultAddress(family: IpFamily): string {
  return family === 'IPv4'
    ? chooseIpv4(readTable('route'), networkInterfaces())
    : chooseIpv6(readTable('ipv6_route'), readTable('if_inet6'));
}

/** The default of `--advertise-address`: IPv4, unless the machine has only IPv6. */
export function defaultAdvertiseAddress(): string {
  const ipv4 = defaultAddress('IPv4');
  if (ipv4 !== NO_ADDRESS.IPv4) return ipv4;
  const ipv6 = defaultAddress('IPv6');
  return ipv6 === NO_ADDRESS.IPv6 ? ipv4 : ipv6;
}

/** Chooses the IPv4 address. `routes` is the text of /proc/net/route. Pure. */
export function chooseIpv4(routes: string, interfaces: Interfaces): string {
  const byMetric = rowsOf(routes)
    .filter(([, destination, , , , , , mask]) => destination === '00000000' && mask === '00000000')
    .sort((one, other) => Number(one[6]) - Number(other[6]));
  const names = [
    ...byMetric.map(([name = '']) => name),
    ...Object.keys(interfaces).filter((name) => !INTERNAL.test(name)),
  ];
  for (const name of names) {
    const found = interfaces[name]?.find(({ family, internal }) => family === 'IPv4' && !internal);
    if (found) return found.address;
  }
  return NO_ADDRESS.IPv4;
}

/**
 * Chooses a stable, global IPv6 address from the texts of /proc/net/ipv6_route and
 * /proc/net/if_inet6; `networkInterfaces()` does not tell temporary addresses. Pure.
 */
export function chooseIpv6(routes: string, addresses: string): string {
  const hex = (text = '') => Number.parseInt(text, 16);
  const usable = rowsOf(addresses)
    .filter(([, , , scope, flags]) => scope === '00' && (hex(flags) & UNSTABLE_FLAGS) === 0)
    .map(([digits = '', , bits, , , name = '']) => ({ digits, bits: hex(bits), name }))
    // Prefer shorter prefixes, since a /128 is more often an address that moves between machines.
    // Break ties by address, since the kernel's order varies.
    .sort((one, other) => one.bits - other.bits || (one.digits < other.digits ? -1 : 1));
  const routed = rowsOf(routes)
    .filter((row) => row[1] === '00' && row[9] !== 'lo')
    .sort((one, other) => hex(one[5]) - hex(other[5]))
    .flatMap((row) => usable.filter(({ name }) => name === row[9]));
  const found = routed[0] ?? usable.find(({ name }) => name !== 'lo' && !INTERNAL.test(name));
  return found ? formatIp('IPv6', BigInt(`0x${found.digits}`)) : NO_ADDRESS.IPv6;
}

function readTable(name: string): string {
  try {
    return readFileSync(`/proc/net/${name}`, 'latin1');
  } catch {
    // The file is missing if the kernel does not support that IP family.
    return '';
  }
}

const rowsOf = (table: string): string[][] =>
  table.split('\n').map((line) => line.trim().split(/\s+/));

/**
 * Detects that the machine's address differs from the one this node announced: a new DHCP lease,
 * another network, a network that came up after the start. Calls `onMoved` once, with the new
 * address, when `address` is gone and the machine has another one. A machine that merely lost its
 * network has not moved. Returns the function that stops it.
 */
export function watchAddress(
  { clock, links, interfaces = networkInterfaces, choose = defaultAddress }: AddressWatchComponents,
  address: string,
  onMoved: (address: string) => void,
): () => void {
  const family = familyOf(address);
  let seen: string | undefined;
  let timer: Timer = clock.after(LOOK_MS, look);
  let isResting = false;
  function look(): void {
    isResting = has(interfaces(), address);
    const next = isResting ? address : choose(family);
    const moved = next !== address && next !== NO_ADDRESS[family];
    if (moved && next === seen) {
      onMoved(next);
      return;
    }
    seen = moved ? next : undefined;
    timer = clock.after(isResting ? PRESENT_LOOK_MS : LOOK_MS, look);
  }
  function lookSoon(): void {
    if (!isResting) return;
    isResting = false;
    timer.cancel();
    timer = clock.after(AFTER_LOSS_MS, look);
  }
  links.on('lost', lookSoon);
  return () => {
    links.off('lost', lookSoon);
    timer.cancel();
  };
}

/**
 * Whether an interface has `address`. NO_ADDRESS never counts as present: it means that the machine
 * had no network at the start, so the search for a real address must go on.
 */
function has(interfaces: Interfaces, address: string): boolean {
  if (address === NO_ADDRESS[familyOf(address)]) return false;
  return Object.values(interfaces).some((entries) =>
    entries?.some((one) => one.address === address),
  );
}

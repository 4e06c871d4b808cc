/**
 * The address that a node announces: by default that of the interface with the default route,
 * watched for changes.
 */

import { readFileSync } from 'node:fs';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import type { Clock, Timer } from '../../lib/clock.ts';

type Interfaces = Readonly<Record<string, readonly NetworkInterfaceInfo[] | undefined>>;

/**
 * Interfaces of container runtimes and the like, whose addresses are not reachable from outside.
 */
const INTERNAL = /^(docker|br-|veth|skein|cni|virbr|flannel)/;

/** The address of a machine without a network: other machines cannot reach it. */
export const NO_ADDRESS = '127.0.0.1';

type AddressWatchComponents = {
  readonly clock: Clock;
  /** Default: the machine's interfaces. */
  readonly interfaces?: () => Interfaces;
  /** Returns the address to announce now. Default: as at a start. */
  readonly choose?: () => string;
};

/** Interval of the checks. An address found by two in a row is adopted. */
const LOOK_MS = 3_000;

/**
 * Returns the default address from the kernel's current routes; NO_ADDRESS on a machine without a
 * network.
 */
export function defaultAddress(): string {
  let routes = '';
  try {
    routes = readFileSync('/proc/net/route', 'latin1');
  } catch {
    // Without the table the first interface is used.
  }
  return chooseAddress(routes, networkInterfaces());
}

/** Chooses the address. `routes` is the text of /proc/net/route. Pure. */
export function chooseAddress(routes: string, interfaces: Interfaces): string {
  const byMetric = routes
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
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
  return NO_ADDRESS;
}

/**
 * Detects that the machine's address differs from the one this node announced: a new DHCP lease,
 * another network, a network that came up after the start. Calls `onMoved` once, with the new
 * address, when `address` is gone and the machine has another one. A machine that merely lost its
 * network has not moved. Returns the function that stops it.
 */
export function watchAddress(
  { clock, interfaces = networkInterfaces, choose = defaultAddress }: AddressWatchComponents,
  address: string,
  onMoved: (address: string) => void,
): () => void {
  let seen: string | undefined;
  let timer: Timer = clock.after(LOOK_MS, look);
  function look(): void {
    const next = has(interfaces(), address) ? address : choose();
    const moved = next !== address && next !== NO_ADDRESS;
    if (moved && next === seen) {
      onMoved(next);
      return;
    }
    seen = moved ? next : undefined;
    timer = clock.after(LOOK_MS, look);
  }
  return () => timer.cancel();
}

/** Without a network at the start there was no address to lose. */
function has(interfaces: Interfaces, address: string): boolean {
  if (address === NO_ADDRESS) return false;
  return Object.values(interfaces).some((entries) =>
    entries?.some((one) => one.address === address),
  );
}

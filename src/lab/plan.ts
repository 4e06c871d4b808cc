/**
 * The names, addresses and directories of a lab as plain data: they follow from its name, its index
 * and the number of nodes. Pure.
 */

import { SkeinError } from '../lib/errors.ts';
import { cidrsOverlap, type IpFamily, nthAddress, parseIp } from '../lib/ip.ts';

/** The values of `lab up --ip-families`. */
export type LabFamilies = 'ipv4' | 'dual' | 'ipv6';

/** The lab's link in one address family. */
export type SubnetPlan = {
  readonly family: IpFamily;
  readonly cidr: string;
  /** The bridge's own address: the hosts' default gateway. It forwards nothing. */
  readonly gateway: string;
  /** The machine's own address. */
  readonly uplinkAddress: string;
};

/**
 * `cone` keeps a sender's port for all destinations, and `symmetric` picks a random port for each
 * destination; both admit only replies. `one-to-one` gives each host an outer address that admits
 * everything, as clouds do.
 */
export const NAT_KINDS = ['cone', 'symmetric', 'one-to-one'] as const;
export type NatKind = (typeof NAT_KINDS)[number];

export type RouterPlan = {
  readonly kind: NatKind;
  readonly netns: string;
  /** The router's port on the lab's switch. */
  readonly port: string;
  readonly mac: string;
  /** One address in each of the lab's subnets. */
  readonly outerAddresses: readonly string[];
  /** The default gateways of its hosts. */
  readonly gateways: readonly string[];
};

/** A host's place behind a router. */
export type NatPlan = {
  readonly router: RouterPlan;
  /** The addresses of the host's interface. */
  readonly privateAddresses: readonly string[];
};

export type HostPlan = {
  /** node1, node2, ...: host name and node name. */
  readonly name: string;
  /** The first of `addresses`. */
  readonly address: string;
  /**
   * One address in each of the lab's subnets. Behind cone or symmetric NAT, only the machine can
   * reach the host at these addresses.
   */
  readonly addresses: readonly string[];
  /** Network namespace of the host. */
  readonly netns: string;
  /** The switch's port of this host (an interface in the switch's namespace, or its router's). */
  readonly port: string;
  readonly mac: string;
  /** Directory of all files of the host. */
  readonly dir: string;
  /** Only for a host behind a NAT router. */
  readonly nat?: NatPlan;
  /** Only for a host outside the main cluster. */
  readonly cluster?: string;
  /** Set if the host joins as an untrusted worker. */
  readonly isWorker?: true;
  /** Set if the host runs a witness instead of a node, and no Docker. */
  readonly isWitness?: true;
};

export type LabPlan = {
  readonly name: string;
  /** Distinguishes the subnets and devices of labs that coexist, 0 to 255. */
  readonly index: number;
  readonly dir: string;
  /** Namespace of the bridge, separate from the machine's own firewall. */
  readonly switchNetns: string;
  /** The machine's own interface in the lab's network. */
  readonly uplink: string;
  /** The primary family first. */
  readonly subnets: readonly SubnetPlan[];
  /** The nodes, then the witness if there is one. */
  readonly hosts: readonly HostPlan[];
  /** The namespace of all hollow workers, which exists only if the lab has some. */
  readonly hollowHost: HostPlan;
};

export const LAB_NODES_MAX = 50;
const NAME = /^[a-z][a-z0-9-]{0,11}$/;

/** Throws config-invalid when `name` is no valid lab name. */
export function checkLabName(name: string): void {
  if (NAME.test(name)) return;
  throw new SkeinError(
    'config-invalid',
    `--name: "${name}" is no lab name: use 1 to 12 lower-case letters, digits and dashes, a letter first`,
  );
}

export type PlanOptions = {
  /** Directory with one directory per lab. */
  readonly root: string;
  readonly name: string;
  readonly index: number;
  /** Hosts node1 to node<nodes>. */
  readonly nodes: number;
  /** The hosts that join as untrusted workers. Default none. */
  readonly workers?: readonly string[];
  /** A further host, `witness`. Default false. */
  readonly witness?: boolean;
  /** Hosts whose address differs from the default for their number. */
  readonly addresses?: Readonly<Record<string, string>>;
  /** Default ipv4. */
  readonly ipFamilies?: LabFamilies;
};

const FAMILIES = { ipv4: ['IPv4'], dual: ['IPv4', 'IPv6'], ipv6: ['IPv6'] } as const;
/** The last byte of an address, which is the same in both families. */
const GATEWAY_BYTE = 1;
const FIRST_HOST_BYTE = 11;
const WITNESS_BYTE = 10;
const FIRST_SPARE_BYTE = 192;
const HOLLOW_BYTE = 253;
const UPLINK_BYTE = 254;

/** Returns the plan of a lab. Throws config-invalid for an invalid name or number of nodes. */
export function planLab(options: PlanOptions): LabPlan {
  const { root, name, index, nodes, addresses = {}, ipFamilies = 'ipv4' } = options;
  checkLabName(name);
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > LAB_NODES_MAX) {
    throw new SkeinError(
      'config-invalid',
      `--nodes: must be a whole number from 1 to ${LAB_NODES_MAX}, got ${nodes}`,
    );
  }
  const dir = `${root}/${name}`;
  const subnets = FAMILIES[ipFamilies].map((family) => planSubnet(family, index));
  const planHost = (host: string, last: number): HostPlan => {
    const byte = lastByte(addresses[host] ?? '') ?? last;
    const own = subnets.map(({ cidr }) => nthAddress(cidr, byte));
    return {
      name: host,
      address: own[0] ?? '',
      addresses: own,
      netns: `skein-${name}-${host}`,
      port: `p-${host}`,
      mac: `02:77:00:00:${hex(index)}:${hex(last)}`,
      dir: `${dir}/${host}`,
      ...(options.workers?.includes(host) && { isWorker: true }),
    };
  };
  return {
    name,
    index,
    dir,
    switchNetns: `skein-${name}-switch`,
    uplink: `skein${index}`,
    subnets,
    hosts: [
      ...Array.from({ length: nodes }, (_, at) => planHost(`node${at + 1}`, FIRST_HOST_BYTE + at)),
      ...(options.witness
        ? [{ ...planHost('witness', WITNESS_BYTE), isWitness: true } as const]
        : []),
    ],
    hollowHost: planHost('hollow', HOLLOW_BYTE),
  };
}

/** Returns the hosts that run a node. */
export function nodesOf({ hosts }: LabPlan): readonly HostPlan[] {
  return hosts.filter(({ isWitness }) => !isWitness);
}

/** Returns a host that has `address` on the lab's link, or whose NAT router has it. */
export function holderOf({ hosts }: LabPlan, address: string): HostPlan | undefined {
  return hosts.find(({ addresses, nat }) =>
    [...addresses, ...(nat?.router.outerAddresses ?? [])].includes(address),
  );
}

/** Throws config-invalid if `address` is not available for `host` in this lab. */
export function checkNewAddress(plan: LabPlan, host: HostPlan, address: string): void {
  const last = lastByte(address) ?? 0;
  const isOnLink = plan.subnets.some(
    ({ cidr }) => parseIp(nthAddress(cidr, last)) === parseIp(address),
  );
  const isTaken = plan.hosts
    .flatMap((other) => [
      ...(other === host && !host.nat ? [] : other.addresses),
      ...(other.nat && other.nat.router !== host.nat?.router
        ? other.nat.router.outerAddresses
        : []),
    ])
    .some((taken) => lastByte(taken) === last);
  if (isOnLink && last > GATEWAY_BYTE && last < HOLLOW_BYTE && !isTaken) return;
  throw new SkeinError(
    'config-invalid',
    `"${address}" cannot be an address of lab ${plan.name}: it must lie in ${plan.subnets.map(({ cidr }) => cidr.replace('/64', '/120')).join(' or ')} and be free`,
  );
}

/** Returns the `n`th (0 to 31) address of the link that no host gets, as for load balancers. */
export function spareAddress(plan: LabPlan, n: number, family: IpFamily): string {
  return nthAddress(planSubnet(family, plan.index).cidr, FIRST_SPARE_BYTE + n);
}

/** Returns the host called `name`; throws config-invalid with the list of hosts. */
export function hostOf(plan: LabPlan, name: string): HostPlan {
  const host = plan.hosts.find((candidate) => candidate.name === name);
  if (host) return host;
  const names = plan.hosts.map((candidate) => candidate.name).join(', ');
  throw new SkeinError(
    'config-invalid',
    `lab ${plan.name} has no host "${name}"; its hosts are ${names}`,
  );
}

/**
 * Returns the lowest free index among those whose subnet overlaps the fewest of the machine's
 * `networks`, since a lab's subnet makes the same addresses elsewhere unreachable. A route that
 * covers all labs, such as a VPN's 10.0.0.0/8, cannot be avoided. Throws when all 256 are taken.
 */
export function freeIndex(taken: ReadonlySet<number>, networks: readonly string[] = []): number {
  const overlaps = (index: number) =>
    networks.filter((network) => cidrsOverlap(network, planSubnet('IPv4', index).cidr)).length;
  const [best] = Array.from({ length: 256 }, (_, index) => ({ index, overlaps: overlaps(index) }))
    .filter(({ index }) => !taken.has(index))
    .sort((one, other) => one.overlaps - other.overlaps);
  if (best) return best.index;
  throw new SkeinError('config-invalid', 'there are 256 labs already; take one down first');
}

function planSubnet(family: IpFamily, index: number): SubnetPlan {
  const cidr = family === 'IPv4' ? `10.77.${index}.0/24` : `fd77:${index}::/64`;
  return {
    family,
    cidr,
    gateway: nthAddress(cidr, GATEWAY_BYTE),
    uplinkAddress: nthAddress(cidr, UPLINK_BYTE),
  };
}

/** Returns the last byte of an IP address; undefined if the text is not an address. */
export function lastByte(address: string): number | undefined {
  const value = parseIp(address);
  return value === undefined ? undefined : Number(value % 256n);
}

function hex(byte: number): string {
  return byte.toString(16).padStart(2, '0');
}

/** A lease's two nftables tables, and the timeout in the kernel that ends their effect. */

import type { Command, FaultLease } from '../../../../faults/types.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { familyOf, hostCidr, type IpFamily, parseRange } from '../../../../lib/ip.ts';
import { runCommand } from '../../../../lib/linux/command.ts';
import {
  attribute,
  NETLINK_NETFILTER,
  NetlinkSocket,
  NLM_F_DUMP,
  readAttributes,
} from '../../../../lib/linux/netlink.ts';

export type Chain = {
  readonly name: string;
  /** For a base chain: `postrouting priority 90`. */
  readonly hook?: string;
  readonly rules: readonly string[];
};

export type Table = {
  readonly family: 'inet' | 'netdev';
  /** Declarations of sets and counters. These keep their contents when the rules are replaced. */
  readonly objects: readonly string[];
  /** The sets that are emptied whenever the rules are replaced. Default: none. */
  readonly emptied?: readonly string[];
  readonly chains: readonly Chain[];
};

/** By IP family: the keyword of its header, and the type of its addresses. */
export const SYNTAX = {
  IPv4: { ip: 'ip', type: 'ipv4_addr' },
  IPv6: { ip: 'ip6', type: 'ipv6_addr' },
} as const;

/**
 * Lets packets pass once the set `active` has timed out. In the `inet` table, it must be the first
 * rule on every path that leads to an effect.
 */
export const UNLESS_EXPIRED = 'meta nfproto != @active accept';
export const NEIGHBOUR_DISCOVERY = 'icmpv6 type 133-137 accept';

const ACTIVE = 'set active { type nf_proto; flags timeout; }';

/** NFT_MSG_GETOBJ of the subsystem nftables, its attributes, and NFTA_COUNTER_PACKETS. */
const GET_OBJECTS = (10 << 8) | 19;
const OBJECT = { table: 1, name: 2, data: 4 } as const;
const COUNTER_PACKETS = 2;
const PROTOCOL_FAMILIES = { inet: 1, netdev: 5 } as const;

export const tableName = ({ id }: Pick<FaultLease, 'id'>): string => `skein-chaos-${id}`;

/**
 * Throws config-invalid unless all are addresses or CIDR blocks. The check is needed because they
 * are inserted into an nftables script.
 */
export function checkAddresses(addresses: readonly string[]): void {
  const malformed = addresses.find(
    (text) => text.includes('%') || !parseRange(text.includes('/') ? text : hostCidr(text)),
  );
  if (malformed === undefined) return;
  throw new SkeinError('config-invalid', `${malformed} is neither an address nor a CIDR block`);
}

/** The anonymous set of those addresses or ranges that are of `family`; undefined if there is none. */
export function setOf(addresses: readonly string[], family: IpFamily): string | undefined {
  const own = new Set(addresses.filter((address) => familyOf(address) === family));
  return own.size === 0 ? undefined : `{ ${[...own].join(', ')} }`;
}

/** Replaces the chains of the lease's tables in one transaction. The first table is the `inet` one. */
export async function replaceTables(lease: FaultLease, tables: readonly Table[]): Promise<void> {
  const name = tableName(lease);
  const ids = tables.map(({ family }) => `${family} ${name}`);
  const isNew = !(await lease.names()).includes('tables');
  const lines: string[] = [];
  for (const { family, objects, emptied = [], chains } of tables) {
    const id = `${family} ${name}`;
    const stale = isNew ? [] : await chainsOf(family, name);
    lines.push(`add table ${id}`, `flush table ${id}`);
    lines.push(...stale.map((chain) => `delete chain ${id} ${chain}`));
    lines.push(`table ${id} {`, ...(family === 'inet' ? [ACTIVE] : []), ...objects);
    for (const { name, hook, rules } of chains) {
      lines.push(`chain ${name} {`, ...(hook ? [`type filter hook ${hook};`] : []), ...rules, '}');
    }
    lines.push('}', ...emptied.map((set) => `flush set ${id} ${set}`));
  }
  await lease.change({
    name: 'tables',
    apply: ['nft', '-f', '-'],
    input: [...lines, renewal(lease)].join('\n'),
    undo: ['nft', ids.map((id) => `add table ${id}; delete table ${id}`).join('; ')],
  });
}

/**
 * Extends the kernel's timeout to the lease's deadline. Does nothing if there are no tables yet.
 */
export async function renewNetworkFault(lease: FaultLease): Promise<void> {
  if (!(await lease.names()).includes('tables')) return;
  await runCommand('nft', ['-f', '-'], { input: renewal(lease) });
}

/**
 * Returns a command that stops the matching, as the timeout would, but keeps the tables. The
 * command fails if the tables are gone.
 */
export function expireCommand(lease: FaultLease): Command {
  return ['nft', 'flush', 'set', 'inet', tableName(lease), 'active'];
}

/** The packets of each named counter in the lease's tables. Rejects if another program removed them. */
export async function readCounters(
  lease: FaultLease,
  family: Table['family'] = 'inet',
): Promise<Record<string, number>> {
  if (!(await lease.names()).includes('tables')) return {};
  const table = tableName(lease);
  const counters = dumpCounters(family, table);
  if (counters.length > 0) return Object.fromEntries(counters);
  throw new SkeinError('network-failed', `the nftables table ${family} ${table} is gone`);
}

function renewal(lease: FaultLease): string {
  const set = `inet ${tableName(lease)} active`;
  // Use at least 1 ms: a timeout of zero would mean no timeout.
  const timeout = `timeout ${Math.max(1, Math.ceil(lease.remainingMs()))}ms`;
  return `flush set ${set}\nadd element ${set} { ipv4 ${timeout}, ipv6 ${timeout} }\n`;
}

async function chainsOf(family: Table['family'], table: string): Promise<string[]> {
  const { nftables } = JSON.parse(await runCommand('nft', ['-j', 'list', 'chains', family])) as {
    readonly nftables: readonly { readonly chain?: Readonly<Record<'table' | 'name', string>> }[];
  };
  return nftables.flatMap(({ chain }) => (chain?.table === table ? [chain.name] : []));
}

/**
 * Reads the counters over netlink. This runs every second, and `nft` would first read all the rules
 * of Services each time.
 */
function dumpCounters(family: Table['family'], table: string): [string, number][] {
  const header = Buffer.from([PROTOCOL_FAMILIES[family], 0, 0, 0]);
  const request = Buffer.concat([header, attribute(OBJECT.table, Buffer.from(`${table}\0`))]);
  const find = (bytes: Buffer | undefined, wanted: number): Buffer | undefined =>
    bytes && readAttributes(bytes).find(({ type }) => type === wanted)?.value;
  const counters: [string, number][] = [];
  const socket = new NetlinkSocket(NETLINK_NETFILTER);
  try {
    for (const part of socket.ask(GET_OBJECTS, NLM_F_DUMP, request)) {
      for (const { payload } of part) {
        const object = payload.subarray(header.length);
        const name = find(object, OBJECT.name)?.subarray(0, -1).toString();
        const packets = find(find(object, OBJECT.data), COUNTER_PACKETS)?.readBigUInt64BE();
        if (name !== undefined && packets !== undefined) counters.push([name, Number(packets)]);
      }
    }
  } finally {
    socket.close();
  }
  return counters;
}

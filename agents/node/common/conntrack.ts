/** Lists and deletes conntrack entries over netlink, under a time budget. */

import type { Clock } from '../../../src/lib/clock.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { TimeBudget } from '../../../src/lib/event-loop/time-budget.ts';
import {
  attribute,
  NETLINK_NETFILTER,
  type NetlinkMessage,
  NetlinkSocket,
  NLM_F_ACK,
  NLM_F_DUMP,
  readAttributes,
} from '../../../src/lib/linux/netlink.ts';
import type { Logger } from '../../../src/lib/logger.ts';

export type FlowEnd = { readonly ip: string; readonly port: number };

/**
 * A conntrack entry: original source and destination, and the reply's source, which differs after
 * DNAT.
 */
export type Flow = {
  readonly from: FlowEnd;
  readonly to: FlowEnd;
  readonly replyFrom: FlowEnd;
};

/**
 * The conntrack table. After an entry is deleted, the flow's next packet passes the NAT rules
 * again.
 */
export interface Conntrack {
  /** Deletes stale UDP entries and returns their number. Never rejects. */
  deleteStaleUdp(isStale: (flow: Flow) => boolean): Promise<number>;
}

/** Messages of the subsystem ctnetlink (1): IPCTNL_MSG_CT_GET and IPCTNL_MSG_CT_DELETE. */
const GET_FLOWS = (1 << 8) | 1;
const DELETE_FLOW = (1 << 8) | 2;
const FAMILY_BYTES = 4;
const IPPROTO_TCP = 6;
const IPPROTO_UDP = 17;
/** Attributes of an entry (CTA_...): the tuples of both directions, id and zone. */
const ORIGINAL = 1;
const REPLY = 2;
const ID = 12;
const ZONE = 18;
/** Attributes of a tuple: addresses (IPv4 as 1 and 2, IPv6 as 3 and 4), and protocol with ports. */
const ADDRESSES = 1;
const PROTOCOL = 2;
/** The nested attributes CTA_PROTOINFO, CTA_PROTOINFO_TCP and CTA_PROTOINFO_TCP_STATE. */
const TCP_STATE_PATH = [4, 1, 1];
/** The states below this one belong to the handshake. */
const TCP_ESTABLISHED = 3;
/** Up to this state at most one end has closed, and the other may still wait for an answer. */
const TCP_CLOSE_WAIT = 5;

/** The flow table of this process's network namespace. Failures are logged: stale flows expire by themselves. */
export function kernelConntrack(log: Logger, clock: Clock): Conntrack {
  return {
    async deleteStaleUdp(isStale) {
      try {
        return (await deleteFlows(readUdpFlow, isStale, clock)).length;
      } catch (error) {
        log.warn({ error: messageOf(error) }, 'deleting stale UDP conntrack entries failed');
        return 0;
      }
    },
  };
}

/**
 * Deletes the stale entries of TCP connections that are open or being opened. Returns the flows of
 * the open connections. Rejects with network-failed.
 */
export async function deleteStaleTcp(
  isStale: (flow: Flow) => boolean,
  clock: Clock,
): Promise<readonly Flow[]> {
  const deleted = await deleteFlows(readTcpFlow, isStale, clock);
  return deleted.filter(({ isEstablished }) => isEstablished);
}

async function deleteFlows<T extends Flow>(
  read: (message: NetlinkMessage) => T | undefined,
  isStale: (flow: Flow) => boolean,
  clock: Clock,
): Promise<T[]> {
  const socket = new NetlinkSocket(NETLINK_NETFILTER);
  try {
    const timeBudget = new TimeBudget(clock);
    const stale: { flow: T; deletion: Buffer }[] = [];
    for (const messages of socket.ask(GET_FLOWS, NLM_F_DUMP, Buffer.alloc(FAMILY_BYTES))) {
      for (const message of messages) {
        const flow = read(message);
        if (flow && isStale(flow)) stale.push({ flow, deletion: deletionOf(message) });
      }
      if (timeBudget.isSpent) await timeBudget.yieldNow();
    }
    const deleted: T[] = [];
    for (const { flow, deletion } of stale) {
      if (deleteEntry(socket, deletion)) deleted.push(flow);
      if (timeBudget.isSpent) await timeBudget.yieldNow();
    }
    return deleted;
  } finally {
    socket.close();
  }
}

/** Returns false if the entry has expired meanwhile. */
function deleteEntry(socket: NetlinkSocket, deletion: Buffer): boolean {
  try {
    for (const _ of socket.ask(DELETE_FLOW, NLM_F_ACK, deletion));
    return true;
  } catch {
    return false;
  }
}

/** Parses a conntrack message into a UDP flow; undefined for other protocols. Pure. */
export function readUdpFlow({ payload }: Pick<NetlinkMessage, 'payload'>): Flow | undefined {
  return readFlow(payload, IPPROTO_UDP);
}

/** Undefined for other protocols, and for a connection that both of its ends have closed. */
function readTcpFlow({ payload }: NetlinkMessage): (Flow & { isEstablished: boolean }) | undefined {
  const flow = readFlow(payload, IPPROTO_TCP);
  if (flow === undefined) return undefined;
  let value: Buffer | undefined = payload.subarray(FAMILY_BYTES);
  for (const wanted of TCP_STATE_PATH) {
    value = value && readAttributes(value).find(({ type }) => type === wanted)?.value;
  }
  const state = value?.[0] ?? TCP_ESTABLISHED;
  return state > TCP_CLOSE_WAIT ? undefined : { ...flow, isEstablished: state >= TCP_ESTABLISHED };
}

function readFlow(payload: Buffer, protocol: number): Flow | undefined {
  let original: Tuple | undefined;
  let reply: Tuple | undefined;
  for (const { type, value } of readAttributes(payload.subarray(FAMILY_BYTES))) {
    if (type === ORIGINAL) {
      original = readTuple(value);
      if (original?.protocol !== protocol) return undefined;
    } else if (type === REPLY) reply = readTuple(value);
  }
  if (original === undefined || reply === undefined) return undefined;
  return { from: original.from, to: original.to, replyFrom: reply.from };
}

/** The payload that deletes this entry, and not a newer one with the same tuple. Pure. */
export function deletionOf({ payload }: Pick<NetlinkMessage, 'payload'>): Buffer {
  const parts = [Buffer.from(payload.subarray(0, FAMILY_BYTES))];
  for (const { type, value } of readAttributes(payload.subarray(FAMILY_BYTES))) {
    if (type === ORIGINAL) parts.push(attribute(type, value, true));
    else if (type === ID || type === ZONE) parts.push(attribute(type, value));
  }
  return Buffer.concat(parts);
}

type Tuple = { readonly protocol: number; readonly from: FlowEnd; readonly to: FlowEnd };

function readTuple(bytes: Buffer): Tuple | undefined {
  const addresses: string[] = [];
  const ports: number[] = [];
  let protocol = 0;
  for (const { type, value } of readAttributes(bytes)) {
    if (type === ADDRESSES)
      for (const part of readAttributes(value)) addresses.push(textOf(part.value));
    if (type !== PROTOCOL) continue;
    for (const part of readAttributes(value)) {
      if (part.type === 1) protocol = part.value.readUInt8(0);
      else if (part.value.length === 2) ports.push(part.value.readUInt16BE(0));
    }
  }
  const [from, to] = addresses;
  const [fromPort, toPort] = ports;
  if (from === undefined || to === undefined || fromPort === undefined || toPort === undefined) {
    return undefined;
  }
  return { protocol, from: { ip: from, port: fromPort }, to: { ip: to, port: toPort } };
}

/** An address as the URL standard writes it, which is how Node prints one. */
function textOf(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.');
  const groups = Array.from({ length: bytes.length / 2 }, (_, at) =>
    bytes.readUInt16BE(2 * at).toString(16),
  );
  return new URL(`http://[${groups.join(':')}]`).hostname.slice(1, -1);
}

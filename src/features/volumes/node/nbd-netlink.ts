/**
 * The generic netlink interface of the kernel's NBD client (linux/nbd-netlink.h). Unlike the ioctl
 * interface, it claims a device atomically, and needs no process to stay behind.
 */

import { constants } from 'node:os';
import {
  attribute,
  NETLINK_GENERIC,
  NetlinkRefusal,
  NetlinkSocket,
  NLM_F_ACK,
  netlinkMessage,
  readAttributes,
} from '../../../lib/linux/netlink.ts';

export type NbdConnection = {
  /** A stream socket on which the handshake is done. The kernel takes its own reference. */
  readonly fd: number;
  /** Names the device's owner. The kernel shows it as /sys/block/nbd<index>/backend. */
  readonly backend: string;
  readonly blockBytes: number;
  /** If false, the kernel takes each completed write for durable. */
  readonly sendsFlushes: boolean;
};

export type NbdSettings = {
  readonly sizeBytes?: number;
  /** A request that takes longer fails, and so do all later ones. With 0 requests wait forever. */
  readonly timeoutSeconds?: number;
};

const CONTROLLER = { id: 16, getFamily: 3, familyId: 1, familyName: 2 };
const COMMAND = { connect: 1, disconnect: 2, reconfigure: 3 };
const ATTRIBUTE = { index: 1, size: 2, block: 3, timeout: 4, flags: 5, sockets: 7, backend: 10 };
const SOCKET = { item: 1, fd: 1 };
const FLAG = { hasFlags: 1, sendFlush: 4 };
const HEADER_BYTES = 4;

/** Every call may block while a device is stalled, and throws network-failed if the kernel refuses. */
export class NbdNetlink {
  readonly #socket = new NetlinkSocket(NETLINK_GENERIC);
  readonly #family: number;

  /** Throws if the module nbd is not loaded. */
  constructor() {
    const name = text(CONTROLLER.familyName, 'nbd');
    const reply = this.#ask(CONTROLLER.id, request(CONTROLLER.getFamily, [name]));
    this.#family = valueIn(reply, CONTROLLER.familyId).readUInt16LE();
  }

  /**
   * Connects a device, which the kernel makes if necessary. Returns false if the device is connected
   * or open. It is empty until it is given a size. It has no timeout, and sends neither discards nor
   * requests to write zeros.
   */
  maybeConnect(index: number, { fd, backend, blockBytes, sendsFlushes }: NbdConnection): boolean {
    const socket = attribute(SOCKET.item, uint32(SOCKET.fd, fd), true);
    const attributes = [
      uint32(ATTRIBUTE.index, index),
      uint64(ATTRIBUTE.size, 0),
      uint64(ATTRIBUTE.block, blockBytes),
      uint64(ATTRIBUTE.timeout, 0),
      uint64(ATTRIBUTE.flags, FLAG.hasFlags | (sendsFlushes ? FLAG.sendFlush : 0)),
      attribute(ATTRIBUTE.sockets, socket, true),
      text(ATTRIBUTE.backend, backend),
    ];
    try {
      this.#ask(this.#family, request(COMMAND.connect, attributes));
      return true;
    } catch (error) {
      if (error instanceof NetlinkRefusal && error.errno === constants.errno.EBUSY) return false;
      throw error;
    }
  }

  /** The kernel refuses this unless the device belongs to `backend`. */
  reconfigure(index: number, backend: string, { sizeBytes, timeoutSeconds }: NbdSettings): void {
    const attributes = [uint32(ATTRIBUTE.index, index), text(ATTRIBUTE.backend, backend)];
    if (sizeBytes !== undefined) attributes.push(uint64(ATTRIBUTE.size, sizeBytes));
    if (timeoutSeconds !== undefined) attributes.push(uint64(ATTRIBUTE.timeout, timeoutSeconds));
    this.#ask(this.#family, request(COMMAND.reconfigure, attributes));
  }

  /** The message that disconnects a device and fails its requests. Any program can send it. */
  disconnectMessage(index: number): Buffer {
    const payload = request(COMMAND.disconnect, [uint32(ATTRIBUTE.index, index)]);
    return netlinkMessage(this.#family, 0, payload);
  }

  disconnect(index: number): void {
    this.#ask(this.#family, request(COMMAND.disconnect, [uint32(ATTRIBUTE.index, index)]));
  }

  /** Returns the attributes of the reply, if there is one. */
  #ask(family: number, payload: Buffer): Buffer {
    const replies: Buffer[] = [];
    for (const part of this.#socket.ask(family, NLM_F_ACK, payload)) {
      for (const one of part) replies.push(Buffer.from(one.payload.subarray(HEADER_BYTES)));
    }
    return Buffer.concat(replies);
  }
}

function request(command: number, attributes: readonly Buffer[]): Buffer {
  const version = 1;
  return Buffer.concat([Buffer.from([command, version, 0, 0]), ...attributes]);
}

function valueIn(attributes: Buffer, type: number): Buffer {
  const found = readAttributes(attributes).find((one) => one.type === type);
  if (found === undefined) throw new Error(`the kernel's reply lacks the attribute ${type}`);
  return found.value;
}

function uint32(type: number, value: number): Buffer {
  return attribute(type, new Uint8Array(Uint32Array.of(value).buffer));
}

function uint64(type: number, value: number): Buffer {
  return attribute(type, new Uint8Array(BigUint64Array.of(BigInt(value)).buffer));
}

function text(type: number, value: string): Buffer {
  return attribute(type, Buffer.from(`${value}\0`));
}

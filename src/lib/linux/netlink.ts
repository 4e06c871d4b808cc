/**
 * Requests to the kernel over netlink(7), where running a program would cost too much. The kernel
 * answers before the call returns, so nothing is awaited; long answers arrive in parts, between
 * which the caller may yield.
 */

import { close } from 'node:fs';
import { SkeinError } from '../errors.ts';
import { koffi } from './ffi.ts';

/** One message: its type and the bytes after the header. Valid until the next part is read. */
export type NetlinkMessage = { readonly type: number; readonly payload: Buffer };
export type NetlinkAttribute = { readonly type: number; readonly value: Buffer };

export const NETLINK_NETFILTER = 12;
export const NETLINK_GENERIC = 16;
const NLM_F_REQUEST = 0x1;
export const NLM_F_ACK = 0x4;
export const NLM_F_DUMP = 0x300;

const AF_NETLINK = 16;
const SOCK_RAW_CLOEXEC = 0x80003;
const MSG_DONTWAIT = 0x40;
const NLMSG_ERROR = 2;
const NLMSG_DONE = 3;
const HEADER_BYTES = 16;
/** The kernel's limit for one part. */
const PART_BYTES_MAX = 64 * 1024;
/** Mask of an attribute's type without the flags for nesting and byte order. */
const TYPE_MASK = 0x3fff;
const NESTED = 0x8000;

type Call = (...args: readonly unknown[]) => number | bigint;
let calls: Readonly<Record<'socket' | 'send' | 'receive', Call>> | undefined;

function load(): NonNullable<typeof calls> {
  const libc = koffi.load('libc.so.6');
  return {
    socket: libc.func('int socket(int domain, int type, int protocol)') as unknown as Call,
    send: libc.func('intptr_t send(int fd, const uint8_t *data, size_t size, int flags)') as never,
    receive: libc.func(
      'intptr_t recv(int fd, _Out_ uint8_t *data, size_t size, int flags)',
    ) as never,
  };
}

/** The kernel has answered a request with an error. */
export class NetlinkRefusal extends SkeinError {
  readonly errno: number;

  constructor(type: number, errno: number) {
    super('network-failed', `netlink message ${type}: error ${errno}`);
    this.errno = errno;
  }
}

/**
 * A netlink socket in this process's network namespace. Every method throws network-failed on an
 * error of the kernel.
 */
export class NetlinkSocket {
  readonly #fd: number;
  readonly #part = Buffer.allocUnsafe(PART_BYTES_MAX);

  /** Opens a socket for `protocol`, such as NETLINK_NETFILTER. Must be closed. */
  constructor(protocol: number) {
    calls ??= load();
    this.#fd = Number(calls.socket(AF_NETLINK, SOCK_RAW_CLOEXEC, protocol));
    if (this.#fd < 0) throw new SkeinError('network-failed', 'the kernel opens no netlink socket');
  }

  /** Sends one request and yields the parts of its response until the last. */
  *ask(type: number, flags: number, payload: Buffer): Generator<readonly NetlinkMessage[], void> {
    const request = netlinkMessage(type, flags, payload);
    if (Number(calls?.send(this.#fd, request, request.length, 0)) !== request.length) {
      throw new SkeinError('network-failed', `the kernel takes no netlink message ${type}`);
    }
    for (;;) {
      const size = Number(calls?.receive(this.#fd, this.#part, PART_BYTES_MAX, MSG_DONTWAIT));
      if (size <= 0) return; // A response without an end message is complete.
      const messages = readMessages(this.#part.subarray(0, size));
      const end = messages.findIndex((message) => message.type <= NLMSG_DONE);
      yield end < 0 ? messages : messages.slice(0, end);
      if (end < 0) continue;
      const errno = messages[end]?.type === NLMSG_ERROR ? errorOf(messages[end]) : 0;
      if (errno === 0) return;
      throw new NetlinkRefusal(type, errno);
    }
  }

  /**
   * Closes the socket in libuv's thread pool. Soon after a change of nftables, the kernel blocks the
   * close of any netfilter socket until it has freed the old rules, which can take tens of
   * milliseconds.
   */
  close(): void {
    close(this.#fd, () => {});
  }
}

const errorOf = ({ payload }: NetlinkMessage): number => -payload.readInt32LE(0);

/** Encodes a request with its header. */
export function netlinkMessage(type: number, flags: number, payload: Buffer): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(HEADER_BYTES + payload.length, 0);
  header.writeUInt16LE(type, 4);
  header.writeUInt16LE(flags | NLM_F_REQUEST, 6);
  return Buffer.concat([header, payload]);
}

/** Parses the messages of one part; omits a truncated one. */
export function readMessages(part: Buffer): readonly NetlinkMessage[] {
  const messages: NetlinkMessage[] = [];
  for (let at = 0; at + HEADER_BYTES <= part.length; ) {
    const size = part.readUInt32LE(at);
    if (size < HEADER_BYTES || at + size > part.length) break;
    messages.push({
      type: part.readUInt16LE(at + 4),
      payload: part.subarray(at + HEADER_BYTES, at + size),
    });
    at += aligned(size);
  }
  return messages;
}

/** Parses consecutive attributes; omits a truncated one. */
export function* readAttributes(bytes: Buffer): Generator<NetlinkAttribute, void> {
  for (let at = 0; at + 4 <= bytes.length; ) {
    const size = bytes.readUInt16LE(at);
    if (size < 4 || at + size > bytes.length) return;
    yield {
      type: bytes.readUInt16LE(at + 2) & TYPE_MASK,
      value: bytes.subarray(at + 4, at + size),
    };
    at += aligned(size);
  }
}

/** Encodes an attribute. */
export function attribute(type: number, value: Uint8Array, nested = false): Buffer<ArrayBuffer> {
  const bytes = Buffer.alloc(aligned(4 + value.length));
  bytes.writeUInt16LE(4 + value.length, 0);
  bytes.writeUInt16LE(nested ? type | NESTED : type, 2);
  bytes.set(value, 4);
  return bytes;
}

const aligned = (size: number): number => (size + 3) & ~3;

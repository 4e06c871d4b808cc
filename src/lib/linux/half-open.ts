/**
 * Half-open TCP connections, which test a port without reaching its program. A socket filter drops
 * the SYN-ACK, so the handshake never ends and the server accepts nothing; the socket's count of
 * dropped packets shows that it came.
 */

import { constants } from 'node:os';
import { SkeinError } from '../errors.ts';
import { familyOf } from '../ip.ts';
import { koffi } from './ffi.ts';
import { ADDRESS_FAMILY, socketAddress } from './socket-address.ts';

/** `refused`: by a reset or ICMP port unreachable. `unreachable`: any other error. */
export type SynAnswer = 'open' | 'refused' | 'unreachable';

export type HalfOpen = {
  /** Undefined while nothing has answered. */
  answer(): SynAnswer | undefined;
  close(): void;
};

/**
 * The maximum segment size in the SYN, by which rules on other machines recognize it. It is too small
 * for a tunnel to clamp it, and too large for the usual filters of tiny segments.
 */
export const PROBE_MSS = 1003;

const SOCK_STREAM_NONBLOCK_CLOEXEC = 0x80801;
const SOL_SOCKET = 1;
const SO = { ERROR: 4, ATTACH_FILTER: 26, MARK: 36, MEMINFO: 55 };
const SOL_TCP = 6;
const TCP_MAXSEG = 2;
const SK_MEMINFO_DROPS = 8;

const libc = koffi.load('libc.so.6');
const Instruction = koffi.struct({ code: 'uint16_t', jt: 'uint8_t', jf: 'uint8_t', k: 'uint32_t' });
const Program = koffi.struct({ length: 'uint16_t', instructions: koffi.pointer(Instruction) });
const socket = libc.func('int socket(int domain, int type, int protocol)');
const connect = libc.func('int connect(int fd, const void *address, uint32_t bytes)');
const close = libc.func('int close(int fd)');
const getOption = libc.func('int getsockopt(int fd, int level, int name, void *to, void *bytes)');
const setOption = libc.func('int setsockopt(int fd, int level, int name, void *value, int bytes)');
const setProgram = libc.func('setsockopt', 'int', [
  'int',
  'int',
  'int',
  koffi.pointer(Program),
  'int',
]);

/** Classic BPF: load the flags of the TCP header, and keep the packet unless SYN is set. */
const DROP_SYN = [
  { code: 0x30, jt: 0, jf: 0, k: 13 },
  { code: 0x45, jt: 0, jf: 1, k: 0x02 },
  { code: 0x06, jt: 0, jf: 0, k: 0 },
  { code: 0x06, jt: 0, jf: 0, k: 0xffff },
];

/** Sends a SYN with the packet mark `mark`. Must be closed. Throws network-failed without a socket. */
export function sendSyn(address: string, port: number, mark: number): HalfOpen {
  const target = socketAddress(address, port);
  const fd: number = socket(ADDRESS_FAMILY[familyOf(address)], SOCK_STREAM_NONBLOCK_CLOEXEC, 0);
  const program = { length: DROP_SYN.length, instructions: DROP_SYN };
  const isReady =
    fd >= 0 &&
    setProgram(fd, SOL_SOCKET, SO.ATTACH_FILTER, program, koffi.sizeof(Program)) === 0 &&
    setOption(fd, SOL_TCP, TCP_MAXSEG, Uint32Array.of(PROBE_MSS), 4) === 0 &&
    setOption(fd, SOL_SOCKET, SO.MARK, Uint32Array.of(mark), 4) === 0;
  if (!isReady) {
    const text = `the kernel gives no socket for a probe: error ${koffi.errno()}`;
    if (fd >= 0) close(fd);
    throw new SkeinError('network-failed', text);
  }
  const isSent =
    connect(fd, target, target.length) === 0 || koffi.errno() === constants.errno.EINPROGRESS;
  let error = isSent ? 0 : koffi.errno();
  return {
    answer() {
      error ||= readOption(fd, SO.ERROR, 0);
      if (error !== 0) return error === constants.errno.ECONNREFUSED ? 'refused' : 'unreachable';
      return readOption(fd, SO.MEMINFO, SK_MEMINFO_DROPS) > 0 ? 'open' : undefined;
    },
    close: () => void close(fd),
  };
}

function readOption(fd: number, name: number, index: number): number {
  const values = new Uint32Array(index + 1);
  getOption(fd, SOL_SOCKET, name, values, Uint32Array.of(values.byteLength));
  return values[index] ?? 0;
}

/** ptrace(2) and waitpid(2), as far as the faults use them. All calls return at once. */

import { readFileSync } from 'node:fs';
import { koffi } from '../lib/linux/ffi.ts';

const REQUEST = {
  pokeUser: 6,
  detach: 17,
  syscall: 24,
  seize: 0x4206,
  interrupt: 0x4207,
  listen: 0x4208,
  syscallInfo: 0x420e,
} as const;
/** TRACESYSGOOD, TRACEFORK, TRACEVFORK, TRACECLONE and TRACEEXEC. */
const FOLLOW_ALL = 0x1f;
const EVENT_STOP = 128;
const SYSCALL_TRAP = 0x85;
const SIGTRAP = 5;
/** WNOHANG and __WALL. */
const WAIT_FLAGS = 0x40000001;
const AUDIT_ARCH_X86_64 = 0xc000003e;
/** Offsets in `struct user` of x86-64. */
const REGISTER = { result: 80, secondArgument: 104, number: 120 } as const;

/** Why a thread has stopped. A `signal` must be passed on when the thread goes on. */
export type Stop = { readonly tid: number } & (
  | { readonly kind: 'gone' | 'syscall' | 'event' | 'job-control' }
  | { readonly kind: 'signal'; readonly signal: number }
);

export type SyscallStop =
  | { readonly kind: 'entry'; readonly number: number; readonly args: readonly bigint[] }
  | { readonly kind: 'exit'; readonly result: number }
  | { readonly kind: 'other' };

const libc = koffi.load('libc.so.6');
const ptrace = libc.func('long ptrace(int request, int tid, long address, long data)');
const ptraceInto = libc.func('long ptrace(int request, int tid, long size, void *buffer)');
const waitpid = libc.func('int waitpid(int tid, void *status, int flags)');
const status = Buffer.alloc(4);
const info = Buffer.alloc(88); // struct ptrace_syscall_info

/**
 * Traces the thread and asks it to stop; with `follow`, also its future children and threads.
 * Returns false if it has ended or is traced by this process already. Throws if the kernel refuses.
 */
export function attach(tid: number, follow: boolean): boolean {
  if (ptrace(REQUEST.seize, tid, 0, follow ? FOLLOW_ALL : 0) === 0) {
    interrupt(tid);
    return true;
  }
  const tracer = tracerOf(tid);
  if (tracer === undefined || tracer === process.pid) return false;
  throw new Error(
    tracer === 0
      ? 'the kernel refuses to trace it: Skein needs CAP_SYS_PTRACE, and kernel.yama.ptrace_scope below 3'
      : 'a debugger or another experiment traces it already: end that first',
  );
}

/**
 * Returns the pid of the thread's tracer: 0 if there is none, undefined if the thread has ended.
 */
function tracerOf(tid: number): number | undefined {
  try {
    const text = readFileSync(`/proc/${tid}/status`, 'latin1');
    return /^State:\s+[ZX]/m.test(text)
      ? undefined
      : Number(/^TracerPid:\s+(\d+)/m.exec(text)?.[1]);
  } catch {
    return undefined;
  }
}

export function interrupt(tid: number): void {
  ptrace(REQUEST.interrupt, tid, 0, 0);
}

/** Returns the next stop of this thread, or of any; undefined if there is none yet. */
export function nextStop(only = -1): Stop | undefined {
  const tid: number = waitpid(only, status, WAIT_FLAGS);
  if (tid === 0 || (tid < 0 && only < 0)) return undefined;
  if (tid < 0) return { tid: only, kind: 'gone' };
  const word = status.readInt32LE();
  const [signal, event] = [(word >> 8) & 0xff, word >> 16];
  if ((word & 0xff) !== 0x7f) return { tid, kind: 'gone' };
  if (signal === SYSCALL_TRAP) return { tid, kind: 'syscall' };
  if (event === 0) return { tid, kind: 'signal', signal };
  return { tid, kind: event === EVENT_STOP && signal !== SIGTRAP ? 'job-control' : 'event' };
}

const signalOf = (stop: Stop): number => (stop.kind === 'signal' ? stop.signal : 0);

/** Lets the thread run to its next system call. A thread that SIGSTOP has stopped stays stopped. */
export function resume(stop: Stop): void {
  const request = stop.kind === 'job-control' ? REQUEST.listen : REQUEST.syscall;
  ptrace(request, stop.tid, 0, signalOf(stop));
}

export function detach(stop: Stop): void {
  ptrace(REQUEST.detach, stop.tid, 0, signalOf(stop));
}

/** Describes a stop of the kind `syscall`. */
export function syscallOf(tid: number): SyscallStop {
  const isKnown = ptraceInto(REQUEST.syscallInfo, tid, info.length, info) > 0;
  if (!isKnown || info.readUInt32LE(4) !== AUDIT_ARCH_X86_64) return { kind: 'other' };
  if (info[0] === 2) return { kind: 'exit', result: Number(info.readBigInt64LE(24)) };
  if (info[0] !== 1) return { kind: 'other' };
  const args = [32, 40, 48, 56, 64, 72].map((offset) => info.readBigInt64LE(offset));
  return { kind: 'entry', number: info.readInt32LE(24), args };
}

/**
 * Makes the kernel skip the system call. Use it while the thread is stopped at the call's entry.
 */
export function cancelSyscall(tid: number): void {
  ptrace(REQUEST.pokeUser, tid, REGISTER.number, -1);
}

/** Makes the system call return `result`. Use it while the thread is stopped at the call's exit. */
export function setResult(tid: number, result: number): void {
  ptrace(REQUEST.pokeUser, tid, REGISTER.result, result);
}

/**
 * Sets a system call's second argument. The caller must restore the old value at the call's exit,
 * because programs expect the register to be unchanged.
 */
export function setSecondArgument(tid: number, value: number): void {
  ptrace(REQUEST.pokeUser, tid, REGISTER.secondArgument, value);
}

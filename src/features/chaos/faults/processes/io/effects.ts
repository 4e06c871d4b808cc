/** Decides whether a fault hits a system call, and changes the call's result. */

import { closeSync, constants, fstatSync, openSync, readFileSync, writeSync } from 'node:fs';
import { cancelSyscall, setResult, setSecondArgument } from '../../../../../faults/ptrace.ts';
import { type Memory, withMemory } from '../memory.ts';
import type { Count } from '../serve.ts';
import { ATTRIBUTES_BYTES, overrideAttributes } from './attributes.ts';
import { type IoAction, type IoFault, type Mistake, mistakesIn, pathMatcher } from './fault.ts';
import { spelledBelow } from './links.ts';
import { type Caller, descriptorOf, findSubmitted, methodsOf, pathOf } from './operands.ts';
import { CLOSE, type Data, fileCall, IO_SUBMIT, type Operand } from './system-calls.ts';

/** What the tracer does for a call: hold the thread before it, or call `atExit` after it. */
export type Effect = { readonly delayMs?: number; readonly atExit?: (result: number) => void };

/**
 * The kinds of call data that an action changes. Actions that are not listed apply to every call.
 */
const CHANGED: Partial<Record<IoAction['kind'], readonly Data['kind'][]>> = {
  attrOverride: ['stat', 'statx'],
  mistake: ['read', 'readv', 'write'],
};
const IOVEC_BYTES = 16;
/** Opens a file without access to its content. */
const O_PATH = 0x200000;
/** Only this many bytes of one call's data are corrupted, which bounds the tracer's memory. */
const MISTAKEN_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Returns the function that decides the effect when a thread enters a system call. That function
 * and `atExit` throw if the call's arguments are invalid.
 */
export function effectsOf(
  fault: IoFault,
  count: Count,
): (number: number, caller: Caller) => Effect | undefined {
  const { action, percent } = fault;
  const fits = pathMatcher(fault);
  const isHit = (tid: number, path: string): boolean =>
    path.startsWith('/') && (fits(path) || fits(spelledBelow(tid, fault.directory, path) ?? path));
  const matches = (caller: Caller, operand: Operand): boolean =>
    isHit(caller.tid, pathOf(caller, operand)) &&
    (fault.methods.length === 0 ||
      methodsOf(caller, operand).some((method) => fault.methods.includes(method)));
  return (number, caller) => {
    const { operands = [], data } = fileCall(number, caller.args) ?? {};
    const changed = CHANGED[action.kind];
    if (changed !== undefined && (data === undefined || !changed.includes(data.kind)))
      return undefined;
    if (Math.random() * 100 >= percent) return undefined;
    if (number === IO_SUBMIT) {
      const first = findSubmitted(caller, matches);
      if (first < 0) return undefined;
      if (first > 0 && action.kind === 'fault') return submitOnly(caller, first);
    } else if (!operands.some((operand) => matches(caller, operand))) return undefined;
    if (action.kind === 'latency') {
      count('operationsDelayed');
      return { delayMs: action.delayMs };
    }
    if (action.kind === 'fault') {
      count('operationsFailed');
      // Let close(2) run, because a real close releases the descriptor even when it fails.
      if (number !== CLOSE) cancelSyscall(caller.tid);
      return { atExit: () => setResult(caller.tid, -action.errno) };
    }
    return data && { atExit: (result) => change(action, { ...caller, data, result }, count) };
  };
}

/**
 * Shortens an io_submit to the `requests` before the first one that should fail, as the kernel does
 * when it refuses a request. The program's next call then starts with the failing request.
 */
function submitOnly({ tid, args }: Caller, requests: number): Effect {
  setSecondArgument(tid, requests);
  return { atExit: () => setSecondArgument(tid, Number(args[1])) };
}

type Finished = Caller & { readonly data: Data; readonly result: number };

function change(action: IoAction, call: Finished, count: Count): void {
  const { tid, args, data, result } = call;
  if (action.kind === 'mistake' && result > 0) {
    if (makeMistakes(action.mistake, call)) count('operationsCorrupted');
  } else if (action.kind === 'attrOverride' && result === 0) {
    if (data.kind !== 'stat' && data.kind !== 'statx') return;
    const [structure, address] = [data.kind, Number(args[data.buffer])];
    withMemory(tid, (memory) => {
      const bytes = memory.read(address, ATTRIBUTES_BYTES);
      overrideAttributes(bytes, structure, action.attributes);
      memory.write(address, bytes);
    });
    count('attributesOverridden');
  }
}

type Parts = ReturnType<typeof mistakesIn>;

function makeMistakes(mistake: Mistake, call: Finished): boolean {
  const { tid, args, data, result } = call;
  const parts = mistakesIn(Math.min(result, MISTAKEN_BYTES_MAX), mistake, Math.random);
  if (data.kind === 'write') return overwriteFile(call, data.offset, parts);
  const address = Number(args[data.buffer]);
  withMemory(tid, (memory) => {
    const buffers =
      data.kind === 'read'
        ? [{ address, length: result }]
        : vectorAt(memory, address, Number(args[2]));
    let start = 0;
    for (const buffer of buffers) {
      for (const { offset, bytes } of parts) {
        const inside = bytes.subarray(
          Math.max(0, start - offset),
          Math.max(0, start + buffer.length - offset),
        );
        if (inside.length > 0) memory.write(buffer.address + Math.max(0, offset - start), inside);
      }
      start += buffer.length;
    }
  });
  return true;
}

function vectorAt(memory: Memory, address: number, length: number) {
  const bytes = memory.read(address, length * IOVEC_BYTES);
  return Array.from({ length }, (_, index) => ({
    address: Number(bytes.readBigUInt64LE(index * IOVEC_BYTES)),
    length: Number(bytes.readBigUInt64LE(index * IOVEC_BYTES + 8)),
  }));
}

/**
 * Writes the corrupted `parts` into the file after a write call. Another thread may have reused the
 * descriptor for any other file since the call. So the file is written only if the traced thread
 * itself has exactly that file open for writing.
 */
function overwriteFile(call: Finished, offsetAt: number | undefined, parts: Parts): boolean {
  const descriptor = descriptorOf(call, 0);
  const handle = openSync(`/proc/${call.tid}/fd/${descriptor}`, O_PATH);
  try {
    const theirs = openFileOf(`/proc/${call.tid}/fdinfo/${descriptor}`);
    const isSame = theirs.identity === openFileOf(`/proc/self/fdinfo/${handle}`).identity;
    const isWritable = (theirs.flags & (constants.O_WRONLY | constants.O_RDWR)) !== 0;
    const stat = fstatSync(handle);
    if (!isSame || !isWritable || !stat.isFile()) return false;
    const given = offsetAt === undefined ? -1 : Number(call.args[offsetAt]);
    const isAppended = (theirs.flags & constants.O_APPEND) !== 0;
    let start = given;
    if (given < 0) start = theirs.position - call.result;
    else if (isAppended) start = stat.size - call.result;
    // Write only within the file's size. That excludes the files of /proc, which have no size: a
    // write to them would be checked against this process's privileges, not the container's.
    if (start < 0 || start + call.result > stat.size) return false;
    const file = openSync(`/proc/self/fd/${handle}`, constants.O_WRONLY);
    try {
      for (const { offset, bytes } of parts)
        writeSync(file, bytes, 0, bytes.length, start + offset);
    } finally {
      closeSync(file);
    }
    return true;
  } finally {
    closeSync(handle);
  }
}

function openFileOf(fdinfo: string) {
  const text = readFileSync(fdinfo, 'latin1');
  const field = (name: string): string =>
    new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(text)?.[1] ?? '';
  // Kernels before 5.14 omit the inode. The path then takes its place, so that no two identities
  // are equal and nothing is written.
  const identity = `${field('mnt_id')} ${field('ino') || fdinfo}`;
  return { identity, position: Number(field('pos')), flags: Number.parseInt(field('flags'), 8) };
}

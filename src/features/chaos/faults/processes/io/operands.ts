/** Finds the file that a stopped thread's system call names. */

import { readlinkSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { withMemory } from '../memory.ts';
import { ON_DIRECTORY, type Operand, SUBMITTED } from './system-calls.ts';

/** A thread at a system call. */
export type Caller = { readonly tid: number; readonly args: readonly bigint[] };

const AT_FDCWD = -100;
const PATH_MAX = 4096;
/** Offsets in `struct iocb`. */
const IOCB = { opcode: 16, descriptor: 20, end: 24 } as const;
/** The most requests of one io_submit that are examined, to bound the work. Further ones pass. */
const REQUESTS_MAX = 4096;

export const descriptorOf = ({ args }: Caller, position: number): number =>
  Number(BigInt.asIntN(32, args[position] ?? 0n));

/** The path as the container sees it. Throws if the arguments are invalid. */
export function pathOf(caller: Caller, { fd, path }: Operand): string {
  const name = path === undefined ? '' : textAt(caller.tid, Number(caller.args[path]));
  if (name.startsWith('/')) return resolve(name);
  const descriptor = fd === undefined ? AT_FDCWD : descriptorOf(caller, fd);
  const link = descriptor === AT_FDCWD ? 'cwd' : `fd/${descriptor}`;
  const start = readlinkSync(`/proc/${caller.tid}/${link}`).replace(/ \(deleted\)$/, '');
  // Sockets and pipes have names such as `pipe:[123]`.
  return start.startsWith('/') ? resolve(start, name) : start;
}

/** The operand's methods, which for some calls depend on whether the file is a directory. */
export function methodsOf(caller: Caller, { methods, fd = 0 }: Operand): readonly string[] {
  if (!methods.some((method) => method in ON_DIRECTORY)) return methods;
  const isDirectory = statSync(`/proc/${caller.tid}/fd/${descriptorOf(caller, fd)}`).isDirectory();
  return isDirectory ? methods.map((method) => ON_DIRECTORY[method] ?? method) : methods;
}

/** The position of the first request of an io_submit that `matches`, or -1. */
export function findSubmitted(
  { tid, args: [, count, list] }: Caller,
  matches: (request: Caller, operand: Operand) => boolean,
): number {
  return withMemory(tid, (memory) => {
    const length = Math.min(Number(count), REQUESTS_MAX);
    const pointers = memory.read(Number(list), 8 * length);
    return Array.from({ length }).findIndex((_, at) => {
      const iocb = memory.read(Number(pointers.readBigUInt64LE(8 * at)), IOCB.end);
      const operand = SUBMITTED[iocb.readUInt16LE(IOCB.opcode)];
      const args = [BigInt(iocb.readUInt32LE(IOCB.descriptor))];
      return operand !== undefined && matches({ tid, args }, operand);
    });
  });
}

function textAt(tid: number, address: number): string {
  if (address === 0) return '';
  const bytes = withMemory(tid, (memory) => memory.read(address, PATH_MAX));
  return bytes.toString('utf8', 0, Math.max(0, bytes.indexOf(0)));
}

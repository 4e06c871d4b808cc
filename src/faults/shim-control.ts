/**
 * The control block of the lab's shim (src/lab/fault-shim.c): a file of one page that the Skein
 * process of a lab host has mapped, with the faults of its disk and wall clock.
 */

import { open, readFile } from 'node:fs/promises';
import { SkeinError } from '../lib/errors.ts';

/**
 * The fault of one kind of system call. `grow`: only writes that would extend a file fail, as on a
 * full disk.
 */
export type CallFault =
  | { readonly kind: 'fail' | 'grow'; readonly error: DiskErrorName }
  | { readonly kind: 'delay'; readonly delayMs: number }
  | { readonly kind: 'hang' };

/**
 * `sync`: fsync and the like. `write`: writes to files. `change`: creating, renaming and truncating
 * files.
 */
export type DiskFaults = Readonly<Partial<Record<DiskCall, CallFault>>>;

export type HostFaults = {
  readonly disk: DiskFaults;
  /** Offset of the host's wall clock, in ms; negative when it is behind. */
  readonly clockOffsetMs: number;
};

export type DiskCall = (typeof CALLS)[number];
export type DiskErrorName = keyof typeof ERRORS;

/** Number of calls affected by a fault. */
export type FaultsMet = Readonly<Record<DiskCall, number>>;

/** The variable that names the control block to a process with the shim. */
export const CONTROL_BLOCK_VARIABLE = 'SKEIN_FAULTS';

export const NO_FAULTS: HostFaults = { disk: {}, clockOffsetMs: 0 };

const CALLS = ['sync', 'write', 'change'] as const;
const ERRORS = { EIO: 5, EROFS: 30, ENOSPC: 28 } as const;
const ACTIONS = { fail: 1, delay: 2, hang: 3, grow: 4 } as const;
const BLOCK_BYTES = 4096;
const MAGIC = 0x746c6166;
const VERSION = 1;
const CLOCK_AT = 8;
const FAULTS_AT = 16;
const FAULT_BYTES = 16;
const MET_AT = 64;
const NS_PER_MS = 1_000_000n;
/** The largest clock offset in either direction: one day. Beyond that, a wrong clock is obvious. */
export const CLOCK_OFFSET_MS_MAX = 86_400_000;

/**
 * Encodes the part of a control block that the lab writes: everything before the counters. Pure.
 */
export function encodeFaults({ disk, clockOffsetMs }: HostFaults): Buffer {
  const block = Buffer.alloc(MET_AT);
  block.writeUInt32LE(MAGIC, 0);
  block.writeUInt32LE(VERSION, 4);
  block.writeBigInt64LE(BigInt(Math.round(clockOffsetMs)) * NS_PER_MS, CLOCK_AT);
  for (const [at, call] of CALLS.entries()) {
    const fault = disk[call];
    if (fault === undefined) continue;
    const offset = FAULTS_AT + at * FAULT_BYTES;
    block.writeUInt32LE(ACTIONS[fault.kind], offset);
    if ('error' in fault) block.writeInt32LE(ERRORS[fault.error], offset + 4);
    if ('delayMs' in fault) block.writeUInt32LE(fault.delayMs, offset + 8);
  }
  return block;
}

/**
 * Decodes a control block: the faults, and how many calls they affected. Throws data-damaged when
 * it is malformed. Pure.
 */
export function decodeFaults(block: Buffer): HostFaults & { readonly met: FaultsMet } {
  if (block.length < BLOCK_BYTES || block.readUInt32LE(0) !== MAGIC) {
    throw new SkeinError('data-damaged', 'this is no control block of faults');
  }
  const disk: Partial<Record<DiskCall, CallFault>> = {};
  const met = { sync: 0, write: 0, change: 0 };
  for (const [at, call] of CALLS.entries()) {
    const fault = decodeFault(block, FAULTS_AT + at * FAULT_BYTES);
    if (fault !== undefined) disk[call] = fault;
    met[call] = Number(block.readBigUInt64LE(MET_AT + at * 8));
  }
  return { disk, clockOffsetMs: Number(block.readBigInt64LE(CLOCK_AT) / NS_PER_MS), met };
}

function decodeFault(block: Buffer, offset: number): CallFault | undefined {
  const code = block.readUInt32LE(offset);
  const number = block.readInt32LE(offset + 4);
  const error = (Object.keys(ERRORS) as DiskErrorName[]).find((name) => ERRORS[name] === number);
  if (code === ACTIONS.delay) return { kind: 'delay', delayMs: block.readUInt32LE(offset + 8) };
  if (code === ACTIONS.hang) return { kind: 'hang' };
  if (code === ACTIONS.fail) return { kind: 'fail', error: error ?? 'EIO' };
  if (code === ACTIONS.grow) return { kind: 'grow', error: error ?? 'ENOSPC' };
  return undefined;
}

/** Returns a control block without faults. */
export function emptyControlBlock(): Buffer {
  const block = Buffer.alloc(BLOCK_BYTES);
  encodeFaults(NO_FAULTS).copy(block);
  return block;
}

/** Returns the faults, and how many calls they affected; undefined without the file. */
export async function readControlBlock(
  path: string,
): Promise<ReturnType<typeof decodeFaults> | undefined> {
  const block = await readFile(path).catch(() => undefined);
  return block && decodeFaults(block);
}

/**
 * Replaces the given faults with immediate effect. If the file is missing, throws config-invalid
 * with the remedy.
 */
export async function changeControlBlock(path: string, change: Partial<HostFaults>): Promise<void> {
  const file = await open(path, 'r+').catch((cause: unknown) => {
    throw new SkeinError(
      'config-invalid',
      'this lab has no faults of disk and clock; start one that has with: skein lab up --faults',
      { cause },
    );
  });
  try {
    const faults = { ...decodeFaults(await file.readFile()), ...change };
    // In place and in one write: the process has the file mapped.
    await file.write(encodeFaults(faults), 0, MET_AT, 0);
  } finally {
    await file.close();
  }
}

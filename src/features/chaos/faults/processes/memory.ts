/** The memory of another process. */

import { closeSync, openSync, readSync, writeSync } from 'node:fs';

export interface Memory {
  /** Returns fewer bytes if the mapping ends. */
  read(address: number, length: number): Buffer;
  write(address: number, bytes: Uint8Array): void;
}

/**
 * Calls `use` with access to the process's current address space. If the process calls exec
 * meanwhile, accesses fail or return nothing.
 */
export function withMemory<T>(pid: number, use: (memory: Memory) => T): T {
  const fd = openSync(`/proc/${pid}/mem`, 'r+');
  try {
    return use({
      read(address, length) {
        const bytes = Buffer.alloc(length);
        return bytes.subarray(0, readSync(fd, bytes, 0, length, address));
      },
      write: (address, bytes) => void writeSync(fd, bytes, 0, bytes.length, address),
    });
  } finally {
    closeSync(fd);
  }
}

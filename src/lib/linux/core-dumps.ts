/**
 * Disables core dumps: a core file would contain the process's memory, with keys and Secrets in
 * plain text. A soft limit of zero (RLIMIT_CORE) keeps the kernel from writing one; collectors that
 * cores are piped to (systemd-coredump, apport) respect it as well.
 */

import { koffi } from './ffi.ts';

const RLIMIT_CORE = 4;
/** struct rlimit: two 64-bit numbers, the soft and the hard limit. */
const LIMIT_BYTES = 16;

type LimitCall = (resource: number, limit: Buffer) => number;

/** Sets RLIMIT_CORE to zero for this process and its children. Returns false if that fails. */
export function forbidCoreDumps(): boolean {
  if (process.platform !== 'linux') return false;
  const library = koffi.load('libc.so.6');
  const get = library.func('int getrlimit(int resource, void *limit)') as unknown as LimitCall;
  const set = library.func(
    'int setrlimit(int resource, const void *limit)',
  ) as unknown as LimitCall;
  const limit = Buffer.alloc(LIMIT_BYTES);
  if (get(RLIMIT_CORE, limit) !== 0) return false;
  limit.writeBigUInt64LE(0n, 0);
  return set(RLIMIT_CORE, limit) === 0;
}

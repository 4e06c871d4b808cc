/** Makes a named pipe. Node has no call for that. */

import { getSystemErrorMessage } from 'node:util';
import { koffi } from './ffi.ts';

let mkfifo: ((path: string, mode: number) => number) | undefined;

/** Only its owner can open it. The call is synchronous, so `path` should be on a tmpfs. */
export function makeFifo(path: string): void {
  mkfifo ??= koffi.load('libc.so.6').func('int mkfifo(const char *path, unsigned int mode)');
  if (mkfifo(path, 0o600) === 0) return;
  throw new Error(`cannot make the FIFO ${path}: ${getSystemErrorMessage(-koffi.errno())}`);
}

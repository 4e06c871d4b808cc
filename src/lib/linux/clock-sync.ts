/** Whether a time service synchronizes the machine's clock. */

import { koffi } from './ffi.ts';

const TIME_ERROR = 5;
const TIMEX_BYTES = 256;

let adjtimex: ((timex: Buffer) => number) | undefined;

/** Reads the kernel's NTP state; adjtimex(2) with modes 0 changes nothing. False outside Linux. */
export function isClockSynchronized(): boolean {
  if (process.platform !== 'linux') return false;
  adjtimex ??= koffi.load('libc.so.6').func('int adjtimex(void *timex)');
  return ![TIME_ERROR, -1].includes(adjtimex(Buffer.alloc(TIMEX_BYTES)));
}

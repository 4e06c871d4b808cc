/**
 * Computes the proportional set size (PSS) of a set of processes as if the machine ran no others.
 * The kernel's own figure divides a page among all processes that map it, including unrelated ones
 * such as the benchmark's own Node.
 */

import { open, readFile } from 'node:fs/promises';
import { pageBytes } from '../../../src/lib/linux/page-size.ts';

export type Pss = {
  /** Pages that are not backed by a file, so the kernel cannot drop them. */
  readonly anonymousMib: number;
  readonly fileMib: number;
};

type Page = { readonly frame: number; readonly isAnonymous: boolean };

/** The addresses and resident size of a mapping in /proc/PID/smaps. */
const MAPPING = /^([0-9a-f]+)-([0-9a-f]+) .*?^Rss: +(\d+)/gms;
/** An entry of /proc/PID/pagemap. */
const ENTRY_BYTES = 8;
const PRESENT = 1n << 63n;
const OF_FILE = 1n << 61n;
const FRAME = (1n << 55n) - 1n;

/**
 * Returns the PSS of each process by pid, and omits processes that have ended. Throws unless it
 * runs as root, because only root can see page frame numbers.
 */
export async function pssAmong(pids: readonly number[]): Promise<Map<number, Pss>> {
  const pages = new Map<number, Page[]>();
  for (const pid of pids) {
    const own = await residentPages(pid).catch(ifEnded);
    if (own) pages.set(pid, own);
  }
  const users = Map.groupBy([...pages.values()].flat(), ({ frame }) => frame);
  if (users.has(0)) throw new Error('the kernel shows page frames only to root');
  const mibOf = (some: readonly Page[]) =>
    some.reduce(
      (sum, { frame }) => sum + pageBytes() / 2 ** 20 / (users.get(frame)?.length ?? 1),
      0,
    );
  const pssOf = (own: readonly Page[]): Pss => ({
    anonymousMib: mibOf(own.filter(({ isAnonymous }) => isAnonymous)),
    fileMib: mibOf(own.filter(({ isAnonymous }) => !isAnonymous)),
  });
  return new Map([...pages].map(([pid, own]) => [pid, pssOf(own)]));
}

function ifEnded(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT' && error.code !== 'ESRCH') throw error;
}

async function residentPages(pid: number): Promise<Page[]> {
  const page = BigInt(pageBytes());
  const smaps = await readFile(`/proc/${pid}/smaps`, 'utf8');
  await using pagemap = await open(`/proc/${pid}/pagemap`);
  const pages: Page[] = [];
  for (const [, from, to, residentKib] of smaps.matchAll(MAPPING)) {
    if (residentKib === '0') continue;
    const [start, end] = [BigInt(`0x${from}`), BigInt(`0x${to}`)];
    const entries = new BigUint64Array(Number((end - start) / page));
    await pagemap.read(entries, 0, entries.byteLength, Number(start / page) * ENTRY_BYTES);
    for (const entry of entries) {
      if (entry & PRESENT)
        pages.push({ frame: Number(entry & FRAME), isAnonymous: !(entry & OF_FILE) });
    }
  }
  return pages;
}

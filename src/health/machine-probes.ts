/** The probes of the machine itself: the disk of the data directory, and file descriptors. */

import { closeSync, constants, openSync } from 'node:fs';
import { open } from 'node:fs/promises';
import type { Probe } from '../contracts/node-health.ts';
import type { LoadMeter } from '../lib/linux/disk-load.ts';

const PERIOD_MS = 10_000;
const OUT_OF_DESCRIPTORS = ['EMFILE', 'ENFILE'];
/** A full disk is no fault: any pod can fill it, and the condition DiskPressure deals with it. */
const DISK_FULL = ['ENOSPC', 'EDQUOT'];

/**
 * Opens the file `path` for writing and syncs it. Only a thorough run writes a byte, so that an idle
 * node does not wear out its flash memory. A run without a write still finds a file system that has
 * become read-only, and a disk that does not answer a cache flush.
 */
export function diskProbe(path: string, load: LoadMeter): Probe {
  async function sync(isThorough: boolean): Promise<void> {
    await using file = await open(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
    if (isThorough) await file.write('\n', 0);
    await file.datasync();
  }
  return {
    what: `a write to ${path}`,
    periodMs: PERIOD_MS,
    load,
    run: ({ isThorough }) =>
      sync(isThorough).catch((error: unknown) => {
        if (!hasErrno(error, [...DISK_FULL, ...OUT_OF_DESCRIPTORS])) throw error;
      }),
  };
}

/** Opens a file. The call is synchronous, so that it does not queue behind calls to a hung disk. */
export const descriptorsProbe: Probe = {
  what: 'opening a file',
  periodMs: PERIOD_MS,
  async run() {
    try {
      closeSync(openSync('/dev/null', 'r'));
    } catch (error) {
      if (hasErrno(error, OUT_OF_DESCRIPTORS)) throw error;
    }
  },
};

function hasErrno(error: unknown, codes: readonly string[]): boolean {
  return codes.includes((error as NodeJS.ErrnoException).code ?? '');
}

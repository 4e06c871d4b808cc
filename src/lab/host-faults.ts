/**
 * Faults of one host's disk and wall clock. The host's Skein process runs with a preloaded shim
 * (fault-shim.c) that reads its faults from a control block, a file of one page. That file is the
 * only record of the faults, so a fault remains when the process ends, like that of a broken disk.
 */

import { mkdir, rename } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { DEFAULT_DATA_DIR } from '../control/client.ts';
import {
  CONTROL_BLOCK_VARIABLE,
  changeControlBlock,
  emptyControlBlock,
  type HostFaults,
  readControlBlock,
} from '../faults/shim-control.ts';
import { SkeinError } from '../lib/errors.ts';
import { runCommand } from '../lib/linux/command.ts';
import { exists } from '../lib/missing-files.ts';
import { writePrivateFile } from '../lib/private-file.ts';
import type { HostPlan, LabPlan } from './plan.ts';

const SHIM_SOURCE = fileURLToPath(new URL('./fault-shim.c', import.meta.url));
const COMPILE_DEADLINE_MS = 60_000;

const blockFile = (host: HostPlan): string => `${host.dir}/faults`;
const shimFile = (plan: LabPlan): string => `${plan.dir}/fault-shim.so`;

/** Compiles the shim for this machine. Throws config-invalid with the remedy when there is no compiler. */
export async function buildShim(plan: LabPlan): Promise<void> {
  const path = shimFile(plan);
  const fresh = `${path}.new`;
  const args = ['-shared', '-fPIC', '-O2', '-pthread', '-o', fresh, SHIM_SOURCE, '-ldl'];
  await runCommand('gcc', args, { deadlineMs: COMPILE_DEADLINE_MS }).catch((cause: unknown) => {
    const remedy = 'faults of disk and clock need a compiler: apt-get install gcc libc6-dev';
    throw new SkeinError('config-invalid', remedy, { cause });
  });
  // Renamed, not overwritten: running processes have the old file mapped.
  await rename(fresh, path);
}

/**
 * Returns the environment variables with which a host's Skein process runs with the shim; creates
 * the host's control block when it is missing.
 */
export async function shimEnvironment(plan: LabPlan, host: HostPlan): Promise<string[]> {
  const path = blockFile(host);
  if (!(await exists(path))) {
    await mkdir(host.dir, { recursive: true, mode: 0o700 });
    await writePrivateFile(path, emptyControlBlock());
  }
  return [
    `LD_PRELOAD=${shimFile(plan)}`,
    `${CONTROL_BLOCK_VARIABLE}=${path}`,
    `SKEIN_FAULTS_BELOW=${DEFAULT_DATA_DIR}`,
    // I/O through io_uring would bypass the shim.
    'UV_USE_IO_URING=0',
  ];
}

/**
 * Returns a host's faults, and how many calls they affected; undefined when its Skein process never
 * ran with the shim.
 */
export const readFaults = (host: HostPlan) => readControlBlock(blockFile(host));

/** Replaces the given faults of a host. Throws config-invalid with the remedy without a shim. */
export const writeFaults = (host: HostPlan, faults: Partial<HostFaults>): Promise<void> =>
  changeControlBlock(blockFile(host), faults);

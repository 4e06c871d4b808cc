/**
 * How much of the node's memory the kernel does not reclaim. The protection includes the page
 * cache: on a small board it would keep every file that the node has read, while Docker and systemd
 * read their code from disk again and again. A unit cannot say "at most a share", so the node does.
 */

import { readFile } from 'node:fs/promises';
import { totalmem } from 'node:os';
import { messageOf } from '../lib/errors.ts';
import { runCommand } from '../lib/linux/command.ts';
import type { Logger } from '../lib/logger.ts';
import { UNIT } from './node-process.ts';

/** The unit's MemoryLow. */
export const PROTECTED_MIB = 512;

const MIB = 1024 * 1024;

/** Lowers the unit's MemoryLow until the next boot, unless an administrator has set it. Never rejects. */
export async function fitMemoryProtection(log: Logger): Promise<void> {
  if (totalmem() > 2 * PROTECTED_MIB * MIB) return;
  const read = (path: string) => readFile(path, 'utf8').catch(() => '');
  if (!(await read('/proc/self/cgroup')).includes(`0::/${UNIT}\n`)) return;
  if (Number(await read(`/sys/fs/cgroup/${UNIT}/memory.low`)) !== PROTECTED_MIB * MIB) return;
  await runCommand('systemctl', ['set-property', '--runtime', UNIT, 'MemoryLow=25%']).catch(
    (error: unknown) => log.warn({ error: messageOf(error) }, 'failed to lower MemoryLow'),
  );
}

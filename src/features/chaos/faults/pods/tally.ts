/**
 * Counters of a lease that are sums over pods or processes. The share of a pod or process stays in
 * the sum after it is gone.
 */

import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { entriesOf, readText } from '../../../../faults/lease-files.ts';
import type { FaultLease } from '../../../../faults/types.ts';

type Place = Pick<FaultLease, 'directory'>;

/**
 * Raises the share of `part` in the counter `name` to `value`. `part` must be a valid file name.
 */
export function addToTally({ directory }: Place, name: string, part: string, value: number): void {
  const path = join(directory, name, part);
  if (!existsSync(join(directory, name))) mkdirSync(join(directory, name));
  if (value > Number(readText(path))) writeFileSync(path, String(value));
}

export function tallyOf({ directory }: Place, name: string): number {
  const parts = entriesOf(join(directory, name));
  return parts.reduce((sum, part) => sum + Number(readText(join(directory, name, part))), 0);
}

/**
 * The counters that a fault's helper process saves while the node's agent may be down. They remain
 * readable after the lease has ended.
 */

import { join } from 'node:path';
import { readText, replaceText } from '../../../faults/lease-files.ts';
import type { FaultLease } from '../../../faults/types.ts';

export type Evidence = Readonly<Record<string, number>>;

type Place = Pick<FaultLease, 'directory'>;

/** The file is next to `directory`, not in it, because the watchdog deletes `directory`. */
const fileOf = ({ directory }: Place): string => join(directory, '../counters');

export function saveCounters(lease: Place, counters: Evidence): void {
  replaceText(fileOf(lease), JSON.stringify(counters));
}

/** Empty if none were saved. */
export const savedCounters = (lease: Place): Evidence =>
  JSON.parse(readText(fileOf(lease)) || '{}');

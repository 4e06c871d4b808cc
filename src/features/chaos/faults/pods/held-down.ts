/**
 * Records which pods a fault's lease keeps failed ("held down"), so that the pod agent reports them
 * as not Ready and does not probe them. The record is one file for each pod sandbox. The files are
 * deleted with the lease's directory, once the pods run again.
 */

import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { entriesOf } from '../../../../faults/lease-files.ts';
import type { FaultLease } from '../../../../faults/types.ts';

type Place = Pick<FaultLease, 'directory'>;

/** Returns the ids of the pod sandboxes that the lease holds down. */
export const heldDown = ({ directory }: Place): string[] => entriesOf(join(directory, 'down'));

export function setHeldDown({ directory }: Place, sandboxId: string, isDown: boolean): void {
  const parent = join(directory, 'down');
  // Not recursive: that would bring back the directory of a lease that has ended.
  if (!existsSync(parent)) mkdirSync(parent);
  if (isDown) writeFileSync(join(parent, sandboxId), '');
  else rmSync(join(parent, sandboxId), { force: true });
}

/** A guest that is its lab's only host, for tests that need its kernel but no Skein node. */

import type { Test } from 'tap';
import { labDown } from '../../../src/lab/lifecycle.ts';
import { createState } from '../../../src/lab/state.ts';
import { claimLab } from '../../e2e/support/claim.ts';
import { endOnSignal } from '../../e2e/support/interruption.ts';
import { Guest } from './guest.ts';

/** Boots the guest. Its lab ends with `t`. */
export async function startLoneGuest(t: Test, lab: string): Promise<Guest> {
  t.setTimeout(0);
  const { guest, end } = await openLoneGuest(lab);
  t.teardown(end);
  await guest.powerOn();
  return guest;
}

/** Resolves with the guest, switched off, and the function that ends its lab. */
export async function openLoneGuest(lab: string) {
  const end = () => labDown(lab, () => {});
  await claimLab(lab);
  endOnSignal(end);
  await end();
  await createState(lab, { nodes: 1, flags: [] });
  return { guest: await Guest.open(lab, 'node1'), end };
}

/**
 * Skein's part in a fault of its own node: it records the undo commands, and starts the stand-in
 * (stand-in.ts), which injects the fault.
 */

import { writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import type { FaultLease } from '../../../../faults/types.ts';
import type { Preparation } from './action.ts';
import { loadAction, type NodeFault, type Order, orderFile, type Watch } from './actions.ts';
import { describeSkein } from './daemon.ts';

const STAND_IN = 'stand-in';
const STAND_IN_PROGRAM = fileURLToPath(new URL('./stand-in.ts', import.meta.url));
const UNDO_PROGRAM = fileURLToPath(new URL('./undo.ts', import.meta.url));

/**
 * Starts the fault, unless it was already started under this lease. Rejects if the fault is
 * impossible on this node.
 */
export async function startNodeFault(
  fault: NodeFault,
  watch: Watch,
  preparation: Preparation,
): Promise<void> {
  const { lease } = preparation;
  if ((await lease.names()).includes(STAND_IN)) return;
  const action = await loadAction(fault.action);
  const plan = await action.prepare(fault, preparation);
  // Skein exits when it cannot write its log, and a lab host has no systemd to restart it. So the
  // undo program must do that.
  const bystander = fault.action === 'shim' && (await describeSkein(preparation));
  const order: Order = { ...watch, action: fault.action, plan, ...(bystander && { bystander }) };
  await writeFile(orderFile(lease.directory), JSON.stringify(order), { mode: 0o600 });
  if (action.undo || bystander) {
    const undo = [process.execPath, UNDO_PROGRAM, lease.directory] as const;
    await lease.change({ name: 'restore', apply: ['true'], undo });
  }
  const cache = process.env['NODE_COMPILE_CACHE'];
  await lease.start({
    name: STAND_IN,
    command: [process.execPath, STAND_IN_PROGRAM, lease.directory],
    env: cache ? { NODE_COMPILE_CACHE: cache } : {},
  });
}

/** Why the stand-in has exited before the end of its lease; undefined if it has not. */
export function standInFailure(lease: FaultLease): string | undefined {
  const { isRunning, output } = lease.companion(STAND_IN);
  if (isRunning || lease.remainingMs() === 0) return undefined;
  return (
    output.replace(/\nexited with code \d+$/, '') || 'the program that held the fault was killed'
  );
}

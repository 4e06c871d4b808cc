/** Reboots a node, or cuts its power. Either way it starts again by itself. */

import { constants } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { systemctl } from '../../faults/units.ts';
import {
  isLabHost,
  POWER_SWITCH,
  requireServiceOnMachine,
  requireWholeMachine,
} from '../../faults/whole-machine.ts';
import { runCommand } from '../../lib/linux/command.ts';

export type PowerRequest = { readonly how: 'reboot' | 'power-cut' };

export type PowerPlan = PowerRequest & { readonly isLabHost: boolean };

/** Rejects with prerequisite-missing unless the node `pid` may restart its host. */
export async function planRestart(request: PowerRequest, pid: number): Promise<PowerPlan> {
  if (isLabHost()) return { ...request, isLabHost: true };
  await requireServiceOnMachine(pid);
  return { ...request, isLabHost: false };
}

/** Resolves once the system, or the lab, has taken the request. */
export async function restartHost(plan: PowerPlan): Promise<void> {
  const flag = constants.O_WRONLY | constants.O_NONBLOCK;
  if (plan.isLabHost) await writeFile(POWER_SWITCH, `${plan.how}\n`, { flag });
  else await restartMachine(plan);
}

async function restartMachine({ how }: PowerRequest): Promise<void> {
  requireWholeMachine();
  if (how === 'reboot') await systemctl('reboot');
  // Calls reboot(2) at once: no service is stopped, and nothing is synced.
  else await runCommand('busybox', ['reboot', '-n', '-f']);
}

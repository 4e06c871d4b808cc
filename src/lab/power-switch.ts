/**
 * The power switch of a host, as a server's management controller has one: a NodeChaos on the host
 * writes `reboot` or `power-cut` to a FIFO, and a shell outside the host has the lab restart it.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import type { ProcessId } from '../faults/signals.ts';
import { POWER_SWITCH } from '../faults/whole-machine.ts';
import { pathInHost } from './host.ts';
import type { HostPlan, LabPlan } from './plan.ts';

const PROGRAM = fileURLToPath(new URL('./power-cycle.ts', import.meta.url));

/**
 * Starts the shell that waits at the host's FIFO. The host's init holds the FIFO's other end, so
 * the shell exits when the host dies.
 */
export async function connectPowerSwitch(
  plan: LabPlan,
  host: HostPlan,
  init: ProcessId,
): Promise<void> {
  const fifo = await open(
    pathInHost(init, POWER_SWITCH),
    constants.O_RDONLY | constants.O_NONBLOCK,
  );
  const log = await open(`${host.dir}/init.log`, 'a', 0o600);
  const script = 'read -r how && exec "$@" "$how" < /dev/null';
  const args = ['-c', script, 'sh', process.execPath, PROGRAM, plan.name, host.name];
  const shell = spawn('sh', args, { detached: true, stdio: [fifo.fd, log.fd, log.fd], cwd: '/' });
  await once(shell, 'spawn').finally(() => Promise.all([fifo.close(), log.close()]));
  shell.unref();
}

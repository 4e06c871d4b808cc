/** Shifts the wall clock of a whole machine. */

import { bootMs } from '../../../../faults/lease-files.ts';
import { systemctl } from '../../../../faults/units.ts';
import { requireServiceOnMachine, requireWholeMachine } from '../../../../faults/whole-machine.ts';
import { runCommand } from '../../../../lib/linux/command.ts';
import type { Action } from './action.ts';

type Shift = {
  readonly offsetMs: number;
  readonly bootedAtMs: number;
  /**
   * The running time services, which would correct the clock. They are stopped during the fault.
   */
  readonly units: readonly string[];
};

const TIME_SERVICES = [
  'systemd-timesyncd',
  'chrony',
  'chronyd',
  'ntpsec',
  'ntp',
  'ntpd',
  'openntpd',
];
/** `undo` leaves the clock alone if it is off by at most this much: half of the smallest shift. */
const TOLERANCE_MS = 500;

/**
 * The wall-clock time of the boot. Setting the wall clock changes it by exactly the same amount.
 */
export const bootedAtMs = (): number => Date.now() - bootMs();

export const clock: Action<{ readonly offsetMs: number }, Shift> = {
  async prepare({ offsetMs }, { node }) {
    await requireServiceOnMachine(node.pid);
    const patterns = TIME_SERVICES.map((name) => `${name}.service`);
    const listed = await systemctl(
      'list-units',
      '--state=active',
      '--plain',
      '--no-legend',
      ...patterns,
    );
    return { offsetMs, bootedAtMs: bootedAtMs(), units: listed.match(/^\S+/gm) ?? [] };
  },
  async strike(shift) {
    requireWholeMachine();
    if (shift.units.length > 0) await systemctl('stop', ...shift.units);
    await setClock(shift.bootedAtMs + shift.offsetMs);
    // No counters are needed: Skein measures the shift on its own clock.
    return async () => ({});
  },
  async undo(shift) {
    if (Math.abs(bootedAtMs() - shift.bootedAtMs) > TOLERANCE_MS) await setClock(shift.bootedAtMs);
    if (shift.units.length > 0) await systemctl('start', '--no-block', ...shift.units);
  },
};

async function setClock(wantedBootMs: number): Promise<void> {
  requireWholeMachine();
  await runCommand('date', [`--set=@${((wantedBootMs + bootMs()) / 1000).toFixed(3)}`]);
}

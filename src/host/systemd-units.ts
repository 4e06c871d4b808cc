/** Reads the properties of systemd's units. */

import { runCommand } from '../lib/linux/command.ts';

/** Properties by their names, as `systemctl show` prints them. */
export type UnitProperties = Readonly<Record<string, string>>;

/** Returns the `properties` of each of `units`, in their order. Rejects with command-failed. */
export async function showUnits(
  units: readonly string[],
  properties: readonly string[],
): Promise<UnitProperties[]> {
  // Without a unit, systemctl would show the manager itself.
  if (units.length === 0) return [];
  const shown = await runCommand('systemctl', ['show', `--property=${properties}`, '--', ...units]);
  return shown
    .trim()
    .split('\n\n')
    .map((unit) => Object.fromEntries(unit.split('\n').map((line) => line.split(/=(.*)/, 2))));
}

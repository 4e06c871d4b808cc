/** Checks that systemd can restart a stuck node or witness. The evaluation is pure. */

import { showUnits, type UnitProperties } from '../systemd-units.ts';
import { type Finding, orElse, warning } from './finding.ts';

const UNITS = ['skein.service', 'skein-witness.service'];
/** The values of `Restart` with which systemd starts a service again after its watchdog fired. */
const RESTARTING = ['always', 'on-failure', 'on-abnormal', 'on-watchdog'];

export async function checkServices(): Promise<Finding[]> {
  return evaluateServices(await showUnits(UNITS, ['Id', 'LoadState', 'NotifyAccess', 'Restart']));
}

/** Returns no finding if no unit is installed. */
export function evaluateServices(shown: readonly UnitProperties[]): Finding[] {
  const units = shown.filter((unit) => unit['LoadState'] === 'loaded');
  if (units.length === 0) return [];
  const problems = units.map(({ Id, NotifyAccess, Restart = '' }) => {
    const missing = [
      ...(NotifyAccess === 'none' ? ['NotifyAccess=main'] : []),
      ...(RESTARTING.includes(Restart) ? [] : ['Restart=always']),
    ];
    const remedy = `run "systemctl edit ${Id}", add ${missing.join(' and ')} below [Service], and restart the service`;
    return missing.length > 0 && warning(`${Id} is not restarted if its process is stuck`, remedy);
  });
  return orElse(problems, "a stuck process is restarted by systemd's watchdog");
}

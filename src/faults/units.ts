/** Finds and controls the systemd unit of a process. */

import { existsSync } from 'node:fs';
import { runCommand } from '../lib/linux/command.ts';
import { readText } from './lease-files.ts';

export const systemctl = (...args: string[]): Promise<string> => runCommand('systemctl', args);

/** Returns the service whose main process this is. */
export async function unitOf(pid: number): Promise<string | undefined> {
  const unit = /\/([^/\n]+\.service)$/m.exec(readText(`/proc/${pid}/cgroup`))?.[1];
  if (unit === undefined || !existsSync('/run/systemd/system')) return undefined;
  return Number(await propertyOf(unit, 'MainPID')) === pid ? unit : undefined;
}

/** Returns a property of a unit, as `systemctl show` prints it. */
export async function propertyOf(unit: string, name: string): Promise<string> {
  return (await systemctl('show', '--value', `--property=${name}`, unit)).trim();
}

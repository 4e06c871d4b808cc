/** The calls to systemd that a shutdown needs. systemctl reaches systemd even without D-Bus. */

import { runCommand } from '../../lib/linux/command.ts';
import { takeNotifySocket } from '../watchdog/notify-socket.ts';

const DEADLINE_MS = 10_000;

/** True while systemd stops the machine. Rejects with command-failed. */
export async function isSystemStopping(): Promise<boolean> {
  const args = ['show', '--value', '--property=SystemState'];
  return (await runCommand('systemctl', args, { deadlineMs: DEADLINE_MS })).trim() === 'stopping';
}

/**
 * Keeps systemd from killing this process for `delayMs`, whatever its unit's TimeoutStopSec. Does
 * nothing outside a unit with NotifyAccess. Rejects with command-failed.
 */
export async function extendStopTimeout(delayMs: number): Promise<void> {
  takeNotifySocket()?.send(`EXTEND_TIMEOUT_USEC=${Math.ceil(delayMs) * 1000}`);
}

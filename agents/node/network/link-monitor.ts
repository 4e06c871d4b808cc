/**
 * Reports the loss of links, addresses, routes, rules or forwarding. Node.js cannot wait on a netlink
 * socket, so this reads `ip monitor`, which costs nothing while idle.
 */

import { createInterface } from 'node:readline';
import type { Clock, Timer } from '../../../src/lib/clock.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { type RunningProgram, startProgram } from '../../../src/lib/linux/program.ts';
import type { Logger } from '../../../src/lib/logger.ts';

export type LinkMonitorOptions = {
  /** Losses within this time are reported together. Default 100 ms. */
  readonly batchMs?: number;
  /** Gets every line at once, additions too; undefined if some may have been missed. Default: none. */
  readonly seen?: (line: string | undefined) => void;
};

const RESTART_MS = 1000;
/** Kills `ip monitor` with the node; otherwise it would exit only at its next line. */
const WITH_PARENT = ['--pdeathsig', 'KILL'];
/**
 * Matches deletions; a link going down, whose routes vanish without messages; and sysctls that a
 * reload of sysctl.conf may reset.
 */
const LOSS = /^Deleted |state DOWN|^\w+ all (?:forwarding off|rp_filter (?:strict|loose))/;

/**
 * Calls `lost` with the matching lines, or with none if some may have been missed: at the start,
 * after a restart of `ip monitor`, or after an overrun. Returns a stop function.
 */
export function monitorLinks(
  { clock, log }: { readonly clock: Clock; readonly log: Logger },
  lost: (lines: readonly string[]) => void,
  { batchMs = 100, seen }: LinkMonitorOptions = {},
): () => void {
  let program: RunningProgram | undefined;
  let timer: Timer | undefined;
  let restart: Timer | undefined;
  let batch: string[] = [];
  let isComplete = true;
  let stopped = false;
  const report = (line?: string): void => {
    if (line === undefined) {
      isComplete = false;
      seen?.(undefined);
    } else batch.push(line);
    timer ??= clock.after(batchMs, () => {
      const lines = isComplete ? batch : [];
      timer = undefined;
      batch = [];
      isComplete = true;
      if (!stopped) lost(lines);
    });
  };
  const start = (): void => {
    if (stopped) return;
    try {
      program = startProgram(
        'setpriv',
        [...WITH_PARENT, 'ip', 'monitor', 'link', 'address', 'route', 'rule', 'netconf'],
        {
          endsWithOutput: true,
        },
      );
      createInterface({ input: program.stdout }).on('line', (line) => {
        seen?.(line);
        if (LOSS.test(line)) report(line);
      });
      // It reports a netlink overrun on standard error.
      program.stderr.on('data', () => report());
      program.stdin.on('error', () => {});
      program.stdin.end();
      void program.ended.then(scheduleRestart);
      report();
    } catch (error) {
      log.warn(
        { error: messageOf(error) },
        'ip monitor did not start: lost routes are not detected',
      );
      scheduleRestart();
    }
  };
  const scheduleRestart = (): void => {
    if (!stopped) restart = clock.after(RESTART_MS, start);
  };
  start();
  return () => {
    stopped = true;
    timer?.cancel();
    restart?.cancel();
    program?.kill();
  };
}

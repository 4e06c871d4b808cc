/**
 * Tells keepalived whether this node's API works. The node sends its state through a pipe to a
 * shell, which writes it to the file that keepalived tracks. The pipe closes when the node's process
 * dies, and falls silent when it freezes: the shell then reports a fault.
 */

import { join } from 'node:path';
import type { Clock, Timer } from '../../../src/lib/clock.ts';
import { joinHostPort } from '../../../src/lib/ip.ts';
import type { RunningProgram } from '../../../src/lib/linux/program.ts';
import { startGuardShell } from '../common/guard-shell.ts';
import { API_FAULT_FILE } from './keepalived-config.ts';

/**
 * The heartbeat interval. The heartbeat uses a timer, because a reconciler would queue behind all
 * other reconcilers, and a late heartbeat moves the address to another node.
 */
const BEAT_MS = 500;
/**
 * This many failed heartbeats in a row are tolerated, so that a leader election does not move the
 * address.
 */
const FAILED_BEATS_MAX = 4;
const SILENCE_SECONDS = 2;

/**
 * On a fault, the script resets the address's TCP connections before it tells keepalived. Once the
 * address is gone, the clients would notice only at their next keep-alive. `1<>` opens the file
 * without truncating it, since keepalived must never read an empty file.
 */
const SCRIPT = `file=$1 address=$2
report() {
  [ "$last$1" = 01 ] && ss --kill --tcp src "$address"
  last=$1
  echo "$1" 1<> "$file"
} > /dev/null 2>&1
while read -r -t ${SILENCE_SECONDS} fault; do report "$fault"; done
report 1`;

/**
 * Reports `isServing` to the keepalived in `directory`. Returns the function that stops it, after
 * which the node gives up the address.
 */
export function trackApi(
  clock: Clock,
  { directory, address }: { readonly directory: string; readonly address: string },
  isServing: () => boolean,
): () => void {
  let shell: RunningProgram | undefined;
  let failedBeats = FAILED_BEATS_MAX;
  let timer: Timer;
  const startShell = (): RunningProgram => {
    const started = startGuardShell(SCRIPT, [
      join(directory, API_FAULT_FILE),
      joinHostPort(address, '*'),
    ]);
    void started.ended.then(() => {
      started.stdin.destroy();
      shell = undefined;
    });
    return started;
  };
  const beat = (): void => {
    timer = clock.after(BEAT_MS, beat);
    failedBeats = isServing() ? 0 : failedBeats + 1;
    try {
      shell ??= startShell();
    } catch {
      return; // The machine is out of processes or memory; the last shell has reported a fault.
    }
    shell.stdin.write(failedBeats > FAILED_BEATS_MAX ? '1\n' : '0\n');
  };
  beat();
  return () => {
    timer.cancel();
    shell?.stdin.end();
  };
}

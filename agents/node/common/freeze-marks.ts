/**
 * Records which containers a backup has frozen, so that their probes do not count meanwhile. Each
 * such container has a file that holds the time at which its freeze ends. A node process that
 * starts during the freeze therefore knows of it too.
 */

import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { bootMs, entriesOf, readText, replaceText } from '../../../src/faults/lease-files.ts';

/** On a tmpfs. */
export const FREEZES_DIRECTORY = '/run/skein-freezes';

const MARKS = join(FREEZES_DIRECTORY, 'containers');
/**
 * Extends each freeze, because a thawed container first answers the requests that have queued up.
 */
const RECOVERY_MS = 2000;
const KEPT_MS = 3_600_000;

/** Records that the containers are frozen for at most `forMs` from now. */
export function markFrozen(containerIds: readonly string[], forMs: number): void {
  mkdirSync(MARKS, { recursive: true, mode: 0o700 });
  for (const id of entriesOf(MARKS)) {
    if (!wasFrozen(id, KEPT_MS)) rmSync(join(MARKS, id), { force: true });
  }
  for (const id of containerIds) replaceText(join(MARKS, id), `${bootMs() + forMs + RECOVERY_MS}`);
}

/** True if the container was frozen at some time in the last `withinMs`. */
export function wasFrozen(containerId: string, withinMs: number): boolean {
  const untilMs = readText(join(MARKS, containerId));
  return untilMs !== '' && Number(untilMs) > bootMs() - withinMs;
}

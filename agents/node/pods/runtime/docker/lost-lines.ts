/**
 * Detects that Docker may have dropped the last lines of a container.
 *
 * Docker buffers about a megabyte of each stream. After the container's exit it gives its log 10 s
 * to catch up, discards the rest, and only then saves the container's state. Neither limit can be
 * set. Its non-blocking log mode has no such timeout, but never slows a container down: it either
 * drops lines at any time, or lets one container fill the node's memory.
 */

import { stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type Docker from 'dockerode';

/** How long after a container's exit Docker last wrote its log, saved its state, and started. */
export type ExitDelays = {
  readonly loggedMs: number;
  readonly savedMs: number;
  /** Negative if the running daemon has seen the exit. */
  readonly restartedMs: number;
};

/** Docker's 10 s, less a second for file systems that store only whole seconds. */
const GIVE_UP_MS = 9_000;
/** Docker that keeps up writes the last line within milliseconds. */
const BEHIND_MS = 1_000;

/**
 * Without a late save nothing was dropped, nor if the log was not behind. After a restart of Docker
 * the times say nothing, since it saves every state again at its start. Pure.
 */
export function isLossPossible({ loggedMs, savedMs, restartedMs }: ExitDelays): boolean {
  return restartedMs < 0 && savedMs >= GIVE_UP_MS && loggedMs >= BEHIND_MS;
}

/** False for a container that has not exited, or whose files are gone. */
export async function mayLackLastLines({
  State,
  LogPath,
}: Docker.ContainerInspectInfo): Promise<boolean> {
  const exitedAtMs = Date.parse(State.FinishedAt);
  if (State.Running || !LogPath || !(exitedAtMs > 0)) return false;
  const delayOf = (path: string) =>
    stat(path).then(
      ({ mtimeMs }) => mtimeMs - exitedAtMs,
      () => 0,
    );
  const [loggedMs, savedMs, restartedMs] = await Promise.all([
    delayOf(LogPath),
    delayOf(join(dirname(LogPath), 'config.v2.json')),
    // The API does not tell when Docker started, but each start makes <data root>/runtimes anew.
    delayOf(join(dirname(LogPath), '../../runtimes')),
  ]);
  return isLossPossible({ loggedMs, savedMs, restartedMs });
}

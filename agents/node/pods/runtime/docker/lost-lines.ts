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

/** How long after a container's exit Docker last wrote its log, and last saved its state. */
export type ExitDelays = { readonly loggedMs: number; readonly savedMs: number };

/** Docker's 10 s, less a second for file systems that store only whole seconds. */
const GIVE_UP_MS = 9_000;
/** Docker that keeps up writes the last line within milliseconds. */
const BEHIND_MS = 1_000;

/**
 * Without a late save nothing was dropped. A late save alone says little, since Docker saves the
 * state again at each of its starts. So the log must have been behind as well. Pure.
 */
export function isLossPossible({ loggedMs, savedMs }: ExitDelays): boolean {
  return savedMs >= GIVE_UP_MS && loggedMs >= BEHIND_MS;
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
  const [loggedMs, savedMs] = await Promise.all([
    delayOf(LogPath),
    delayOf(join(dirname(LogPath), 'config.v2.json')),
  ]);
  return isLossPossible({ loggedMs, savedMs });
}
